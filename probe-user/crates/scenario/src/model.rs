//! A scenario as it is written in its file.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Expectation, LabNeeds, Step, When};
use netsplit_spec::{
    accept::Accept,
    clients::{BESIDE, DeclaredClient},
    cluster::{Inventory, PatroniSetup},
    policy::Role,
};

/// A scenario file.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Its stable name: the file's name without `.toml`.
    pub id: String,
    /// Its question, in one line.
    pub title: String,
    pub description: Option<String>,
    /// What a written procedure claims will happen, shown beside the measurements.
    pub document: Option<String>,
    /// The row of a written procedure that it tests.
    pub row: Option<Row>,
    /// The differences between a real cluster and the procedure, with the reasons.
    pub deviations: Vec<Deviation>,
    /// The properties that the cluster must have for this question.
    pub lab: LabNeeds,
    pub accept: Accept,
    /// More clients, beside those of every run and of the inventory.
    pub clients: Vec<DeclaredClient>,
    /// The steps in order; at least one.
    pub steps: Vec<Step>,
    /// The conditions that the record must meet.
    pub expectations: Vec<Expectation>,
    /// The absolute path of its file, if it was read from one.
    pub file: Option<String>,
    /// The file's text, kept with every run.
    pub text: String,
}

impl Scenario {
    /// Returns what the scenario itself needs and this cluster does not have, each with the fix. Its policies may need more.
    pub(crate) fn unmet(&self, inventory: &Inventory) -> Vec<String> {
        let mut unmet = self.lab.unmet(inventory);
        let setup = inventory.setup();
        let standbys = inventory.nodes.len().saturating_sub(1);
        if standbys < 2 && self.roles(&setup).contains(&&Role::OtherReplica) {
            unmet.push(format!("it must have two standbys, but has {standbys}"));
        }
        unmet.extend(self.clients.iter().filter_map(|client| client.unmet(inventory)));
        let clients = inventory.with_clients(&self.clients).client_names();
        let named =
            self.expectations.iter().filter(|it| it.when.holds(&setup)).filter_map(|it| it.client.as_ref());
        let is_known =
            |name: &String| clients.contains(name) || name == "*" || name.starts_with(&format!("{BESIDE}@"));
        // Without any client, expectations about writes are unknown.
        for name in named.filter(|name| !clients.is_empty() && !is_known(name)) {
            unmet.push(format!(
                "an expectation is about the client `{name}`, but the run has only {}",
                clients.join(", ")
            ));
        }
        unmet.extend(self.unmet_by_store(&setup));
        unmet
    }

    /// Returns the roles that steps and expectations for this cluster name, except those in policies.
    fn roles(&self, setup: &PatroniSetup) -> Vec<&Role> {
        let steps = self.steps.iter().filter(|step| step.is_for(setup)).flat_map(Step::roles);
        let expectations = self.expectations.iter().filter(|expectation| expectation.when.holds(setup));
        steps.chain(expectations.filter_map(Expectation::node)).collect()
    }
}

/// The `[row]` table: the row of a written procedure that the scenario tests, in the words of the procedure.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Row {
    /// The number of the row, such as `1B`.
    pub id: String,
    /// What the procedure tests in this row.
    pub test: String,
    /// The commands that the operator types.
    pub commands: String,
}

/// A `[[deviation]]` table: a difference between a real cluster and the written procedure.
#[derive(Clone, Debug, PartialEq, JsonSchema)]
pub struct Deviation {
    /// The clusters that have this difference. The default is every cluster.
    #[schemars(default)]
    pub when: When,
    /// The part of `document` that is wrong on these clusters. The default is all of `document`.
    pub claim: Option<String>,
    /// What really happens on these clusters, in words.
    pub instead: String,
    /// The names of the expectations that measure the difference. The default is every expectation in the suite's table.
    #[schemars(default)]
    pub shown_by: Vec<String>,
    /// The reason for the difference, as far as Patroni's source code or documentation explains it.
    pub because: String,
}
