//! The metrics, each with the events behind it.

use maud::{Markup, html};

use super::{RunData, line_link};
use crate::{
    numbers::{Behind, rows},
    page::{figure, table},
    system, trace,
};
use netsplit_judge::record::{Transition, TransitionKind};
use netsplit_model::events::{ClientWrite, Event, EventKind, WriteOutcome};

pub(super) fn section(run: &RunData<'_>) -> Markup {
    let rows = html! {
        @for (name, value) in rows(run.result) {
            @let behind = behind(run, name);
            tr id=(anchor(name)) {
                th scope="row" { (name) }
                td.n { (figure(&value, behind.first().and_then(|event| event.line))) }
                td { (said(&behind)) }
            }
        }
    };
    html! {
        p.quiet { "Seconds count from 0 s in the picture; «–» means that it did not happen, or could not be seen." }
        (table("Numbers", &["Number", ">Value", "Events behind it"], &rows))
    }
}

/// Returns the anchor of a number on the page, by its name in [`rows`].
pub(crate) fn anchor(name: &str) -> String {
    format!("number-{}", name.to_lowercase().replace(' ', "-").replace('\'', ""))
}

/// Links to the events: to each, or to the first and the last with the total number.
fn said(events: &[&Event]) -> Markup {
    let link = |event: &Event| {
        html! { @if let Some(line) = event.line { (line_link(line)) } }
    };
    html! {
        @match events {
            [] => { "–" }
            [one] => (link(one)),
            [one, other] => { (link(one)) ", " (link(other)) }
            [first, .., last] => { (link(first)) " to " (link(last)) ", " (events.len()) " events of the kind " (first.kind_in_words()) }
        }
    }
}

/// Returns the events from which a number is calculated, by its name in [`rows`].
fn behind<'a>(run: &RunData<'a>, name: &str) -> Vec<&'a Event> {
    let metrics = &run.result.metrics;
    let moment = |at_s: Option<f64>| at_s.and_then(|at_s| run.at(at_s)).into_iter();
    let all = |kind: EventKind| run.ordered.iter().copied().filter(move |event| event.kind() == kind);
    let writes = |outcome: WriteOutcome| {
        let ended =
            |event: &&Event| event.after::<ClientWrite>().is_some_and(|write| write.outcome == outcome);
        run.ordered.iter().copied().filter(ended).collect()
    };
    let causes_of = |wanted: &[TransitionKind]| {
        let changes = run.result.transitions.iter().filter(|one| wanted.contains(&one.what));
        changes.filter_map(|one| trace::of_transition(run.ordered, one)).collect::<Vec<_>>()
    };
    match name {
        "cluster reacted" => moment(metrics.detection_s).collect(),
        "leader lost" => moment(metrics.leader_lost_s).collect(),
        "new leader" => moment(metrics.new_leader_s).collect(),
        "writes stopped" => moment(metrics.writes_stopped_s).collect(),
        "first write back" => moment(metrics.writes_back_s).collect(),
        "longest without writes" if metrics.write_outage_longest_s.is_some() => longest_outage(run),
        "node out of service" => moment(metrics.member_lost_s).collect(),
        "node back in service" => moment(metrics.member_back_s).collect(),
        "node back after revert" if metrics.member_back_after_revert_s.is_some() => {
            let last = run.ordered.iter().rev().copied().find(|event| event.kind() == EventKind::Reverted);
            last.into_iter().chain(moment(metrics.member_back_s)).collect()
        }
        "two writable primaries" => {
            causes_of(&[TransitionKind::TwoPrimariesBegin, TransitionKind::TwoPrimariesEnd])
        }
        "writes acknowledged" => writes(WriteOutcome::Acknowledged),
        "write attempts failed" => writes(WriteOutcome::Failed),
        "writes with an unknown result" => writes(WriteOutcome::Unknown),
        "acknowledged writes lost" if metrics.writes_lost.is_some() => all(EventKind::RowsFound).collect(),
        "writes duplicated" if metrics.writes_duplicated.is_some() => all(EventKind::RowsFound).collect(),
        "lost by all clients" => all(EventKind::RowsKept).collect(),
        _ => match system::behind(metrics, name) {
            Some(Behind::Moment(at_s)) => moment(at_s).collect(),
            Some(Behind::Events(kind)) => all(kind).collect(),
            Some(Behind::Changes(what)) => causes_of(&[what]),
            None => Vec::new(),
        },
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
    let lines = rows(run.result).into_iter().flat_map(|(name, _)| {
        let events = behind(run, name);
        let ends = [events.first().copied(), events.last().copied()];
        // The page links to both of two events, and to the first and the last of more.
        ends.into_iter().flatten().filter_map(|event| event.line)
    });
    lines.collect()
}
