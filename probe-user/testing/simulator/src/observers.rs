//! The observers: they report the changes of the cluster, and their own gaps, as the real agent and fleet do.

use std::collections::BTreeMap;

use netsplit_protocol::events::{
    ClusterView, EtcdState, Gap, GapCause, Inside, InsideState, LeaderKey, LeaderUnseen, LostAgent,
    MemberKey, MemberList, NodeRole, OfKind, Payload, PortState, RestState, SeenAgain, Source, Standbys,
    Streaming, WalPosition, WalReceiver, WalReplay, Watched, Writable,
};

use crate::{
    Hindrance, OBSERVER, System,
    case::NODES,
    clients::Clients,
    cluster::Cluster,
    outbox::{Outbox, event},
    time::{Ms, instant},
    truth::State,
};

const NO_ANSWER: &str = "no answer in time";

pub(crate) struct Observers {
    system: System,
    hosts: [Host; 4],
    /// The states of the store that its observer has not read yet. A store replays them, but a node does not.
    unread: Vec<State>,
    is_store_unseen: bool,
    is_behind: bool,
    leader: Last<Option<LeaderKey>>,
    members: [Last<Option<MemberKey>>; 3],
}

#[derive(Default)]
struct Host {
    is_lost: bool,
    stalled_since: Option<Ms>,
    /// When it lost its power, until the record says so.
    off_since: Option<Ms>,
    /// The last state that the observers of its node have looked at, and whether they got an answer.
    looked_at: Option<(State, bool)>,
    inside: Last<InsideState>,
    standbys: Last<Option<Standbys>>,
    receiver: Last<Option<WalReceiver>>,
    /// The WAL position that it has reported last, with the role and the timeline at that time.
    position: Option<(usize, bool, u32)>,
    position_due: Ms,
    role: Last<NodeRole>,
    rest: Last<RestState>,
}

/// What an observer has reported last.
struct Last<T>(Option<T>);

impl<T> Default for Last<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: OfKind> Last<T> {
    fn saw(&mut self, out: &mut Outbox, (host, node): (usize, Option<usize>), source: Source, state: T) {
        if self.0.as_ref() != Some(&state) {
            out.tell(host, node, source, self.0.insert(state).clone());
        }
    }
}

impl Observers {
    pub(crate) fn start(system: System, out: &mut Outbox) -> Self {
        if system == System::Patroni {
            out.tell(OBSERVER, None, Source::Etcd, EtcdState::Reachable);
            out.tell(
                OBSERVER,
                None,
                Source::Etcd,
                MemberList(ClusterView { members: BTreeMap::new(), paused: false }),
            );
        }
        let (hosts, members) = Default::default();
        Self {
            system,
            hosts,
            unread: Vec::new(),
            is_store_unseen: false,
            is_behind: false,
            leader: Last(None),
            members,
        }
    }

    pub(crate) fn step(&mut self, cluster: &Cluster, clients: &Clients, out: &mut Outbox) {
        if self.unread.last() != Some(&cluster.state) {
            self.unread.push(cluster.state);
        }
        for host in 0..=OBSERVER {
            let was_lost = std::mem::replace(&mut self.hosts[host].is_lost, out.is_lost(host));
            if out.is_lost(host) {
                if !was_lost && out.has(Hindrance::Fenced(host)) {
                    out.flush(host);
                    self.hosts[host] = Host { is_lost: true, off_since: Some(out.now), ..Host::default() };
                } else if !was_lost {
                    self.lose(host, clients, out);
                }
                continue;
            }
            if let Some(since) = self.hosts[host].off_since.take() {
                self.tell_reset(host, since, clients, out);
            }
            if out.has(Hindrance::Stall(host)) && !was_lost {
                self.hosts[host].stalled_since.get_or_insert(out.now);
                continue;
            }
            if let Some(since) = self.hosts[host].stalled_since.take() {
                let (of, until) = (watched(self.system, host, clients), Some(instant(out.now)));
                let gap = Gap { of, cause: GapCause::Stall, why: "the machine stalled".to_owned(), until };
                out.send(host, event(since, None, Source::Agent, gap));
            }
            match (host, self.system) {
                (OBSERVER, System::Patroni) if out.place.is_some() => {
                    self.look_from_a_node(&cluster.state, out);
                }
                (OBSERVER, System::Patroni) => self.look_at_store(was_lost, out),
                (OBSERVER, _) => {}
                (node, _) => {
                    self.look_at_node(node, cluster, out);
                    self.look_at_wal(node, cluster, out);
                }
            }
            if was_lost {
                out.tell(host, None, Source::Agent, SeenAgain { of: watched(self.system, host, clients) });
            }
        }
    }

    /// Reports a lost connection, as the controller does. A later agent knows nothing of what this one has reported.
    fn lose(&mut self, host: usize, clients: &Clients, out: &mut Outbox) {
        out.flush(host);
        let since = self.hosts[host].stalled_since.unwrap_or(out.now);
        self.hosts[host] = Host { is_lost: true, ..Host::default() };
        let lost =
            LostAgent { host: NODES.get(host).unwrap_or(&"mon").to_string(), observer: host == OBSERVER };
        let (why, node) = (lost.in_words(), Some(host));
        let gap = Gap {
            of: watched(self.system, host, clients),
            cause: GapCause::Connection,
            why: why.clone(),
            until: None,
        };
        out.sink.send(event(since, None, Source::Agent, lost));
        out.sink.send(event(since, None, Source::Agent, gap));
        if host == OBSERVER {
            (self.leader, self.members) = Default::default();
        } else if self.system == System::Patroni {
            out.sink.send(event(since, node, Source::Postgres, InsideState::Unseen { unseen: why }));
        } else {
            out.sink.send(event(since, node, Source::Agent, Writable::Unknown(why.clone())));
            out.sink.send(event(since, node, Source::Agent, NodeRole::Unknown(why)));
        }
    }

    /// Reports a host that has booted, as the controller does: it was down from its last sign of life.
    fn tell_reset(&self, host: usize, since: Ms, clients: &Clients, out: &Outbox) {
        let (of, why) =
            (clients.on(host).map(Watched::Client).collect(), format!("{} went down", NODES[host]));
        out.sink.send(event(
            since,
            None,
            Source::Agent,
            Gap { of, cause: GapCause::Connection, why, until: None },
        ));
        if self.system == System::Patroni {
            out.sink.send(event(since, Some(host), Source::Agent, InsideState::Silent));
        } else {
            out.sink.send(event(since, Some(host), Source::Agent, Writable::No));
            out.sink.send(event(
                since,
                Some(host),
                Source::Agent,
                NodeRole::Down("its host went down".to_owned()),
            ));
        }
    }

    /// Behind a cut, only the node's own Patroni answers, from an old copy of the store. After the cut, the others answer before etcd does.
    fn look_from_a_node(&mut self, state: &State, out: &mut Outbox) {
        let is_behind = out.has(Hindrance::Behind);
        for (place, node) in state.nodes.iter().enumerate() {
            let role = if node.leads { "primary" } else { "replica" }.to_owned();
            let rest = if node.runs && (!is_behind || out.place == Some(place)) {
                RestState::Answers { status: 200, role, state: "running".to_owned(), timeline: None }
            } else {
                RestState::Silent(PortState::TimesOut)
            };
            self.hosts[place].rest.saw(out, (OBSERVER, Some(place)), Source::Patroni, rest);
        }
        if !is_behind {
            self.look_at_store(false, out);
        }
        if std::mem::replace(&mut self.is_behind, is_behind) != is_behind {
            let etcd =
                if is_behind { EtcdState::Unreachable(NO_ANSWER.to_owned()) } else { EtcdState::Reachable };
            out.tell(OBSERVER, None, Source::Etcd, etcd);
        }
    }

    fn look_at_store(&mut self, is_new: bool, out: &mut Outbox) {
        if is_new {
            self.unread.drain(..self.unread.len() - 1);
        }
        let is_unseen = out.has(Hindrance::StoreUnseen);
        if std::mem::replace(&mut self.is_store_unseen, is_unseen) != is_unseen || is_new {
            let state =
                if is_unseen { EtcdState::Unreachable(NO_ANSWER.to_owned()) } else { EtcdState::Reachable };
            out.tell(OBSERVER, None, Source::Etcd, state);
            if is_unseen {
                out.tell(OBSERVER, None, Source::Etcd, LeaderUnseen::default());
            }
        }
        // The last state stays in the list, so a single one is no news.
        if is_unseen || self.unread.len() == 1 && self.leader.0.is_some() {
            return;
        }
        for state in &self.unread {
            let key = state.leader.map(|leader| LeaderKey { holder: NODES[leader].to_owned() });
            self.leader.saw(out, (OBSERVER, None), Source::Etcd, key);
            for (place, node) in state.nodes.iter().enumerate() {
                let key = node.is_member.then(|| MemberKey {
                    role: if node.leads { "primary" } else { "replica" }.to_owned(),
                    state: "running".to_owned(),
                    timeline: Some(node.timeline),
                    replication_state: node.streams.then(|| "streaming".to_owned()),
                });
                self.members[place].saw(out, (OBSERVER, Some(place)), Source::Etcd, key);
            }
        }
        self.unread.drain(..self.unread.len() - 1);
    }

    /// Reports a position that moves once a second, and at once in a new role or on a new timeline.
    fn look_at_wal(&mut self, place: usize, cluster: &Cluster, out: &mut Outbox) {
        let (host, node) = (&mut self.hosts[place], cluster.state.nodes[place]);
        if self.system != System::Patroni || !node.runs || out.has(Hindrance::NoAnswer(place)) {
            return;
        }
        let rows = cluster.reported_position(place);
        if let Some((last, led, timeline)) = host.position
            && (led, timeline) == (node.leads, node.timeline)
            && (last == rows || out.now < host.position_due)
        {
            return;
        }
        (host.position, host.position_due) = (Some((rows, node.leads, node.timeline)), out.now + 1000);
        let position = wal_position(rows);
        out.tell(place, Some(place), Source::Postgres, position.clone());
        if !node.leads {
            let replay = WalReplay { position, is_delayed: false, is_paused: false };
            out.tell(place, Some(place), Source::Postgres, replay);
        }
    }

    fn look_at_node(&mut self, place: usize, cluster: &Cluster, out: &mut Outbox) {
        let (host, state, here) = (&mut self.hosts[place], cluster.state, (place, Some(place)));
        let (node, is_seen) = (state.nodes[place], !out.has(Hindrance::NoAnswer(place)));
        let answers = is_seen && node.runs;
        if host.looked_at.replace((state, is_seen)) == Some((state, is_seen)) {
            return;
        }
        if self.system != System::Patroni {
            return host.role.saw(out, here, Source::System, role(place, &state, out));
        }
        let inside = match (is_seen, node.runs) {
            (false, _) => InsideState::Unseen { unseen: NO_ANSWER.to_owned() },
            (true, false) => InsideState::Silent,
            (true, true) => InsideState::Answers(Inside {
                in_recovery: !node.leads,
                read_only: !node.leads,
                timeline: node.timeline,
            }),
        };
        let streaming = || Streaming { state: "streaming".to_owned(), sync_state: "async".to_owned() };
        let standbys =
            NODES.iter().zip(state.nodes).filter(|(_, it)| it.streams && state.leader == Some(place));
        let standbys = standbys.map(|(name, _)| ((*name).to_owned(), streaming())).collect();
        let receiver = if node.streams { WalReceiver::Streaming } else { WalReceiver::NotStreaming };
        host.inside.saw(out, here, Source::Postgres, inside);
        if !is_seen {
            return;
        }
        host.standbys.saw(out, here, Source::Postgres, answers.then_some(standbys));
        host.receiver.saw(out, here, Source::Postgres, answers.then_some(receiver));
    }
}

/// Returns the position at the end of a log with so many rows.
pub(crate) fn wal_position(rows: usize) -> WalPosition {
    WalPosition(format!("0/{:X}", 0x300_0000 + 0x100 * rows))
}

/// Returns what the command `role` shows on a node.
pub(crate) fn role(place: usize, state: &State, out: &Outbox) -> NodeRole {
    match state.nodes[place] {
        _ if out.has(Hindrance::NoAnswer(place)) => NodeRole::Unknown(NO_ANSWER.to_owned()),
        node if !node.runs => NodeRole::Down("it does not run".to_owned()),
        node if node.leads => NodeRole::Leader,
        _ => NodeRole::Follower,
    }
}

/// Returns all that the agent of a host watches.
fn watched(system: System, host: usize, clients: &Clients) -> Vec<Watched> {
    let own = NODES.get(host).map_or(Watched::Outside, |node| Watched::Node((*node).to_owned()));
    let own = (host != OBSERVER || system == System::Patroni).then_some(own);
    own.into_iter().chain(clients.on(host).map(Watched::Client)).collect()
}
