//! The limits of a suite, and the rows that have others.

use super::run::SuiteRun;
use netsplit_history::FigureKind;
use netsplit_run::suite::ScenarioRecord;
use netsplit_spec::accept::{ANY, Accept, Limit};

fn in_words(limit: &Limit, most: f64) -> String {
    if most.is_finite() {
        format!("{} at most {most}{}", limit.name, if limit.is_a_time() { " s" } else { "" })
    } else {
        format!("{} without a limit", limit.name)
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

impl RowLimits {
    /// A record alone does not say which file set a limit. So without its scenario, all limits of a row count as its own.
    fn of(run: &SuiteRun<'_>) -> Option<Self> {
        let environment = run.result?.environment.as_ref()?;
        let own = run.scenario.as_ref().map(|scenario| &scenario.accept).or(environment.accept.as_ref())?;
        let recovery = environment.recovery_by(&Accept::default());
        Some(Self {
            scenario: run.row.id.clone(),
            in_force: environment.accept.as_ref().unwrap_or(own).or(own),
            own: own.clone(),
            of_inventory: run.limits_of_inventory.clone(),
            usual_recovery_s: recovery.map_or(ANY, |time| time.as_secs_f64()),
        })
    }
}

/// The limits of all rows.
pub(super) struct Limits {
    rows: Vec<RowLimits>,
}

/// What a row accepts beyond the limits of its suite.
pub(super) struct Loosening<'l> {
    pub limits: Vec<String>,
    pub because: Option<&'l str>,
}

impl Limits {
    pub(super) fn of(runs: &[SuiteRun<'_>]) -> Self {
        Self { rows: runs.iter().filter_map(RowLimits::of).collect() }
    }

    /// Returns the limit that a row inherits. If every row sets its own, only that of the inventory is known.
    fn inherited(&self, limit: &Limit) -> Option<f64> {
        match self.rows.iter().find(|row| limit.set_in(&row.own).is_none()) {
            Some(row) => limit.set_in(&row.in_force),
            None => limit.set_in(&self.rows.first()?.of_inventory),
        }
    }

    /// Returns the limits of the suite. `None` if no row has a record.
    pub(super) fn in_words(&self) -> Option<String> {
        let mut words = Vec::new();
        let first = self.rows.first()?;
        for limit in Limit::ALL {
            let is_main =
                FigureKind::MAIN.iter().filter_map(|kind| kind.row().limit).any(|main| main.key == limit.key);
            let general = self.general(limit, first);
            let is_stricter = |row: &&RowLimits| limit.set_in(&row.in_force).is_some_and(|own| own < general);
            let mut stricter: Vec<_> =
                self.rows.iter().filter(is_stricter).map(|row| row.scenario.as_str()).collect();
            stricter.dedup();
            if !stricter.is_empty() {
                words.push(format!("{} (stricter in {})", in_words(limit, general), stricter.join(", ")));
            } else if is_main || self.inherited(limit).is_some() {
                words.push(in_words(limit, general));
            }
        }
        Some(words.join(", "))
    }

    /// Returns the limit that a row would have without its own.
    fn general(&self, limit: &Limit, row: &RowLimits) -> f64 {
        let unset = match limit.key {
            key if key == Limit::RECOVERY.key => row.usual_recovery_s,
            key if key == Limit::LOST_WRITES_ANYWHERE.key => self.general(&Limit::LOST_WRITES, row),
            _ => limit.default,
        };
        self.inherited(limit).unwrap_or(unset)
    }

    /// Returns the limits that a row loosens, whether or not its runs needed that.
    pub(super) fn loosened_by(&self, scenario: &ScenarioRecord) -> Option<Loosening<'_>> {
        let row = self.rows.iter().find(|row| row.scenario == scenario.id)?;
        let mut limits = Vec::new();
        for limit in Limit::ALL {
            if let Some(own) = limit.set_in(&row.in_force)
                && own > self.general(limit, row)
            {
                limits.push(in_words(limit, own));
            }
        }
        if limits.is_empty() {
            return None;
        }
        Some(Loosening { limits, because: row.own.because.as_deref() })
    }
}
