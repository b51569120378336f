//! A script with all that is needed to run it, also by a process that has no inventory.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};

use crate::act::{ActError, ActionContext, notes::place_of};
use netsplit_base::private::Owner;
use netsplit_host::{Ended, NoResult, Shell, pod::is_in_pod, script::syntax_check};
use netsplit_protocol::events::LeftBehind;
use netsplit_spec::{
    cluster::{Inventory, Node, Server, Target},
    secrets::{Secrets, outline},
};

/// The variable with the machine's folder.
const DIR: &str = "NETSPLIT_DIR";

#[derive(Serialize, Deserialize)]
pub(super) struct Script {
    pub(super) text: String,
    /// What stands for the text in messages.
    pub(super) shown: String,
    pub(super) node: String,
    pub(super) place: Target,
    timeout: Duration,
    /// `None` means the user of the container.
    user: Option<String>,
    variables: BTreeMap<String, String>,
    is_in_lab: bool,
}

impl Script {
    /// Prepares a script for the step's machine.
    pub(super) fn new(text: &str, context: &ActionContext<'_>) -> Result<Self, ActError> {
        let (cluster, node) = (context.cluster, context.named()?);
        let mut variables = variables_of_psql(cluster, node);
        variables.extend(cluster.variables(node));
        if let Some(manager) = context.manager(node) {
            variables.extend(manager.variables(node)?);
        }
        // `rm -r $NETSPLIT_DIR/*` must not begin at the root folder.
        let needs_folder = text.contains(&format!("${DIR}")) || text.contains(&format!("${{{DIR}}}"));
        if needs_folder && !variables.contains_key(DIR) {
            let or = if cluster.node(&node.name).is_some() { ", or add `dir` to its [[node]]" } else { "" };
            return Err(ActError::Impossible(format!(
                "${DIR} has no value on {}: write the path{or}",
                node.name
            )));
        }
        let is_in_lab = cluster.name_in_lab(&node.transport).is_some();
        Ok(Self {
            text: text.to_owned(),
            shown: outline(text),
            node: node.name.clone(),
            place: place_of(&node.transport),
            timeout: context.timeout,
            user: if is_in_lab { Some(geteuid().as_raw().to_string()) } else { user_on(cluster, node)? },
            variables,
            is_in_lab,
        })
    }

    fn shell(&self) -> Shell {
        let folder = self.variables.get(DIR).map(PathBuf::from);
        let shell = Shell::at(self.place.clone(), self.user.clone(), folder, self.variables.clone());
        if self.is_in_lab { shell.with_all_rights() } else { shell }
    }

    pub(super) fn run(&self, stop: &dyn Fn() -> bool) -> Result<Ended, NoResult> {
        self.shell().run(&self.text, self.timeout, stop)
    }

    /// Lets the machine's shell read the script without running it.
    pub(super) fn check(&self, stop: &dyn Fn() -> bool) -> Result<(), String> {
        const LIMIT: Duration = Duration::from_secs(20);
        self.shell().succeed(&syntax_check(&self.text), LIMIT, stop).map(drop)
    }

    /// Masks the secrets among the variables in what the script has printed.
    pub(super) fn masked(&self, output: &str) -> String {
        let mut secrets = Secrets::default();
        for (name, value) in &self.variables {
            secrets.add_variable(name, value);
        }
        if let Some(user) = self.variables.get("PGUSER") {
            secrets.add_name(user);
        }
        secrets.in_message(output).into_owned()
    }

    /// Forgets the variables that only a run of the script needs. They can have passwords.
    pub(super) fn forget_variables(&mut self) {
        self.variables.retain(|name, _| name == DIR);
    }

    /// Says what has `happened` to the script as an `undo`, and leaves it to the operator.
    pub(super) fn left_behind(&self, happened: &str) -> LeftBehind {
        let folder = self.variables.get(DIR).map_or_default(|folder| format!(", with {DIR}={folder}"));
        LeftBehind {
            what: format!("the `undo` of a step {}{folder}", self.masked(happened)),
            node: Some(self.node.clone()),
            command: self.shown.clone(),
        }
    }
}

/// Returns the user of the commands of `[system]`. On a host it is fixed now, because another operator may run the `undo`.
fn user_on(cluster: &Inventory, node: &Node) -> Result<Option<String>, ActError> {
    let named = cluster.system.as_ref().and_then(|system| system.user.clone());
    if named.is_some() || is_in_pod() || matches!(node.transport, Target::Container(_)) {
        return Ok(named);
    }
    let owner = Shell::on(cluster, node).owner();
    let Owner { uid, .. } =
        owner.map_err(|why| ActError::Impossible(format!("a command on {} {why}", node.name)))?;
    Ok(Some(uid.to_string()))
}

/// Returns what the inventory knows of the way to a node's own PostgreSQL.
fn variables_of_psql(cluster: &Inventory, node: &Node) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    if !cluster.profile().knows(Server::Postgres) || cluster.node(&node.name).is_none() {
        return all;
    }
    all.insert("PGPORT".to_owned(), node.postgres_port.to_string());
    if let Some(folder) = &node.socket_dir {
        all.insert("PGHOST".to_owned(), folder.display().to_string());
    }
    if let Some(login) = &cluster.postgres {
        all.insert("PGUSER".to_owned(), login.user.clone());
        all.insert("PGPASSWORD".to_owned(), login.password.clone());
        all.insert("PGDATABASE".to_owned(), login.database.clone());
    }
    all
}
