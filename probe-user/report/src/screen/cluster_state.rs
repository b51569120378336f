//! The current state of the cluster, since when it holds, and what changed.

use std::{collections::BTreeMap, time::Duration};

use super::{
    Now,
    changes::Changes,
    cuts::{CutRow, Cuts},
    wal::{Positions, lag},
    writes::Writes,
};
use netsplit_judge::record::{Follower, Transition, View};
use netsplit_model::{
    clock::BootInstant,
    cluster::{Inventory, Target},
    cut::CutStatus,
    events::{EtcdState, Event, EventKind, LeaderLease, Observation, PortState, Source},
};

/// The time limit for the first look at everything; after that, an unseen state counts as missing.
const FIRST_LOOK: Duration = Duration::from_secs(5);

/// The state of the cluster and its cuts, as events and hosts report it.
#[derive(Debug)]
pub struct ClusterState {
    pub(super) cluster: Inventory,
    /// Whether netsplit's client writes.
    pub(super) has_client: bool,
    pub(super) start: BootInstant,
    follower: Follower,
    /// Since when something does not answer, or is down.
    ill: BTreeMap<(EventKind, String), BootInstant>,
    positions: BTreeMap<String, Positions>,
    lease: Option<LeaderLease>,
    pub(super) writes: Writes,
    pub(super) cuts: Cuts,
    pub(super) changes: Changes,
    /// Since when the observers' network namespace is gone.
    pub(super) gone: Option<BootInstant>,
    /// Since when no host watches the cluster over the network, and why.
    pub(super) blind: Option<(BootInstant, String)>,
}

impl ClusterState {
    /// Makes an empty state. `writes` says whether the client writes.
    pub fn new(inventory: &Inventory, writes: bool, start: BootInstant) -> Self {
        let mut seen = Self {
            cluster: inventory.clone(),
            has_client: writes,
            start,
            follower: Follower::new(start),
            ill: BTreeMap::new(),
            positions: BTreeMap::new(),
            lease: None,
            writes: Writes::default(),
            cuts: Cuts::default(),
            changes: Changes::default(),
            gone: None,
            blind: None,
        };
        seen.begin_again(inventory);
        seen
    }

    /// Continues with the inventory of a cluster that has replaced the old one.
    pub fn begin_again(&mut self, inventory: &Inventory) {
        self.cluster = inventory.clone();
        self.follower.set_up(&inventory.patroni);
        self.cuts.concern(inventory);
        self.gone = None;
    }

    pub fn place_is_gone(&mut self, at: BootInstant) {
        self.gone.get_or_insert(at);
    }

    /// Sets why no host watches the cluster over the network; `None` if one does.
    pub fn unseen_from_outside(&mut self, at: BootInstant, why: Option<String>) {
        let since = self.blind.as_ref().map_or(at, |(since, _)| *since);
        self.blind = why.map(|why| (since, why));
    }

    pub fn take(&mut self, event: &Event) {
        self.follower.take(event);
        let (at, node) = (event.boot_ns, event.node.clone().unwrap_or_default());
        let ill = match &event.observation {
            Observation::Rest(rest) => rest.after.status().is_none(),
            Observation::Port(port) => port.after != PortState::Accepts,
            Observation::Inside(_) => self.view().inside_now(&node).is_some_and(Option::is_none),
            Observation::EtcdReachable(etcd) => etcd.after != EtcdState::Reachable,
            Observation::LeaderKey(key) => key.after.is_none(),
            Observation::Server(_) => {
                // `HAProxy` answers again, so its trouble is over.
                self.ill.remove(&(EventKind::Trouble, String::new()));
                !self.view().up_somewhere(&node)
            }
            other => return self.take_other(event, other, node),
        };
        if ill {
            self.ill.entry((event.kind(), node)).or_insert(at);
        } else {
            self.ill.remove(&(event.kind(), node));
        }
    }

    fn take_other(&mut self, event: &Event, observation: &Observation, node: String) {
        match observation {
            Observation::Lsn(position) => {
                self.positions.entry(node).or_default().take(event.boot_ns, &position.after.0);
            }
            Observation::Lease(lease) => self.lease.clone_from(&lease.after),
            Observation::Write(_) => self.writes.take(event),
            Observation::Trouble(trouble) => {
                if event.source == Source::Haproxy {
                    self.ill.entry((EventKind::Trouble, String::new())).or_insert(event.boot_ns);
                }
                self.changes.trouble(event, &trouble.after.0);
            }
            _ => {}
        }
    }

    /// Processes the state of the cuts on a host, or the reason why it cannot be read. `from` is `local`, or the host's `ssh:` target.
    pub fn take_cuts(&mut self, now: &Now, from: &Target, outcome: Result<Vec<CutStatus>, String>) {
        let unknown = outcome.as_ref().err();
        if self.cuts.knowledge_changes(from, unknown.is_none()) {
            for node in self.cuts.nodes_on(from) {
                self.follower.see_cuts(now.boot, node, unknown.cloned());
            }
        }
        for event in self.cuts.take(now, from, outcome) {
            self.take(&event);
        }
    }

    /// Returns the new transitions that are certain.
    pub fn changed(&mut self, now: BootInstant) -> Vec<Transition> {
        let settled = self.follower.settled(now);
        for transition in &settled {
            self.changes.push(transition.into());
        }
        settled
    }

    /// Returns the total number of changes, including dropped ones.
    pub fn change_count(&self) -> u64 {
        self.changes.count
    }

    pub fn cluster(&self) -> &Inventory {
        &self.cluster
    }

    pub fn view(&self) -> &View {
        self.follower.view()
    }

    pub fn lacks(&self) -> Vec<String> {
        self.view().lacks(&self.cluster.names())
    }

    /// Returns whether the watch has just begun, and a node or the configuration store has not been checked yet. If netsplit cannot watch
    /// the store, it waits until it knows who leads.
    pub fn is_first_look(&self, now: BootInstant) -> bool {
        let view = self.view();
        let seen = |node: &str| view.rest.contains_key(node) && view.ports.contains_key(node);
        let complete =
            (view.etcd.is_some() || view.leader.is_some()) && self.cluster.names().into_iter().all(seen);
        !complete && now.since(self.start) < FIRST_LOOK
    }

    pub fn cut_rows(&self) -> Vec<CutRow> {
        self.cuts.rows()
    }

    /// Returns how long something has not answered or has been down. For etcd, the leader key and `HAProxy`, `node` is empty.
    pub(super) fn ill_for(&self, kind: EventKind, node: &str, now: BootInstant) -> Option<Duration> {
        self.ill.get(&(kind, node.to_owned())).map(|since| now.since(*since))
    }

    /// Returns the nodes of the inventory, then members that it does not name.
    pub(super) fn nodes(&self) -> Vec<String> {
        let members = self.view().members.iter().filter(|(_, key)| key.is_some()).map(|(name, _)| name);
        let strangers = members.filter(|name| self.cluster.node(name).is_none());
        self.cluster.nodes.iter().map(|node| &node.name).chain(strangers).cloned().collect()
    }

    /// Returns the lease of the leader key, if it belongs to the current leader.
    pub(super) fn lease(&self) -> Option<&LeaderLease> {
        self.lease.as_ref().filter(|lease| self.view().holder() == Some(&lease.holder))
    }

    /// Returns the node that standbys are compared with: the leader if it is writable, else the only writable node. In a standby cluster,
    /// it is the leader, too.
    pub(super) fn primary(&self) -> Option<String> {
        let view = self.view();
        if view.standby_cluster {
            return view.holder().map(str::to_owned);
        }
        let writable = view.writable();
        let leads = |node: &&String| view.holder() == Some(node.as_str());
        match (writable.iter().find(leads), writable.as_slice()) {
            (Some(leader), _) => Some(leader.clone()),
            (None, [only]) => Some(only.clone()),
            _ => None,
        }
    }

    /// Returns the bytes of WAL that a standby lacks; `None` if this is unknown, or if standbys are compared with this node.
    pub(super) fn lag(&self, node: &str, now: BootInstant) -> Option<u64> {
        self.view().inside_now(node)?.as_ref().filter(|inside| inside.in_recovery)?;
        let primary = self.primary().filter(|primary| primary != node)?;
        lag(self.positions.get(&primary)?, self.positions.get(node)?, now)
    }
}
