//! The details behind the summary's explanations: each phase, and each cause with its events and the command that measures its advice.

use super::document::event_link;
use std::ptr;

use super::top;
use crate::{
    document::{Block, Column, Item, Table, Text},
    summary::{Detail, Explanation, Summary, length},
    timeline::signed,
};
use netsplit_base::clock::in_seconds;
use netsplit_check::{
    causes::{Cause, Phase, Witness},
    verdict::RunResult,
};

pub(super) fn blocks(result: &RunResult) -> Vec<Block> {
    let mut blocks = Vec::new();
    if result.phases.len() > 1 {
        blocks.push(Block::Table(phases(&result.phases)));
    }
    blocks.push(Block::List(result.causes.iter().map(cause).collect()));
    if !result.at_the_same_time.is_empty() {
        blocks.push(Block::heading("At the same time, but no cause"));
        blocks.push(Block::List(result.at_the_same_time.iter().map(cause).collect()));
    }
    let shown = Summary::new(result, Detail::Whole).why;
    for reason in result
        .reasons
        .iter()
        .filter(|reason| shown.iter().all(|other| !ptr::eq(other.title, reason.title.as_str())))
    {
        blocks.extend(top::explanation(&Explanation::of_reason(reason, &[], Detail::Whole)));
    }
    blocks
}

/// Returns the lines of the events that the section links to.
pub(super) fn lines(result: &RunResult) -> impl Iterator<Item = usize> {
    result
        .causes
        .iter()
        .chain(&result.at_the_same_time)
        .flat_map(|cause| &cause.events)
        .filter_map(|event| event.line)
}

fn phases(phases: &[Phase]) -> Table {
    let columns = [Column::numbers("From"), Column::numbers("Lasted"), "Phase".into(), "Leader".into()];
    let mut table = Table::new("The phases of the longest outage", columns);
    for phase in phases {
        let (from, lasted) = (format!("{} s", signed(phase.from_s)), in_seconds(length(phase)));
        table.add([&from, &lasted, phase.state.in_words(), phase.node.as_deref().unwrap_or("–")]);
    }
    table
}

fn cause(cause: &Cause) -> Item {
    let mut below: Vec<Text> = cause.events.iter().map(seen).collect();
    if let Some(advice) = &cause.change
        && let Some(command) = &advice.command
    {
        below.push(
            Text::from("Measure ") + Text::code(&advice.setting) + " on labs: " + Text::command(command),
        );
    }
    Item { text: Text::with_code(&cause.what).strong(), below }
}

fn seen(event: &Witness) -> Text {
    let text = Text::from(format!("{} s {}", signed(event.at_s), event.shows));
    match event.line {
        Some(line) => text + " (" + event_link(line) + ")",
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Paint, details,
        tests::{html, markdown},
    };
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    fn result(story: &Story) -> RunResult {
        let scenario = Scenario::parse("s.toml", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'");
        RunResult::of("s", &scenario.expect("a good scenario"), &story.events)
    }

    fn demoted(words: &str) -> RunResult {
        let text = format!("demoting self because DCS is not accessible{words}");
        let cut = Story::healthy().writing(-8.0, 4.0).applied(0.0, "pg1").log(4.0, "pg1", "INFO", &text);
        result(&cut.write(6.0, 2.0, "failed").writing(9.0, 10.0).over(11.0, 1, None))
    }

    #[test]
    fn every_format_has_the_reason_the_event_and_the_command() {
        let result = demoted("");
        for text in [details(&result, Paint::Plain), markdown(&result)] {
            for words in
                ["pg1 demoted itself at 4.0 s.", "+4.0 s pg1 logs: demoting self", "netsplit compare"]
            {
                assert!(text.contains(words), "{text}");
            }
        }
        let (page, line) = (html(&result, &[]), lines(&result).next().expect("an event"));
        assert!(page.contains(&format!("href=\"#event-{line}\"")), "{page}");
        assert!(
            page.contains("<code>netsplit compare scenario.toml --vary failsafe_mode=false,true"),
            "{page}"
        );
    }

    #[test]
    fn a_run_without_causes_has_no_section() {
        let quiet = result(&Story::healthy().writing(-8.0, 4.0).over(5.0, 1, None));
        for report in [details(&quiet, Paint::Plain), markdown(&quiet), html(&quiet, &[])] {
            assert!(!report.contains("Evidence"), "{report}");
        }
    }

    #[test]
    fn text_from_a_log_stays_text() {
        let result = demoted(" <b>[x](https://example.org)");
        assert!(html(&result, &[]).contains("&lt;b&gt;[x](https://example.org)"));
        assert!(markdown(&result).contains(r"&lt;b>\[x\]"));
    }
}
