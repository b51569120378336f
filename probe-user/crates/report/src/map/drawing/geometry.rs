//! Points and rectangles of a drawing, in pixels.

use std::f64::consts::TAU;

use maud::{Html, html};

/// The width of a character, and the height of a label.
const CHARACTER: f64 = 7.9;
pub(super) const LABEL: f64 = 22.0;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Point {
    pub x: f64,
    pub y: f64,
}

/// A rectangle by its centre.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Area {
    pub centre: Point,
    pub width: f64,
    pub height: f64,
}

impl Point {
    pub(super) fn towards(self, other: Self, share: f64) -> Self {
        Self { x: self.x + (other.x - self.x) * share, y: self.y + (other.y - self.y) * share }
    }

    pub(super) fn distance(self, other: Self) -> f64 {
        (other.x - self.x).hypot(other.y - self.y)
    }

    /// Returns this point moved sideways, at a right angle to the way from `from` to `to`.
    pub(super) fn aside(self, (from, to): (Self, Self), by: f64) -> Self {
        let length = from.distance(to).max(f64::EPSILON);
        Self { x: self.x - (to.y - from.y) / length * by, y: self.y + (to.x - from.x) / length * by }
    }

    pub(super) fn text(self) -> String {
        format!("{:.1},{:.1}", self.x, self.y)
    }
}

impl Area {
    pub(super) fn left(self) -> f64 {
        self.centre.x - self.width / 2.0
    }

    pub(super) fn top(self) -> f64 {
        self.centre.y - self.height / 2.0
    }

    /// Returns the area that both have, if each is larger by `margin`.
    pub(super) fn overlap(self, other: Self, margin: f64) -> f64 {
        let across = f64::midpoint(self.width, other.width) + margin - (self.centre.x - other.centre.x).abs();
        let down = f64::midpoint(self.height, other.height) + margin - (self.centre.y - other.centre.y).abs();
        across.max(0.0) * down.max(0.0)
    }

    pub(super) fn rect(self, class: &str, radius: u8) -> Html {
        html! { rect class=(class) x=(whole(self.left())) y=(whole(self.top())) width=(whole(self.width)) height=(whole(self.height)) rx=(radius) {} }
    }
}

pub(super) fn whole(number: f64) -> String {
    format!("{number:.0}")
}

pub(super) fn number(count: usize) -> f64 {
    u16::try_from(count).map_or(f64::from(u16::MAX), f64::from)
}

pub(super) fn width_of(text: &str) -> f64 {
    number(text.chars().count()) * CHARACTER + 21.0
}

/// Returns the place of one of `count` things on an ellipse. The first is on the left, and the others follow clockwise.
pub(super) fn on_ring(index: usize, count: usize, (across, down): (f64, f64)) -> Point {
    // Three things stand on a level base.
    let first = if count == 3 { 5.0 / 12.0 } else { 0.5 };
    let angle = TAU * (first + number(index) / number(count));
    Point { x: across * angle.cos(), y: down * angle.sin() }
}

/// Returns the `viewBox` around these areas, with its width.
pub(super) fn frame(areas: &[Area], margin: f64) -> (String, f64) {
    let (mut left, mut top) = (f64::INFINITY, f64::INFINITY);
    let (mut right, mut bottom) = (f64::NEG_INFINITY, f64::NEG_INFINITY);
    for area in areas {
        left = left.min(area.left() - margin);
        top = top.min(area.top() - margin);
        right = right.max(area.left() + area.width + margin);
        bottom = bottom.max(area.top() + area.height + margin);
    }
    (format!("{left:.0} {top:.0} {:.0} {:.0}", right - left, bottom - top), right - left)
}
