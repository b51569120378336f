//! The document of a run.

use super::{asked, clients, cuts, events, evidence, expectations, happened, lines, numbers, partition, top};
use crate::{
    document::{Block, Document, Link, OnPage, Section, Text},
    environment,
    lanes::{Lanes, lanes},
    page::{Chart, Panel, Pin, chart, small_chart},
    summary::{Detail, Summary},
    text::capitalised,
    trace,
};
use netsplit_check::{causes::Reason, verdict::RunResult};
use netsplit_history::{Zero, ZeroFrom, in_order, zero};
use netsplit_protocol::events::Event;

pub(super) const WHOLE_SUMMARY: &str = "whole-summary";
const PICTURE: &str = "picture";

/// `events` are those that the result was judged by. Without them, the document has no picture and no links to events.
pub(crate) fn document(result: &RunResult, events: &[Event]) -> Document {
    let ordered = in_order(events);
    let run = RunData { result, ordered: &ordered, zero: zero(events), lanes: lanes(events) };
    let mut sections = pictures(&run);
    let (first, whole) = (Summary::new(result, Detail::FirstScreen), Summary::new(result, Detail::Whole));
    let mut by_time = happened::blocks(&run);
    // Otherwise, the timeline of a harm says it.
    if result.logs_left_out && first.why.is_empty() {
        by_time.push(Block::Paragraph(Text::with_code(crate::summary::LOGS_LEFT_OUT)));
    }
    let details = [
        Section::new(WHOLE_SUMMARY, "All results, changes and messages", left_out(&first, &whole)),
        Section::new("expectations", "Expectations", expectations::blocks(&run)),
        Section::new("run", "What was asked, and how the results were measured", asked::blocks(result)),
        Section::new(top::UNCHECKED, "Not checked", vec![not_checked(result)]),
        Section::new("clients", "Clients", clients::blocks(result)),
        Section::new("evidence", "Evidence", evidence::blocks(result)),
        Section::new(lines::ID, "Lines that were new in the outage", lines::blocks(&result.phases))
            .page_only(),
        Section::new(happened::ID, "What happened, by time", by_time),
        Section::new("numbers", "Numbers", numbers::blocks(&run)),
        Section::new("cuts", "Cuts, and what proves them", cuts::blocks(&run)),
        Section::new("environment", "What it ran on", environment::blocks_of_run(result)),
        Section::new("events", "The events behind it", events::blocks(&run)).page_only(),
    ];
    sections.extend(details);
    let sections = sections.into_iter().map(|section| section.on_page(OnPage::Folded)).collect();
    let mut summary = top::blocks(&first, main_lanes(&run));
    summary.push(environment::signature(result.environment.as_slice()));
    Document { title: top::title(result), subtitle: Text::prose(&result.title), summary, sections }
}

/// Returns the results, and the timelines, if the first screen lacks a part of them.
fn left_out(first: &Summary<'_>, whole: &Summary<'_>) -> Vec<Block> {
    let mut blocks = Vec::new();
    if whole.figures.len() > first.figures.len() {
        blocks.push(Block::Figures(whole.figures.clone()));
    }
    for (short, long) in first.why.iter().zip(&whole.why) {
        if long.count_attachments() > short.count_attachments() {
            blocks.extend(top::explanation(long));
        }
    }
    blocks
}

fn not_checked(result: &RunResult) -> Block {
    Block::list(result.not_checked.iter().map(|entry| Text::with_code(&capitalised(entry)) + "."))
}

/// Draws the faults, the writes, the leader, and the lanes of the run's harms.
fn main_lanes(run: &RunData<'_>) -> Option<Block> {
    let reasons = run.result.reasons.iter().filter(|reason| !reason.is_minor);
    let harms: Vec<_> = reasons.flat_map(Reason::harms).collect();
    Some(Block::drawing(small_chart(&run.lanes.main(&harms), PICTURE)?))
}

/// A run, with the data that its sections need.
pub(super) struct RunData<'a> {
    pub result: &'a RunResult,
    /// The events, sorted by the boot clock.
    pub ordered: &'a [&'a Event],
    pub zero: Option<Zero>,
    pub lanes: Lanes,
}

impl<'a> RunData<'a> {
    /// Returns the event behind a moment that a report names.
    pub(super) fn at(&self, at_s: f64) -> Option<&'a Event> {
        trace::of_moment(self.ordered, self.zero?, &self.result.transitions, at_s)
    }

    /// Returns the seconds from the run's zero to an event.
    pub(super) fn seconds(&self, event: &Event) -> f64 {
        self.zero.map_or(0.0, |zero| zero.seconds(event.boot_ns))
    }
}

/// Names an event by its line in `events.jsonl`, and links to it.
pub(super) fn event_link(line: usize) -> Text {
    Text::from(format!("event {line}")).link(Link::Event(line))
}

/// Returns the anchor of the moment that decided an expectation.
pub(super) fn pin(index: usize) -> String {
    format!("decided-{}", index + 1)
}

fn pictures(run: &RunData<'_>) -> Vec<Section> {
    let over_time = Section::new(PICTURE, "All lanes", vec![chart_of(run)]);
    let mut sections = vec![over_time.page_only()];
    if let Some(drawings) = partition::section(run) {
        let shapes = Section::new("partition", "Who could reach whom", vec![Block::drawing(drawings)]);
        sections.push(shapes.page_only());
    }
    sections
}

/// Draws the lanes, with a pin for the moment that decided each expectation.
fn chart_of(run: &RunData<'_>) -> Block {
    let judged = run.result.expectations.iter().enumerate();
    let pins = judged.filter_map(|(index, one)| {
        let words = one.name.replace('-', " ");
        Some(Pin { id: pin(index), at_s: one.at_s?, words })
    });
    let panel = Panel { lanes: run.lanes.clone(), pins: pins.collect(), ..Panel::default() };
    Block::drawing(chart(&Chart {
        id: "chart",
        label: "The cluster over time; the tables below show the same",
        zero: zero_in_words(run.result),
        panels: &[panel],
    }))
}

/// Says from which moment the seconds count.
pub(super) fn zero_in_words(result: &RunResult) -> &'static str {
    match result.figures.course.zero {
        Some(ZeroFrom::Hit) => "0 s is the first packet that the cut hit.",
        Some(ZeroFrom::Applied) => "0 s is when the cut came into force; it hit no packet.",
        Some(ZeroFrom::Action) if !result.cuts.is_empty() => {
            "0 s is when an action began under a cut that had hit nothing yet."
        }
        Some(ZeroFrom::Action) => "0 s is when the first action on the cluster began.",
        Some(ZeroFrom::Start) if !result.steps.is_empty() => "0 s is when the first step began.",
        Some(ZeroFrom::Start) | None => "0 s is the first event.",
    }
}
