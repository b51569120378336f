//! Every kind of line that was new in the longest outage, by phase and by machine.

use maud::{Markup, html};

use crate::{page::table, summary::length, text::grouped, timeline::signed};
use netsplit_judge::causes::{Phase, Quote};
use netsplit_model::clock::in_seconds;

pub(super) const ID: &str = "lines";

pub(super) fn has_any(phases: &[Phase]) -> bool {
    phases.iter().any(|phase| !phase.lines.is_empty())
}

pub(super) fn section(phases: &[Phase]) -> Markup {
    html! {
        p {
            "The run did not have these lines before its fault. Each row has the first of the lines that differ only in numbers. "
            "The most telling ones are bold. \"Line\" is the place in " code { "events.jsonl" } "."
        }
        @for phase in phases.iter().filter(|phase| !phase.lines.is_empty()) { (of_phase(phase, phases)) }
    }
}

fn of_phase(phase: &Phase, all: &[Phase]) -> Markup {
    let title = format!(
        "From {} s, for {}: {}",
        signed(phase.from_s),
        in_seconds(length(phase)),
        phase.state.in_words()
    );
    let mut machines = grouped(phase.lines.iter().map(|line| (line.nodes.first(), line)));
    machines.sort_by_key(|(machine, _)| (machine.is_none(), *machine));
    let is_quoted =
        |line: &Quote| all.iter().flat_map(|phase| &phase.evidence).any(|it| it.line == line.line);
    html! {
        h3 { (title) }
        @for (machine, lines) in machines {
            @let machine = machine.map_or("Clients and requests", String::as_str);
            @let rows = html! { @for line in lines { (row(line, is_quoted(line))) } };
            h4 { (machine) }
            (table(&format!("{title}, {machine}"), &[">First", ">Times", "Source", "Text", ">Line"], &rows))
        }
    }
}

fn row(line: &Quote, is_quoted: bool) -> Markup {
    html! {
        tr {
            td.n { (signed(line.at_s)) " s" }
            td.n { @if line.at_least { "≥ " } (line.times) }
            td.nowrap { (line.source) }
            td.evidence { @if is_quoted { b { (line.text) } } @else { (line.text) } }
            td.n { @if let Some(place) = line.line { (place) } }
        }
    }
}
