//! Whether a cluster is healthy now, with what netsplit does not see of it. `doctor`, `lab status` and `watch` end with this.

use super::{
    lack::{ClusterLack, Lack},
    servers::failed_servers,
    system::lack_of_writes,
    words::in_words,
    work::{STANDSTILL, Work},
};
use crate::{Coverage, View, Wal, in_order, named_by_group, writing};
use netsplit_base::{clock::BootInstant, consequence::Consequence};
use netsplit_protocol::events::{Event, Watched};
use netsplit_spec::{
    cluster::{Inventory, Server},
    system::SystemKind,
};

/// The health of a cluster at one moment, by the rules of [`View::lacks`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checkup {
    /// What was seen to be wrong, in words.
    pub lacks: Vec<String>,
    /// Each `HAProxy` and each member of etcd that does not work, in words. Others can serve in its place, so a run can begin without it.
    pub failed_servers: Vec<String>,
    /// What netsplit could not see, in words.
    pub unseen: Vec<String>,
}

impl Checkup {
    /// Judges a cluster by the events of its observers.
    pub fn of(cluster: &Inventory, events: &[Event], now: BootInstant) -> Self {
        let groups = cluster.groups();
        let mut each = vec![(groups.first().copied(), Self::of_group(cluster, events, now))];
        for &group in groups.iter().skip(1) {
            let own: Vec<_> = events.iter().filter_map(|event| event.seen_by(group)).collect();
            each.push((Some(group), Self::of_group(cluster, &own, now)));
        }
        let (mut lacks, mut failed_servers, mut unseen) = (Vec::new(), Vec::new(), Vec::new());
        for (group, own) in each {
            lacks.push((group, own.lacks));
            failed_servers.push((group, own.failed_servers));
            unseen.push((group, own.unseen));
        }
        Self {
            lacks: named_by_group(&lacks),
            failed_servers: named_by_group(&failed_servers),
            unseen: named_by_group(&unseen),
        }
    }

    fn of_group(cluster: &Inventory, events: &[Event], now: BootInstant) -> Self {
        let (ordered, nodes) = (in_order(events), cluster.names());
        let mut view = View { kind: cluster.kind(), ..View::default() };
        view.set_up(&cluster.setup());
        for event in &ordered {
            view.take(event);
        }
        let coverage = Coverage::of(&ordered);
        let work = Work::at_present(&view, &Wal::of(&ordered, &coverage), &nodes, now);

        let mut checkup = view.checkup(&nodes);
        checkup.lacks.extend(in_words(&work.lacks));
        checkup.lacks.extend(lack_of_writes(&ordered, view.kind).map(|lack| lack.to_string()));
        checkup.unseen.extend(in_words(&work.pending));
        for gap in coverage.all().iter().filter(|gap| gap.until.is_none() && hides_health(&gap.of)) {
            checkup.unseen.push(Lack::Unseen { gap: gap.clone() }.to_string());
        }
        checkup.unseen.extend(unwatched_postgres(cluster, &view, &coverage));
        // Any other lack can be the reason why a proxy has no leader.
        if checkup.lacks.is_empty() {
            checkup.add_failed_servers(&ordered, &view, now);
        }
        // An inventory of plain nodes describes no cluster that could be healthy.
        if let Some(why) = cluster.why_no_roles()
            && view.kind != SystemKind::Nodes
            && view.commands.is_empty()
            && writing(&ordered).is_none()
        {
            checkup.unseen.push(format!("whether the cluster is healthy is unknown: {why}"));
        }
        checkup
    }

    fn add_failed_servers(&mut self, ordered: &[&Event], view: &View, now: BootInstant) {
        for server in failed_servers(ordered, view) {
            // A firewall can keep netsplit from a server that works, and a proxy learns of a new leader only with its next check.
            let is_certain = server.has_answered && now.since(server.since) >= STANDSTILL;
            let list = if is_certain { &mut self.failed_servers } else { &mut self.unseen };
            list.push(server.into_lack().to_string());
        }
    }

    /// Returns whether netsplit has seen all of the cluster, and nothing is wrong.
    pub fn is_healthy(&self) -> bool {
        self.consequence() == Consequence::Note
    }

    pub fn consequence(&self) -> Consequence {
        if !self.lacks.is_empty() || !self.failed_servers.is_empty() {
            Consequence::Harm
        } else if !self.unseen.is_empty() {
            Consequence::Unknown
        } else {
            Consequence::Note
        }
    }
}

impl View {
    /// Divides what the view [lacks](Self::lacks) into what was seen to be wrong, and what was not seen.
    pub fn checkup(&self, nodes: &[&str]) -> Checkup {
        let mut checkup = Checkup::default();
        for lack in self.lacking(nodes) {
            if matches!(lack, Lack::Cluster(ClusterLack::LeaderKeyUnread)) {
                checkup.unseen.push("netsplit could not read the leader key".to_owned());
            } else if lack.is_unseen(self) {
                checkup.unseen.push(lack.to_string());
            } else {
                checkup.lacks.push(lack.to_string());
            }
        }
        checkup
    }
}

/// Returns whether the health of a cluster is unknown during a gap of this thing. The view itself names an unknown role.
fn hides_health(watched: &Watched) -> bool {
    matches!(
        watched,
        Watched::Node(_)
            | Watched::State(_)
            | Watched::Outside
            | Watched::Store
            | Watched::Proxy
            | Watched::Client(_)
    )
}

/// Names the nodes from whose PostgreSQL no observer has reported. Each could be a second primary, or have another history.
fn unwatched_postgres(cluster: &Inventory, view: &View, coverage: &Coverage) -> Vec<String> {
    let mut unwatched = Vec::new();
    if !cluster.profile().knows(Server::Postgres) {
        return unwatched;
    }
    for node in cluster.nodes_with_data() {
        let has_gap = coverage.gaps(&[Watched::State(node.name.clone())]).any(|gap| gap.until.is_none());
        if !has_gap && !view.inside.contains_key(&node.name) {
            let why = if node.socket_dir.is_none() { ": the inventory names no `socket_dir`" } else { "" };
            unwatched.push(format!("PostgreSQL on {} is not seen from inside{why}", node.name));
        }
    }
    unwatched
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::OwnView;
    use netsplit_protocol::events::{
        GapCause, ProxyView, RestState, Source, StoreMember, TimelineEnd, TimelineHistory, WalPosition,
    };
    use netsplit_spec::cluster::{Node, Target};
    use netsplit_stories::{FAST, NODES, Story, boot};

    fn at_20_s(story: &Story) -> Checkup {
        let nodes = NODES.map(|name| Node::new(name, Target::Local, [10, 0, 0, 1].into()));
        Checkup::of(&Inventory::new("main", FAST, nodes.into()), &story.events, boot(20.0))
    }

    /// Returns a cluster whose primary writes, and in which pg2 follows it.
    fn busy() -> Story {
        let streaming = Story::healthy().streaming(-9.0, "pg1", &["pg2", "pg3"]);
        streaming.wal("pg1", 0.0, 20.0).following("pg2", 0.0, 20.0)
    }

    #[test]
    fn a_standby_that_lists_streaming_has_to_receive_the_wal() {
        assert_eq!(at_20_s(&busy().following("pg3", 0.0, 20.0)), Checkup::default());
        let stalled = at_20_s(&busy().following("pg3", 0.0, 10.0));
        assert_eq!(stalled.consequence(), Consequence::Harm);
        assert_eq!(stalled.lacks, ["pg3: it has not received the WAL of the last 10.0 s"]);
        let undecided = at_20_s(&busy().following("pg3", 18.0, 19.0));
        assert_eq!(undecided.unseen, ["pg3: it has not been seen to catch up yet"]);
    }

    #[test]
    fn a_standby_beyond_the_fork_is_named() {
        let end = TimelineEnd { timeline: 1, at: WalPosition("0/A0".to_owned()) };
        let story = busy()
            .inside(-5.0, "pg1", true, 2)
            .inside(-5.0, "pg2", false, 2)
            .tell(-5.0, "pg1", Source::Postgres, TimelineHistory { timeline: 2, ancestors: vec![end] })
            .following("pg3", 0.0, 1.0);
        let lacks = at_20_s(&story).lacks;
        assert!(lacks[0].starts_with("pg3: it has replayed WAL timeline 1 beyond 0/A0"), "{lacks:?}");
    }

    #[test]
    fn a_standby_without_a_stream_is_beyond_the_fork_by_the_timeline_of_its_patroni() {
        for (timeline, is_beyond) in [(1, true), (2, false)] {
            let end = TimelineEnd { timeline: 1, at: WalPosition("0/A0".to_owned()) };
            let (role, state) = ("replica".to_owned(), "running".to_owned());
            let answer = RestState::Answers { status: 200, role, state, timeline: Some(timeline) };
            let story = busy()
                .inside(-5.0, "pg1", true, 2)
                .inside(-5.0, "pg2", false, 2)
                .tell(-5.0, "pg1", Source::Postgres, TimelineHistory { timeline: 2, ancestors: vec![end] })
                .tell(-5.0, "pg3", Source::Patroni, answer)
                .following("pg3", 0.0, 1.0);
            let ordered = in_order(&story.events);
            let mut view = story.own_view();
            view.nostream.insert("pg3".to_owned());
            let work =
                Work::at_present(&view, &Wal::of(&ordered, &Coverage::of(&ordered)), &NODES, boot(20.0));
            let lacks = in_words(&work.lacks).concat();
            assert_eq!(lacks.contains("pg3: it has replayed WAL timeline 1 beyond"), is_beyond, "{lacks}");
        }
    }

    #[test]
    fn a_dead_member_of_etcd_or_a_proxy_without_the_leader_is_harm() {
        use Consequence::{Harm, Note, Unknown};
        use StoreMember::{Follows, Silent};
        let all = || busy().following("pg3", 0.0, 20.0);
        let member = |states: &[(f64, StoreMember)]| {
            states.iter().fold(all(), |story, (at, state)| story.tell(*at, "pg2", Source::Etcd, *state))
        };
        let proxy = |writer: &str| {
            let view = ProxyView { writes: vec![writer.to_owned()], reads: Vec::new() };
            all().tell(1.0, "pg2", Source::Haproxy, Some(view))
        };
        for (story, consequence, words) in [
            (member(&[(1.0, Follows), (5.0, Silent)]), Harm, "etcd on pg2 does not answer"),
            (member(&[(1.0, Follows), (19.0, Silent)]), Unknown, "etcd on pg2 does not answer"),
            (member(&[(1.0, Silent)]), Unknown, "etcd on pg2 does not answer"),
            (member(&[(1.0, Silent), (5.0, Follows)]), Note, ""),
            (proxy("pg3"), Harm, "HAProxy on pg2 sends no writes to the leader"),
            (proxy("pg1"), Note, ""),
            (
                proxy("pg3")
                    .server(1.0, "pg1", "primary", "DOWN")
                    .server(1.0, "pg1", "replica", "UP")
                    .server(1.0, "pg3", "primary", "UP"),
                Harm,
                "HAProxy on pg2 sends no writes to the leader",
            ),
            (proxy("pg3").leader(19.0, Some("pg1")), Unknown, "HAProxy on pg2 sends no writes to the leader"),
        ] {
            let checkup = at_20_s(&story);
            let said = [checkup.failed_servers.concat(), checkup.unseen.concat()].concat();
            assert_eq!((checkup.consequence(), said.as_str()), (consequence, words));
        }
    }

    #[test]
    fn what_is_not_seen_is_unknown() {
        let all = || busy().following("pg3", 0.0, 20.0);
        for (story, words) in [
            (
                all().gap(15.0, None, GapCause::Connection, &[Watched::Node("pg3".to_owned())]),
                "pg3 is not seen",
            ),
            (
                all().without(|event| {
                    event.node.as_deref() == Some("pg3") && event.source == Source::Postgres
                }),
                "PostgreSQL on pg3 is not seen from inside",
            ),
        ] {
            let checkup = at_20_s(&story);
            assert_eq!(checkup.consequence(), Consequence::Unknown, "{checkup:?}");
            assert!(checkup.unseen[0].starts_with(words), "{checkup:?}");
        }
    }
}
