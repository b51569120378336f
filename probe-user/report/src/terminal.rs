//! The report on a terminal.

use super::{
    Paint, Tone, causes, clients, figures, grounds, numbers,
    summary::{Explanation, Summary, cited, length, proposed},
    text::trimmed,
    timeline::{Line, is_main, signed, timeline, timeline_of, together},
    traffic::{self, TrafficTable},
    verdict::{edge_tone, expectation_sign},
};
use netsplit_judge::{
    scenario::Judgement,
    verdict::{RunResult, deviations, proof},
};

/// The width of the bar of phases, and the signs of its parts. Other phases get the last one.
const BAR: f64 = 60.0;
const SIGNS: [&str; 6] = ["█", "▒", "▓", "░", "▚", "·"];

/// Returns the whole report: the timeline, the details, and the summary.
pub fn terminal(result: &RunResult, paint: Paint) -> String {
    before_summary(result, paint) + &closing(result, paint)
}

/// Returns the title, the timeline and the details.
#[doc(hidden)]
pub fn before_summary(result: &RunResult, paint: Paint) -> String {
    let title = format!("{}  {}", paint.bold(&result.scenario), result.title);
    let lines = if result.has_begun() { in_lines(timeline(result), paint) } else { String::new() };
    format!("{}\n{lines}{}", title.trim_end(), details(result, paint))
}

/// Returns the main changes of a run, after an empty line.
pub fn main_timeline(result: &RunResult, paint: Paint) -> String {
    in_lines(timeline_of(result, is_main), paint)
}

fn in_lines(timeline: Vec<Line>, paint: Paint) -> String {
    let width = timeline.iter().map(|line| line.subject.chars().count()).max().unwrap_or(0);
    let lines = timeline.into_iter().map(|Line { at_s, tone, subject, text }| {
        let at = paint.tone(&format!("{:>8}", signed(at_s)), Tone::Step);
        let text =
            if matches!(tone, Tone::Alarm | Tone::Step | Tone::Cut) { paint.tone(&text, tone) } else { text };
        format!("{at} s  {} {subject:width$}  {text}", paint.tone(tone.symbol(), tone))
    });
    format!("\n{}", trimmed(lines))
}

/// Returns all that stands between the timeline and the summary: expectations, numbers, proof, clients and evidence.
pub fn details(result: &RunResult, paint: Paint) -> String {
    if !result.has_begun() {
        return String::new();
    }
    let heading = |text| format!("\n{}", paint.bold(text));
    let mut lines: Vec<_> = together(result).iter().map(|sentence| format!("\n{sentence}")).collect();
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
    lines.extend(numbers::rows(result).iter().map(|(name, value, _)| format!("  {name:34} {value:>10}")));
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
    if let Some(table) = TrafficTable::of_run(result) {
        lines.push(heading(traffic::HEADING));
        lines.extend(table.in_lines(u16::MAX).iter().map(|line| format!("  {line}")));
    }
    if let Some(first) = result.troubles.first() {
        let count = match result.troubles.len() {
            1 => "The observers had a problem:".to_owned(),
            several => format!("The observers had {several} problems; the first one:"),
        };
        lines.push(format!("\n{}\n  {first}", paint.tone(&count, Tone::Change)));
    }
    if result.grounds.gaps.len() > 1 {
        lines.push(heading(grounds::GAPS));
        lines.extend(grounds::each_gap(result).map(|gap| format!("  {gap}")));
    }
    lines.extend(clients::in_terminal(result, paint));
    lines.extend(causes::in_terminal(result, paint));
    trimmed(lines)
}

/// Returns the summary, after an empty line: the verdict, the figures, how the cluster ended, and the explanations.
pub fn closing(result: &RunResult, paint: Paint) -> String {
    summary_in_lines(&Summary::of(result), paint)
}

/// Returns the same without what is minor, for a summary that does not fit a screen.
#[doc(hidden)]
pub fn folded_closing(result: &RunResult, paint: Paint) -> String {
    summary_in_lines(&Summary::of(result).folded(), paint)
}

fn summary_in_lines(summary: &Summary<'_>, paint: Paint) -> String {
    let mut lines = vec![format!("\n{}  {}", paint.tone(summary.word, summary.tone), summary.sentence)];
    lines.extend(summary.also.iter().map(|(tone, sentence)| paint.tone(sentence, *tone)));
    lines.extend(summary.left_behind.iter().map(|line| paint.tone(line, Tone::Bad)));
    if !summary.figures.is_empty() {
        lines.push(String::new());
    }
    lines.extend(figures::in_terminal(&summary.figures, paint));
    lines.extend(summary.ending.iter().map(|(tone, sentence)| paint.tone(sentence, *tone)));
    if !summary.why.is_empty() {
        lines.push(format!("\n{}", paint.bold("Why")));
    }
    lines.extend(summary.why.iter().flat_map(|one| explanation(one, paint)));
    trimmed(lines)
}

fn explanation(Explanation { bar, name, notes }: &Explanation<'_>, paint: Paint) -> Vec<String> {
    let states: Vec<_> = notes.iter().filter_map(|note| note.state).collect();
    let sign =
        |state| states.iter().position(|it| *it == state).map_or(SIGNS[5], |place| SIGNS[place.min(5)]);
    let whole: f64 = bar.iter().map(length).sum();
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a share of the bar's width")]
    let parts =
        bar.iter().map(|it| sign(it.state).repeat((length(it) / whole * BAR).round().max(1.0) as usize));
    let mut lines =
        Vec::from_iter((!bar.is_empty()).then(|| format!("  {name:13} {}", parts.collect::<String>())));
    for note in notes {
        let label = match note.state {
            Some(state) => format!("{} {}", sign(state), note.label),
            None => note.label.clone(),
        };
        lines.push(format!("  {}  {}", paint.bold(&format!("{label:12}")), note.text));
        lines.extend(note.evidence.iter().map(|quote| format!("  {:13} Seen: {}", "", cited(quote))));
        lines.extend(note.changes.iter().map(|advice| format!("  {:13} Change: {}", "", proposed(advice))));
    }
    lines
}

pub(super) fn expectation(one: &Judgement, paint: Paint) -> String {
    let (symbol, tone) = expectation_sign(one.verdict);
    format!("  {} {} — {}", paint.tone(symbol, tone), one.expected, paint.tone(&one.observed, tone))
}
