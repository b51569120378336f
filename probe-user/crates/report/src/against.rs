//! The changes between two results, in words.

use crate::{
    Paint, Tone,
    document::{Block, Document, Note, Text, Verdict, terminal::Terminal},
    text::grouped,
};
use netsplit_history::{Accepted, Figure, FigureUnit};
use netsplit_run::{
    against::{Change, Changes, Check, Difference, Noise, Quantity, RowChanges, Trend},
    suite::SuiteVerdict,
};

/// Returns the answer, the changes of each scenario, the versions and settings that differ, and the margins.
pub fn terminal(changes: &Changes, paint: Paint) -> String {
    let text = Terminal { paint, width: u16::MAX }.summary(&document(changes).summary);
    text.trim_start_matches('\n').to_owned()
}

fn document(changes: &Changes) -> Document {
    let mut rows: Vec<_> = changes.rows.iter().filter(|row| !row.changes.is_empty()).collect();
    rows.sort_by_key(|row| !row.has(Trend::Worse));
    let mut summary = vec![Block::Verdict(answer(changes))];
    for row in rows {
        summary.push(Block::heading(&row.scenario));
        summary.push(Block::Notes(row.changes.iter().map(note).collect()));
    }
    summary.extend([Block::heading("Versions and settings"), settings(changes)]);
    summary.extend(margins(changes));
    Document { summary, ..Document::default() }
}

fn answer(changes: &Changes) -> Verdict {
    let Changes { new, old, rows, .. } = changes;
    let without_results = rows.iter().filter(|row| row.noise.is_none());
    let not_passed = rows.iter().filter(|row| row.verdict != SuiteVerdict::Pass && !row.has(Trend::Worse));
    let caveats =
        [named("No results to compare", without_results), named("Not worse, but not passed", not_passed)];
    let also: Vec<_> = caveats.into_iter().flatten().collect();
    let is_loosened = rows.iter().flat_map(|row| &row.changes).any(loosens_a_limit);
    let (word, tone) = if changes.worse {
        ("WORSE", Tone::Bad)
    } else {
        ("NOT WORSE", Tone::Good.with_warning(!also.is_empty() || is_loosened))
    };
    let extent = match &changes.ended_early {
        Some(reason) if changes.worse => format!(". The suite ended early: {reason}"),
        None if changes.worse && rows.len() != 1 => {
            let worse = rows.iter().filter(|row| row.has(Trend::Worse)).count();
            format!(" in {worse} of {} scenarios.", rows.len())
        }
        _ => ".".to_owned(),
    };
    let sentence = Text::from(new) + " is " + Text::from(word).tone(tone) + " than " + old + extent;
    Verdict { word: String::new(), tone, sentence, also }
}

fn loosens_a_limit(change: &Change) -> bool {
    matches!(change.difference, Difference::LoosenedLimit { .. })
}

/// Names these scenarios with their verdicts, if there are any.
fn named<'r>(label: &str, rows: impl Iterator<Item = &'r RowChanges>) -> Option<Text> {
    let names: Vec<_> = rows.map(|row| format!("{} ({})", row.scenario, row.verdict)).collect();
    if names.is_empty() { None } else { Some(format!("{label}: {}.", names.join(", ")).into()) }
}

fn settings(changes: &Changes) -> Block {
    if changes.settings.is_empty() {
        return Block::list(["The records show no change of a version or a setting."]);
    }
    Block::list(changes.settings.iter().map(|setting| {
        let [old, new] =
            [&setting.old, &setting.new].map(|value| value.as_deref().unwrap_or("not in the record"));
        format!("{}: {old} → {new}{}", setting.name, scope(&setting.scenarios, changes))
    }))
}

/// Names the scenarios that a line is about, unless it is about all.
fn scope(scenarios: &[String], changes: &Changes) -> String {
    match scenarios.len() {
        count if count == changes.rows.len() => String::new(),
        ..=3 => format!(" (in {})", scenarios.join(", ")),
        count => format!(" (in {count} scenarios)"),
    }
}

fn note(change: &Change) -> Note {
    let trend = match change.trend {
        Trend::Worse => Text::from("WORSE").tone(Tone::Bad),
        Trend::Better => Text::from("better").tone(Tone::Good),
        Trend::Noise => "noise".into(),
        Trend::Changed if loosens_a_limit(change) => Text::from("changed").tone(Tone::Change),
        Trend::Changed => "changed".into(),
        Trend::Same => "same".into(),
    };
    let aside = |text: Option<&str>| text.map_or_default(|text| format!(" ({text})"));
    let words = match &change.difference {
        Difference::Verdict { old: Some(old), new, .. } if change.trend == Trend::Noise => {
            format!("verdict: {old} → {new}, only because a result crossed its limit within the noise")
        }
        Difference::Verdict { old: Some(old), new, reason } => {
            format!("verdict: {old} → {new}{}", aside(reason.as_deref()))
        }
        Difference::Verdict { old: None, new, reason } => {
            format!("a new scenario: {new}{}", aside(reason.as_deref()))
        }
        Difference::NeverPasses { passed_before } => format!("repetitions that passed: {passed_before} → 0"),
        Difference::ScenarioFile => "the scenario's file differs".to_owned(),
        Difference::Check { check, old, new, observed } => {
            format!("{}: {} → {}{}", statement(check), holds(*old), holds(*new), aside(observed.as_deref()))
        }
        Difference::Figure { measure, old, new, margin } => {
            figure(measure, old.as_ref(), new.as_ref(), *margin)
        }
        Difference::LoosenedLimit { measure, old, new } => {
            let new = new.map_or_else(|| "no limit".to_owned(), |limit| number(measure, limit));
            format!("LOOSENED limit for \"{}\": {} → {new}", name(measure), number(measure, *old))
        }
    };
    Note::new(trend, Text::with_code(&words))
}

fn figure(measure: &Quantity, old: Option<&Figure>, new: Option<&Figure>, margin: f64) -> String {
    let value = |figure: Option<&Figure>| match figure {
        None => "not measured".to_owned(),
        Some(Figure { value: None, .. }) => "unknown".to_owned(),
        Some(Figure { value: Some(value), at_least: true, .. }) => {
            format!("at least {}", number(measure, *value))
        }
        Some(Figure { value: Some(value), .. }) => number(measure, *value),
    };
    let mut parts = vec![format!("{}: {} → {}", name(measure), value(old), value(new))];
    if margin > 0.0 && [old, new].iter().all(|side| side.is_some_and(|figure| figure.value.is_some())) {
        parts.push(format!("margin {}", number(measure, margin)));
    }
    if let Some(limit) = new.and_then(|figure| figure.limit) {
        parts.push(format!("limit {}", number(measure, limit)));
    }
    parts.join("; ")
}

fn number(measure: &Quantity, value: f64) -> String {
    match measure.kind().row().unit {
        FigureUnit::Writes | FigureUnit::Slots | FigureUnit::Times => format!("{value:.0}"),
        FigureUnit::Seconds if value <= 0.0 || value >= 0.1 => format!("{value:.1} s"),
        FigureUnit::Seconds | FigureUnit::Milliseconds => format!("{:.0} ms", value * 1e3),
    }
}

fn name(measure: &Quantity) -> String {
    let name = match measure {
        Quantity::GroupOutage(group) => return format!("group {group} took no writes"),
        Quantity::ApplicationOutage(application) => return format!("application {application} was down"),
        Quantity::ClusterOutage => "the cluster took no writes",
        Quantity::UncountedLostWrites => "writes lost by clients other than the applications",
        Quantity::SeenThenLost => "rows read and then lost",
        Quantity::Figure(kind) => kind.row().name,
    };
    name.to_owned()
}

fn statement(check: &Check) -> String {
    match check {
        Check::Expectation(name) => format!("expectation {name} was met"),
        Check::FaultLasts => "the fault lasted as written".to_owned(),
        Check::Recovers => "the cluster recovered".to_owned(),
        Check::HealthyForNextRun => "the cluster came back for the next run".to_owned(),
        Check::NothingLeftBehind => "the run's changes were undone".to_owned(),
        Check::WritesReturnUnaided => "writes went on or came back by themselves".to_owned(),
        Check::ApplicationReturnsUnaided(name) => {
            format!("application {name} went on or came back by itself")
        }
        Check::ApplicationStaysUp(name) => format!("application {name} ran without an exit or a relapse"),
    }
}

fn holds(outcome: Option<Accepted>) -> &'static str {
    match outcome {
        Some(Accepted::Yes) => "yes",
        Some(Accepted::Unknown) => "unknown",
        Some(Accepted::No) => "no",
        None => "not checked",
    }
}

fn margins(changes: &Changes) -> Vec<Block> {
    let Some(most_writes) =
        changes.rows.iter().filter_map(|row| row.noise).map(Noise::writes).reduce(f64::max)
    else {
        return Vec::new();
    };
    let each = changes.rows.iter().filter_map(|row| Some((sum_of_periods(row.noise?), row.scenario.clone())));
    let mut lines = Vec::new();
    for (margin, scenarios) in grouped(each) {
        lines.push(format!("Margin for noise{}: {margin}.", scope(&scenarios, changes)));
    }
    lines.push(format!("A known loss may vary by the writes of that time: up to {most_writes:.0}."));
    vec![Block::heading("Noise"), Block::list(lines)]
}

fn sum_of_periods(noise: Noise) -> String {
    let Noise { cluster_s, proxy_s, client_s, .. } = noise;
    format!(
        "{:.1} s = {cluster_s:.1} s for the cluster's loop + {proxy_s:.1} s for a proxy's checks + {client_s:.1} s for the clients' timeout",
        noise.seconds()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_run::against::SettingChange;

    fn row(scenario: &str, verdict: SuiteVerdict, changes: Vec<Change>) -> RowChanges {
        let noise = Noise { cluster_s: 10.0, proxy_s: 3.0, client_s: 2.0, writes_per_second: 10.0 };
        RowChanges { scenario: scenario.to_owned(), verdict, noise: Some(noise), changes }
    }

    fn changes(rows: Vec<RowChanges>) -> Changes {
        let worse = rows.iter().any(|row| row.has(Trend::Worse));
        let (new, old) = ("tonight".to_owned(), "signed".to_owned());
        Changes { new, old, worse, ended_early: None, settings: Vec::new(), rows }
    }

    #[test]
    fn the_answer_comes_first_and_then_what_is_worse() {
        let edited = Change { trend: Trend::Changed, difference: Difference::ScenarioFile };
        let (old, new) = (Some(Accepted::Yes), Some(Accepted::No));
        let difference = Difference::Check { check: Check::Recovers, old, new, observed: None };
        let mut changes = changes(vec![
            row("edited", SuiteVerdict::Pass, vec![edited]),
            row("broken", SuiteVerdict::Fail, vec![Change { trend: Trend::Worse, difference }]),
        ]);
        let (old, new) = (Some("30".to_owned()), Some("60".to_owned()));
        changes.settings.push(SettingChange {
            name: "ttl".to_owned(),
            old,
            new,
            scenarios: vec!["broken".to_owned()],
        });
        insta::assert_snapshot!(terminal(&changes, Paint::Plain));
    }

    #[test]
    fn not_worse_is_green_only_if_all_scenarios_pass() {
        for (verdict, tone) in [(SuiteVerdict::Pass, Tone::Good), (SuiteVerdict::Fail, Tone::Change)] {
            let text = terminal(&changes(vec![row("cut", verdict, Vec::new())]), Paint::Colors);
            let answer = format!("tonight is {} than signed.\n", Paint::Colors.tone("NOT WORSE", tone));
            assert!(text.starts_with(&answer), "{text}");
        }
    }
}
