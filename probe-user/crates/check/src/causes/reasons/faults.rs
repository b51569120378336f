//! The faults that the steps of a run made: what each took away, and from when to when.

use std::time::Duration;

use super::cut::Cut;
use crate::causes::{Run, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::{RESOLUTION, end_of_steps};
use netsplit_protocol::events::{
    Acted, Answered, Event, FaultEnded, LastingFault, NodeRole, ServerProcess, StepEffect, StepMark,
};
use netsplit_scenario::{ActionStep, StepKind};
use netsplit_spec::{
    cluster::{Server, SiteChange},
    system::{SystemKind, Word},
};

pub(crate) struct Fault {
    /// The index of its step.
    pub(super) step: usize,
    pub(super) from: BootInstant,
    pub(super) until: BootInstant,
    /// Whether an event shows that it ended at `until`.
    pub(super) has_ended: bool,
    /// The line of the event with which its step began.
    pub(super) line: Option<usize>,
    /// The machines on which it was made.
    pub(super) machines: Vec<String>,
    /// What it took from each of them. A cut takes only paths.
    pub(super) parts: Vec<Part>,
    pub(super) kind: FaultKind,
}

pub(super) enum FaultKind {
    Cut(Cut),
    Power,
    /// A reboot or a power failure, after which the machine starts by itself.
    Restart,
    Link,
    Pause(Vec<Server>),
    Stop(Vec<Server>),
    Kill(Server),
    Maintenance,
    /// `promote` or `demote`.
    Site(SiteChange, Word),
    /// Any other step, such as a request to Patroni or a program.
    Other {
        words: String,
        asks_for: Option<&'static str>,
    },
}

/// What a machine does for the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// All that the machine does.
    Machine,
    Database,
    /// The server that chooses leaders, such as Patroni or Sentinel.
    Manager,
    Store,
    Proxy,
    Pooler,
    /// The server that holds a virtual address.
    Address,
}

impl Fault {
    pub(super) fn is_in_force(&self, at: BootInstant) -> bool {
        (self.from..self.until).contains(&at)
    }

    pub(super) fn is_on(&self, machine: &str) -> bool {
        self.machines.iter().any(|own| own == machine)
    }

    pub(super) fn takes(&self, machine: &str, part: Part) -> bool {
        self.is_on(machine) && (self.parts.contains(&part) || self.parts.contains(&Part::Machine))
    }

    pub(super) fn is_a_promotion(&self) -> bool {
        matches!(self.kind, FaultKind::Site(SiteChange::Promote, _))
    }

    pub(super) fn cut(&self) -> Option<&Cut> {
        if let FaultKind::Cut(cut) = &self.kind { Some(cut) } else { None }
    }
}

/// Returns the faults in the order of their steps.
pub(crate) fn read_faults(run: &Run<'_>) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut begin = None;
    for (event, mark) in run.all::<StepMark>().filter(|(_, mark)| !mark.is_undo()) {
        if mark.begins() {
            begin = Some(event);
            continue;
        }
        let (Some(begin), Some(step)) = (begin.take(), run.scenario.steps.get(mark.index)) else { continue };
        match (&step.kind, &mark.action) {
            (StepKind::Apply(_), _) => faults.extend(Cut::read_as_fault(run, mark.index, begin, event)),
            (StepKind::Act(step), Some(acted)) if makes_a_fault(step, acted) => {
                faults.push(DoneAction { run, step, acted, mark, begin, end: event.boot_ns }.fault());
            }
            _ => {}
        }
    }
    faults
}

fn makes_a_fault(step: &ActionStep, acted: &Acted) -> bool {
    // With 503, Patroni can still carry a switchover out.
    let is_refused = acted.request.as_ref().is_some_and(|answer| matches!(answer.status, Some(400..500)));
    !is_refused && !repairs(step)
}

fn repairs(step: &ActionStep) -> bool {
    step.action.restores() || step.action.maintenance() == Some(false)
}

/// A step that has acted on the cluster.
struct DoneAction<'a> {
    run: &'a Run<'a>,
    step: &'a ActionStep,
    acted: &'a Acted,
    mark: &'a StepMark,
    begin: &'a Event,
    end: BootInstant,
}

impl DoneAction<'_> {
    fn fault(&self) -> Fault {
        let (run, from) = (self.run, self.acted.began);
        let mut machines: Vec<_> = self.acted.names().map(str::to_owned).collect();
        // A fault that had begun when the action before ended is that action's.
        let earlier_actions = run.all::<StepMark>().filter(|(_, mark)| mark.action.is_some());
        let earlier_ends =
            earlier_actions.map(|(event, _)| event.boot_ns).filter(|at| *at <= self.begin.boot_ns);
        let earliest = earlier_ends.fold(from - RESOLUTION / 4, Ord::max).min(from);
        let lasting: Vec<_> = run
            .all::<FaultEnded>()
            .filter(|(event, ended)| self.is_about(event) && (earliest..=self.end).contains(&ended.since))
            .collect();
        let kind = self.kind(lasting.iter().map(|(_, ended)| &ended.fault).collect());
        let mut reported_end = lasting.last().map(|(event, _)| event.boot_ns);
        // The host no longer vouches for a pause when a step stops any of its servers. The pause can still go on.
        if matches!(kind, FaultKind::Pause(_)) && reported_end.is_some_and(|at| self.was_a_server_ended(at)) {
            reported_end = None;
        }
        let seen_end = reported_end.or_else(|| self.end_of(&kind));
        let clean_up = end_of_steps(&run.evidence.events).map_or(run.evidence.end, |(at, _)| at);
        let is_request = self.acted.request.is_some() && !matches!(kind, FaultKind::Maintenance);
        let until = match seen_end {
            Some(at) => at,
            None if is_request => self.end + TO_NOTICE,
            None => clean_up,
        };
        let mut parts = match &kind {
            _ if self.step.action.is_for_any_host() => vec![Part::Machine],
            FaultKind::Pause(servers) | FaultKind::Stop(servers) => {
                servers.iter().map(|server| self.part_of(*server, until)).collect()
            }
            FaultKind::Kill(server) => vec![self.part_of(*server, until)],
            FaultKind::Site(SiteChange::Promote, _) => Vec::new(),
            _ if is_request => vec![Part::Database],
            _ => Vec::new(),
        };
        if parts == [Part::Manager]
            && !matches!(kind, FaultKind::Pause(_))
            && self.has_ended(Server::Postgres)
        {
            parts.push(Part::Database);
        }
        // A switchover ends the lead of a node that its step need not name.
        let moves_the_lead =
            |answer: &Answered| ["switchover", "failover"].iter().any(|word| answer.request.contains(word));
        if self.acted.request.as_ref().is_some_and(moves_the_lead)
            && let Some(old) = run.leader_at(from)
            && run.leader_at(until) != Some(old)
        {
            machines = vec![old.to_owned()];
        }
        let (step, line, has_ended) = (self.mark.index, self.begin.line, seen_end.is_some());
        Fault {
            step,
            from,
            until: until.max(from + Duration::from_millis(500)),
            has_ended,
            line,
            machines,
            parts,
            kind,
        }
    }

    fn is_about(&self, event: &Event) -> bool {
        self.acted.names().any(|name| event.node.as_deref() == Some(name))
    }

    fn was_a_server_ended(&self, at: BootInstant) -> bool {
        self.run.history.layout.actions.iter().any(|action| {
            matches!(action.effect, StepEffect::Stop | StepEffect::Kill)
                && (action.began..action.began + RESOLUTION / 4).contains(&at)
                && self.acted.names().any(|name| action.machines.iter().any(|machine| machine == name))
        })
    }

    /// Returns whether a server ended with the step. PostgreSQL does so if its Patroni can still stop it.
    fn has_ended(&self, server: Server) -> bool {
        self.run.all::<ServerProcess>().any(|(event, process)| {
            (process.server, process.pid) == (server, None)
                && self.is_about(event)
                && (self.acted.began..self.end + TO_NOTICE).contains(&event.boot_ns)
        })
    }

    fn kind(&self, lasting: Vec<&LastingFault>) -> FaultKind {
        let (mut paused, mut stopped) = (Vec::new(), Vec::new());
        for fault in lasting {
            match fault {
                LastingFault::Power if self.step.action.span().is_some() => return FaultKind::Restart,
                LastingFault::Power => return FaultKind::Power,
                LastingFault::Link(_) => return FaultKind::Link,
                LastingFault::Pause(server) if !paused.contains(server) => paused.push(*server),
                LastingFault::Stop(server) if !stopped.contains(server) => stopped.push(*server),
                _ => {}
            }
        }
        let action = &self.step.action;
        let site = self.acted.names().find_map(|node| self.run.history.layout.site_of(node));
        if let Some(((change, _), site)) = action.changes_site().zip(site) {
            return FaultKind::Site(change, site);
        }
        match (action.effect(false), action.server()) {
            _ if !paused.is_empty() => FaultKind::Pause(paused),
            (StepEffect::Kill, Some(server)) => FaultKind::Kill(server),
            _ if !stopped.is_empty() => FaultKind::Stop(stopped),
            (StepEffect::Stop, Some(server)) => FaultKind::Stop(vec![server]),
            (_, Some(server)) if self.acted.request.is_none() && self.has_ended(server) => {
                FaultKind::Kill(server)
            }
            _ if action.maintenance() == Some(true) => FaultKind::Maintenance,
            _ => FaultKind::Other { words: self.mark.what.clone(), asks_for: action.asks_for() },
        }
    }

    /// Returns the end of a fault whose host has not reported one: the server's next process, or the step that repairs it.
    fn end_of(&self, kind: &FaultKind) -> Option<BootInstant> {
        let action = &self.step.action;
        if action.is_for_any_host() && action.span().is_some() {
            return Some(self.end);
        }
        let each: Option<Vec<_>> = self.acted.names().map(|machine| self.end_on(machine)).collect();
        match kind {
            FaultKind::Maintenance => self.next_repair(|step, _| step.action.maintenance().is_some()),
            _ => each?.into_iter().max(),
        }
    }

    fn end_on(&self, machine: &str) -> Option<BootInstant> {
        let server = self.step.action.server();
        let started = self.run.of::<ServerProcess>(machine).find(|(event, process)| {
            event.boot_ns > self.acted.began && Some(process.server) == server && process.pid.is_some()
        });
        let repaired = self.next_repair(|step, acted| {
            step.action.server() == server && acted.names().any(|name| name == machine)
        });
        started.map(|(event, _)| event.boot_ns).into_iter().chain(repaired).min()
    }

    fn next_repair(&self, is_meant: impl Fn(&ActionStep, &Acted) -> bool) -> Option<BootInstant> {
        for (_, mark) in self.run.all::<StepMark>().filter(|(_, mark)| !mark.is_undo()) {
            if let Some(StepKind::Act(step)) = self.run.scenario.steps.get(mark.index).map(|step| &step.kind)
                && let Some(acted) = &mark.action
                && acted.began > self.acted.began
                && repairs(step)
                && is_meant(step, acted)
            {
                return Some(acted.began);
            }
        }
        None
    }

    /// A system's file does not say which of its servers is the database. That is the one without which the node has no role.
    fn part_of(&self, server: Server, until: BootInstant) -> Part {
        let is_down_without = || {
            self.run.all::<NodeRole>().any(|(event, role)| {
                matches!(role, NodeRole::Down(_))
                    && self.is_about(event)
                    && (self.acted.began..until.min(self.end + 2 * TO_NOTICE)).contains(&event.boot_ns)
            })
        };
        match server {
            Server::Postgres => Part::Database,
            Server::Patroni => Part::Manager,
            Server::Haproxy => Part::Proxy,
            Server::Etcd if self.run.environment.kind() != SystemKind::Commands => Part::Store,
            _ if server == Server::PGBOUNCER => Part::Pooler,
            _ if server == Server::KEEPALIVED => Part::Address,
            _ if !self.run.has_managers() || is_down_without() => Part::Database,
            _ => Part::Manager,
        }
    }
}
