//! What a suite ran on, and by which limits it was judged: the usual facts once, and then only the differences.

use super::table::runs;
use crate::{environment::facts_of, text::grouped};
use netsplit_history::Figures;
use netsplit_protocol::events::Environment;
use netsplit_run::suite::SuiteResult;

/// Returns the facts as rows of a name and a value. Empty if no run has a record.
pub(super) fn rows(result: &SuiteResult) -> Vec<(String, String)> {
    let places = runs(result).filter_map(|(one, run)| Some((run.environment?, one.id.as_str())));
    let Some((usual, others)) = most_common(places) else { return Vec::new() };
    let facts = |place: usize| result.environments.get(place).map_or_default(of_cluster);
    let usual = facts(usual);
    let mut rows = usual.clone();
    for (place, scenarios) in others {
        let own = facts(place);
        let changed = own.iter().filter(|row| !usual.contains(row));
        let changed = changed.map(|(name, value)| format!("{name}: {value}"));
        let absent = usual.iter().filter(|(name, _)| own.iter().all(|(other, _)| other != name));
        let differences: Vec<_> = changed.chain(absent.map(|(name, _)| format!("{name}: none"))).collect();
        if !differences.is_empty() {
            rows.push((format!("different for {scenarios}"), differences.join("; ")));
        }
    }
    let limits = runs(result).filter_map(|(one, run)| Some((limits(run.figures.as_ref()?), one.id.as_str())));
    if let Some((usual, others)) = most_common(limits) {
        rows.push(("acceptable".to_owned(), usual));
        rows.extend(others.into_iter().map(|(limits, ids)| (format!("acceptable for {ids}"), limits)));
    }
    rows
}

/// Returns the facts of a cluster. The clocks of its hosts differ from run to run, so only the page of a run has them.
fn of_cluster(environment: &Environment) -> Vec<(String, String)> {
    let mut rows = facts_of(environment);
    let hosts = environment.hosts.iter();
    rows.extend(hosts.map(|(host, seen)| (host.clone(), format!("Linux {}", seen.kernel))));
    rows
}

/// Returns the value of most scenarios, and each other value with its scenarios.
fn most_common<'r, V: PartialEq>(
    values: impl Iterator<Item = (V, &'r str)>,
) -> Option<(V, Vec<(V, String)>)> {
    let mut groups = grouped(values);
    // Of equally common values, take the first.
    let (place, _) = groups.iter().enumerate().rev().max_by_key(|(_, (_, scenarios))| scenarios.len())?;
    let (usual, _) = groups.remove(place);
    let named = groups.into_iter().map(|(value, mut scenarios)| {
        scenarios.dedup();
        (value, scenarios.join(", "))
    });
    Some((usual, named.collect()))
}

fn limits(figures: &Figures) -> String {
    let limit = |name: &str, limit: Option<f64>, unit: &str| match limit {
        Some(limit) => format!("{name} at most {limit}{unit}"),
        None => format!("{name} without a limit"),
    };
    let [outage, lost, split] = figures.each().map(|figure| figure.limit);
    [limit("RTO", outage, " s"), limit("RPO", lost, ""), limit("split brain", split, " s")].join(", ")
}
