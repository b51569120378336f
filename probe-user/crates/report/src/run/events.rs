//! The events that the page links to, in the order of the record. The events between them are only counted.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Html, html};

use super::{cuts, document::RunData, evidence, happened, numbers};
use crate::{document::Block, page::table, timeline::signed, trace};
use netsplit_base::visible::in_short;
use netsplit_protocol::events::Event;

/// The longest payload that a cell shows; `events.jsonl` has all of it.
const LONGEST: usize = 200;

/// The chart's script reads the cells of this table, so it is a part of the drawing.
pub(super) fn blocks(run: &RunData<'_>) -> Vec<Block> {
    vec![Block::drawing(list(run))]
}

fn list(run: &RunData<'_>) -> Html {
    let wanted = linked(run);
    let shown = |event: &Event| event.line.is_some_and(|line| wanted.contains(&line));
    let mut folded: BTreeMap<String, usize> = BTreeMap::new();
    let mut rows = Vec::new();
    let recorded: Vec<_> = run.ordered.iter().filter(|event| event.line.is_some()).collect();
    for event in &recorded {
        if shown(event) {
            rows.extend(left_out(&mut folded));
            rows.push(row(run, event));
        } else {
            *folded.entry(event.observation.stored_kind()).or_default() += 1;
        }
    }
    rows.extend(left_out(&mut folded));
    let count = run.ordered.iter().filter(|event| shown(event)).count();
    html! {
        p {
            (count) " of the " (recorded.len()) " recorded events: those that this page links to. The others are "
            "counted between them; " code { "events.jsonl" } " beside this page has all of them, one on each line: "
            code { "sed -n 12p events.jsonl" } " prints line 12. They are in the order of the boot clock, which is nearly that of the lines."
        }
        (table(
            "Events", &[">Line", ">Seconds", "Wall time (UTC)", "Source, kind", "Before → after"],
            &html! { @for one in &rows { (one) } }
        ))
    }
}

/// Returns the lines of all events that the page links to.
fn linked(run: &RunData<'_>) -> BTreeSet<usize> {
    let spans = run.lanes.rows.iter().flat_map(|lane| lane.spans.iter().filter_map(|span| span.line));
    let marks = run.lanes.rows.iter().flat_map(|lane| lane.marks.iter().filter_map(|mark| mark.line));
    let transitions = run.result.transitions.iter();
    let causes = transitions.filter_map(|one| trace::of_transition(run.ordered, one)?.line);
    let judged = run.result.expectations.iter().filter_map(|one| run.at(one.at_s?)?.line);
    let mut lines: BTreeSet<usize> = spans.chain(marks).chain(causes).chain(judged).collect();
    lines.extend(numbers::lines(run));
    lines.extend(cuts::lines(run));
    lines.extend(evidence::lines(run.result));
    lines.extend(happened::lines(run));
    lines
}

fn left_out(folded: &mut BTreeMap<String, usize>) -> Option<Html> {
    let all: usize = folded.values().sum();
    let kinds: Vec<String> = folded.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
    folded.clear();
    (all > 0)
        .then(|| html! { tr.folded { td.n { "…" } td colspan="4" { "not shown: " (kinds.join(", ")) } } })
}

fn row(run: &RunData<'_>, event: &Event) -> Html {
    let [before, after] = event.observation.in_words();
    let who = event.node.as_ref().map_or_else(String::new, |node| format!(" ({node})"));
    html! {
        tr id=[event.line.map(|line| format!("event-{line}"))] {
            th.n scope="row" data-is="line" { @if let Some(line) = event.line { (line) } }
            td.n { (signed(run.seconds(event))) " s" }
            td.nowrap data-is="wall" { (event.wall.strftime("%H:%M:%S.%3f")) }
            td.nowrap data-is="who" { (event.source) " " (event.observation.stored_kind()) (who) }
            td {
                span.was data-is="before" { (in_short(&before, LONGEST)) }
                " → "
                span data-is="after" { (in_short(&after, LONGEST)) }
            }
        }
    }
}
