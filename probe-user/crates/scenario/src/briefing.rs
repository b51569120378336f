//! What a scenario would do to a cluster, step by step and host by host. Pure: nothing is done.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Serialize;

use crate::{
    ActionStep, ExpectedState, PreparedScenario, Scope, StepContext, StepKind,
    outage::{longest_faults, longest_outage},
};
use netsplit_protocol::events::HostSeen;
use netsplit_spec::{
    cluster::{Inventory, Node, PatroniSetup, Target},
    policy::{Policy, Role, Roles, Targets, resolve},
    secrets::outline,
};

/// What a scenario would do to the cluster if the roles of the nodes do not change before each step begins.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize)]
pub struct Briefing {
    /// The scenario's id.
    pub id: String,
    /// The question that the scenario answers, in one line.
    pub title: String,
    /// The longest time in seconds in which clients may be unable to write, if the cluster does what the scenario expects.
    pub outage_s: f64,
    /// The longest time in seconds from the first step of the scenario to its last step.
    pub at_most_s: f64,
    /// The steps that cut packets or act on this cluster. Steps that only wait or revert are left out.
    pub steps: Vec<BriefStep>,
    /// The commands of the scenario's conditions. Each runs on its nodes again and again during the run. Missing if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub commands: Vec<BriefAction>,
}

/// A step that cuts packets, or acts on servers and hosts.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize)]
pub struct BriefStep {
    /// The step in words.
    pub step: String,
    /// Whether the step cuts packets. Other steps act on servers and hosts.
    pub cuts: bool,
    /// What the step does on each host. Empty if netsplit knows this only when the step begins.
    pub on: Vec<BriefAction>,
}

/// What a step does on one host.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize)]
pub struct BriefAction {
    /// The name of the node. Missing if this happens where netsplit runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The target where this happens, such as `ssh:pg1`.
    #[schemars(with = "String")]
    pub target: Target,
    /// The rule or the action on this host, in words.
    pub what: String,
}

impl Briefing {
    /// Goes through the steps with today's roles.
    pub fn of(prepared: &PreparedScenario, cluster: &Inventory, roles: &Roles) -> Self {
        let prepared = &prepared.limited_on(cluster);
        let scenario = prepared.scenario();
        let roles = &roles_at_first_step(roles);
        let scope = Scope::of(cluster);

        let possible = possible_setups(cluster);
        let outage = possible.iter().map(|setup| longest_outage(scenario, scope, setup)).max();

        let setup = cluster.setup();
        let at_most = longest_faults(scenario, scope, &setup);

        Self {
            id: scenario.id.clone(),
            title: scenario.title.clone(),
            outage_s: outage.unwrap_or_default().as_secs_f64(),
            at_most_s: at_most.as_secs_f64(),
            steps: brief_steps(prepared, cluster, roles, &possible),
            commands: commands(prepared, cluster, roles),
        }
    }

    /// Returns the nodes that steps cut, or those that they act on.
    pub fn nodes(&self, cuts: bool) -> BTreeSet<&str> {
        let steps = self.steps.iter().filter(|step| step.cuts == cuts);
        steps.flat_map(|step| &step.on).filter_map(|action| action.node.as_deref()).collect()
    }

    /// Returns the node from which the rest of the cluster is best watched: the last one that the scenario does not touch.
    pub fn observer_host<'n>(
        &self,
        cluster: &'n Inventory,
        hosts: &BTreeMap<String, HostSeen>,
    ) -> Option<&'n Target> {
        let (cut, acted_on) = (self.nodes(true), self.nodes(false));
        let mut left_running: Vec<&Node> = cluster.nodes.iter().collect();
        for machine in cluster.machines() {
            if acted_on.contains(machine.name.as_str()) {
                // An action on a jump host may end the connections through it.
                left_running.retain(|node| node.name != machine.name && !is_behind(node, machine, hosts));
            }
        }
        let untouched = left_running.iter().rfind(|node| !cut.contains(node.name.as_str()));
        // A node that is cut still runs, so it is the second choice.
        let node = untouched.or(left_running.last()).copied().or(cluster.nodes.last())?;
        Some(&node.transport)
    }
}

/// Returns whether netsplit reaches the node through this jump host.
fn is_behind(node: &Node, jump_host: &Node, hosts: &BTreeMap<String, HostSeen>) -> bool {
    let Some(host) = hosts.get(&node.transport.to_string()) else { return false };
    host.through == Some(jump_host.transport.to_string())
}

/// Returns the roles at the first step that does something. Today's leader becomes the old leader then, unless there is one already.
fn roles_at_first_step(today: &Roles) -> Roles {
    let mut roles = today.clone().at_the_start();
    if today.old_leader.is_some() {
        roles.old_leader.clone_from(&today.old_leader);
    }
    roles
}

/// Returns each setup that the cluster can turn out to have. Only a run shows whether clients go through a pooler, and what the kubelet
/// probes.
fn possible_setups(cluster: &Inventory) -> Vec<PatroniSetup> {
    let known = cluster.setup();
    let mut setups = Vec::new();
    for pooled in [false, true] {
        setups.push(PatroniSetup { pooled, probed: false, ..known.clone() });
        if !cluster.pods().is_empty() {
            setups.push(PatroniSetup { pooled, probed: true, ..known.clone() });
        }
    }
    setups
}

/// Describes the steps that cut or act on a cluster with one of these setups.
fn brief_steps(
    prepared: &PreparedScenario,
    cluster: &Inventory,
    roles: &Roles,
    setups: &[PatroniSetup],
) -> Vec<BriefStep> {
    let scenario = prepared.scenario();
    let mut steps = Vec::new();
    for (step, policy) in scenario.steps.iter().zip(&prepared.policies) {
        if !setups.iter().any(|setup| step.is_for(setup)) {
            continue;
        }
        let words = step.in_words();
        // The operator's consent rests on this list, so a new kind of step must be named here.
        let on = match (&step.kind, policy) {
            (StepKind::Apply(_), Some(policy)) => rules_on_hosts(policy, cluster, roles),
            (StepKind::Apply(_), None) => None,
            (StepKind::Act(act), _) => action_on_hosts(act, &words, cluster, roles),
            (StepKind::Wait(_) | StepKind::Until(_) | StepKind::Revert(_), _) => continue,
        };
        let cuts = matches!(step.kind, StepKind::Apply(_));
        steps.push(BriefStep { step: words, cuts, on: on.unwrap_or_default() });
    }
    steps
}

/// Lists each rule of a cut with its host. Returns `None` if the policy cannot be resolved yet, for example because it names the new
/// leader.
fn rules_on_hosts(policy: &Policy, cluster: &Inventory, roles: &Roles) -> Option<Vec<BriefAction>> {
    let targets = Targets { cluster: Some(cluster), local: Target::Local };
    let (plan, caveat) = match resolve(policy, &targets, roles) {
        Ok(plan) => (plan, ""),
        Err(error) if error.needs_a_host() => {
            let plan = resolve(&without_peers(policy), &targets, roles).ok()?;
            (plan, ", but only for its peers, which are looked up when the cut begins")
        }
        Err(_) => return None,
    };
    let mut actions = Vec::new();
    for node in &plan.nodes {
        for rule in &node.rules {
            let what = format!("{rule}{caveat}");
            actions.push(BriefAction { node: Some(node.node.clone()), target: node.target.clone(), what });
        }
    }
    Some(actions)
}

fn without_peers(policy: &Policy) -> Policy {
    let mut policy = policy.clone();
    for rule in &mut policy.rules {
        rule.terms.peers.clear();
    }
    policy
}

/// Lists an action, which `words` describe, once for each of its hosts. Returns `None` if one of its roles has no node yet, such as the new
/// leader.
fn action_on_hosts(
    act: &ActionStep,
    words: &str,
    cluster: &Inventory,
    roles: &Roles,
) -> Option<Vec<BriefAction>> {
    let Some(role) = act.node.as_ref().or(act.action.changes_site().map(|(_, site)| site)) else {
        return Some(vec![BriefAction { node: None, target: Target::Local, what: words.to_owned() }]);
    };
    let context = StepContext::new(cluster, roles);
    let mut names = Vec::new();
    for entry in role.entries() {
        let mut of_entry = act.machines_for(entry, &context).ok()?;
        of_entry.retain(|name| !names.contains(name));
        names.extend(of_entry);
    }
    let machines = cluster.with_lab_machines();
    let mut actions = Vec::new();
    for name in names {
        let target = machines.machine(&name).map_or(Target::Local, |machine| machine.transport.clone());
        actions.push(BriefAction { node: Some(name), target, what: words.to_owned() });
    }
    Some(actions)
}

/// Returns the commands of the scenario's conditions, each once for each node that runs it.
fn commands(prepared: &PreparedScenario, cluster: &Inventory, roles: &Roles) -> Vec<BriefAction> {
    let mut all = Vec::new();
    for condition in prepared.commands(cluster) {
        let ExpectedState::Command(command) = &condition.state else { continue };
        // Each follower can become the new leader.
        let role = if condition.node == Role::NewLeader { &Role::Replica } else { &condition.node };
        for node in roles.nodes(role, &cluster.names()).into_iter().filter_map(|name| cluster.machine(name)) {
            let what = format!("run `{}` again and again", outline(&command.text));
            let action = BriefAction { node: Some(node.name.clone()), target: node.transport.clone(), what };
            if !all.contains(&action) {
                all.push(action);
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::Scenario;
    use netsplit_protocol::events::ClockOffset;
    use netsplit_spec::cluster::{HaproxyEndpoints, Timings};

    const SCENARIO: &str = r#"
title = "The leader is cut, and a standby stops"
[[step]]
wait = "2 * ttl"
[[step]]
as = "first"
[[step.rule]]
node = "@leader"
ports = [5432]
action = "drop"
[[step]]
when = { local = "tcp" }
reboot = true
node = "pg3"
[[step]]
stop = "patroni"
node = "@any-replica"
timeout = "10s"
[[step]]
kill = "postgres"
node = "@new-leader"
timeout = "10s"
[[expect]]
that = "leader-unchanged"
"#;

    fn briefing(scenario: &str, leader: &str) -> (Briefing, Inventory) {
        let scenario = Scenario::parse("s.toml", "s", scenario).expect("a good scenario");
        let prepared = PreparedScenario::new(scenario, Path::new(".")).expect("nothing to read");
        let node = |name: &str, last| {
            Node::new(name, format!("ssh:{name}").parse().expect("a target"), [10, 0, 0, last].into())
        };
        let nodes = vec![node("pg1", 1), node("pg2", 2), node("pg3", 3)];
        let haproxy = HaproxyEndpoints {
            on: vec![node("lb", 9)],
            ..HaproxyEndpoints::at(([10, 0, 0, 9], 5000).into())
        };
        let cluster = Inventory { haproxy: Some(haproxy), ..Inventory::new("main", Timings::DEFAULT, nodes) };
        let roles = Roles::led_by(Some(leader));
        (Briefing::of(&prepared, &cluster, &roles), cluster)
    }

    #[test]
    fn every_step_names_its_hosts() {
        let (briefing, cluster) = briefing(SCENARIO, "pg1");
        let in_short = |step: &BriefStep| {
            let on = step.on.iter().map(|action| format!("{}: {}", action.target, action.what));
            format!("{} [{}]", step.step, on.collect::<Vec<_>>().join("; "))
        };
        insta::assert_snapshot!(briefing.steps.iter().map(in_short).collect::<Vec<_>>().join("\n"));
        assert!((briefing.at_most_s - 80.0).abs() < 0.1, "{}", briefing.at_most_s);
        assert!((briefing.outage_s - 20.0).abs() < 0.1, "{}", briefing.outage_s);
        assert_eq!(briefing.nodes(true), ["pg1"].into());
        assert_eq!(briefing.observer_host(&cluster, &BTreeMap::new()), Some(&cluster.nodes[2].transport));
    }

    #[test]
    fn both_scripts_of_a_step_are_shown_without_secrets() {
        let text = "title = 'x'\nexpect = []\n[[step]]\nexec = 'lock of-app-71'\nundo = 'free of-app-71'\nnode = 'pg2'\n\
            [[clients]]\nname = 'batch'\nconnect = 'host=a password=of-app-71'";
        let (briefing, _) = briefing(text, "pg1");
        assert_eq!(briefing.steps[0].on[0].what, "exec `lock …` on pg2, with the undo `free …`");
    }

    #[test]
    fn a_server_with_one_machine_of_its_own_needs_no_node() {
        let stop = "title = 'x'\n[[step]]\nstop = 'haproxy'\n[[expect]]\nthat = 'leader-unchanged'\n";
        let (briefing, _) = briefing(stop, "pg1");
        let [action] = briefing.steps[0].on.as_slice() else { panic!("{briefing:?}") };
        assert_eq!((action.node.as_deref(), action.target.to_string().as_str()), (Some("lb"), "ssh:lb"));
    }

    #[test]
    fn a_cluster_is_not_watched_through_a_host_that_reboots() {
        let reboot =
            "title = 'x'\n[[step]]\nreboot = true\nnode = 'pg1'\n[[expect]]\nthat = 'leader-unchanged'\n";
        let (briefing, cluster) = briefing(reboot, "pg2");
        let through = |jump_host: Option<&str>| {
            let seen = HostSeen {
                kernel: String::new(),
                clock: ClockOffset::default(),
                through: jump_host.map(str::to_owned),
            };
            briefing.observer_host(&cluster, &[("ssh:pg3".to_owned(), seen)].into()).map(ToString::to_string)
        };
        assert_eq!(through(None).as_deref(), Some("ssh:pg3"));
        assert_eq!(through(Some("ssh:pg2")).as_deref(), Some("ssh:pg3"));
        assert_eq!(through(Some("ssh:pg1")).as_deref(), Some("ssh:pg2"));
    }
}
