//! The report on a terminal.

use std::fmt::Write;

use owo_colors::Style;

use super::{
    Paint, Tone, figures, left_behind,
    timeline::{rows, signed, timeline, warning},
};
use netsplit_judge::{
    scenario::{ExpectationVerdict, Judgement},
    verdict::{NOT_AS_EXPECTED, RunResult, RunVerdict, deviations, figures::accepted_because, proof},
};
use netsplit_model::proof::EdgeVerdict;

/// Returns the whole report: timeline, warning, expectations, numbers, figures, verdict.
pub fn terminal(result: &RunResult, paint: Paint) -> String {
    let mut out = String::new();
    let bold = Style::new().bold();
    let dim = Style::new().dimmed();
    let mut say = |text: String| {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}", text.trim_end());
    };
    say(format!("{}  {}", paint.text(&result.scenario, bold), result.title));
    if !result.has_begun() {
        return out + &ending(result, paint);
    }
    say(String::new());
    let lines = timeline(result);
    let width = lines.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
    for line in &lines {
        let at = paint.text(&format!("{:>8}", signed(line.at_s)), dim);
        let symbol = paint.tone(line.tone.symbol(), line.tone);
        let text = match line.tone {
            Tone::Alarm | Tone::Step | Tone::Cut => paint.tone(&line.text, line.tone),
            _ => line.text.clone(),
        };
        say(format!("{at} s  {symbol} {:width$}  {text}", line.subject));
    }
    let warning = warning(result);
    if let Some((head, rest)) = warning.split_first() {
        let width = warning.iter().map(|line| line.chars().count()).max().unwrap_or(0);
        let bar = "━".repeat(width + 4);
        say(String::new());
        say(paint.tone(&bar, Tone::Alarm));
        say(paint.tone(&format!("‼ {head:width$} ‼"), Tone::Alarm));
        for line in rest {
            say(paint.tone(&format!("  {line:width$}  "), Tone::Alarm));
        }
        say(paint.tone(&bar, Tone::Alarm));
    }
    if let Some(document) = &result.document {
        say(String::new());
        say(format!("{}  {document}", paint.text("The procedure says", bold)));
    }
    for sentence in deviations(result) {
        say(String::new());
        say(paint.tone(&sentence, Tone::Change));
    }
    if !result.expectations.is_empty() {
        say(String::new());
        say(paint.text("Expectations", bold));
    }
    for one in &result.expectations {
        say(expectation(one, paint));
    }
    say(String::new());
    say(paint.text("Numbers", bold));
    for (name, value) in rows(result) {
        say(format!("  {name:29} {value:>10}"));
    }
    for cut in &result.cuts {
        let hook = if cut.hook.is_empty() { &cut.backend } else { &cut.hook };
        say(format!("  {} on {}: {} packets, {} bytes ({hook})", cut.rule, cut.node, cut.packets, cut.bytes));
    }
    if proof::rows(result).next().is_some() {
        say(String::new());
        say(paint.text("Proof", bold));
    }
    for (_, edge) in proof::rows(result) {
        let verdict = paint.tone(&format!("{:10}", edge.verdict), verdict_tone(edge.verdict));
        say(format!("  {verdict} {edge}: {}", edge.why));
    }
    if !result.troubles.is_empty() {
        say(String::new());
        say(paint.tone(
            &format!("The observers had {} problems; the first ones:", result.troubles.len()),
            Tone::Change,
        ));
        say(format!("  {}", result.troubles[0]));
    }
    out + "\n" + &ending(result, paint)
}

/// Returns the end of the report for a run whose timeline was already shown live: the failures, the three figures and the
/// verdict.
pub fn closing(result: &RunResult, paint: Paint) -> String {
    let mut out = String::new();
    for one in
        result.expectations.iter().filter(|one| one.verdict != ExpectationVerdict::Pass && result.has_begun())
    {
        out.push_str(&expectation(one, paint));
        out.push('\n');
    }
    out + "\n" + &ending(result, paint)
}

/// Returns the last lines of every report: the figures and the verdict.
fn ending(result: &RunResult, paint: Paint) -> String {
    let mut lines = Vec::new();
    if result.has_begun() {
        lines.extend(figures::in_terminal(&figures::of_run(&result.figures, Default::default()), paint));
    }
    let (word, tone) = verdict_word(result.verdict);
    lines.push(format!("\n{}  {}", paint.tone(word, tone), verdict_sentence(result)));
    lines.extend(left_behind::lines(result).map(|line| paint.tone(&line, Tone::Bad)));
    lines.join("\n") + "\n"
}

/// Explains the verdict for this run.
pub(super) fn verdict_sentence(result: &RunResult) -> String {
    let all = result.expectations.len();
    let failed = result.expectations.iter().filter(|one| one.verdict != ExpectationVerdict::Pass).count();
    let reason = result.reason.as_deref().unwrap_or("no reason was recorded");
    let expected = match all {
        0 => "Nothing was expected of the cluster".to_owned(),
        1 => "The cluster did what was expected of it".to_owned(),
        all => format!("The cluster did all {all} things that were expected of it"),
    };
    match result.verdict {
        RunVerdict::Pass => match accepted_because(result) {
            Some(because) => format!("{expected}. What happened is acceptable, because: {because}"),
            None => format!("{expected}, and what happened is acceptable."),
        },
        RunVerdict::Unknown => format!("{expected}. Whether it is acceptable is unknown: {reason}."),
        RunVerdict::NotAcceptable => format!("{expected}, but that is not acceptable: {reason}."),
        RunVerdict::Fail => {
            let names = reason.trim_start_matches(NOT_AS_EXPECTED);
            format!("{failed} of {all} expectations were not met: {names}.")
        }
        RunVerdict::Invalid => format!("The run shows nothing about the cluster: {reason}."),
        RunVerdict::Error => format!("The run could not be made or judged: {reason}."),
    }
}

fn expectation(one: &Judgement, paint: Paint) -> String {
    let (symbol, tone) = match one.verdict {
        ExpectationVerdict::Pass => ("✓", Tone::Good),
        ExpectationVerdict::Fail => ("✗", Tone::Bad),
        ExpectationVerdict::Error => ("?", Tone::Change),
    };
    format!("  {} {} — {}", paint.tone(symbol, tone), one.expected, paint.tone(&one.observed, tone))
}

fn verdict_tone(verdict: EdgeVerdict) -> Tone {
    match verdict {
        EdgeVerdict::Confirmed => Tone::Good,
        EdgeVerdict::NoTraffic => Tone::Change,
        EdgeVerdict::Leaked => Tone::Bad,
    }
}

pub(super) fn verdict_word(verdict: RunVerdict) -> (&'static str, Tone) {
    match verdict {
        RunVerdict::Pass => ("PASS", Tone::Good),
        RunVerdict::Unknown => ("UNKNOWN", Tone::Change),
        RunVerdict::NotAcceptable => ("NOT ACCEPTABLE", Tone::Bad),
        RunVerdict::Fail => ("FAIL", Tone::Bad),
        RunVerdict::Invalid => ("INVALID", Tone::Change),
        RunVerdict::Error => ("ERROR", Tone::Bad),
    }
}
