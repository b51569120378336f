//! Finds the cuts and actions that the hosts would refuse, before the first step. Changes nothing.

#[cfg(test)]
mod tests;

use std::{fs, os::unix::fs::MetadataExt, time::Duration};

use super::{
    Cutting,
    attempt::{Attempt, EarlyEnd},
    moves::resolve_by,
};
use netsplit_base::errors::in_a_line;
use netsplit_base::programs;
use netsplit_protocol::{
    agent::{ActionRequest, Agent, Operation, RefusalReason, Refused, Request, Scripts, TO_THE_END},
    cut::CutRehearsal,
};
use netsplit_scenario::{ActionStep, ApplyStep, PreparedScenario, Step, StepContext, StepKind};
use netsplit_spec::{
    cluster::{Inventory, Node, Server, Target},
    document::list_of,
    policy::{Policy, Role, Roles},
};

/// Fails if a step would be refused when its time comes, as far as today's roles show that.
pub fn rehearse_steps(
    prepared: &PreparedScenario,
    cluster: &Inventory,
    cutting: &Cutting,
    roles: &Roles,
    agent: &dyn Agent,
) -> Result<(), Refused> {
    let roles = roles.clone().at_the_start();
    let mut rehearsal = Rehearsal {
        cluster,
        cutting,
        agent,
        roles,
        stage: Stage::Calm,
        has_run: false,
        cut: Vec::new(),
        with_undo: Vec::new(),
        started: Vec::new(),
    };
    let setup = cluster.setup();
    let steps = prepared.scenario().steps.iter().zip(&prepared.policies);
    steps.filter(|(step, _)| step.is_for(&setup)).try_for_each(|(step, policy)| {
        rehearsal.step(step, policy.as_ref()).map_err(|refused| Refused {
            said: format!("the step `{}` cannot be done: {}", step.in_words(), refused.said),
            ..refused
        })
    })
}

impl Attempt<'_> {
    pub(super) fn rehearse_steps(&self, roles: &Roles) -> Result<(), EarlyEnd> {
        Ok(rehearse_steps(self.prepared, self.inventory, self.cuts.cluster.cutting, roles, self.agent)?)
    }
}

struct Rehearsal<'r> {
    cluster: &'r Inventory,
    cutting: &'r Cutting,
    agent: &'r dyn Agent,
    roles: Roles,
    stage: Stage,
    /// Whether a program of the scenario has run. It may have made an interface, or another program.
    has_run: bool,
    /// The cuts that are certain to be in force, each with one of its nodes.
    cut: Vec<(&'r str, String)>,
    /// The machines that are certain to have an `undo` to run.
    with_undo: Vec<String>,
    /// The servers that a step has started.
    started: Vec<Server>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Nothing was done to the cluster.
    Calm,
    /// A cut has just begun.
    Cut,
    /// Another node may lead by now.
    Changed,
}

impl<'r> Rehearsal<'r> {
    fn step(&mut self, step: &'r Step, policy: Option<&Policy>) -> Result<(), Refused> {
        match (&step.kind, policy) {
            (StepKind::Apply(apply), Some(policy)) => self.apply(apply, policy)?,
            (StepKind::Act(act), _) => {
                self.act(act).map_err(|why| Refused::of(RefusalReason::Request, why))?;
            }
            (StepKind::Revert(name), _) => {
                self.cut.retain(|(cut, _)| name.as_ref().is_some_and(|name| name != cut));
            }
            _ => {}
        }
        self.stage = match (&step.kind, self.stage) {
            (StepKind::Apply(_), Stage::Calm | Stage::Cut) => Stage::Cut,
            (StepKind::Wait(_) | StepKind::Until(_), Stage::Calm) => Stage::Calm,
            _ => Stage::Changed,
        };
        Ok(())
    }

    /// Returns whether a role means today's nodes when the step begins.
    fn is_certain(&self, role: &Role) -> bool {
        self.stage != Stage::Changed
            || !matches!(
                role,
                Role::Leader
                    | Role::LeaderOf(_)
                    | Role::NewLeader
                    | Role::Replica
                    | Role::Sync
                    | Role::StoreLeader
                    | Role::LeaderSite
            )
    }

    fn apply(&mut self, step: &'r ApplyStep, policy: &Policy) -> Result<(), Refused> {
        let Self { cluster, cutting, .. } = *self;
        let resolved = resolve_by(self.agent, policy, cluster, &mut self.roles);
        // A program of the scenario may start a container, or add a name.
        if let Some(error) = resolved.as_ref().err().filter(|error| error.needs_a_host() && !self.has_run) {
            return Err(Refused::of(RefusalReason::Request, format!("{}; {}", error.why(), error.fix())));
        }
        let plans: Vec<_> = if let Ok(plan) = resolved {
            let is_certain = policy.roles().flat_map(Role::entries).all(|role| self.is_certain(role));
            if is_certain && step.lease.is_none() {
                self.cut.extend(plan.nodes.iter().map(|node| (step.name.as_str(), node.node.clone())));
            }
            vec![plan]
        } else {
            self.later_roles()
                .filter_map(|mut roles| resolve_by(self.agent, policy, cluster, &mut roles).ok())
                .collect()
        };
        let protect = cutting.protected(cluster);
        plans.into_iter().try_for_each(|plan| {
            let mut rules = plan.nodes.iter().flat_map(|node| &node.rules);
            let may_be_made = self.has_run && rules.any(|rule| !rule.interfaces.is_empty());
            let choice = (!may_be_made).then_some(cutting.choice);
            self.agent.rehearse_cut(&CutRehearsal {
                plan,
                choice,
                cut_own_session: false,
                protect: protect.clone(),
            })
        })
    }

    /// Returns the roles after each failover that can happen. If no node has a role yet, all must agree.
    fn later_roles(&self) -> impl Iterator<Item = Roles> {
        let can_lead = |node: &&str| {
            self.roles.leader.as_deref() != Some(node)
                && !self.roles.nofailover.contains(*node)
                && !self.roles.without_data.contains(*node)
        };
        self.cluster.names().into_iter().filter(can_lead).map(|node| {
            let mut roles = self.roles.clone();
            (roles.leader, roles.new_leader) = (Some(node.to_owned()), Some(node.to_owned()));
            roles
        })
    }

    fn act(&mut self, step: &ActionStep) -> Result<(), String> {
        let context = StepContext::new(self.cluster, &self.roles);
        // An action that needs the roles of a later moment is none of those below.
        let Ok(operation) = step.action.operation(&context) else { return Ok(()) };
        if let Operation::Run(words) = &operation {
            let is_first = !std::mem::replace(&mut self.has_run, true);
            return words.first().filter(|_| is_first).map_or(Ok(()), |program| find(program));
        }
        let roles = step.node.iter().flat_map(Role::entries).filter(|role| self.is_certain(role));
        let names: Vec<_> =
            roles.flat_map(|role| step.machines_for(role, &context).unwrap_or_default()).collect();
        match &operation {
            Operation::Exec(Scripts { undo, .. }) => {
                self.has_run = true;
                if undo.is_some() {
                    self.with_undo.extend_from_slice(&names);
                }
            }
            Operation::Start(server) => self.started.push(*server),
            _ => {}
        }
        let refusal =
            names.iter().filter_map(|name| self.cluster.machine(name)).find_map(|machine| match operation {
                Operation::Kill { server, .. } | Operation::Stop(server) | Operation::Pause(server) | Operation::Resume(server) => self.why_not_found(server, machine),
                Operation::Reboot { .. } | Operation::Power(_) | Operation::Link(_)
                    if let Some(other) = self.cluster.nodes_beside(machine).next() =>
                {
                    Some(format!("it would also hit {}, which shares the host of {}; stop its servers, or cut its ports", other.name, machine.name))
                }
                Operation::Reboot { .. } => {
                    self.why_no_reboot(machine).or_else(|| self.why_unmanaged(machine))
                }
                Operation::Power(_) if matches!(machine.transport, Target::Ssh(_)) => Some(format!(
                    "netsplit could not switch {} on again; use `power_failure`, or steps `run` with the commands of its hypervisor",
                    machine.name
                )),
                Operation::Power(false) => self.why_no_reboot(machine).or_else(|| self.why_unmanaged(machine)),
                Operation::Start(_) | Operation::Power(true) => self.why_unmanaged(machine),
                _ => None,
            });
        refusal.map_or(Ok(()), Err)
    }

    /// Looks for a server that the checks before a run have not looked for. A host may run an etcd or `HAProxy` that the inventory lacks.
    fn why_not_found(&self, server: Server, machine: &Node) -> Option<String> {
        let may_be_started = self.has_run || self.started.contains(&server);
        if may_be_started || self.cluster.servers_on(&machine.name).contains(&server) {
            return None;
        }
        let request = ActionRequest {
            node: Some(machine.name.clone()),
            timeout: Duration::ZERO,
            operation: Operation::FindServer(server),
        };
        let why = in_a_line(&self.agent.ask(Request::Act(request), TO_THE_END).err()?);
        let mut others = self.cluster.all_servers_on(&machine.name);
        // Another program than keepalived can move the virtual address.
        others.retain(|other| ![server, Server::KEEPALIVED].contains(other));
        if others.is_empty() {
            return Some(why);
        }
        Some(format!("{why}; {} has {}", machine.name, list_of(others.iter().map(Server::word), "and")))
    }

    fn why_unmanaged(&self, machine: &Node) -> Option<String> {
        (self.cluster.lab.is_none() && matches!(machine.transport, Target::Netns(_))).then(|| {
            format!(
                "{} is no machine of a lab, no container, and no host with systemd; write a step `run` with a command that does it",
                machine.name
            )
        })
    }

    fn why_no_reboot(&self, Node { name, transport, .. }: &Node) -> Option<String> {
        let cut = self.cut.iter().find(|(_, node)| node == name).map(|(cut, _)| cut);
        let observer = self.cluster.observer.as_ref().map(|observer| &observer.transport);
        let client = self.cluster.client.as_ref().and_then(|client| client.from.as_ref());
        Some(match (transport, cut) {
            (Target::Local, _) => {
                format!("{name} is the machine that netsplit itself runs on; start the run on another host")
            }
            (Target::Ssh(_) | Target::Container(_), Some(cut)) => {
                format!("the cut `{cut}` would end on {name}; revert the cut first")
            }
            (Target::Ssh(_), _) if self.with_undo.contains(name) => {
                format!(
                    "the `undo` of an earlier step would run when {name} goes down; write it as a later step `exec`"
                )
            }
            (Target::Ssh(_), _) if observer == Some(transport) => {
                format!("the cluster is watched from {name}; name another [observer]")
            }
            (Target::Ssh(_), _) if client == Some(transport) => {
                format!("netsplit's client writes from {name}; name another `from` in [client]")
            }
            _ => return None,
        })
    }
}

/// Looks for a program on this machine, where the step `run` starts it.
fn find(program: &str) -> Result<(), String> {
    // A dry run needs no root, and only root may be able to run the file.
    let can_be_run = fs::metadata(program).is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0);
    if programs::find(program).is_some() || program.contains('/') && can_be_run {
        Ok(())
    } else {
        Err(format!(
            "this machine has no program `{program}`; install it, make it executable, or write its path"
        ))
    }
}
