//! The report on a terminal.

use super::{
    Paint, Tone, causes, clients, figures, grounds, numbers,
    text::trimmed,
    timeline::{Line, signed, timeline, warning},
    verdict::{edge_tone, expectation_sign, left_behind, verdict_sentence, verdict_word},
};
use netsplit_judge::{
    scenario::{ExpectationVerdict, Judgement},
    verdict::{RunResult, deviations, proof},
};

/// Returns the whole report: timeline, warning, expectations, numbers, figures, verdict.
pub fn terminal(result: &RunResult, paint: Paint) -> String {
    let heading = |text| format!("\n{}", paint.bold(text));
    let mut lines = vec![format!("{}  {}", paint.bold(&result.scenario), result.title)];
    if !result.has_begun() {
        return trimmed(lines) + &ending(result, paint);
    }
    lines.push(String::new());
    let timeline = timeline(result);
    let width = timeline.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
    for Line { at_s, tone, subject, text } in timeline {
        let at = paint.tone(&format!("{:>8}", signed(at_s)), Tone::Step);
        let text =
            if matches!(tone, Tone::Alarm | Tone::Step | Tone::Cut) { paint.tone(&text, tone) } else { text };
        lines.push(format!("{at} s  {} {subject:width$}  {text}", paint.tone(tone.symbol(), tone)));
    }
    let warning = warning(result);
    if let Some((head, rest)) = warning.split_first() {
        let width = warning.iter().map(|line| line.chars().count()).max().unwrap_or(0);
        let bar = paint.tone(&"━".repeat(width + 4), Tone::Alarm);
        lines.extend([format!("\n{bar}"), paint.tone(&format!("‼ {head:width$} ‼"), Tone::Alarm)]);
        lines.extend(rest.iter().map(|line| paint.tone(&format!("  {line:width$}  "), Tone::Alarm)));
        lines.push(bar);
    }
    if let Some(document) = &result.document {
        lines.push(format!("{}  {document}", heading("The procedure says")));
    }
    for sentence in deviations(result) {
        lines.push(format!("\n{}", paint.tone(&sentence, Tone::Change)));
    }
    if !result.expectations.is_empty() {
        lines.push(heading("Expectations"));
    }
    lines.extend(result.expectations.iter().map(|one| expectation(one, paint)));
    lines.push(heading("Numbers"));
    lines.extend(numbers::rows(result).iter().map(|(name, value)| format!("  {name:29} {value:>10}")));
    for cut in &result.cuts {
        let hook = if cut.hook.is_empty() { &cut.backend } else { &cut.hook };
        lines.push(format!(
            "  {} on {}: {} packets, {} bytes ({hook})",
            cut.rule, cut.node, cut.packets, cut.bytes
        ));
    }
    if proof::rows(result).next().is_some() {
        lines.push(heading("Proof"));
    }
    for line in proof::lines(result) {
        let verdict = paint.tone(&format!("{:10}", line.proven), edge_tone(line.proven));
        lines.push(format!("  {verdict} {}: {}", line.edge, line.why));
    }
    if let Some(first) = result.troubles.first() {
        let count = match result.troubles.len() {
            1 => "The observers had a problem:".to_owned(),
            several => format!("The observers had {several} problems; the first one:"),
        };
        lines.push(format!("\n{}\n  {first}", paint.tone(&count, Tone::Change)));
    }
    trimmed(lines) + "\n" + &ending(result, paint)
}

/// Returns the end of the report for a run whose timeline was already shown live: the failures, the three figures and the
/// verdict.
pub fn closing(result: &RunResult, paint: Paint) -> String {
    let unmet = result
        .expectations
        .iter()
        .filter(|one| one.verdict != ExpectationVerdict::Pass && result.has_begun());
    unmet.map(|one| expectation(one, paint) + "\n").collect::<String>() + "\n" + &ending(result, paint)
}

/// Returns the last lines of every report: the clients, the causes, the figures, the grounds and the verdict.
fn ending(result: &RunResult, paint: Paint) -> String {
    let mut lines = Vec::new();
    if result.has_begun() {
        lines.extend(clients::in_terminal(result, paint));
        lines.extend(causes::in_terminal(result, paint));
        if let Some(first) = lines.first_mut() {
            first.remove(0);
            lines.push(String::new());
        }
        lines.extend(figures::in_terminal(&figures::of_run(&result.figures, Default::default()), paint));
        lines.extend(grounds::sentences(result).iter().map(|(tone, sentence)| paint.tone(sentence, *tone)));
    }
    let (word, tone) = verdict_word(result.verdict);
    lines.push(format!("\n{}  {}", paint.tone(word, tone), verdict_sentence(result)));
    lines.extend(left_behind(result).map(|line| paint.tone(&line, Tone::Bad)));
    lines.join("\n") + "\n"
}

pub(super) fn expectation(one: &Judgement, paint: Paint) -> String {
    let (symbol, tone) = expectation_sign(one.verdict);
    format!("  {} {} — {}", paint.tone(symbol, tone), one.expected, paint.tone(&one.observed, tone))
}
