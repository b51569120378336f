//! Whether each `HAProxy` and each member of etcd works again. Clients and nodes use the others, so only the next fault would show a dead one.

use std::collections::{BTreeMap, BTreeSet};

use super::lack::Lack;
use crate::View;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, ProxyView, StoreMember};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SharedServer {
    Proxy,
    StoreMember,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ServerFailure {
    Silent,
    /// A proxy sends no writes to the leader, or a member of etcd knows no leader.
    WithoutLeader,
}

/// What a server that worked before the fault has done since.
pub(super) struct ServerWork {
    pub(super) machine: String,
    pub(super) server: SharedServer,
    /// Its failure at the end, with the beginning of that.
    pub(super) failure: Option<(ServerFailure, BootInstant)>,
    /// The beginning and the end of its last failure that is over.
    pub(super) last_failure: Option<(BootInstant, BootInstant)>,
}

/// `leaders` are the leader at `baseline`, and that at the end. `ordered` must be in order.
pub(super) fn work_of_servers(
    ordered: &[&Event],
    baseline: BootInstant,
    leaders: [Option<&str>; 2],
) -> Vec<ServerWork> {
    let mut all = BTreeMap::new();
    let mut last_before = BTreeMap::new();
    for &event in ordered {
        let (Some(machine), Some((server, failure))) = (&event.node, state(event, leaders[0])) else {
            continue;
        };
        if event.boot_ns <= baseline {
            last_before.insert((machine, server), (event, failure));
        }
    }
    for ((machine, server), (event, failure)) in last_before {
        if failure.is_none() {
            let mut work = ServerWork { machine: machine.clone(), server, failure: None, last_failure: None };
            work.take(event, leaders[1]);
            all.insert((machine, server), work);
        }
    }
    for event in ordered.iter().filter(|event| event.boot_ns > baseline) {
        if let (Some(machine), Some((server, _))) = (&event.node, state(event, None))
            && let Some(work) = all.get_mut(&(machine, server))
        {
            work.take(event, leaders[1]);
        }
    }
    all.into_values().collect()
}

/// A server whose last state is a failure.
pub(super) struct FailedServer {
    pub(super) machine: String,
    pub(super) server: SharedServer,
    pub(super) failure: ServerFailure,
    pub(super) since: BootInstant,
    /// Whether it has ever answered netsplit.
    pub(super) has_answered: bool,
}

/// Returns the servers that do not work after these events, which must be in order. `view` has taken them all.
pub(super) fn failed_servers(ordered: &[&Event], view: &View) -> Vec<FailedServer> {
    // The first proxy shows whether netsplit watches the backend for writes, and knows the leader's name there.
    let is_listed = |leader: &&str| view.servers.contains_key(&((*leader).to_owned(), "primary".to_owned()));
    let leader = if view.standby_cluster { None } else { view.holder().filter(is_listed) };
    let last_move =
        ordered.iter().rfind(|event| View::moves_the_lead(event.kind())).map(|event| event.boot_ns);
    let mut answered = BTreeSet::new();
    let mut failures = BTreeMap::new();
    for event in ordered {
        let (Some(machine), Some((server, failure))) = (&event.node, state(event, leader)) else { continue };
        if failure != Some(ServerFailure::Silent) {
            answered.insert((machine, server));
        }
        let earlier = failures.remove(&(machine, server));
        if let Some(failure) = failure {
            let since = earlier.map_or(event.boot_ns, |(_, since)| since);
            failures.insert((machine, server), (failure, since));
        }
    }
    let mut all = Vec::new();
    for ((machine, server), (failure, mut since)) in failures {
        if (server, failure) == (SharedServer::Proxy, ServerFailure::WithoutLeader) {
            since = since.max(last_move.unwrap_or_default());
        }
        let has_answered = answered.contains(&(machine, server));
        all.push(FailedServer { machine: machine.clone(), server, failure, since, has_answered });
    }
    all
}

impl FailedServer {
    pub(super) fn into_lack(self) -> Lack<'static> {
        Lack::Server { machine: self.machine, server: self.server, failure: self.failure }
    }
}

impl ServerWork {
    fn take(&mut self, event: &Event, leader: Option<&str>) {
        let Some((_, failure)) = state(event, leader) else { return };
        let since = self.failure.map(|(_, since)| since);
        self.failure = failure.map(|failure| (failure, since.unwrap_or(event.boot_ns)));
        if let (Some(since), None) = (since, failure) {
            self.last_failure = Some((since, event.boot_ns));
        }
    }
}

/// Returns the server that an event is about, with its failure.
fn state(event: &Event, leader: Option<&str>) -> Option<(SharedServer, Option<ServerFailure>)> {
    if let Some(view) = event.after::<Option<ProxyView>>() {
        let failure = match (view, leader) {
            (None, _) => Some(ServerFailure::Silent),
            (Some(view), Some(leader)) if view.writes.iter().all(|node| node != leader) => {
                Some(ServerFailure::WithoutLeader)
            }
            _ => None,
        };
        return Some((SharedServer::Proxy, failure));
    }
    let failure = match event.after::<StoreMember>()? {
        StoreMember::Follows | StoreMember::Leads => None,
        StoreMember::WithoutLeader => Some(ServerFailure::WithoutLeader),
        StoreMember::Silent => Some(ServerFailure::Silent),
    };
    Some((SharedServer::StoreMember, failure))
}
