//! A suite's numbers for Prometheus: its own, and those of all its runs.

use std::collections::BTreeMap;

use prometheus_client::registry::Unit;

use super::table;
use crate::{
    exposition::{count, tell, with},
    prometheus::Exposition,
};
use netsplit_check::verdict::RunResult;
use netsplit_run::suite::SuiteResult;

/// Returns the numbers of a suite. `runs` are by directory.
pub fn exposition(result: &SuiteResult, runs: &BTreeMap<String, RunResult>) -> Exposition {
    let mut out = Exposition::default();
    let suite = vec![("suite", result.suite.clone()), ("id", result.id.clone())];
    let and = |label: &'static str, word: &str| with(&suite, [(label, word.to_owned())]);
    let totals = &result.totals;
    let scenarios = [
        ("passed", totals.passed),
        ("unknown", totals.unknown),
        ("not-acceptable", totals.not_acceptable),
        ("failed", totals.failed),
        ("invalid", totals.invalid),
        ("error", totals.error),
        ("interrupted", totals.interrupted),
        ("not-run", totals.not_run),
    ];
    let scenarios = scenarios.map(|(word, number)| (and("came_to", word), count(number)));
    out.gauge("suite_scenarios", None, "Scenarios, by their worst verdict.", scenarios);
    let left_out = result.left_out.iter();
    let left_out =
        left_out.map(|one| (with(&and("scenario", &one.id), [("reason", one.reason.clone())]), 1.0));
    out.gauge(
        "suite_left_out",
        None,
        "1 for each scenario that was left out before the suite began.",
        left_out,
    );
    let time =
        [("waiting", result.time.waiting_s), ("labs", result.time.labs_s), ("netsplit", result.time.own_s)];
    let time = time.map(|(word, seconds)| (and("spent_on", word), seconds));
    out.gauge("suite_time", Some(Unit::Seconds), "Where the time went.", time);
    let runs = table::runs(result).filter_map(|(one, record)| {
        let directory = record.directory.as_ref()?;
        let more = [("run", directory.clone()), ("repetition", record.repetition.to_string())];
        Some((with(&and("scenario", &one.id), more), runs.get(directory)?))
    });
    tell(&mut out, &runs.collect::<Vec<_>>());
    out
}
