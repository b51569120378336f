//! `report.html` of a run: one self-contained page. Each section has its own file.

mod asked;
mod cuts;
mod environment;
mod events;
mod expectations;
mod happened;
mod numbers;
mod picture;
mod run_data;

use super::{
    lanes::lanes,
    page::{Section, page},
    verdict::verdict_word,
};
use netsplit_judge::{
    record::{in_order, zero},
    verdict::RunResult,
};
use netsplit_model::events::Event;

pub(super) use environment::{facts, host_in_words, lab_in_words, signature, timings_in_words};
pub(super) use numbers::anchor;
use run_data::{RunData, line_link};

/// Returns the report as a self-contained page. `events` are the events that the result was judged by.
pub(super) fn html(result: &RunResult, events: &[Event]) -> String {
    let ordered = in_order(events);
    let run = RunData { result, ordered: &ordered, zero: zero(events), lanes: lanes(events) };
    let mut sections = vec![
        Section::new("picture", "The run as a picture", picture::section(&run)),
        Section::new("expectations", "Expectations", expectations::section(&run)),
        Section::new("timeline", "What happened, by time", happened::section(&run)),
        Section::new("numbers", "Numbers", numbers::section(&run)),
    ];
    if !result.cuts.is_empty() {
        sections.push(Section::new("cuts", "Cuts, and what proves them", cuts::section(&run)));
    }
    sections.push(Section::new("environment", "What it ran on", environment::section(result)));
    sections.push(Section::new("events", "The events behind it", events::section(&run)));
    let (word, _) = verdict_word(result.verdict);
    page(&format!("{}: {word}", result.scenario), &asked::header(&run), &sections)
}
