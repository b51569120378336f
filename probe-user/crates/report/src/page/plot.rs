//! Draws a lane's counts as SVG paths. After a zoom the script draws them again from the same numbers.

use std::{fmt::Write, iter};

use maud::{Html, html};

use crate::lanes::{Bin, Plot, Point};

/// The height of a plot, in pixels.
pub(super) const HEIGHT: f64 = 30.0;

/// The lowest bar for failed writes, so that even a few are visible.
const LEAST_BAR: f64 = 6.0;

/// `base` is the lower edge of the plot.
pub(super) fn plot(plot: &Plot, axis: Axis, base: f64) -> Html {
    match plot {
        Plot::None => Html::default(),
        Plot::Counter(points) => counter(points, axis, base),
        Plot::Writes(bins) => writes(bins, axis, base),
    }
}

#[expect(clippy::cast_precision_loss, reason = "a picture, in pixels")]
fn counter(points: &[Point], axis: Axis, base: f64) -> Html {
    let most = points.last().map_or(0, |last| last.count);
    let Some(last) = points.last().filter(|_| most > 0) else {
        return html! {
            text.note x=(axis.left + 6.0) y=(base - 6.0) { "no packet hit" }
        };
    };
    let mut data = String::new();
    let mut line = String::new();
    for Point { at_s, count } in points {
        let height = *count as f64 / most as f64;
        // Writing to a string cannot fail.
        let _ = write!(data, "{at_s:.2},{height:.3} ");
        let _ = write!(line, "L{:.1} {:.1}", axis.x(*at_s), base - height * HEIGHT);
    }
    let first = points.first().map_or(0.0, |first| first.at_s);
    let packets = if most == 1 { "1 packet hit".to_owned() } else { format!("{most} packets hit") };
    // Put the label on the side of the last value that has room.
    let (x, anchor) = if axis.x(last.at_s) > axis.right - 110.0 {
        (axis.x(last.at_s) - 6.0, "end")
    } else {
        (axis.x(last.at_s) + 6.0, "start")
    };
    html! {
        path.counter data-points=(data.trim_end()) data-base=(base) data-height=(HEIGHT)
            d={ "M" (format!("{:.1} {base:.1}", axis.x(first))) (line) (format!("L{:.1} {base:.1}Z", axis.x(last.at_s))) } {}
        text.note data-x=(format!("{:.2}", last.at_s)) x=(format!("{x:.1}")) y=(base - 6.0) text-anchor=(anchor) { (packets) }
    }
}

#[expect(clippy::cast_precision_loss, reason = "a picture, in pixels")]
fn writes(bins: &[Bin], axis: Axis, base: f64) -> Html {
    let most =
        bins.iter().map(|bin| bin.acknowledged.max(bin.failed).max(bin.unknown)).max().unwrap_or(0).max(1);
    let kind = |class: &str, count: &dyn Fn(&Bin) -> u64, least: f64| {
        let (mut data, mut bars) = (String::new(), String::new());
        for bin in bins.iter().filter(|bin| count(bin) > 0) {
            let height = (count(bin) as f64 / most as f64 * HEIGHT).max(least);
            let (left, right) = (axis.x(bin.from_s), axis.x(bin.to_s));
            // Writing to a string cannot fail.
            let _ = write!(data, "{:.1},{:.1},{height:.1} ", bin.from_s, bin.to_s);
            let _ =
                write!(bars, "M{left:.1} {base}V{:.1}H{:.1}V{base}Z", base - height, right.max(left + 1.0));
        }
        html! {
            @if !bars.is_empty() { path class={ "bar " (class) } data-bars=(data.trim_end()) data-base=(base) d=(bars) {} }
        }
    };
    html! {
        (kind("acknowledged", &|bin| bin.acknowledged, 1.0))
        (kind("unknown", &|bin| bin.unknown, LEAST_BAR))
        (kind("failed", &|bin| bin.failed, LEAST_BAR))
    }
}

/// Rounds a step up to 1, 2 or 5 times a power of ten.
pub(crate) fn round_step(least: f64) -> f64 {
    let power = 10_f64.powf(least.log10().floor());
    [1.0, 2.0, 5.0, 10.0]
        .map(|factor| factor * power)
        .into_iter()
        .find(|step| *step >= least)
        .unwrap_or(least)
}

/// The smallest distance between two ticks, in pixels.
const ROOM: f64 = 84.0;

#[derive(Clone, Copy, Debug)]
pub(super) struct Axis {
    pub(super) from_s: f64,
    pub(super) to_s: f64,
    pub(super) left: f64,
    pub(super) right: f64,
}

impl Axis {
    /// Returns the position of a moment; a moment outside of the axis is at its edge.
    pub(super) fn x(self, at_s: f64) -> f64 {
        let share = (at_s - self.from_s) / (self.to_s - self.from_s);
        self.left + share.clamp(0.0, 1.0) * (self.right - self.left)
    }

    /// Returns the seconds between two ticks.
    fn step_s(self) -> f64 {
        round_step((self.to_s - self.from_s) * ROOM / (self.right - self.left))
    }

    pub(super) fn ticks(self) -> Vec<f64> {
        let step = self.step_s();
        let numbers = iter::successors(Some((self.from_s / step).ceil()), |number| Some(number + 1.0));
        numbers.map(|number| number * step).take_while(|at_s| *at_s <= self.to_s).collect()
    }

    pub(super) fn label(self, at_s: f64) -> String {
        let step = self.step_s();
        let decimals = if step >= 1.0 {
            0
        } else if step >= 0.1 {
            1
        } else {
            2
        };
        if at_s.abs() < step / 2.0 { "0 s".to_owned() } else { format!("{at_s:+.decimals$} s") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_are_round_and_have_room() {
        for (from_s, to_s, expected) in [
            (-2.2, 70.3, "0 s +10 s +20 s +30 s +40 s +50 s +60 s +70 s"),
            (-60.0, 600.0, "0 s +100 s +200 s +300 s +400 s +500 s +600 s"),
            (
                -0.1,
                0.4,
                "-0.10 s -0.05 s 0 s +0.05 s +0.10 s +0.15 s +0.20 s +0.25 s +0.30 s +0.35 s +0.40 s",
            ),
            (20.0, 21.5, "+20.0 s +20.2 s +20.4 s +20.6 s +20.8 s +21.0 s +21.2 s +21.4 s"),
        ] {
            let axis = Axis { from_s, to_s, left: 140.0, right: 1090.0 };
            let labels: Vec<_> = axis.ticks().into_iter().map(|at_s| axis.label(at_s)).collect();
            assert_eq!(labels.join(" "), expected, "{from_s} to {to_s}");
            let places: Vec<_> = axis.ticks().into_iter().map(|at_s| axis.x(at_s)).collect();
            assert!(places.windows(2).all(|pair| pair[1] - pair[0] >= ROOM - 1e-6), "{places:?}");
        }
    }
}
