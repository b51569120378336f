//! The times in which a machine or one of its servers was seen to be away.

use std::ops::Range;

use crate::causes::Run;
use netsplit_base::clock::BootInstant;
use netsplit_history::end_of_steps;
use netsplit_protocol::events::{
    Event, FaultEnded, LastingFault, ServerProcess, StepEffect, StepMark, Watched,
};
use netsplit_scenario::{ActionStep, StepKind};
use netsplit_spec::cluster::{HostRuns, Server};

/// A machine that cannot do its part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Away {
    pub(super) machine: String,
    pub(super) how: How,
}

/// The ways to be away. An earlier one explains the later ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum How {
    Off,
    Paused(Server),
    NotRunning(Server),
    /// A step has killed a server whose process netsplit does not watch.
    Killed(Server),
    LinkDown,
    /// The node's database does not answer on its own host.
    Down,
}

impl How {
    /// Returns the server, unless the whole machine is away.
    pub(super) fn server(self) -> Option<Server> {
        match self {
            Self::Paused(server) | Self::NotRunning(server) | Self::Killed(server) => Some(server),
            Self::Off | Self::LinkDown | Self::Down => None,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Absence {
    pub(super) away: Away,
    pub(super) time: Range<BootInstant>,
}

impl Run<'_> {
    pub(super) fn away_on(&self, machine: &str, at: BootInstant) -> impl Iterator<Item = &Away> {
        let now = self.absences.iter().filter(move |absence| absence.time.contains(&at));
        now.map(|absence| &absence.away).filter(move |away| away.machine == machine)
    }

    /// Returns how a machine, or one of these servers on it, is away at a moment.
    pub(super) fn away(&self, machine: &str, servers: &[Server], at: BootInstant) -> Option<&Away> {
        self.away_on(machine, at).find(|away| away.how.server().is_none_or(|own| servers.contains(&own)))
    }

    /// Returns how a node's machine, its Patroni or its PostgreSQL is away at a moment.
    pub(crate) fn member_away(&self, node: &str, at: BootInstant) -> Option<&Away> {
        self.away(node, &[Server::Patroni, Server::Postgres], at)
    }

    /// Says why a node under Patroni cannot do its part, such as `pg2 was off`.
    pub(crate) fn why_away(&self, node: &str, at: BootInstant) -> Option<String> {
        self.member_away(node, at).map(Away::to_string)
    }

    pub(crate) fn is_patroni_away(&self, node: &str, at: BootInstant) -> bool {
        self.away(node, &[Server::Patroni], at).is_some()
    }

    pub(crate) fn is_store_away(&self, member: &str, at: BootInstant) -> bool {
        self.away(member, &[Server::Etcd], at).is_some()
    }

    pub(crate) fn are_proxies_away(&self, at: BootInstant) -> bool {
        let mut proxies =
            self.history.layout.hosts.iter().filter(|host| host.runs == HostRuns::Haproxy).peekable();
        proxies.peek().is_some() && proxies.all(|host| self.is_proxy_away(&host.name, at))
    }

    pub(crate) fn is_proxy_away(&self, machine: &str, at: BootInstant) -> bool {
        self.away(machine, &[Server::Haproxy], at).is_some()
    }
}

/// Returns all absences of a run, in the order of [`How`].
pub(crate) fn absences(run: &Run<'_>) -> Vec<Absence> {
    let mut all = Vec::new();
    all.extend(run.all().filter_map(|(event, ended)| of_fault(event, ended)));
    all.extend(run.all().filter_map(|(event, process)| of_process(run, event, process)));
    all.extend(run.all().filter_map(|(event, mark)| of_kill(run, event, mark)).flatten());
    all.sort_by_key(|absence| absence.away.how);
    all
}

fn of_fault(event: &Event, ended: &FaultEnded) -> Option<Absence> {
    let how = match ended.fault {
        LastingFault::Power => How::Off,
        LastingFault::Link(_) => How::LinkDown,
        LastingFault::Pause(server) => How::Paused(server),
        LastingFault::Stop(server) => How::NotRunning(server),
    };
    Some(Absence { away: Away { machine: event.node.clone()?, how }, time: ended.since..event.boot_ns })
}

/// A process that netsplit has never found can run under another name. One that is gone can come back during a gap.
fn of_process(run: &Run<'_>, event: &Event, process: &ServerProcess) -> Option<Absence> {
    let (machine, from) = (event.node.clone()?, event.boot_ns);
    let starts: Vec<_> = run
        .of::<ServerProcess>(&machine)
        .filter(|(_, other)| other.server == process.server && other.pid.is_some())
        .map(|(start, _)| start.boot_ns)
        .collect();
    if process.pid.is_some() || *starts.first()? > from {
        return None;
    }
    let back = starts.into_iter().find(|start| *start > from).unwrap_or(run.evidence.end);
    let gap = run.evidence.coverage.hiding(&[Watched::Node(machine.clone())], from, back);
    let time = from..gap.map_or(back, |gap| gap.since);
    Some(Absence { away: Away { machine, how: How::NotRunning(process.server) }, time })
}

/// Returns an absence for each machine on which a step has killed a server whose process netsplit does not watch.
fn of_kill(run: &Run<'_>, event: &Event, mark: &StepMark) -> Option<Vec<Absence>> {
    let server = step_of(run, mark)?.action.server()?;
    let is_watched = run.all::<ServerProcess>().any(|(_, process)| process.server == server);
    if run.scenario.steps.get(mark.index)?.effect() != StepEffect::Kill || is_watched || mark.error.is_some()
    {
        return None;
    }
    let (end, _) = end_of_steps(&run.evidence.events)?;
    let mut absences = Vec::new();
    for machine in mark.action.as_ref()?.names() {
        absences.push(Absence {
            away: Away { machine: machine.to_owned(), how: How::Killed(server) },
            time: event.boot_ns..next_restore(run, machine, event.boot_ns).unwrap_or(end),
        });
    }
    Some(absences)
}

/// Returns when a step next restored something on a machine.
fn next_restore(run: &Run<'_>, machine: &str, after: BootInstant) -> Option<BootInstant> {
    for (event, mark) in run.all::<StepMark>() {
        if event.boot_ns > after
            && step_of(run, mark).is_some_and(|step| step.action.restores())
            && let Some(acted) = &mark.action
            && acted.names().any(|name| name == machine)
        {
            return Some(event.boot_ns);
        }
    }
    None
}

/// Returns the scenario's step for a mark, if that step acts on the cluster.
fn step_of<'r>(run: &Run<'r>, mark: &StepMark) -> Option<&'r ActionStep> {
    match &run.scenario.steps.get(mark.index)?.kind {
        StepKind::Act(step) => Some(step),
        _ => None,
    }
}
