//! Draws a scene: its groups stand on an ellipse, and a line joins each two.

#![expect(clippy::cast_precision_loss, reason = "a cluster has few machines")]

use std::f64::consts::{FRAC_PI_2, TAU};

use maud::{Html, html};

use super::scene::{Group, Scene, Tie};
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

pub(super) fn drawing(scene: &Scene) -> Html {
    let (groups, middles) = (&scene.groups, middles(&scene.groups));
    let ends = |[one, other]: [usize; 2]| {
        (rim(&groups[one], middles[one], middles[other]), rim(&groups[other], middles[other], middles[one]))
    };
    let view @ [_, _, width, _] = view_box(groups, &middles);
    html! {
        svg role="img" aria-label=(scene.lines.join(". ")) width=(pixels(width)) viewBox=(view.map(pixels).join(" ")) {
            @for pair in whole_links(scene) { (line("whole", ends(pair))) }
            @for tie in &scene.ties { (cut_link(tie, ends(tie.ends))) }
            @for (group, middle) in groups.iter().zip(&middles) { (frame(group, *middle)) }
        }
    }
}

/// Returns the left edge, the top, the width and the height of the drawing.
fn view_box(groups: &[Group], middles: &[Point]) -> [f64; 4] {
    const MARGIN: f64 = 2.0;
    let (mut top, mut bottom, mut widest) = (0.0_f64, 0.0_f64, 0.0_f64);
    for (group, (x, y)) in groups.iter().zip(middles) {
        top = top.min(y - height(group) / 2.0);
        bottom = bottom.max(y + height(group) / 2.0);
        widest = widest.max(x.abs());
    }
    let (top, bottom, right) = (top - MARGIN, bottom + MARGIN, widest + WIDTH / 2.0 + MARGIN);
    [-right, top, 2.0 * right, bottom - top]
}

/// Returns the pairs of groups that can reach each other.
fn whole_links(scene: &Scene) -> Vec<[usize; 2]> {
    let mut pairs = Vec::new();
    for one in 0..scene.groups.len() {
        for other in 0..one {
            let is_cut = scene.ties.iter().any(|tie| tie.ends.contains(&one) && tie.ends.contains(&other));
            if !is_cut && !scene.groups[one].is_off && !scene.groups[other].is_off {
                pairs.push([one, other]);
            }
        }
    }
    pairs
}

fn line(class: &str, (from, to): (Point, Point)) -> Html {
    html! { line class=(class) x1=(pixels(from.0)) y1=(pixels(from.1)) x2=(pixels(to.0)) y2=(pixels(to.1)) {} }
}

fn cut_link(tie: &Tie, (from, to): (Point, Point)) -> Html {
    // Two diagonals cross in their middles.
    let (x, y) = (from.0 + (to.0 - from.0) * 0.35, from.1 + (to.1 - from.1) * 0.35);
    let turn = if tie.is_one_way { (to.1 - from.1).atan2(to.0 - from.0).to_degrees() } else { 0.0 };
    html! {
        g class=(if tie.stops { "bad" } else { "change" }) {
            (line("hit", (from, to)))
            g transform=(format!("translate({x:.0} {y:.0}) rotate({turn:.0})")) {
                circle r="9" {}
                text.sign y="4" { @if tie.is_one_way { "→" } @else if tie.stops { "✕" } @else { "~" } }
            }
        }
    }
}

fn frame(group: &Group, (x, y): Point) -> Html {
    html! {
        g transform=(format!("translate({:.0} {:.0})", x - WIDTH / 2.0, y - height(group) / 2.0)) {
            rect width=(WIDTH) height=(height(group)) rx="6" {}
            text.group x="8" y=(ROW + 2.0) { (shortened(&group.title, LETTERS)) }
            @for (index, (words, tone)) in group.rows.iter().enumerate() {
                text class=(tone.class()) x="8" y=((index + 2) as f64 * ROW + 3.0) { (shortened(words, LETTERS)) }
            }
        }
    }
}
