//! The timeline as a table: the content of the picture in words.

use super::document::{RunData, event_link};
use crate::{
    Line, Tone,
    document::{Block, Column, Table, Text},
    line_of, system,
    timeline::{signed, timeline},
    trace,
};
use netsplit_protocol::events::{Event, StepMark};

pub(super) const ID: &str = "timeline";

pub(super) fn blocks(run: &RunData<'_>) -> Vec<Block> {
    let (lines, behind) = (timeline(run.result), behind(run));
    if lines.is_empty() && run.result.has_begun() {
        return vec![Block::paragraph("Nothing changed, as far as was recorded.")];
    }
    vec![Block::Table(table_of(&lines, |line| behind.iter().find(|(known, _)| known == line)?.1.line))]
}

/// `event_of` returns the line of `events.jsonl` behind a line of the timeline.
pub(super) fn table_of(lines: &[Line], event_of: impl Fn(&Line) -> Option<usize>) -> Table {
    let columns = [
        Column::numbers("Seconds"),
        "Subject".into(),
        "What happened".into(),
        Column::numbers("Event").page_only(),
    ];
    let mut table = Table::new("What happened, by time", columns).in_lines();
    for line in lines {
        // The width is that of the lines that a run prints while it goes on.
        let at = Text::from(format!("{:>6} s", signed(line.at_s)));
        let subject = Text::from(line.tone.symbol()).tone(line.tone) + " " + &line.subject;
        let mut what = Text::from(&line.text);
        if matches!(line.tone, Tone::Alarm | Tone::Step | Tone::Cut) {
            what = what.tone(line.tone);
        }
        let event = event_of(line).map_or_else(|| "–".into(), event_link);
        table.add([at, subject, what, event]).tone = Some(line.tone);
    }
    table
}

/// Returns the lines of the timeline, each with the event behind it.
fn behind<'a>(run: &RunData<'a>) -> Vec<(Line, &'a Event)> {
    let first = run.result.groups.first().map(|group| group.name);
    // The events of the other groups are wrapped, so their lines have no link.
    let transitions = run.result.transitions.iter().filter(|one| one.group.is_none() || one.group == first);
    let mut behind: Vec<_> = transitions
        .filter_map(|one| {
            Some((line_of(system::kind_of(run.result), one), trace::of_transition(run.ordered, one)?))
        })
        .collect();
    for one in timeline(run.result).into_iter().filter(|one| one.subject == "scenario") {
        let step = run.ordered.iter().copied().find(|event| {
            let then = (run.seconds(event) - one.at_s).abs() < 5e-4;
            then && event
                .after::<StepMark>()
                .is_some_and(|mark| mark.begins() != (one.tone != Tone::Step || mark.what != one.text))
        });
        behind.extend(step.map(|step| (one, step)));
    }
    behind
}

/// Returns the lines of the events that this section links to.
pub(super) fn lines(run: &RunData<'_>) -> Vec<usize> {
    behind(run).into_iter().filter_map(|(_, event)| event.line).collect()
}
