//! The section below the verdict that says why the figures are as they are. It is empty if the run has no causes.

use maud::{Markup, html};

use crate::text::{parts, with_code};
use crate::{Paint, Tone, page::figure, table::plain, timeline::signed};
use netsplit_judge::{
    causes::{Advice, Cause, Witness},
    verdict::RunResult,
};

const HEADING: &str = "Why";

/// Returns the lines for a terminal. The first one begins with a line break.
pub(super) fn in_terminal(result: &RunResult, paint: Paint) -> Vec<String> {
    let mut lines = Vec::new();
    for cause in &result.causes {
        if lines.is_empty() {
            lines.push(format!("\n{}", paint.bold(HEADING)));
        }
        lines.push(format!("  {} {}", paint.bold(&cause.what), cause.because));
        lines
            .extend(cause.events.iter().map(|event| format!("    {}", paint.tone(&seen(event), Tone::Step))));
        if let Some(advice) = &cause.change {
            lines.push(format!("    Change: {}", proposed(advice)));
            lines.extend(advice.command.iter().map(|command| format!("    Measure it: {command}")));
        }
    }
    lines
}

/// Returns paragraphs of Markdown, each with its line break.
pub(super) fn in_markdown(result: &RunResult) -> Vec<String> {
    let mut lines = Vec::new();
    for cause in &result.causes {
        if lines.is_empty() {
            lines.push(format!("## {HEADING}\n"));
        }
        lines.push(format!("**{}** {}\n", plain(&cause.what), with_code(&cause.because)));
        let events: Vec<_> =
            cause.events.iter().map(|event| format!("- {}\n", plain(&seen(event)))).collect();
        lines.push(events.concat());
        if let Some(advice) = &cause.change {
            lines.push(format!("Change: {}\n", with_code(&proposed(advice))));
            // No text can end an indented block.
            lines.extend(
                advice.command.iter().map(|command| {
                    format!("Measure it:\n\n    {}\n", command.replace(['\n', '\r'], "\n    "))
                }),
            );
        }
    }
    lines
}

/// Returns the part of a page. It links to the events in [`lines`].
pub(super) fn in_html(result: &RunResult) -> Markup {
    html! {
        @if !result.causes.is_empty() {
            div #why {
                p { strong { (HEADING) } }
                @for cause in &result.causes { (one_in_html(cause)) }
            }
        }
    }
}

fn one_in_html(cause: &Cause) -> Markup {
    let prose = |text: &str| html! { @for (is_code, part) in parts(text) { @if is_code { code { (part) } } @else { (part) } } };
    html! {
        p { strong { (cause.what) } " " (prose(&cause.because)) }
        ul {
            @for event in &cause.events {
                li.quiet style="overflow-wrap: anywhere" { (figure(format!("{} s", signed(event.at_s)), event.line)) " " (event.shows) }
            }
            @if let Some(advice) = &cause.change {
                li style="overflow-wrap: anywhere" {
                    "Change: " (prose(&proposed(advice)))
                    @if let Some(command) = &advice.command { " Measure it: " code { (command) } }
                }
            }
        }
    }
}

/// Returns the lines of the events that the section links to.
pub(super) fn lines(result: &RunResult) -> impl Iterator<Item = usize> {
    result.causes.iter().flat_map(|cause| &cause.events).filter_map(|event| event.line)
}

fn seen(event: &Witness) -> String {
    let line = event.line.map(|line| format!(" (event {line})")).unwrap_or_default();
    format!("{} s {}{line}", signed(event.at_s), event.shows)
}

fn proposed(advice: &Advice) -> String {
    format!("`{}` {}", advice.setting, advice.effect)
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
