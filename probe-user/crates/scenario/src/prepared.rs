//! A scenario with the policies that it names.

use std::{collections::BTreeSet, path::Path};

use crate::{ApplyStep, CutSource, Scenario, Step, StepKind};
use netsplit_spec::{
    accept::Accept,
    cluster::{Inventory, Server},
    document::LoadError,
    policy::Policy,
};

/// A policy that a scenario names cannot be used.
#[derive(Debug, thiserror::Error, miette::Diagnostic)]
#[error("`{scenario}` applies a policy that cannot be used")]
pub struct UnusablePolicy {
    pub scenario: String,
    #[source]
    #[diagnostic_source]
    pub source: LoadError,
}

/// A scenario and the policies that its steps name, all read before anything is done to the cluster.
#[derive(Clone, Debug)]
pub struct PreparedScenario {
    scenario: Scenario,
    made_from: Option<String>,
    /// The limits of its suite, or of the search that has made it.
    outer_limits: Accept,
    /// One entry for each step; `None` if the step applies no policy.
    pub policies: Vec<Option<Policy>>,
}

impl PreparedScenario {
    /// Reads the policies that the scenario names. Paths are relative to `folder`, the scenario's own.
    pub fn new(scenario: Scenario, folder: &Path) -> Result<Self, UnusablePolicy> {
        Self::reading(scenario, |file| Policy::load(&folder.join(file)))
    }

    /// Does the same as [`PreparedScenario::new`], but reads the policies with `read`.
    pub fn reading(
        scenario: Scenario,
        mut read: impl FnMut(&Path) -> Result<Policy, LoadError>,
    ) -> Result<Self, UnusablePolicy> {
        let policy = |step: &Step| match &step.kind {
            StepKind::Apply(ApplyStep { source: CutSource::Inline(policy), .. }) => Ok(Some(policy.clone())),
            StepKind::Apply(ApplyStep { source: CutSource::File(file), .. }) => read(file)
                .map(Some)
                .map_err(|source| UnusablePolicy { scenario: scenario.id.clone(), source }),
            _ => Ok(None),
        };
        let policies = scenario.steps.iter().map(policy).collect::<Result<_, _>>()?;
        Ok(Self { scenario, made_from: None, outer_limits: Accept::default(), policies })
    }

    /// Notes that netsplit has made the scenario from this file, such as a policy.
    #[must_use]
    pub fn made_of(mut self, file: Option<String>) -> Self {
        self.made_from = file;
        self
    }

    pub fn made_from(&self) -> Option<&str> {
        self.made_from.as_deref()
    }

    /// Adds the limits of its suite.
    #[must_use]
    pub fn accepting(mut self, accept: &Accept) -> Self {
        self.outer_limits = accept.clone();
        self
    }

    pub fn outer_limits(&self) -> &Accept {
        &self.outer_limits
    }

    /// Returns the limits by which a run on this cluster is judged.
    pub fn limits_on(&self, cluster: &Inventory) -> Accept {
        let writers = cluster.writers();
        let own = self.scenario.accept.strictest(&self.outer_limits, writers);
        // netsplit has made the limits of such a scenario from those of the inventory.
        if self.made_from.is_some() {
            own.or(&cluster.accept)
        } else {
            own.strictest(&cluster.accept, writers)
        }
    }

    /// Returns a copy whose scenario has the limits that count on this cluster.
    pub(crate) fn limited_on(&self, cluster: &Inventory) -> Self {
        let scenario = Scenario { accept: self.limits_on(cluster), ..self.scenario.clone() };
        Self { scenario, ..self.clone() }
    }

    /// Returns the policies of the steps that are for this cluster.
    pub fn policies_on(&self, cluster: &Inventory) -> Vec<&Policy> {
        let (setup, steps) = (cluster.setup(), self.scenario.steps.iter().zip(&self.policies));
        steps.filter(|(step, _)| step.is_for(&setup)).filter_map(|(_, policy)| policy.as_ref()).collect()
    }

    /// Returns a line for each cut that may do less than its author expects.
    pub fn notices(&self) -> impl Iterator<Item = String> {
        let cuts = (1..).zip(&self.policies).filter_map(|(step, policy)| Some((step, policy.as_ref()?)));
        cuts.flat_map(|(step, policy)| policy.notices().map(move |notice| format!("step {step}: {notice}")))
    }

    /// Returns the servers and ports that only a `[system]` can name, in words.
    pub fn names_of_a_system(&self) -> BTreeSet<String> {
        let of_step =
            |step: &Step| if let StepKind::Act(act) = &step.kind { act.action.server() } else { None };
        let servers = self.scenario.steps.iter().filter_map(of_step).filter(|it| {
            matches!(it, Server::Named(_)) && ![Server::PGBOUNCER, Server::KEEPALIVED].contains(it)
        });
        let ports = self.policies.iter().flatten().flat_map(Policy::names_of_a_system);
        servers.map(|server| format!("the server `{server}`")).chain(ports).collect()
    }

    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns what the scenario and its policies need and this cluster does not have, each with the fix; empty if it can run there.
    pub fn unmet(&self, inventory: &Inventory) -> Vec<String> {
        if let Some(why) = self.not_in_pods(inventory) {
            return vec![why];
        }
        let unmet = self.scenario.unmet(inventory);
        if !unmet.is_empty() {
            // A policy may need the same.
            return unmet;
        }
        let mistakes = self.mistakes(Some(inventory));
        if !mistakes.is_empty() {
            return mistakes.iter().map(|mistake| format!("{mistake}; {}", mistake.fix)).collect();
        }
        let setup = inventory.setup();
        let steps = self.scenario.steps.iter().zip(&self.policies).filter(|(step, _)| step.is_for(&setup));
        let impossible = steps.filter_map(|(step, policy)| {
            let why = match &step.kind {
                StepKind::Act(act) => act.unmet(inventory)?,
                // `mistakes_with_sites` reports a policy that names a site.
                _ => policy.as_ref().filter(|policy| !policy.names_a_site())?.impossible_on(inventory)?,
            };
            Some(format!("the step `{}` cannot be done: {why}", step.in_words()))
        });
        impossible.collect()
    }
}

impl Scenario {
    /// Returns a line for each action that does something that its author may not expect.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        (1..).zip(&self.steps).filter_map(|(number, step)| {
            let StepKind::Act(act) = &step.kind else { return None };
            Some(format!("step {number}: {}", act.action.warning()?))
        })
    }
}
