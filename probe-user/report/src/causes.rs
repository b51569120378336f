//! The details behind the summary's explanations: each phase, and each cause with its events and the command that measures its advice.

use maud::{Markup, html};

use crate::{
    Paint, Tone,
    page::{code, figure, table},
    summary::length,
    table::{plain, row},
    text::with_code,
    timeline::signed,
};
use netsplit_judge::{
    causes::{Cause, Phase, Witness},
    verdict::RunResult,
};
use netsplit_model::clock::in_seconds;

pub(super) const HEADING: &str = "Evidence";

/// Returns the lines for a terminal. The first one begins with a line break.
pub(super) fn in_terminal(result: &RunResult, paint: Paint) -> Vec<String> {
    let mut lines = Vec::from_iter(result.causes.first().map(|_| format!("\n{}", paint.bold(HEADING))));
    for cause in &result.causes {
        lines.push(format!("  {}", cause.what));
        lines
            .extend(cause.events.iter().map(|event| format!("    {}", paint.tone(&seen(event), Tone::Step))));
        lines.extend(measured(cause).map(|(what, command)| format!("    {what}: {command}")));
    }
    lines
}

/// Returns paragraphs of Markdown, each with its line break.
pub(super) fn in_markdown(result: &RunResult) -> Vec<String> {
    let mut lines = Vec::new();
    if has_details(result) {
        lines.push(format!("## {HEADING}\n"));
    }
    if result.phases.len() > 1 {
        let rows: Vec<_> =
            result.phases.iter().map(|it| row(&cells(it).each_ref().map(String::as_str))).collect();
        lines.push(format!(
            "{}\n|---:|---:|---|---|\n{}\n",
            row(&PHASES.map(|it| it.trim_start_matches('>'))),
            rows.join("\n")
        ));
    }
    for cause in &result.causes {
        lines.push(format!("**{}**\n", plain(&cause.what)));
        lines.push(
            cause.events.iter().fold(String::new(), |all, event| all + "- " + &plain(&seen(event)) + "\n"),
        );
        // No text can end an indented block.
        let block = |command: &str| command.replace(['\n', '\r'], "\n    ");
        lines.extend(
            measured(cause)
                .map(|(what, command)| format!("{}:\n\n    {}\n", with_code(&what), block(command))),
        );
    }
    lines
}

pub(super) fn has_details(result: &RunResult) -> bool {
    result.phases.len() > 1 || !result.causes.is_empty()
}

/// Returns the part of a page. It links to the events in [`lines`].
pub(super) fn in_html(result: &RunResult) -> Markup {
    let phases = html! {
        @for [from, lasted, state, node] in result.phases.iter().map(cells) {
            tr { td.n { (from) } td.n { (lasted) } td { (state) } td { (node) } }
        }
    };
    html! {
        @if result.phases.len() > 1 { (table("The phases of the longest outage", &PHASES, &phases)) }
        @for cause in &result.causes {
            p { strong { (cause.what) } }
            ul.evidence {
                @for event in &cause.events {
                    li { (figure(format!("{} s", signed(event.at_s)), event.line)) " " (event.shows) }
                }
                @if let Some((what, command)) = measured(cause) { li { (code(&what)) ": " code { (command) } } }
            }
        }
    }
}

/// Returns the lines of the events that the section links to.
pub(super) fn lines(result: &RunResult) -> impl Iterator<Item = usize> {
    result.causes.iter().flat_map(|cause| &cause.events).filter_map(|event| event.line)
}

const PHASES: [&str; 4] = [">From", ">Lasted", "Phase", "Leader"];

fn cells(phase: &Phase) -> [String; 4] {
    let node = phase.node.clone().unwrap_or_else(|| "–".to_owned());
    [
        format!("{} s", signed(phase.from_s)),
        in_seconds(length(phase)),
        phase.state.in_words().to_owned(),
        node,
    ]
}

fn seen(event: &Witness) -> String {
    let line = event.line.map(|line| format!(" (event {line})")).unwrap_or_default();
    format!("{} s {}{line}", signed(event.at_s), event.shows)
}

/// Returns the command that measures a cause's advice, after its label.
fn measured(cause: &Cause) -> Option<(String, &str)> {
    let advice = cause.change.as_ref()?;
    Some((format!("Measure `{}` on labs", advice.setting), advice.command.as_deref()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_judge::{record::story::Story, scenario::Scenario};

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
        for text in [in_terminal(&result, Paint::Plain).join("\n"), in_markdown(&result).join("\n")] {
            for words in
                ["pg1 demoted itself at 4.0 s.", "+4.0 s pg1 logs: demoting self", "netsplit compare"]
            {
                assert!(text.contains(words), "{text}");
            }
        }
        let (page, line) = (in_html(&result).into_string(), lines(&result).next().expect("an event"));
        assert!(page.contains(&format!("href=\"#event-{line}\"")), "{page}");
        assert!(
            page.contains("<code>netsplit compare scenario.toml --vary failsafe_mode=false,true"),
            "{page}"
        );
    }

    #[test]
    fn a_run_without_causes_has_no_section() {
        let quiet = result(&Story::healthy().writing(-8.0, 4.0).over(5.0, 1, None));
        assert!(in_terminal(&quiet, Paint::Plain).is_empty() && in_markdown(&quiet).is_empty());
        assert_eq!(in_html(&quiet).into_string(), "");
    }

    #[test]
    fn text_from_a_log_stays_text() {
        let result = demoted(" <b>[x](https://example.org)");
        assert!(in_html(&result).into_string().contains("&lt;b&gt;[x](https://example.org)"));
        assert!(in_markdown(&result).concat().contains(r"&lt;b>\[x\]"));
    }
}
