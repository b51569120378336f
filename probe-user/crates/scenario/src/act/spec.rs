//! What every action has: its keys in scenario files, its words, and its operation.

use std::{fmt, time::Duration};

use crate::{Expression, Needs};
use netsplit_protocol::{agent::Operation, events::StepEffect};
use netsplit_spec::{
    cluster::{Inventory, Server, SiteChange},
    document::{Reported, Table},
    policy::{Role, Roles},
    schema::Key,
};

/// An action on the cluster.
pub trait ClusterAction: fmt::Debug + Send + Sync {
    /// Describes the action completely; `place` is empty, or a text such as ` on @leader`.
    fn in_words(&self, place: &str) -> String;

    /// Returns the operation for the agent, or why there is none.
    fn operation(&self, context: &StepContext<'_>) -> Result<Operation, String>;

    /// Returns all operations for one node, which begin at one moment.
    fn operations(&self, context: &StepContext<'_>) -> Result<Vec<Operation>, String> {
        Ok(vec![self.operation(context)?])
    }

    /// Returns what the action does that its author may not expect, with the fix.
    fn warning(&self) -> Option<&'static str> {
        None
    }

    /// Returns what a cluster must have for the action.
    fn needs(&self) -> Needs {
        self.server().map_or(Needs::Nothing, Needs::Server)
    }

    /// Returns why the action cannot work on a machine of this cluster that is a pod, with the alternative.
    fn not_in_pod(&self, _cluster: &Inventory, _machine: &str) -> Option<String> {
        None
    }

    /// Returns the time span that the action has beside its timeout, if it has one.
    fn span(&self) -> Option<&Expression> {
        None
    }

    /// Returns how long the action takes at least: its `after`. Its timeout must be longer.
    fn lasts(&self) -> Option<&Expression> {
        None
    }

    /// Returns the server that the action is about, if there is one.
    fn server(&self) -> Option<Server> {
        None
    }

    /// Returns whether the action only lets a server run again, or brings a link up.
    fn restores(&self) -> bool {
        false
    }

    /// Returns what the record says that the action does. `names_a_site` is whether its step names a whole site.
    fn effect(&self, _names_a_site: bool) -> StepEffect {
        StepEffect::Other
    }

    /// Returns what the action asks the cluster for, such as `a switchover`, if that has a name.
    fn asks_for(&self) -> Option<&'static str> {
        None
    }

    /// Returns whether maintenance mode is on afterwards, if the action switches it.
    fn maintenance(&self) -> Option<bool> {
        None
    }

    /// Returns the site that the action promotes or demotes, if it does that.
    fn changes_site(&self) -> Option<(SiteChange, &Role)> {
        None
    }

    /// Returns whether the action is done to a whole machine, whatever runs on it.
    fn is_for_any_host(&self) -> bool {
        false
    }

    /// Returns whether the question before a run names this step. It names every action.
    fn is_announced(&self) -> bool {
        true
    }

    /// Returns the roles that the action names, except that of the step's `node`.
    fn roles(&self) -> Vec<&Role> {
        Vec::new()
    }

    /// Returns whether the step says which answer it expects. It may then name a member that does not exist, to see Patroni refuse it.
    fn expects_an_answer(&self) -> bool {
        false
    }

    /// Returns an operation that changes nothing, and fails if the host would refuse the action.
    fn rehearsal(&self) -> Option<Operation> {
        None
    }
}

/// An action as it is written in scenario files.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActionSpec {
    /// The field that selects it.
    pub(super) key: &'static str,
    /// An example for help texts; empty for another spelling of an action.
    pub(super) example: &'static str,
    pub(super) node: NodeField,
    /// The default timeout.
    pub(super) timeout: &'static str,
    /// Reads the fields that only this action has.
    pub(super) read: fn(&Table<'_>) -> Result<Box<dyn ClusterAction>, Reported>,
    /// The keys that [`Self::read`] reads, with their allowed values.
    pub(super) keys: fn() -> Vec<Key>,
}

/// Whether a step has the field `node`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeField {
    Required,
    /// The field is optional; without it, the action runs where the observer is.
    Optional,
    /// The field is required, unless the server has a machine of its own.
    OfServer,
    /// The field is not allowed.
    Absent,
}

/// Reads a field that can only be true: `KEY = true`.
pub(super) fn wanted(table: &Table<'_>, key: &'static str) -> Result<(), Reported> {
    let value = table.required(key, &format!("write {key} = true"))?;
    if value.boolean()? {
        return Ok(());
    }
    Err(value.refuse(format!("`{key} = false` does nothing"), "false", "write true, or leave the step out"))
}

/// The cluster and its roles when an action begins.
#[derive(Clone, Copy, Debug)]
pub struct StepContext<'a> {
    pub inventory: &'a Inventory,
    pub roles: &'a Roles,
    /// The node that the step names.
    pub node: Option<&'a str>,
    /// The longest time that the rest of the run can take.
    pub rest: Duration,
}

impl<'a> StepContext<'a> {
    /// Returns the context of a step that names no node, and has no time left.
    pub fn new(inventory: &'a Inventory, roles: &'a Roles) -> Self {
        Self { inventory, roles, node: None, rest: Duration::ZERO }
    }

    /// Returns the names of all nodes that a role or a list means, at least one and each once, or why there are none.
    pub fn names_of(&self, role: &Role) -> Result<Vec<String>, String> {
        let mut names = Vec::new();
        for entry in role.entries() {
            for name in self.group(entry)? {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
        }
        Ok(names)
    }

    fn group(&self, role: &Role) -> Result<Vec<String>, String> {
        let Roles { leader, new_leader, old_leader, .. } = self.roles;
        let mut nodes = self.inventory.names();
        match role {
            _ if role.is_outside() => return self.inventory.machines_of(role),
            _ if role.is_site() => {
                let site =
                    self.roles.site(role, self.inventory).map_err(|(why, fix)| format!("{why}; {fix}"))?;
                return Ok(site.machines.clone());
            }
            Role::All => {}
            Role::Sync => nodes.retain(|node| self.roles.sync.contains(*node)),
            Role::Replica => {
                // While the leader key is not held, the node that had it is still not meant.
                let leader = [leader, new_leader, old_leader].into_iter().flatten().next();
                let leader = leader.ok_or_else(|| {
                    format!("@replica means no node: {}", self.inventory.profile().lead.no_leader)
                })?;
                nodes.retain(|node| node != leader && !self.roles.without_data.contains(*node));
            }
            _ => nodes.clear(),
        }
        if nodes.is_empty() {
            return Ok(vec![self.name_of(role)?]);
        }
        Ok(nodes.into_iter().map(str::to_owned).collect())
    }

    /// Returns the name of the node with this role, or why there is none. A literal name is returned even if it is not in the
    /// inventory, because a lab has machines that only its agent knows.
    pub fn name_of(&self, role: &Role) -> Result<String, String> {
        if let Role::Name(name) = role {
            return Ok(self.inventory.machine(name).map_or(name, |machine| &machine.name).clone());
        }
        let nodes = self.roles.nodes(role, &self.inventory.names());
        nodes.first().map(|name| (*name).to_owned()).ok_or_else(|| {
            let lead = &self.inventory.profile().lead;
            let why = match role {
                Role::Leader | Role::LeaderOf(_) => lead.no_leader,
                Role::OldLeader => lead.no_old_leader,
                Role::NewLeader => lead.no_new_leader,
                Role::StoreLeader => "no member of etcd on a machine of the inventory says that it leads",
                Role::Sync => "the cluster has no synchronous standby",
                Role::OtherReplica => "there is only one other node than the leader",
                _ => "there is no other node than the leader",
            };
            format!("{role} means no node: {why}")
        })
    }
}
