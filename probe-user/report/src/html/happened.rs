//! The timeline as a table: the content of the picture in words.

use maud::{Markup, html};

use super::{RunData, line_link};
use crate::{
    Tone, line_on,
    page::table,
    system,
    timeline::{signed, timeline},
    trace,
};
use netsplit_model::events::{Event, StepMark};

pub(super) fn section(run: &RunData<'_>) -> Markup {
    let lines = timeline(run.result);
    if lines.is_empty() {
        return html! { p { "Nothing changed, as far as was recorded." } };
    }
    let behind = behind(run);
    let rows = html! {
        @for one in &lines {
            @let event = behind.iter().find(|(known, _)| known == one).and_then(|(_, event)| event.line);
            tr class=(one.tone.class()) {
                td.n { (signed(one.at_s)) " s" }
                td { span aria-hidden="true" { (one.tone.symbol()) } }
                td { (one.subject) }
                td { (one.text) }
                td.n { @if let Some(line) = event { (line_link(line)) } @else { "–" } }
            }
        }
    };
    table("What happened, by time", &[">Seconds", "", "Subject", "What happened", ">Event"], &rows)
}

/// Returns the lines of the timeline, each with the event behind it.
fn behind<'a>(run: &RunData<'a>) -> Vec<(crate::Line, &'a Event)> {
    let first = run.result.groups.first().map(|group| group.name);
    // The events of the other groups are wrapped, so their lines have no link.
    let transitions = run.result.transitions.iter().filter(|one| one.group.is_none() || one.group == first);
    let mut behind: Vec<_> = transitions
        .filter_map(|one| {
            Some((line_on(system::kind_of(run.result), one), trace::of_transition(run.ordered, one)?))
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
