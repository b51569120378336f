//! The metrics, each with the events behind it.

use super::document::{RunData, event_link, zero_in_words};
use crate::{
    document::{Block, Column, Link, Table, Text},
    number_row::{Behind, NOTHING, anchor},
    numbers::rows,
    trace,
};
use netsplit_history::{Transition, TransitionKind};
use netsplit_protocol::events::{Event, EventKind};
use netsplit_spec::clients::APP;

pub(super) fn blocks(run: &RunData<'_>) -> Vec<Block> {
    let columns = ["Number".into(), Column::numbers("Value"), Column::from("Events behind it").page_only()];
    let mut table = Table::new("Numbers", columns).in_lines();
    for (name, value, source) in rows(run.result) {
        let behind = if value == NOTHING { Vec::new() } else { behind(run, source) };
        let first = behind.first().and_then(|event| event.line);
        table.add([name.into(), Text::from(value).link(first.map(Link::Event)), links_to(&behind)]).id =
            Some(anchor(name));
    }
    let key =
        format!("{} «–» means that it did not happen, or could not be seen.", zero_in_words(run.result));
    vec![Block::Table(table), Block::Paragraph(Text::from(key).small())]
}

/// Links to the events: to each, or to the first and the last with the total number.
fn links_to(events: &[&Event]) -> Text {
    let link = |event: &Event| event.line.map_or_default(event_link);
    match events {
        [] => NOTHING.into(),
        [one] => link(one),
        [one, other] => link(one) + ", " + link(other),
        [first, .., last] => {
            link(first)
                + " to "
                + link(last)
                + format!(", {} events of the kind {}", events.len(), first.observation.stored_kind())
        }
    }
}

/// Returns the events from which a number is calculated.
fn behind<'a>(run: &RunData<'a>, source: Behind) -> Vec<&'a Event> {
    let moment = |at_s: Option<f64>| at_s.and_then(|at_s| run.at(at_s)).into_iter();
    let all = |kind: EventKind| run.ordered.iter().copied().filter(move |event| event.kind() == kind);
    match source {
        Behind::Moment(at_s) => moment(at_s).collect(),
        Behind::AfterRevert(at_s) => {
            all(EventKind::Reverted).next_back().into_iter().chain(moment(at_s)).collect()
        }
        Behind::Events(kind) => all(kind).collect(),
        Behind::Writes(outcome) => all(EventKind::Write)
            .filter(|event| event.write_by(APP).is_some_and(|write| write.outcome == outcome))
            .collect(),
        Behind::OtherWrites => all(EventKind::Write).filter(|event| event.write_by(APP).is_none()).collect(),
        Behind::Changes(wanted) => {
            let changes = run.result.transitions.iter().filter(|one| wanted.contains(&one.what));
            changes.filter_map(|one| trace::of_transition(run.ordered, one)).collect()
        }
        Behind::LongestOutage => longest_outage(run),
    }
}

fn longest_outage<'a>(run: &RunData<'a>) -> Vec<&'a Event> {
    let all = |kind| run.result.transitions.iter().filter(move |one| one.what == kind);
    let back = |stop: &Transition| all(TransitionKind::WritesBack).find(|back| back.at_s > stop.at_s);
    let length = |stop: &Transition| back(stop).map_or(f64::INFINITY, |back| back.at_s - stop.at_s);
    let longest =
        all(TransitionKind::WritesStopped).max_by(|one, other| length(one).total_cmp(&length(other)));
    let ends = [longest, longest.and_then(back)];
    ends.into_iter().flatten().filter_map(|one| trace::of_transition(run.ordered, one)).collect()
}

/// Returns the lines of the events that this section links to.
pub(super) fn lines(run: &RunData<'_>) -> Vec<usize> {
    let lines = rows(run.result).into_iter().flat_map(|(.., source)| {
        let events = behind(run, source);
        let ends = [events.first().copied(), events.last().copied()];
        // The page links to both of two events, and to the first and the last of more.
        ends.into_iter().flatten().filter_map(|event| event.line)
    });
    lines.collect()
}
