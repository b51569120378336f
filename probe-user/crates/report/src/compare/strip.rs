//! Draws each measure as one strip for each level, with a dot for each run, so that the spread is visible.

use maud::{Html, html};

use super::table::{MedianTable, counted_runs, number, readings};
use crate::{
    directory::link,
    document::Block,
    number_row::anchor,
    page::{round_step, shortened},
};
use netsplit_run::compare::{Combination, Measure, Named, Reading, Unit};

const WIDTH: f64 = 420.0;
const LEFT: f64 = 96.0;
const RIGHT: f64 = 336.0;
/// The position of events that never happened.
const NEVER: f64 = 396.0;
const TOP: f64 = 6.0;
const STRIP: f64 = 24.0;

const KEY: &str = "Each dot is a run, and links to this number in its report. The tall line is the median. Under “never” are the runs \
    in which it did not happen.";

pub(super) fn blocks(tables: &[MedianTable<'_>]) -> Vec<Block> {
    let mut blocks = Vec::new();
    for table in tables.iter().filter(|table| !table.rows.is_empty()) {
        blocks.push(Block::heading(&table.heading));
        blocks.push(Block::drawing(
            html! { div.strips { @for row in &table.rows { (figure(table, row.measure)) } } },
        ));
    }
    if !blocks.is_empty() {
        blocks.insert(0, Block::paragraph(KEY));
    }
    blocks
}

fn figure(table: &MedianTable<'_>, measure: &Named) -> Html {
    let readings = || table.cells.iter().flat_map(|cell| readings(cell, &measure.name));
    let numbers =
        readings().filter_map(|one| if let Reading::Number(number) = one { Some(*number) } else { None });
    let most = numbers.fold(0.0, f64::max);
    let scale = Scale::up_to(most, measure.unit);
    #[expect(clippy::cast_precision_loss, reason = "a handful of levels")]
    let bottom = TOP + STRIP * table.cells.len() as f64;
    let never = readings().any(|reading| matches!(reading, Reading::Never(_)));
    let label = format!("{} by {}", measure.title, table.factor);
    html! {
        figure.strip {
            figcaption { (measure.title) }
            svg viewBox={ "0 0 " (WIDTH) " " (bottom + 22.0) } role="group" aria-label=(label) {
                g.axis aria-hidden="true" {
                    @for tick in scale.ticks() {
                        @let x = format!("{:.1}", scale.x(tick));
                        line x1=(x) x2=(x) y1=(TOP) y2=(bottom) {}
                        text x=(x) y=(bottom + 15.0) text-anchor="middle" { (number(tick, measure.unit)) }
                    }
                    @if never {
                        line x1=(NEVER) x2=(NEVER) y1=(TOP) y2=(bottom) {}
                        text x=(NEVER) y=(bottom + 15.0) text-anchor="middle" { "never" }
                    }
                }
                @for (index, cell) in table.cells.iter().enumerate() { (strip(cell, measure, &scale, index)) }
            }
        }
    }
}

fn strip(cell: &Combination, measure: &Named, scale: &Scale, index: usize) -> Html {
    let level = cell.level();
    #[expect(clippy::cast_precision_loss, reason = "a handful of levels")]
    let y = TOP + STRIP * (index as f64 + 0.5);
    let median =
        cell.spreads.get(&measure.name).map(|spread| spread.median.map_or(NEVER, |one| scale.x(one)));
    let place = Measure::named(&measure.name).map_or_else(|| "numbers".to_owned(), |one| anchor(one.row()));
    html! {
        g role="list" aria-label={ (level) } {
            text.name x="4" y=(y + 4.0) { (shortened(level, 13)) }
            rect.bed x=(LEFT - 8.0) y=(y - STRIP / 2.0 + 2.0) width=(WIDTH - LEFT + 4.0) height=(STRIP - 4.0) {}
            @if let Some(x) = median {
                line.median x1=(format!("{x:.1}")) x2=(format!("{x:.1}")) y1=(y - 10.0) y2=(y + 10.0) aria-hidden="true" {}
            }
            @for run in counted_runs(cell) {
                @let at = match run.readings.get(&measure.name) {
                    Some(Reading::Number(reading)) => Some((scale.x(*reading), number(*reading, measure.unit))),
                    Some(Reading::Never(_)) => Some((NEVER, "never".to_owned())),
                    Some(Reading::Nothing) | None => None,
                };
                @if let Some((x, words)) = at {
                    g role="listitem" {
                        a.dot href={ (link(&run.directory, "report.html")) "#" (place) } {
                            title { (level) ", run " (run.repetition) ": " (words) }
                            circle cx=(format!("{x:.1}")) cy=(format!("{:.1}", y + spot(run.repetition))) r="4" {}
                        }
                    }
                }
            }
        }
    }
}

/// Moves the dot a little up or down, so that equal runs do not hide each other.
fn spot(repetition: u32) -> f64 {
    f64::from(repetition % 5) * 2.5 - 5.0
}

/// A scale from zero to the largest number, in round steps.
struct Scale {
    most: f64,
    step: f64,
}

impl Scale {
    /// Makes at most four steps of 1, 2 or 5 times a power of ten. The steps of a count are whole numbers.
    fn up_to(most: f64, unit: Unit) -> Self {
        let least = if unit == Unit::Count { 1.0 } else { 0.0 };
        let step = round_step((most.max(1.0) / 4.0).max(least));
        Self { most: (most.max(1.0) / step).ceil() * step, step }
    }

    fn x(&self, number: f64) -> f64 {
        LEFT + (RIGHT - LEFT) * (number / self.most).clamp(0.0, 1.0)
    }

    fn ticks(&self) -> impl Iterator<Item = f64> {
        let (step, most) = (self.step, self.most);
        (0..=4_u8)
            .map(move |count| f64::from(count) * step)
            .take_while(move |tick| *tick <= most + step / 100.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scale_has_round_steps_and_room_for_all() {
        for (most, unit, ticks) in [
            (0.0, Unit::Seconds, vec![0.0, 0.5, 1.0]),
            (1.0, Unit::Seconds, vec![0.0, 0.5, 1.0]),
            (1.0, Unit::Count, vec![0.0, 1.0]),
            (7.0, Unit::Seconds, vec![0.0, 2.0, 4.0, 6.0, 8.0]),
            (23.4, Unit::SecondsUntil, vec![0.0, 10.0, 20.0, 30.0]),
            (61.0, Unit::Seconds, vec![0.0, 20.0, 40.0, 60.0, 80.0]),
            (547.0, Unit::Count, vec![0.0, 200.0, 400.0, 600.0]),
        ] {
            let scale = Scale::up_to(most, unit);
            assert_eq!(scale.ticks().collect::<Vec<_>>(), ticks, "{most}");
            assert!(scale.x(most) <= RIGHT && (scale.x(0.0) - LEFT).abs() < 1e-9);
        }
    }
}
