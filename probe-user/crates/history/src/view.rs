//! The cluster as its observers see it at one moment, rebuilt from events.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use crate::{Claims, KubernetesView};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::RunMethod;
use netsplit_protocol::events::{
    ClusterView, CommandResult, Environment, EtcdState, Event, EventKind, Inside, InsideState, MemberKey,
    NodeRole, Observation, PodState, PortState, RestState, ServerState, Standbys, TimelineHistory,
    WalReceiver, Writable,
};
use netsplit_spec::{
    clients::APP,
    cluster::{PatroniSetup, Server},
    policy::Roles,
    system::SystemKind,
};

/// The last known state of everything. A map has no entry for what was not seen yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// The kind of the system.
    pub kind: SystemKind,
    /// What each node says of its role, in a system that Patroni does not manage.
    pub roles: Claims,
    /// Whether each node leads and acknowledges writes, in a system that commands describe.
    pub accepts: BTreeMap<String, Writable>,
    /// How each repeated command last ended, by node and command.
    pub commands: BTreeMap<(String, String), CommandResult>,
    /// The node that leads; `Some(None)` if there is none. Under Patroni, it holds the leader key.
    pub leader: Option<Option<String>>,
    /// Member keys; `None` when the key is gone.
    pub members: BTreeMap<String, Option<MemberKey>>,
    /// What each REST API answers.
    pub rest: BTreeMap<String, RestState>,
    /// What a client meets at each PostgreSQL port.
    pub ports: BTreeMap<String, PortState>,
    /// `HAProxy`'s view, by node and proxy.
    pub servers: BTreeMap<(String, String), ServerState>,
    /// What each PostgreSQL said last of itself; `None` if it did not answer.
    pub inside: BTreeMap<String, Option<Inside>>,
    /// The nodes that netsplit no longer sees from inside.
    pub unseen: BTreeSet<String>,
    /// The process ID of each server's first process, by node; `None` while it does not run.
    pub processes: BTreeMap<(String, Server), Option<u32>>,
    /// What `patronictl list` prints.
    pub list: Option<ClusterView>,
    /// The standbys that stream from each PostgreSQL; `None` if it does not answer.
    pub replication: BTreeMap<String, Option<Standbys>>,
    /// Whether each PostgreSQL says that it receives WAL; `None` if it does not answer.
    pub receivers: BTreeMap<String, Option<WalReceiver>>,
    /// The history of each PostgreSQL's timeline, as it was last read.
    pub histories: BTreeMap<String, TimelineHistory>,
    /// The standbys that have replayed more WAL than their source has.
    pub ahead_of_source: BTreeSet<String>,
    /// Whether etcd answers the observer.
    pub etcd: Option<bool>,
    /// The members that never take over, by Patroni's tags.
    pub nofailover: BTreeSet<String>,
    /// The standbys to which `HAProxy` sends no clients, by Patroni's tags.
    pub noloadbalance: BTreeSet<String>,
    /// The standbys that replay only the archive, by Patroni's tags.
    pub nostream: BTreeSet<String>,
    /// Whether Patroni's `synchronous_mode` is on.
    pub synchronous_mode: bool,
    /// Whether it is a standby cluster, which only replays another one. None of its nodes is writable.
    pub standby_cluster: bool,
    /// The hosts from which a standby cluster streams. Empty if it replays only an archive.
    pub sources: Vec<IpAddr>,
    /// How the run waited and measured.
    pub method: RunMethod,
    /// What Kubernetes says, if the nodes are pods.
    pub kubernetes: KubernetesView,
}

impl View {
    /// Returns whether events of this kind change the view.
    pub fn holds(kind: EventKind) -> bool {
        matches!(
            kind,
            EventKind::Environment
                | EventKind::Method
                | EventKind::LeaderKey
                | EventKind::Role
                | EventKind::Writable
                | EventKind::WritesTo
                | EventKind::Command
                | EventKind::EtcdReachable
                | EventKind::List
                | EventKind::Replication
                | EventKind::Receiver
                | EventKind::TimelineHistory
                | EventKind::AheadOfSource
                | EventKind::MemberKey
                | EventKind::Rest
                | EventKind::Port
                | EventKind::Inside
                | EventKind::Process
                | EventKind::Server
                | EventKind::Pod
                | EventKind::Service
                | EventKind::KubernetesUnseen
                | EventKind::InSite
        )
    }

    /// Processes one event. Other kinds of event change nothing.
    pub fn take(&mut self, event: &Event) {
        match &event.observation {
            Observation::LeaderKey(key) => {
                self.leader = Some(key.after.as_ref().map(|key| key.holder.clone()));
            }
            Observation::Pod(_) | Observation::Service(_) | Observation::KubernetesUnseen(_) => {
                self.kubernetes.take(event);
            }
            Observation::EtcdReachable(etcd) => self.etcd = Some(etcd.after == EtcdState::Reachable),
            Observation::Environment(on) => {
                self.kind = on.after.kind();
                self.set_up(&on.after.patroni);
            }
            Observation::Method(method) => self.method = method.after.clone(),
            Observation::List(list) => {
                // Without a leader, the list does not show what kind of cluster it is.
                let mut roles = list.after.0.members.values().map(|member| member.role.as_str());
                if let Some(role) = roles.find(|role| ["leader", "standby_leader"].contains(role)) {
                    self.standby_cluster = role == "standby_leader";
                }
                self.list = Some(list.after.0.clone());
            }
            // Each site has its own leader key and list. What Patroni says of one member fits into the view of both.
            Observation::InSite(own) => {
                if let (Some(node), Observation::Rest(_) | Observation::MemberKey(_)) =
                    (&event.node, &*own.after.event)
                {
                    self.take_of(node.clone(), &own.after.event);
                }
            }
            observation if Self::holds(observation.kind()) => {
                if let Some(node) = event.node.clone() {
                    self.take_of(node, observation);
                }
            }
            _ => {}
        }
    }

    /// Takes what is known of Patroni's setup. It decides what a healthy cluster looks like.
    pub fn set_up(&mut self, patroni: &PatroniSetup) {
        self.nofailover.clone_from(&patroni.nofailover);
        self.noloadbalance.clone_from(&patroni.noloadbalance);
        self.nostream.clone_from(&patroni.nostream);
        self.synchronous_mode = patroni.synchronous == Some(true);
        self.standby_cluster = patroni.standby_cluster.is_some();
        self.sources = patroni.standby_cluster.clone().unwrap_or_default();
    }

    /// The followers may speak first. That is no time without a leader.
    fn follow_claims(&mut self) {
        if self.leader.is_some() || self.roles.leader().is_some() {
            self.leader = Some(self.roles.leader().map(str::to_owned));
        }
    }

    /// Returns whether events of this kind can change the leader.
    pub fn moves_the_lead(kind: EventKind) -> bool {
        matches!(kind, EventKind::LeaderKey | EventKind::Role | EventKind::WritesTo)
    }

    fn take_of(&mut self, node: String, observation: &Observation) {
        match observation {
            Observation::Role(role) => {
                self.roles.take(&node, &role.after);
                self.follow_claims();
            }
            Observation::WritesTo(_) => {
                self.roles.take_writes_to(&node);
                self.follow_claims();
            }
            Observation::Writable(state) => drop(self.accepts.insert(node, state.after.clone())),
            Observation::Command(result) => {
                drop(self.commands.insert((node, result.after.command.clone()), result.after.clone()));
            }
            Observation::MemberKey(key) => drop(self.members.insert(node, key.after.clone())),
            Observation::Rest(rest) => drop(self.rest.insert(node, rest.after.clone())),
            Observation::Port(port) => drop(self.ports.insert(node, port.after.clone())),
            Observation::Replication(from) => drop(self.replication.insert(node, from.after.clone())),
            Observation::Receiver(own) => drop(self.receivers.insert(node, own.after)),
            Observation::TimelineHistory(own) => drop(self.histories.insert(node, own.after.clone())),
            Observation::AheadOfSource(is) if is.after.0 => drop(self.ahead_of_source.insert(node)),
            Observation::AheadOfSource(_) => drop(self.ahead_of_source.remove(&node)),
            Observation::Process(process) => {
                self.processes.insert((node, process.after.server), process.after.pid);
            }
            Observation::Inside(inside) => {
                let answer = match &inside.after {
                    InsideState::Answers(inside) => Some(inside.clone()),
                    InsideState::Silent => None,
                    // The last answer of this PostgreSQL is still valid.
                    InsideState::Refuses(_) => return,
                    InsideState::Unseen { .. } => {
                        self.unseen.insert(node);
                        return;
                    }
                };
                self.unseen.remove(&node);
                self.inside.insert(node, answer);
            }
            Observation::Server(server) => {
                self.servers.insert((node, server.after.proxy.clone()), server.after.clone());
            }
            _ => {}
        }
    }

    /// Returns the view after all of `events`, which must be in order.
    pub fn after<'event>(events: impl IntoIterator<Item = &'event Event>) -> Self {
        let mut view = Self::default();
        for event in events {
            view.take(event);
        }
        view
    }

    pub fn holder(&self) -> Option<&str> {
        self.leader.as_ref()?.as_deref()
    }

    /// Returns the roles at this moment, without those of other groups.
    pub fn roles_now(&self) -> Roles {
        let mut roles = Roles::led_by(self.holder()).with_sync(self.synchronous());
        roles.nofailover.clone_from(&self.nofailover);
        roles.without_data = self.roles.without_data();
        roles
    }

    /// Returns the synchronous standbys.
    pub fn synchronous(&self) -> BTreeSet<String> {
        let is_sync = |role: &str| role.contains("sync") || role.contains("quorum");
        let listed = self.list.iter().flat_map(|list| &list.members);
        let listed = listed.filter(|(_, member)| is_sync(&member.role)).map(|(name, _)| name);
        // Without etcd, the keys are derived from what Patroni lists.
        let keys = self.members.iter().filter(|(_, key)| key.as_ref().is_some_and(|key| is_sync(&key.role)));
        listed.chain(keys.map(|(name, _)| name)).cloned().collect()
    }

    /// Returns what a PostgreSQL says of itself now. `None` if netsplit does not see it.
    pub fn inside_now(&self, node: &str) -> Option<&Option<Inside>> {
        self.inside.get(node).filter(|_| !self.unseen.contains(node))
    }

    /// Returns the nodes that would accept a write, as far as netsplit sees them, sorted by name. Peers are left out.
    pub fn writable(&self) -> Vec<String> {
        let writable = |node: &&String| {
            self.inside_now(node).is_some_and(|inside| inside.as_ref().is_some_and(Inside::writable))
        };
        let by_commands = self.accepting().filter(|node| !self.roles.is_peer(node));
        self.inside.keys().filter(writable).chain(by_commands).cloned().collect()
    }

    /// Returns the peers that acknowledge writes.
    pub fn writable_peers(&self) -> Vec<String> {
        self.accepting().filter(|node| self.roles.is_peer(node)).cloned().collect()
    }

    fn accepting(&self) -> impl Iterator<Item = &String> {
        self.accepts.iter().filter(|(_, state)| **state == Writable::Yes).map(|(node, _)| node)
    }

    /// Returns the nodes that `HAProxy` sends writes to: those that are UP in its proxy `primary`. `None` if that proxy is not
    /// watched, and for a standby cluster, which has no primary.
    pub fn served_as_primary(&self) -> Option<Vec<&str>> {
        let is_primary = |proxy: &str| proxy == "primary" && !self.standby_cluster;
        let mut primaries = self.servers.iter().filter(|((_, proxy), _)| is_primary(proxy)).peekable();
        primaries.peek()?;
        let up = primaries.filter(|(_, server)| server.is_up());
        Some(up.map(|((node, _), _)| node.as_str()).collect())
    }

    /// Returns the leader if `HAProxy` sends writes to no node.
    pub(crate) fn unserved_leader(&self) -> Option<&str> {
        self.holder().filter(|_| self.served_as_primary().is_some_and(|nodes| nodes.is_empty()))
    }

    /// Returns whether the node takes part in the cluster, as far as it is watched: its member key exists, its REST API answers 200, and it
    /// is UP in at least one proxy of `HAProxy`. Without Patroni, it leads or follows.
    pub(crate) fn takes_part(&self, node: &str) -> bool {
        let key = self.members.get(node).is_none_or(Option::is_some);
        let rest = self.rest.get(node).is_none_or(|rest| rest.status() == Some(200));
        let has_role = self.roles.of(node).is_none_or(NodeRole::is_up);
        key && rest && has_role && self.up_somewhere(node)
    }

    /// Returns whether the cluster's own tools show the same as in an earlier view: `patronictl list` and `HAProxy`, or `role` and
    /// `ready`.
    pub fn looks_like(&self, earlier: &Self) -> bool {
        let is_up = |view: &Self| view.servers.values().map(ServerState::is_up).collect::<Vec<_>>();
        let exits = |view: &Self| view.commands.values().map(|result| result.exit).collect::<Vec<_>>();
        let is_watched = self.list.is_some() || !self.roles.is_empty();
        is_watched
            && self.list == earlier.list
            && is_up(self) == is_up(earlier)
            && self.roles.iter().eq(earlier.roles.iter())
            && exits(self) == exits(earlier)
    }

    /// Returns whether the node is UP in at least one proxy of `HAProxy`, as far as it is watched. A node that needs no clients counts as UP.
    pub fn up_somewhere(&self, node: &str) -> bool {
        let mut servers = self.servers.iter().filter(|((name, _), _)| name == node).peekable();
        servers.peek().is_none() || !self.needs_clients(node) || servers.any(|(_, server)| server.is_up())
    }

    /// Returns whether `HAProxy` has to send clients to the node while the cluster is healthy. Patroni calls the leader of a standby cluster
    /// neither a primary nor a replica. Many clusters have no port for replicas, and a tag can keep clients away from a standby.
    fn needs_clients(&self, node: &str) -> bool {
        if self.holder() == Some(node) {
            return !self.standby_cluster;
        }
        let has_readers = self.servers.keys().any(|(_, proxy)| proxy != "primary");
        has_readers && !self.noloadbalance.contains(node)
    }
}

/// Returns what was known of the cluster's setup when the run began, and what was seen since. It decides which steps and
/// expectations are for the cluster.
pub fn setup(events: &[&Event]) -> PatroniSetup {
    let environment = events.iter().find_map(|event| event.after::<Environment>());
    let servers = events.iter().filter_map(|event| event.after::<ServerState>());
    let mut writes = events.iter().filter_map(|event| event.write_by(APP));
    PatroniSetup {
        proxies: servers.map(|server| server.proxy.clone()).collect(),
        pooled: writes.any(|write| write.pooled),
        probed: events
            .iter()
            .filter_map(|event| event.after::<Option<PodState>>()?.as_ref())
            .any(|pod| pod.probed),
        ..environment.map_or_default(Environment::setup)
    }
}

/// Returns the first node other than `old` that began to lead at or after `from`.
pub fn new_leader(ordered: &[&Event], from: BootInstant, old: Option<&str>) -> Option<String> {
    let mut view = View::default();
    let mut changes = ordered.iter().filter(|event| View::moves_the_lead(event.kind()));
    changes.find_map(|event| {
        view.take(event);
        view.holder().filter(|holder| event.boot_ns >= from && Some(*holder) != old).map(str::to_owned)
    })
}
