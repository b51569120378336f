//! Draws a scene: its groups stand on an ellipse, and a line joins each two.

#![expect(clippy::cast_precision_loss, reason = "a cluster has few machines")]

use std::f64::consts::{FRAC_PI_2, TAU};

use maud::{Markup, html};

use super::scene::{Group, Scene};
use crate::page::shortened;

const WIDTH: f64 = 192.0;
const ROW: f64 = 16.0;

/// The least room between two groups.
const APART: f64 = 56.0;

/// The characters that fit into a row.
const LETTERS: usize = 31;

type Point = (f64, f64);

fn height(group: &Group) -> f64 {
    (group.rows.len() + 1) as f64 * ROW + 12.0
}

fn pixels(number: f64) -> String {
    format!("{number:.0}")
}

/// Returns the middle of each group, with the origin in the middle of the ellipse.
fn middles(groups: &[Group]) -> Vec<Point> {
    let count = groups.len() as f64;
    // An even number of groups stands in two rows, and an odd one has its first group on top.
    let first = if groups.len().is_multiple_of(2) { -FRAC_PI_2 - TAU / count / 2.0 } else { -FRAC_PI_2 };
    let on_circle: Vec<Point> = (0..groups.len())
        .map(|place| (first + TAU * place as f64 / count).sin_cos())
        .map(|(y, x)| (x, y))
        .collect();
    let (wide, high) = (WIDTH + APART, groups.iter().map(height).fold(0.0, f64::max) + APART);
    let pairs = on_circle
        .iter()
        .enumerate()
        .flat_map(|(place, one)| on_circle[..place].iter().map(move |other| (one, other)));
    let nearest =
        pairs.map(|(one, other)| (one.0 - other.0).abs().max((one.1 - other.1).abs())).fold(2.0, f64::min);
    on_circle.iter().map(|(x, y)| (x * wide / nearest, y * high / nearest)).collect()
}

/// Returns the point at which the line from the middle of a group to another point leaves the group.
fn rim(group: &Group, middle: Point, towards: Point) -> Point {
    let (x, y) = (towards.0 - middle.0, towards.1 - middle.1);
    let share = (WIDTH / 2.0 / x.abs()).min(height(group) / 2.0 / y.abs());
    (middle.0 + x * share, middle.1 + y * share)
}

pub(super) fn drawing(scene: &Scene) -> Markup {
    let (groups, middles) = (&scene.groups, middles(&scene.groups));
    let tops = groups.iter().zip(&middles).map(|(group, (_, y))| y - height(group) / 2.0);
    let bottoms = groups.iter().zip(&middles).map(|(group, (_, y))| y + height(group) / 2.0);
    let (top, bottom) = (tops.fold(0.0, f64::min) - 2.0, bottoms.fold(0.0, f64::max) + 2.0);
    let right = middles.iter().map(|(x, _)| x.abs()).fold(0.0, f64::max) + WIDTH / 2.0 + 2.0;
    let ends = |one: usize, other: usize| {
        (rim(&groups[one], middles[one], middles[other]), rim(&groups[other], middles[other], middles[one]))
    };
    let line = |class: &str, (from, to): (Point, Point)| {
        html! {
            line class=(class) x1=(pixels(from.0)) y1=(pixels(from.1)) x2=(pixels(to.0)) y2=(pixels(to.1)) {}
        }
    };
    let pairs = (0..groups.len()).flat_map(|one| (0..one).map(move |other| (one, other)));
    let pairs = pairs.filter(|(one, other)| !groups[*one].is_off && !groups[*other].is_off);
    let whole = pairs.filter(|(one, other)| {
        !scene.ties.iter().any(|tie| tie.ends.contains(one) && tie.ends.contains(other))
    });
    html! {
        svg role="img" aria-label=(scene.lines.join(". ")) width=(pixels(2.0 * right))
            viewBox=([-right, top, 2.0 * right, bottom - top].map(pixels).join(" ")) {
            @for (one, other) in whole { (line("whole", ends(one, other))) }
            @for tie in &scene.ties {
                @let (from, to) = ends(tie.ends[0], tie.ends[1]);
                // Two diagonals cross in their middles.
                @let (x, y) = (from.0 + (to.0 - from.0) * 0.35, from.1 + (to.1 - from.1) * 0.35);
                @let turn = if tie.is_one_way { (to.1 - from.1).atan2(to.0 - from.0).to_degrees() } else { 0.0 };
                g class=(if tie.stops { "bad" } else { "change" }) {
                    (line("hit", (from, to)))
                    g transform=(format!("translate({x:.0} {y:.0}) rotate({turn:.0})")) {
                        circle r="9" {}
                        text.sign y="4" { @if tie.is_one_way { "→" } @else if tie.stops { "✕" } @else { "~" } }
                    }
                }
            }
            @for (group, (x, y)) in groups.iter().zip(&middles) {
                g transform=(format!("translate({:.0} {:.0})", x - WIDTH / 2.0, y - height(group) / 2.0)) {
                    rect width=(WIDTH) height=(height(group)) rx="6" {}
                    text.group x="8" y=(ROW + 2.0) { (shortened(&group.title, LETTERS)) }
                    @for (place, (words, tone)) in group.rows.iter().enumerate() {
                        text class=(tone.class()) x="8" y=((place + 2) as f64 * ROW + 3.0) { (shortened(words, LETTERS)) }
                    }
                }
            }
        }
    }
}
