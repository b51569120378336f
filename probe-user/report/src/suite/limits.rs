//! The limits of a suite, and the rows that have others.

use std::{fs, path::Path};

use super::{Runs, table::runs};
use netsplit_judge::{
    scenario::Scenario,
    suite::{ScenarioRecord, SuiteResult},
    verdict::{INVENTORY, SCENARIO},
};
use netsplit_model::{
    accept::{Accept, CountLimit, TimeLimit},
    cluster::InventoryFile,
};

/// The value of a limit that accepts everything.
const ANY: f64 = f64::INFINITY;

/// A limit of `[accept]`.
struct Key {
    name: &'static str,
    unit: &'static str,
    /// Returns `None` if the table does not set the limit.
    read: fn(&Accept) -> Option<f64>,
    unset: Unset,
}

/// What holds if no table sets a limit.
enum Unset {
    /// This value. A report always names the limit.
    Named(f64),
    Any,
    /// A time that follows from the cluster's timings.
    Recovery,
}

const KEYS: [Key; 12] = [
    Key::time("outage (RTO)", |accept| accept.outage.map(seconds), Unset::Named(ANY)),
    Key::count("lost writes (RPO)", |accept| accept.lost_writes.map(number), Unset::Named(0.0)),
    Key::time("split brain", |accept| accept.split_brain.map(seconds), Unset::Named(0.0)),
    Key::count("lost writes of all clients", |accept| accept.lost_writes_anywhere.map(number), Unset::Any),
    Key::time("age of reads", |accept| accept.stale_reads.map(seconds), Unset::Any),
    Key::time("recovery", |accept| accept.recovery.map(seconds), Unset::Recovery),
    Key::time("latency", |accept| accept.latency.map(seconds), Unset::Any),
    Key::count("number of outages", |accept| accept.outages.map(number), Unset::Any),
    Key::time("sum of outages", |accept| accept.total_outage.map(seconds), Unset::Any),
    Key::count("writes stored twice", |accept| accept.stored_twice.map(number), Unset::Any),
    Key::count("failed writes stored", |accept| accept.failed_but_stored.map(number), Unset::Any),
    Key::time("a stranded place", |accept| accept.stranded.map(seconds), Unset::Any),
];

fn seconds(limit: TimeLimit) -> f64 {
    limit.seconds().unwrap_or(ANY)
}

fn number(limit: CountLimit) -> f64 {
    limit.number().unwrap_or(ANY)
}

impl Key {
    const fn time(name: &'static str, read: fn(&Accept) -> Option<f64>, unset: Unset) -> Self {
        Self { name, unit: " s", read, unset }
    }

    const fn count(name: &'static str, read: fn(&Accept) -> Option<f64>, unset: Unset) -> Self {
        Self { name, unit: "", read, unset }
    }

    fn in_words(&self, limit: f64) -> String {
        let Self { name, unit, .. } = self;
        if limit.is_finite() {
            format!("{name} at most {limit}{unit}")
        } else {
            format!("{name} without a limit")
        }
    }
}

/// The limits of a row that has a record.
struct RowLimits {
    scenario: String,
    /// The limits by which the row was judged.
    in_force: Accept,
    /// Those that the scenario's file sets.
    own: Accept,
    of_inventory: Accept,
    usual_recovery_s: f64,
}

/// The limits of all rows.
pub(super) struct Limits {
    rows: Vec<RowLimits>,
}

/// What a row accepts beyond the limits of its suite.
#[derive(PartialEq)]
pub(super) struct Loosening<'l> {
    pub limits: Vec<String>,
    pub because: Option<&'l str>,
}

impl Limits {
    /// Reads the files that the runs have kept in the suite's directory. A record alone does not say which file set a limit.
    pub(super) fn read(directory: &Path, result: &SuiteResult, results: &Runs) -> Self {
        Self::from_files(result, results, |run, file| fs::read_to_string(directory.join(run).join(file)).ok())
    }

    /// Does the same with `kept`, which returns the text of a run's file. Without its scenario, all limits of a row count as its own.
    pub(super) fn from_files(
        result: &SuiteResult,
        results: &Runs,
        kept: impl Fn(&str, &str) -> Option<String>,
    ) -> Self {
        let rows = runs(result).filter_map(|(row, run)| {
            let name = run.directory.as_deref()?;
            let environment = results.get(name)?.environment.as_ref()?;
            let scenario =
                kept(name, SCENARIO).and_then(|text| Scenario::parse(SCENARIO, &row.id, &text).ok());
            let inventory =
                kept(name, INVENTORY).and_then(|text| InventoryFile::parse(&text, INVENTORY).ok());
            let own = scenario.map(|scenario| scenario.accept).or_else(|| environment.accept.clone())?;
            let recovery = Accept::default().recovery(environment.failover());
            Some(RowLimits {
                scenario: row.id.clone(),
                in_force: own.or(environment.accept.as_ref().unwrap_or(&own)),
                own,
                of_inventory: inventory.map(|file| file.inventory.accept).unwrap_or_default(),
                usual_recovery_s: recovery.map_or(ANY, |time| time.as_secs_f64()),
            })
        });
        Self { rows: rows.collect() }
    }

    /// Returns the limit that a row inherits. If every row sets its own, only that of the inventory is known.
    fn inherited(&self, key: &Key) -> Option<f64> {
        match self.rows.iter().find(|row| (key.read)(&row.own).is_none()) {
            Some(row) => (key.read)(&row.in_force),
            None => (key.read)(&self.rows.first()?.of_inventory),
        }
    }

    /// Returns the limits of the suite. `None` if no row has a record.
    pub(super) fn in_words(&self) -> Option<String> {
        let mut words = Vec::new();
        let first = self.rows.first()?;
        for key in &KEYS {
            let limit = match key.unset {
                Unset::Named(default) => self.inherited(key).or(Some(default)),
                Unset::Any | Unset::Recovery => self.inherited(key),
            };
            let general = self.general(key, first);
            let is_stricter = |row: &&RowLimits| (key.read)(&row.in_force).is_some_and(|own| own < general);
            let mut stricter: Vec<_> =
                self.rows.iter().filter(is_stricter).map(|row| row.scenario.as_str()).collect();
            stricter.dedup();
            if stricter.is_empty() {
                words.extend(limit.map(|limit| key.in_words(limit)));
            } else {
                words.push(format!("{} (stricter in {})", key.in_words(general), stricter.join(", ")));
            }
        }
        Some(words.join(", "))
    }

    /// Returns the limit that a row would have without its own.
    fn general(&self, key: &Key, row: &RowLimits) -> f64 {
        self.inherited(key).unwrap_or(match key.unset {
            Unset::Named(default) => default,
            Unset::Any => ANY,
            Unset::Recovery => row.usual_recovery_s,
        })
    }

    /// Returns the limits that a row loosens, whether or not its runs needed that.
    pub(super) fn loosened_by(&self, scenario: &ScenarioRecord) -> Option<Loosening<'_>> {
        let row = self.rows.iter().find(|row| row.scenario == scenario.id)?;
        let mut limits = Vec::new();
        for key in &KEYS {
            if let Some(own) = (key.read)(&row.in_force)
                && own > self.general(key, row)
            {
                limits.push(key.in_words(own));
            }
        }
        if limits.is_empty() {
            return None;
        }
        Some(Loosening { limits, because: row.own.because.as_deref() })
    }
}
