//! Finds the names of nodes and machines that a scenario uses and the cluster does not have.

use crate::{ActionStep, Impossible, PreparedScenario, Step, StepKind, mistakes::step_in_words};
use netsplit_spec::{
    cluster::{Inventory, Server},
    document::{did_you_mean, list_of},
    policy::{Policy, Role},
};

/// The most names that a fix lists although one of them is similar to the wrong name.
const MOST_LISTED: usize = 8;

impl PreparedScenario {
    /// Returns a mistake for each unknown name: first those in steps, then in expectations, then in clients.
    pub(crate) fn unknown_names(&self, cluster: &Inventory) -> Vec<Impossible> {
        let with_lab_machines = cluster.with_lab_machines();
        let mut check = NameCheck::new(cluster, &with_lab_machines);
        for (number, step, policy) in self.steps_for(Some(cluster)) {
            check.step(&step_in_words(number, step), step, policy);
        }
        for expectation in self.expectations_for(cluster) {
            for name in names(expectation.node()) {
                check.require_machine(&format!("the expectation `{}`", expectation.name), name);
            }
        }
        for client in &self.scenario().clients {
            if client.target().is_none()
                && let Some(name) = &client.from
                && !name.starts_with('@')
                && !check.is_machine_of_a_server(name)
            {
                check.require_machine(&format!("the client `{}`", client.name), name);
            }
        }
        check.mistakes
    }
}

/// The names that a cluster has, and the mistakes that were found so far.
///
/// In its methods, `part` is the step, the expectation or the client that uses a name, in words.
struct NameCheck<'c> {
    cluster: &'c Inventory,
    nodes: Vec<&'c str>,
    /// The nodes, and the cluster's other machines.
    machines: Vec<&'c str>,
    /// The names that a lab of this system has for machines that are no nodes. Empty if the cluster is no lab.
    lab_machines: &'static [&'static str],
    mistakes: Vec<Impossible>,
}

impl<'c> NameCheck<'c> {
    fn new(cluster: &'c Inventory, with_lab_machines: &'c Inventory) -> Self {
        Self {
            cluster,
            nodes: cluster.names(),
            machines: with_lab_machines.machines().into_iter().map(|machine| machine.name.as_str()).collect(),
            lab_machines: if cluster.lab.is_some() { cluster.profile().lab_machines } else { &[] },
            mistakes: Vec::new(),
        }
    }

    fn step(&mut self, part: &str, step: &Step, policy: Option<&Policy>) {
        for name in policy.into_iter().flat_map(Policy::names) {
            let is_host_name = name.contains('.');
            if !is_host_name && !self.is_machine_of_a_server(name) {
                self.require_machine(part, name);
            }
        }
        if let StepKind::Act(act) = &step.kind {
            self.action(part, act);
        } else {
            for name in names(step.roles()) {
                self.require_node(part, name);
            }
        }
    }

    fn action(&mut self, part: &str, act: &ActionStep) {
        let needs_a_node = match act.action.server() {
            None | Some(Server::Etcd | Server::Haproxy | Server::KEEPALIVED) => false,
            Some(Server::Postgres | Server::Patroni | Server::Named(_)) => true,
        };
        for name in names(act.node.iter().flat_map(Role::entries)) {
            if needs_a_node {
                self.require_node(part, name);
            } else if !self.is_machine_of_a_server(name) && !self.lab_machines.contains(&name) {
                self.require_machine(part, name);
            }
        }
        // A step that expects a certain answer may name an unknown node on purpose, to test the refusal.
        if !act.action.expects_an_answer() {
            for name in names(act.action.roles()) {
                self.require_node(part, name);
            }
        }
    }

    /// Returns whether this is the name of the machine that runs only etcd or only `HAProxy`. A cluster without that machine is another
    /// kind of cluster, so the name is no mistake.
    fn is_machine_of_a_server(&self, name: &str) -> bool {
        !self.cluster.profile().servers.is_empty()
            && Server::ALL.iter().any(|server| server.own_machine() == Some(name))
    }

    fn require_node(&mut self, part: &str, name: &str) {
        if !self.nodes.contains(&name) {
            self.mistakes.push(Impossible { why: self.why_wrong(part, name), fix: fix(name, &self.nodes) });
        }
    }

    fn require_machine(&mut self, part: &str, name: &str) {
        if !self.machines.contains(&name) {
            self.mistakes
                .push(Impossible { why: self.why_wrong(part, name), fix: fix(name, &self.machines) });
        }
    }

    fn why_wrong(&self, part: &str, name: &str) -> String {
        if self.machines.contains(&name) || self.lab_machines.contains(&name) {
            format!("{part} cannot name `{name}`, which is not {}", self.cluster.profile().a_node)
        } else {
            format!("{part} names `{name}`, but the inventory has no node `{name}`")
        }
    }
}

/// Suggests which of the known names to write instead of a wrong one.
fn fix(wrong: &str, known: &[&str]) -> String {
    if let Some(meant) = known.iter().find(|name| name.eq_ignore_ascii_case(wrong)) {
        return format!("did you mean `{meant}`?");
    }
    if known.len() > MOST_LISTED
        && let Some(question) = did_you_mean(wrong, known.iter().copied())
    {
        return question;
    }
    format!("write {}", list_of(known.iter().copied(), "or"))
}

/// Returns the plain names among these roles.
fn names<'r>(roles: impl IntoIterator<Item = &'r Role>) -> impl Iterator<Item = &'r str> {
    roles.into_iter().filter_map(|role| if let Role::Name(name) = role { Some(name.as_str()) } else { None })
}
