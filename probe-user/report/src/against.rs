//! The changes between two results, in words.

use crate::text::grouped;
use netsplit_judge::{
    against::{Change, Changes, Check, Difference, Measure, Noise, RowChanges, Trend},
    record::{Accepted, Figure, FigureUnit},
    suite::SuiteVerdict,
};

/// Returns the answer, the changes of each scenario, the versions and settings that differ, and the margins.
pub fn terminal(changes: &Changes) -> String {
    let mut rows: Vec<_> = changes.rows.iter().filter(|row| !row.changes.is_empty()).collect();
    rows.sort_by_key(|row| !row.has(Trend::Worse));
    let mut parts = vec![answer(changes)];
    for row in rows {
        parts.push([row.scenario.clone()].into_iter().chain(row.changes.iter().map(line)).collect());
    }
    parts.extend([settings(changes), margins(changes)]);
    parts.retain(|lines| !lines.is_empty());
    parts.iter().map(|lines| lines.join("\n") + "\n").collect::<Vec<_>>().join("\n")
}

fn settings(changes: &Changes) -> Vec<String> {
    if changes.settings.is_empty() {
        return vec!["The records show no change of a version or a setting.".to_owned()];
    }
    let mut lines = vec!["Versions and settings".to_owned()];
    for setting in &changes.settings {
        let [old, new] =
            [&setting.old, &setting.new].map(|value| value.as_deref().unwrap_or("not in the record"));
        lines.push(format!("  {}: {old} → {new}{}", setting.name, scope(&setting.scenarios, changes)));
    }
    lines
}

/// Names the scenarios that a line is about, unless it is about all.
fn scope(scenarios: &[String], changes: &Changes) -> String {
    match scenarios.len() {
        count if count == changes.rows.len() => String::new(),
        ..=3 => format!(" (in {})", scenarios.join(", ")),
        count => format!(" (in {count} scenarios)"),
    }
}

fn line(change: &Change) -> String {
    let trend = match change.trend {
        Trend::Worse => "WORSE",
        Trend::Better => "better",
        Trend::Noise => "noise",
        Trend::Changed => "changed",
        Trend::Same => "same",
    };
    let aside = |text: Option<&str>| text.map(|text| format!(" ({text})")).unwrap_or_default();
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
    format!("  {trend:<8} {words}")
}

fn figure(measure: &Measure, old: Option<&Figure>, new: Option<&Figure>, margin: f64) -> String {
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

fn number(measure: &Measure, value: f64) -> String {
    match measure.kind().row().unit {
        FigureUnit::Writes | FigureUnit::Times => format!("{value:.0}"),
        FigureUnit::Seconds if value <= 0.0 || value >= 0.1 => format!("{value:.1} s"),
        FigureUnit::Seconds | FigureUnit::Milliseconds => format!("{:.0} ms", value * 1e3),
    }
}

fn name(measure: &Measure) -> String {
    let name = match measure {
        Measure::GroupOutage(group) => return format!("group {group} took no writes"),
        Measure::ApplicationOutage(application) => return format!("application {application} was down"),
        Measure::ClusterOutage => "the cluster took no writes",
        Measure::UncountedLostWrites => "writes lost by clients other than the applications",
        Measure::SeenThenLost => "rows read and then lost",
        Measure::Figure(kind) => kind.row().name,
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

fn margins(changes: &Changes) -> Vec<String> {
    let times = |noise: Noise| {
        let Noise { cluster_s, proxy_s, client_s, .. } = noise;
        format!(
            "{:.1} s = {cluster_s:.1} s for the cluster's loop + {proxy_s:.1} s for a proxy's checks + {client_s:.1} s for the clients' timeout",
            noise.seconds()
        )
    };
    let each = changes.rows.iter().filter_map(|row| Some((times(row.noise?), row.scenario.clone())));
    let mut lines = Vec::new();
    for (margin, scenarios) in grouped(each) {
        lines.push(format!("Margin for noise{}: {margin}.", scope(&scenarios, changes)));
    }
    if let Some(most) = changes.rows.iter().filter_map(|row| row.noise).map(Noise::writes).reduce(f64::max) {
        lines.push(format!("A known loss may vary by the writes of that time: up to {most:.0}."));
    }
    lines
}

fn answer(changes: &Changes) -> Vec<String> {
    let mut lines = Vec::new();
    let mut list = |heading: &str, is_meant: fn(&RowChanges) -> bool| {
        let meant = changes.rows.iter().filter(|row| is_meant(row));
        let names: Vec<_> = meant.map(|row| format!("{} ({})", row.scenario, row.verdict)).collect();
        if !names.is_empty() {
            lines.push(format!("{heading}: {}.", names.join(", ")));
        }
    };
    list("No results to compare", |row| row.noise.is_none());
    list("Not worse, but not passed", |row| row.verdict != SuiteVerdict::Pass && !row.has(Trend::Worse));
    let worse = changes.rows.iter().filter(|row| row.has(Trend::Worse)).count();
    let verdict = match (&changes.ended_early, changes.rows.len()) {
        _ if !changes.worse => format!("NOT WORSE than {}.", changes.old),
        (Some(reason), _) => format!("WORSE than {}. The suite ended early: {reason}", changes.old),
        (None, 1) => format!("WORSE than {}.", changes.old),
        (None, all) => format!("WORSE than {} in {worse} of {all} scenarios.", changes.old),
    };
    lines.insert(0, format!("{} is {verdict}", changes.new));
    lines
}
