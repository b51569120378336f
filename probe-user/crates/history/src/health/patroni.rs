//! When PostgreSQL is healthy, under Patroni and under another manager.

use super::{
    lack::{ClusterLack, Lack, NodeLack},
    system::Healthy,
};
use crate::View;
use netsplit_protocol::events::{Inside, NodeRole, PortState, RestState, Streaming, WalReceiver};

/// How Patroni lists a PostgreSQL that replays another one. Before version 3.0.4, it lists it as `running`.
const REPLAYING: [&str; 2] = ["streaming", "in archive recovery"];

pub(super) struct Patroni;

impl Healthy for Patroni {
    fn cluster_lacks(&self, view: &View, nodes: &[&str]) -> Vec<ClusterLack> {
        view.lacks_under_patroni(nodes)
    }

    /// Returns all that one node lacks, in one line.
    fn node_lacks<'a>(&self, view: &'a View, node: &'a str) -> Vec<Lack<'a>> {
        let lacks = view.node_lacks(node, view.holder());
        if lacks.is_empty() { Vec::new() } else { vec![Lack::Node { node, lacks }] }
    }

    fn is_well(&self, view: &View, node: &str) -> bool {
        view.holder().is_some_and(|leader| {
            // A leader that was started again has its key before it takes writes.
            let is_read_only = |inside: &Option<Inside>| !inside.as_ref().is_some_and(Inside::writable);
            let waits =
                leader == node && !view.standby_cluster && view.inside_now(node).is_some_and(is_read_only);
            !waits && view.node_lacks(node, Some(leader)).is_empty()
        })
    }
}

/// PostgreSQL under another manager.
pub(super) struct Postgres;

impl Healthy for Postgres {
    /// Each PostgreSQL accepts clients, and each standby streams. A standby has its manager's name on the primary, so only its own word counts.
    fn node_lacks<'a>(&self, view: &'a View, node: &'a str) -> Vec<Lack<'a>> {
        let mut lacks = view.lacks_of_role(node);
        if lacks.is_empty() {
            lacks.extend(view.lacks_of_member(node).into_iter().map(|lack| Lack::of_node(node, lack)));
        }
        if let Some(port) = view.ports.get(node).filter(|port| **port != PortState::Accepts) {
            lacks.push(Lack::of_node(node, NodeLack::Port(port)));
        }
        if view.roles.of(node) == Some(&NodeRole::Follower) && view.denies_streaming(node) {
            lacks.push(Lack::of_node(node, NodeLack::NotStreaming));
        }
        lacks.extend(view.lack_of_history(node).map(|lack| Lack::of_node(node, lack)));
        lacks
    }
}

impl View {
    /// Returns whether the node itself says that it receives no WAL.
    pub fn denies_streaming(&self, node: &str) -> bool {
        !self.unseen.contains(node) && self.receivers.get(node) == Some(&Some(WalReceiver::NotStreaming))
    }

    /// Returns what this cluster lacks as a whole. In a healthy cluster one node holds the leader key and is the
    /// only writable one, a standby is synchronous if Patroni is set up for it,
    /// and etcd answers. In a healthy standby cluster no node is writable, and the leader replays the other cluster.
    /// Conditions that are not watched are ignored, but the leader key and every node must have been seen.
    /// Maintenance mode is ignored, too, because a scenario can switch it on and then wait for a healthy cluster.
    fn lacks_under_patroni(&self, nodes: &[&str]) -> Vec<ClusterLack> {
        let mut lacks = Vec::new();
        let leader = self.holder();
        match leader {
            None if self.leader.is_none() => lacks.push(ClusterLack::LeaderKeyUnread),
            None => lacks.push(ClusterLack::LeaderKeyFree),
            Some(leader) if !nodes.contains(&leader) => {
                lacks.push(ClusterLack::LeaderOutsideInventory { leader: leader.to_owned() });
            }
            Some(_) => {}
        }
        if self.etcd == Some(false) {
            lacks.push(ClusterLack::EtcdSilent);
        }
        lacks.extend(self.lacks_of_proxy());
        // Only a synchronous standby can take over. After a restart of its PostgreSQL, the leader needs some rounds to choose one.
        // In a standby cluster, Patroni ignores that setting.
        if self.synchronous_mode && !self.standby_cluster && self.synchronous().is_empty() {
            lacks.push(ClusterLack::NoSynchronousStandby);
        }
        let writable = self.writable();
        match (writable.as_slice(), leader) {
            ([_, _, ..], _) => lacks.push(ClusterLack::SeveralWritable { nodes: writable }),
            ([node], _) if self.standby_cluster => {
                lacks.push(ClusterLack::WritableInStandbyCluster { node: node.clone() });
            }
            ([node], Some(leader)) if node != leader => {
                lacks.push(ClusterLack::WritableWithoutKey { node: node.clone(), leader: leader.to_owned() });
            }
            ([], Some(leader)) if !self.standby_cluster && self.inside_now(leader).is_some() => {
                lacks.push(ClusterLack::LeaderNotWritable { leader: leader.to_owned() });
            }
            _ => {}
        }
        lacks
    }

    /// Returns whether the node's Patroni says that it leads a standby cluster.
    pub(crate) fn is_standby_leader(&self, node: &str) -> bool {
        matches!(self.rest.get(node), Some(RestState::Answers { role, .. }) if role == "standby_leader")
    }

    /// Returns what the node's member key and its Patroni lack, as far as they are watched.
    fn lacks_of_member(&self, node: &str) -> Vec<NodeLack<'_>> {
        let mut lacks = Vec::new();
        match self.members.get(node) {
            Some(None) => lacks.push(NodeLack::MemberKeyGone),
            Some(Some(key)) if key.state != "running" && !REPLAYING.contains(&&*key.state) => {
                lacks.push(NodeLack::MemberNotRunning { state: &key.state });
            }
            _ => {}
        }
        if let Some(rest) = self.rest.get(node).filter(|rest| rest.status() != Some(200)) {
            lacks.push(NodeLack::Rest(rest));
        }
        lacks
    }

    fn node_lacks(&self, node: &str, leader: Option<&str>) -> Vec<NodeLack<'_>> {
        let (key, rest) = (self.members.get(node), self.rest.get(node));
        if key.is_none() && rest.is_none() && !self.inside.contains_key(node) {
            return vec![NodeLack::NotSeenYet];
        }
        let mut lacks = self.lacks_of_member(node);
        if let Some(port) = self.ports.get(node).filter(|port| **port != PortState::Accepts) {
            lacks.push(NodeLack::Port(port));
        }
        if !self.up_somewhere(node) {
            lacks.push(NodeLack::DownInProxy);
        }
        if let Some(leader) = leader {
            // A standby that runs and does not stream yet would lose writes if it were promoted now.
            if node != leader && !self.counts_as_streaming(node, leader) {
                lacks.push(NodeLack::NotStreaming);
            }
            if let Some(timeline) = self.old_timeline(node, leader) {
                lacks.push(NodeLack::OldTimeline { timeline });
            }
        }
        if self.standby_cluster && leader == Some(node) && !self.replays(node) {
            lacks.push(NodeLack::NotReplaying);
        }
        lacks.extend(self.lack_of_history(node));
        lacks
    }

    /// Returns whether a standby streams as far as netsplit watches that, or need not stream.
    pub(super) fn counts_as_streaming(&self, standby: &str, leader: &str) -> bool {
        if self.replication.is_empty() || self.nostream.contains(standby) {
            return true;
        }
        // A primary can list a standby for a minute after its end, so the standby must say so, too.
        let is_silent = self.inside_now(standby) == Some(&None);
        if is_silent || self.denies_streaming(standby) {
            return false;
        }
        // If netsplit cannot look inside the leader, only the standby's own word is known.
        let is_leader_watched = self.inside.contains_key(leader) || self.replication.contains_key(leader);
        !is_leader_watched
            || self.is_listed_as_streaming(standby)
            || self.may_stream_from_unseen(standby, leader)
    }

    /// Returns whether a standby says that it streams, and netsplit does not see another standby, which could be its source.
    fn may_stream_from_unseen(&self, standby: &str, leader: &str) -> bool {
        let says_so =
            matches!(self.receivers.get(standby), Some(Some(WalReceiver::Streaming | WalReceiver::Hidden)));
        if !says_so || !self.method.asks_standbys {
            return false;
        }
        let nodes = self.rest.keys().chain(&self.unseen);
        nodes.filter(|node| *node != standby && *node != leader).any(|node| match self.inside_now(node) {
            None => true,
            // It is down, so nothing streams from it.
            Some(None) => false,
            // A server that refuses netsplit's session keeps its last state, and has no list.
            Some(Some(_)) => self.replication.get(node) == Some(&None),
        })
    }

    /// Returns whether any node lists the standby as streaming from it. PostgreSQL shows the state only to some logins.
    fn is_listed_as_streaming(&self, standby: &str) -> bool {
        let mut entries = self.replication.values().flatten().filter_map(|standbys| standbys.get(standby));
        entries.any(|entry| ["streaming", Streaming::HIDDEN].contains(&&*entry.state))
    }

    /// Returns the node's timeline, if it streams on an older one than the leader's. An old primary that was not rewound can stream the rest
    /// of its own timeline for a moment.
    fn old_timeline(&self, node: &str, leader: &str) -> Option<u32> {
        let timeline = self.inside_now(node)?.as_ref()?.timeline;
        let of_leader = self.inside_now(leader)?.as_ref()?.timeline;
        let streams = self.receivers.get(node) == Some(&Some(WalReceiver::Streaming));
        (streams && timeline < of_leader).then_some(timeline)
    }

    /// Returns whether the leader of a standby cluster replays the other cluster, as far as this version of Patroni lists it.
    fn replays(&self, leader: &str) -> bool {
        let listed = self.list.iter().flat_map(|list| &list.members);
        let mut replaying = listed.filter(|(_, member)| REPLAYING.contains(&&*member.state)).peekable();
        if replaying.peek().is_some() {
            return replaying.any(|(name, _)| name == leader);
        }
        // An older Patroni lists each member as `running`. A leader that has a source then has to say itself that it streams.
        self.sources.is_empty() || !self.method.asks_standbys || !self.denies_streaming(leader)
    }
}

#[cfg(test)]
mod tests {
    use crate::tests::OwnView;
    use netsplit_protocol::events::{InsideState, Source, WalReceiver};
    use netsplit_stories::{NODES, Story};

    #[test]
    fn a_standby_leader_that_no_list_shows_is_asked_itself() {
        let running = [("pg1", "standby_leader", "running"), ("pg2", "replica", "running")];
        let without_stream = |sources: &[[u8; 4]]| {
            Story::standby_cluster()
                .set_up(|it| it.standby_cluster = Some(sources.iter().map(|host| (*host).into()).collect()))
                .list(1.0, &running)
                .tell(1.0, "pg1", Source::Postgres, Some(WalReceiver::NotStreaming))
        };
        let source = [[10, 0, 0, 1]];
        for (case, story, lacks) in [
            ("a source", without_stream(&source).of_today(), &["it does not replay the other cluster"][..]),
            ("only an archive", without_stream(&[]).of_today(), &[]),
            ("an old record", without_stream(&source), &[]),
        ] {
            assert_eq!(story.own_view().lacks_of_node("pg1"), lacks, "{case}");
        }
    }

    #[test]
    fn a_standby_can_stream_from_a_node_that_is_not_seen() {
        let unlisted = Story::healthy().of_today().streaming(1.0, "pg1", &["pg2"]).tell(
            1.0,
            "pg3",
            Source::Postgres,
            Some(WalReceiver::Streaming),
        );
        assert_eq!(unlisted.own_view().lacks(&NODES), ["pg3: it does not stream"]);
        for state in [InsideState::Unseen { unseen: "no agent".to_owned() }, InsideState::Silent] {
            let view = unlisted.clone().tell(2.0, "pg2", Source::Postgres, state.clone()).own_view();
            assert_eq!(view.lacks_of_node("pg3").is_empty(), state != InsideState::Silent, "{state:?}");
        }
    }
}
