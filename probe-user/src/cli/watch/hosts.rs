//! The other hosts of a watched cluster. An agent on each watches it, and reads its cuts once a second.
//!
//! Each host has a thread of its own. So a host that does not answer delays no other, and is tried again until it answers. If it took the
//! outside view, and the inventory does not fix where that is taken from, the next host takes it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Barrier, Mutex, MutexGuard, OnceLock, mpsc::SyncSender},
    thread,
    time::Duration,
};

use crate::agents::hosts_of;
use netsplit_base::threads::{at_once, lock};
use netsplit_fleet::{FleetMember, kubernetes::SeenAddresses};
use netsplit_protocol::{
    agent::{RefusalReason, Refused, Request, TO_THE_END, Watching},
    cut::CutStatus,
    events::EventSink,
};
use netsplit_spec::{
    clients::ClusterIdentity,
    cluster::{Inventory, Observer, PodAddresses, Target},
};

/// The interval for reading the cuts and checking the namespace.
pub(super) const PERIOD: Duration = Duration::from_secs(1);

/// How long a host may take to accept a connection. After that, the live view continues without it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The longest pause between two attempts to connect to a host, in periods. Some hosts ban an address after many refused logins.
const LONGEST_PAUSE: u32 = 8;

/// What a host says once a second.
pub(super) struct HostReport {
    /// The host: `local`, or its target.
    pub(super) host: Target,
    /// Its cuts, or why they are unknown.
    pub(super) cuts: Result<Vec<CutStatus>, Refused>,
    /// Whether the cluster is watched from there over the network; `None` if another host does that.
    pub(super) observes: Option<bool>,
}

/// The live view has ended.
struct ViewClosed;

/// What the threads of all hosts share.
struct Shared {
    cluster: Inventory,
    addresses: SeenAddresses,
    writes: bool,
    events: EventSink,
    /// The host that takes the outside view.
    observer: Mutex<Target>,
    /// The identity of the cluster as that host has seen it. The host of the client needs it, and may reach no Patroni.
    identity: OnceLock<ClusterIdentity>,
}

/// The thread of one host.
struct Watcher {
    host: Target,
    shared: Arc<Shared>,
    reports: SyncSender<HostReport>,
}

/// The agent of a host, and whether it takes the outside view.
struct Connected {
    agent: FleetMember,
    observes: bool,
    /// The addresses of the pods that the agent had when it began to watch.
    addresses: PodAddresses,
}

/// The first attempt to connect to a host.
struct FirstAttempt {
    watcher: Watcher,
    result: Result<Connected, Refused>,
}

/// Watches the other hosts of a cluster until the receiver is dropped. Returns why some of them cannot be reached yet. Returns an error if
/// the inventory is wrong, or if no host can take the outside view.
pub(super) fn watch(
    cluster: &Inventory,
    addresses: &SeenAddresses,
    events: &EventSink,
    writes: bool,
    reports: &SyncSender<HostReport>,
) -> Result<Vec<Refused>, Refused> {
    let shared = Arc::new(Shared {
        cluster: cluster.clone(),
        addresses: addresses.clone(),
        writes,
        events: events.clone(),
        observer: Mutex::new(cluster.observed_from().clone()),
        identity: OnceLock::new(),
    });
    let mut watchers = Vec::new();
    for host in hosts_of(cluster) {
        watchers.push(Watcher { host, shared: Arc::clone(&shared), reports: reports.clone() });
    }
    let attempts = connect_together(watchers);

    let missing: Vec<Refused> =
        attempts.iter().filter_map(|attempt| attempt.result.as_ref().err().cloned()).collect();
    // The operator has to correct a wrong inventory.
    if let Some(wrong) = missing.iter().find(|refused| refused.reason != RefusalReason::Host) {
        return Err(wrong.clone());
    }
    check_outside_view(cluster, &attempts)?;

    for FirstAttempt { watcher, result } in attempts {
        thread::spawn(move || watcher.watch(result));
    }
    Ok(missing)
}

/// Connects to all hosts at the same time. Their observers begin together, because otherwise the first view would lack some nodes.
fn connect_together(watchers: Vec<Watcher>) -> Vec<FirstAttempt> {
    let all_are_there = Barrier::new(watchers.len());
    at_once(watchers, |watcher| {
        let result = watcher.connect(|| {
            all_are_there.wait();
        });
        FirstAttempt { watcher, result }
    })
}

/// Fails if the host that takes the outside view cannot be reached, and no other host can take that view instead.
fn check_outside_view(cluster: &Inventory, attempts: &[FirstAttempt]) -> Result<(), Refused> {
    let Some(Err(refused)) = result_of(attempts, cluster.observed_from()) else { return Ok(()) };
    // Machines of etcd and `HAProxy` do not take the outside view.
    let reaches_a_node =
        cluster.nodes.iter().any(|node| matches!(result_of(attempts, &node.transport), Some(Ok(_))));
    if cluster.observer.is_none() && reaches_a_node { Ok(()) } else { Err(refused.clone()) }
}

/// Returns `None` for a place on this machine, which needs no connection.
fn result_of<'a>(attempts: &'a [FirstAttempt], host: &Target) -> Option<&'a Result<Connected, Refused>> {
    Some(&attempts.iter().find(|attempt| attempt.watcher.host == *host)?.result)
}

/// Only reads the cuts of the other hosts, until the receiver is dropped.
pub(super) fn read_cuts(cluster: &Inventory, reports: &SyncSender<HostReport>) {
    for host in hosts_of(cluster) {
        let (cluster, reports) = (cluster.as_seen_elsewhere(), reports.clone());
        thread::spawn(move || {
            let connect = || {
                FleetMember::connect(
                    &host,
                    Some(cluster.clone()),
                    true,
                    EventSink::discard(),
                    Some(CONNECT_TIMEOUT),
                )
            };
            let mut member = connect();
            loop {
                let cuts = member
                    .as_ref()
                    .map_err(Clone::clone)
                    .and_then(|member| member.agent().call(Request::Status, TO_THE_END));
                if reports.send(HostReport { host: host.clone(), cuts, observes: None }).is_err() {
                    return;
                }
                thread::sleep(if member.is_ok() { PERIOD } else { LONGEST_PAUSE * PERIOD });
                member = member.or_else(|_| connect());
            }
        });
    }
}

impl Watcher {
    /// Watches the host until the live view ends.
    fn watch(&self, mut connected: Result<Connected, Refused>) -> Result<(), ViewClosed> {
        let mut pause = 1;
        loop {
            let lost = match connected {
                Ok(connected) => {
                    pause = 1;
                    self.read_cuts(&connected)?
                }
                Err(refused) => Some(refused),
            };
            if let Some(why) = lost {
                self.tell(Err(why), self.observes().then_some(false))?;
                for _ in 0..pause {
                    // Another host may have passed the outside view to this one.
                    self.pass_on();
                    thread::sleep(PERIOD);
                }
                pause = LONGEST_PAUSE.min(2 * pause);
            }
            connected = self.connect(|| ());
        }
    }

    /// Connects to the host, calls `meanwhile`, also after a failure, and starts the observers.
    fn connect(&self, meanwhile: impl FnOnce()) -> Result<Connected, Refused> {
        let transport = self.observer().clone();
        let observes = transport == self.host;
        let Shared { cluster, writes, events, identity, .. } = &*self.shared;
        let cluster = Inventory { observer: Some(Observer { transport }), ..cluster.clone() };
        let cluster = cluster.as_seen_elsewhere();
        let agent =
            FleetMember::connect(&self.host, Some(cluster), true, events.clone(), Some(CONNECT_TIMEOUT));
        if let Some(agent) = agent.as_ref().ok().filter(|_| observes && *writes)
            && let Ok(seen) = agent.agent().call(Request::ClusterIdentity, TO_THE_END)
        {
            identity.get_or_init(|| seen);
        }
        meanwhile();
        let agent = agent?;
        let mut addresses = PodAddresses::of(&self.shared.cluster);
        self.shared.addresses.tell(agent.agent(), &mut addresses, TO_THE_END);
        if let Some(identity) = identity.get() {
            agent.agent().call::<()>(Request::ExpectCluster(identity.clone()), TO_THE_END)?;
        }
        agent.agent().call::<()>(Request::Watch(Watching::Live { writes: *writes }), TO_THE_END)?;
        Ok(Connected { agent, observes, addresses })
    }

    /// Reads the cuts once a second. Returns why the host no longer answers, or `None` if it has to begin or end the outside view.
    fn read_cuts(&self, connected: &Connected) -> Result<Option<Refused>, ViewClosed> {
        let (agent, mut addresses) = (connected.agent.agent(), connected.addresses.clone());
        while self.observes() == connected.observes {
            self.shared.addresses.tell(agent, &mut addresses, TO_THE_END);
            match agent.call(Request::Status, TO_THE_END) {
                Err(refused) if !connected.agent.answers() => return Ok(Some(refused)),
                cuts => self.tell(cuts, connected.observes.then_some(true))?,
            }
            thread::sleep(PERIOD);
        }
        Ok(None)
    }

    fn tell(&self, cuts: Result<Vec<CutStatus>, Refused>, observes: Option<bool>) -> Result<(), ViewClosed> {
        self.reports.send(HostReport { host: self.host.clone(), cuts, observes }).map_err(|_| ViewClosed)
    }

    fn observer(&self) -> MutexGuard<'_, Target> {
        lock(&self.shared.observer)
    }

    fn observes(&self) -> bool {
        *self.observer() == self.host
    }

    /// Lets the next host take the outside view if this one did, unless the inventory says where it is taken from.
    fn pass_on(&self) {
        let cluster = &self.shared.cluster;
        let mut observer = self.observer();
        if *observer == self.host && cluster.observer.is_none() {
            *observer = next(&cluster.nodes.iter().map(|node| node.transport.clone()).collect(), &self.host);
        }
    }
}

/// Returns the next of the other hosts, in a circle.
fn next(places: &BTreeSet<Target>, host: &Target) -> Target {
    let mut others = places.iter().filter(|place| !place.is_here());
    let first = others.clone().next();
    others.find(|place| *place > host).or(first).unwrap_or(host).clone()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_host_takes_the_outside_view_in_turn() {
        let target = |name: &str| name.parse::<Target>().unwrap();
        for (places, host, expected) in [
            (&["ssh:db1", "ssh:db2", "ssh:db3"][..], "ssh:db1", "ssh:db2"),
            (&["ssh:db1", "ssh:db2", "ssh:db3"], "ssh:db3", "ssh:db1"),
            (&["container:db1", "ssh:db2"], "ssh:db2", "ssh:db2"),
        ] {
            let places = places.iter().map(|place| target(place)).collect();
            assert_eq!(next(&places, &target(host)), target(expected), "{host}");
        }
    }
}
