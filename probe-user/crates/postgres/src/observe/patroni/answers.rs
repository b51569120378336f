//! Asks Patroni for the leader and the members if netsplit cannot watch the store, or while no member of etcd answers.
//!
//! A Patroni that has lost the store can answer `GET /cluster` from its last copy of the keys. Such an answer never changes. So
//! the observer asks every Patroni, and reports an answer only if it differs from the previous one of the same node, and if that node is not
//! catching up with changes that another one has reported.
//!
//! A Patroni can also go back in time: after a cut, it may read from a member of etcd that has not caught up yet. Timelines show that,
//! once the new leader's promotion is in the keys. If that leader itself names an earlier one before then, it is unknown who leads.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::{Instant, sleep};

use crate::{
    access::{Access, RestApi},
    observe::{
        patroni::rest::{Keys, cluster_view, leader_of},
        reach::get_within,
    },
};
use netsplit_node::observe::timeout;
use netsplit_protocol::events::ClusterView;
use netsplit_spec::cluster::{Inventory, Store};

/// The pause between two requests to one node.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a request may take. A Patroni without the store answers slowly, and gets no other request meanwhile.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// If no Patroni has answered for this long, or only with old keys, it is unknown who leads.
const SILENCE: Duration = Duration::from_secs(2);

/// The REST APIs of all nodes.
#[derive(Clone)]
pub(super) struct Patronis {
    names: Vec<String>,
    apis: Vec<RestApi>,
    /// Whether a node that is cut off can answer from its copy. With Consul and `ZooKeeper`, it asks the store for each answer.
    keep_copies: bool,
    /// With Kubernetes, each node lets the leader key expire by its own clock, also one that only misses the renewals.
    expire_keys: bool,
    /// With Raft, the time within which the key of a leader that does not work must go. Without a quorum, it stays in each copy.
    raft_expiry: Option<Duration>,
}

impl Patronis {
    pub(super) fn new(inventory: &Inventory, access: &Access) -> Self {
        Self {
            names: inventory.nodes.iter().map(|node| node.name.clone()).collect(),
            apis: inventory.nodes.iter().map(|node| access.rest(node)).collect(),
            keep_copies: !matches!(inventory.patroni.store, Some(Store::Consul | Store::Zookeeper)),
            expire_keys: inventory.patroni.store == Some(Store::Kubernetes),
            raft_expiry: (inventory.patroni.store == Some(Store::Raft))
                .then(|| Duration::from_secs(inventory.timings.ttl + inventory.timings.loop_wait)),
        }
    }

    async fn ask(&self, place: usize, limit: Duration) -> Option<(ClusterView, Vec<u8>)> {
        let (200, body) = get_within(limit, &self.apis[place], "/cluster").await.ok()? else { return None };
        Some((cluster_view(&body).ok()?, body))
    }

    /// Returns each node's answer. It waits no longer when `enough` of them name the same leader.
    async fn ask_all(&self, enough: usize) -> Vec<Option<ClusterView>> {
        let ask = async |place| (place, self.ask(place, SILENCE).await);
        let mut requests: FuturesUnordered<_> = (0..self.apis.len()).map(ask).collect();
        let mut all = vec![None; self.apis.len()];
        while let Some((place, answer)) = requests.next().await {
            all[place] = answer.map(|(view, _)| view);
            if all[place].as_ref().is_some_and(|view| agreeing(&all, view) >= enough) {
                break;
            }
        }
        all
    }

    /// Returns the answer that counts, with the place of its node.
    async fn choose(&self, all: &[Option<ClusterView>]) -> Result<(usize, ClusterView), &'static str> {
        if all.iter().all(Option::is_none) {
            return Err("no Patroni answers `GET /cluster`");
        }
        let (place, view) = latest(all).ok_or("the nodes name different leaders")?;
        if self.keep_copies && 2 * agreeing(all, view) <= all.len() && !self.is_confirmed(view).await {
            return Err("the nodes that answer can be cut off from the DCS");
        }
        Ok((place, view.clone()))
    }

    /// Returns whether the leader of an answer works as one.
    async fn is_confirmed(&self, view: &ClusterView) -> bool {
        let mut all = self.names.iter().zip(&self.apis);
        let Some((name, api)) = all.find(|(name, _)| Some(name.as_str()) == leader_of(view)) else {
            return false;
        };
        let path = if view.members[name].role == "leader" { "/primary" } else { "/standby-leader" };
        matches!(get_within(SILENCE, api, path).await, Ok((200, _)))
    }

    /// Returns whether Raft seems to have no quorum: no copy has changed for longer than a key lasts, and their leader does not work as one.
    async fn has_frozen_copies(&self, view: &ClusterView, heard: &[Heard]) -> bool {
        let Some(expiry) = self.raft_expiry else { return false };
        let are_unchanged = heard.iter().all(|node| node.changed.elapsed() > expiry);
        are_unchanged && leader_of(view).is_some() && !self.is_confirmed(view).await
    }

    /// Returns the cluster as it is now, or why that is unknown.
    pub(super) async fn view(&self) -> Result<ClusterView, &'static str> {
        Ok(self.choose(&self.ask_all(self.apis.len() / 2 + 1).await).await?.1)
    }
}

fn agreeing(all: &[Option<ClusterView>], view: &ClusterView) -> usize {
    all.iter().flatten().filter(|other| leader_of(other) == leader_of(view)).count()
}

fn leader_timeline(view: &ClusterView) -> Option<u32> {
    view.members[leader_of(view)?].timeline
}

/// Returns the answer with the highest timeline, and then with the leader that most name. Returns `None` if that leaves two leaders.
fn latest(all: &[Option<ClusterView>]) -> Option<(usize, &ClusterView)> {
    let rank = |view: &ClusterView| {
        let equal = all.iter().flatten().filter(|other| *other == view).count();
        ((view.members.values().map(|member| member.timeline).max(), agreeing(all, view)), equal)
    };
    let answers = all.iter().enumerate().filter_map(|(place, view)| Some((place, view.as_ref()?)));
    let (place, best) = answers.max_by_key(|(_, view)| rank(view))?;
    let is_tie = all
        .iter()
        .flatten()
        .any(|other| rank(other).0 == rank(best).0 && leader_of(other) != leader_of(best));
    (!is_tie).then_some((place, best))
}

/// When a node last answered, and when its answer last changed in any byte.
#[derive(Clone)]
struct Heard {
    body: Vec<u8>,
    answered: Instant,
    changed: Instant,
    names_a_leader: bool,
}

impl Heard {
    fn take(&mut self, body: Vec<u8>) {
        self.answered = Instant::now();
        if body != self.body && !self.body.is_empty() {
            self.changed = self.answered;
        }
        self.body = body;
    }

    /// Returns whether half of the nodes are silent, and this one has learnt nothing since then.
    fn may_be_cut_off(&self, all: &[Self]) -> bool {
        let is_lost = |other: &&Self| {
            other.answered + SILENCE < self.answered && self.changed < other.answered + 2 * PAUSE
        };
        2 * all.iter().filter(is_lost).count() >= all.len()
    }
}

/// The observer of the keys, by the answers of all nodes.
pub(super) struct Answers {
    patronis: Patronis,
    keys: Keys,
    has_reported: bool,
}

impl Answers {
    pub(super) fn new(keys: Keys, inventory: &Inventory, access: &Access) -> Self {
        Self { patronis: Patronis::new(inventory, access), keys, has_reported: false }
    }

    /// Reports the keys and their changes. `tell` gets each answer that counts, with the name of its node.
    pub(super) async fn run(&mut self, mut tell: impl FnMut(&str, &ClusterView)) -> Infallible {
        loop {
            let all = self.patronis.ask_all(usize::MAX).await;
            match self.patronis.choose(&all).await {
                Ok((place, known)) => {
                    self.keys.saw(&known);
                    tell(&self.patronis.names[place], &known);
                    let previous =
                        all.into_iter().map(|view| view.unwrap_or_else(|| known.clone())).collect();
                    self.follow(known, previous, tell).await;
                }
                Err(_) if all.iter().all(Option::is_none) => self.keys.saw_nothing(),
                Err(_) => self.keys.saw_old_answers(),
            }
            sleep(PAUSE).await;
        }
    }

    /// Reports the changes since `known`, which etcd has shown last.
    pub(super) async fn since(&mut self, known: ClusterView) -> Infallible {
        let previous = vec![known.clone(); self.patronis.apis.len()];
        self.follow(known, previous, |_, _| ()).await
    }

    async fn follow(
        &mut self,
        mut known: ClusterView,
        mut previous: Vec<ClusterView>,
        mut tell: impl FnMut(&str, &ClusterView),
    ) -> Infallible {
        let patronis = &self.patronis;
        let ask = async |place: usize, pause: Duration| {
            sleep(pause).await;
            (place, patronis.ask(place, ANSWER_TIMEOUT).await)
        };
        let mut heard = vec![
            Heard {
                body: Vec::new(),
                answered: Instant::now(),
                changed: Instant::now(),
                names_a_leader: false
            };
            previous.len()
        ];
        let mut leaders = Leaders::default();
        leaders.take(&known);
        let mut requests: FuturesUnordered<_> =
            (0..previous.len()).map(|place| ask(place, Duration::ZERO)).collect();
        // The leader that has named an earlier one. Another node's unchanged answer does not end that doubt.
        let mut doubter = None;
        loop {
            let mut has_old_answers = false;
            let next_answer = async {
                while let Some((place, answer)) = requests.next().await {
                    requests.push(ask(place, PAUSE));
                    let Some((view, body)) = answer else { continue };
                    heard[place].take(body);
                    if patronis.keep_copies && heard[place].may_be_cut_off(&heard) {
                        let names_itself = leader_of(&view) == Some(&patronis.names[place]);
                        if !names_itself || !patronis.is_confirmed(&view).await {
                            has_old_answers = true;
                            continue;
                        }
                    }
                    if patronis.has_frozen_copies(&view, &heard).await {
                        has_old_answers = true;
                        continue;
                    }
                    heard[place].names_a_leader = leader_of(&view).is_some();
                    let contradicts =
                        |other: &Heard| other.names_a_leader && other.answered.elapsed() < 2 * PAUSE;
                    if patronis.expire_keys && !heard[place].names_a_leader && heard.iter().any(contradicts) {
                        continue;
                    }
                    match leaders.age_of(&patronis.names[place], &view) {
                        Age::Old => has_old_answers = true,
                        age => return (place, view, age),
                    }
                }
                std::future::pending().await
            };
            let Ok((place, view, age)) = timeout(SILENCE, next_answer).await else {
                if has_old_answers {
                    self.keys.saw_old_answers();
                } else {
                    self.keys.saw_nothing();
                }
                continue;
            };
            if age == Age::InDoubt {
                doubter = Some(place);
                self.keys.saw_old_answers();
                continue;
            }
            if is_news(&patronis.names[place], [&previous[place], &view], &known) {
                doubter = None;
                self.keys.saw(&view);
                tell(&patronis.names[place], &view);
                self.has_reported = true;
                leaders.take(&view);
                known.clone_from(&view);
            } else if doubter.is_none_or(|doubter| doubter == place) {
                doubter = None;
                self.keys.saw_no_change(&known);
            }
            previous[place] = view;
        }
    }

    /// Prepares for the next time without etcd. Returns whether a change was reported in this one.
    pub(super) fn end(&mut self) -> bool {
        self.keys.forget();
        std::mem::take(&mut self.has_reported)
    }
}

/// Returns whether a node's answer is newer than what is known.
fn is_news(node: &str, [before, now]: [&ClusterView; 2], known: &ClusterView) -> bool {
    let highest = known.members.values().filter_map(|member| member.timeline).max();
    if highest.is_some() && leader_timeline(now) > highest && before != now {
        return true;
    }
    let [was, is, known] = [before, now, known].map(leader_of);
    before != now && (was == known || is == known || is == Some(node) && was != is)
}

/// Whether an answer is from before the last leader took over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Age {
    /// Nothing in it says so.
    Current,
    /// It is, so it says nothing about the present.
    Old,
    /// The last leader names an earlier one, and no timeline shows which of them is the later one.
    InDoubt,
}

/// The nodes that were reported as leaders.
#[derive(Default)]
struct Leaders {
    /// The highest timeline on which each has led.
    timelines: BTreeMap<String, Option<u32>>,
    last: Option<String>,
}

impl Leaders {
    fn take(&mut self, view: &ClusterView) {
        if let Some(leader) = leader_of(view) {
            let highest = self.timelines.entry(leader.to_owned()).or_default();
            *highest = view.members[leader].timeline.max(*highest);
            self.last = Some(leader.to_owned());
        }
    }

    fn age_of(&self, node: &str, view: &ClusterView) -> Age {
        let Some(last) = self.last.as_deref() else { return Age::Current };
        let timeline = |name: &str| view.members.get(name)?.timeline;
        let has_led_so = |name: &str| self.timelines.get(name).is_some_and(|led| timeline(name) <= *led);
        let is_old = timeline(last).is_some_and(|it| Some(it) < self.timelines[last]);
        let earlier = leader_of(view).filter(|leader| *leader != last && has_led_so(leader));
        if is_old || node != last && earlier.is_some() {
            return Age::Old;
        }
        // An earlier leader can really take the key back. An answer that also has the last one's promotion proves that.
        let is_back = |earlier: &str| self.timelines[earlier].is_some_and(|led| timeline(last) > Some(led));
        if earlier.is_none_or(is_back) { Age::Current } else { Age::InDoubt }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_spec::cluster::{Node, Target, Timings};

    #[tokio::test]
    async fn a_lone_answer_that_can_be_a_copy_needs_a_leader_that_confirms_it() {
        for (store, primary, counts) in [
            (None, "503 Service Unavailable", false),
            (Some(Store::Kubernetes), "503 Service Unavailable", false),
            (None, "200 OK", true),
            (Some(Store::Consul), "503 Service Unavailable", true),
        ] {
            let lone = fakes::patroni(move |request| {
                let members = r#"{"members": [{"name": "pg1", "role": "leader", "state": "running"}]}"#;
                (if request.starts_with("GET /primary") { primary } else { "200 OK" }, members.to_owned())
            });
            let nodes = [("pg1", lone), ("pg2", fakes::refuses().address), ("pg3", fakes::refuses().address)]
                .map(|(name, at)| Node { rest_port: at.port(), ..Node::new(name, Target::Local, at.ip()) });
            let mut cluster = Inventory::new("main", Timings::DEFAULT, nodes.into());
            cluster.patroni.store = store;
            let view = Patronis::new(&cluster, &Access::default()).view().await;
            assert_eq!(view.is_ok(), counts, "{store:?}, {primary}: {view:?}");
        }
    }

    #[tokio::test]
    async fn copies_of_raft_that_outlast_their_leader_do_not_say_who_leads() {
        for (store, primary, unchanged_s, is_frozen) in [
            (Store::Raft, "503 Service Unavailable", 3, true),
            (Store::Raft, "503 Service Unavailable", 0, false),
            (Store::Raft, "200 OK", 3, false),
            (Store::Consul, "503 Service Unavailable", 3, false),
        ] {
            let at = fakes::patroni(move |_| (primary, String::new()));
            let node = Node { rest_port: at.port(), ..Node::new("pg1", Target::Local, at.ip()) };
            let mut cluster =
                Inventory::new("main", Timings { ttl: 1, loop_wait: 1, retry_timeout: 1 }, vec![node]);
            cluster.patroni.store = Some(store);
            let view =
                cluster_view(br#"{"members": [{"name": "pg1", "role": "leader", "state": "running"}]}"#)
                    .unwrap();
            let changed = Instant::now() - Duration::from_secs(unchanged_s);
            let heard = [Heard { body: Vec::new(), answered: Instant::now(), changed, names_a_leader: true }];
            let patronis = Patronis::new(&cluster, &Access::default());
            assert_eq!(patronis.has_frozen_copies(&view, &heard).await, is_frozen, "{store:?}, {primary}");
        }
    }

    #[test]
    fn an_answer_from_a_member_of_etcd_that_lags_does_not_move_the_key_back() {
        let view = |leader: &str, timelines: [u32; 3]| {
            let member = |(name, timeline)| {
                let role = if name == leader { "leader" } else { "replica" };
                serde_json::json!({"name": name, "role": role, "state": "running", "timeline": timeline})
            };
            let members: Vec<_> = ["old", "new", "third"].into_iter().zip(timelines).map(member).collect();
            cluster_view(serde_json::json!({ "members": members }).to_string().as_bytes()).unwrap()
        };
        let mut leaders = Leaders::default();
        for leader in ["old", "", "old", "", "new"] {
            assert_eq!(leaders.age_of("third", &view(leader, [1, 1, 1])), Age::Current, "{leader}");
            leaders.take(&view(leader, [1, 1, 1]));
        }
        // The promotion is not in the keys yet.
        for (node, leader, expected) in
            [("old", "old", Age::Old), ("new", "old", Age::InDoubt), ("new", "new", Age::Current)]
        {
            assert_eq!(leaders.age_of(node, &view(leader, [1, 1, 1])), expected, "{node}: {leader}");
        }
        leaders.take(&view("new", [1, 2, 1]));
        for (node, leader, timelines, expected) in [
            ("old", "old", [1, 1, 1], Age::Old),
            ("third", "old", [1, 1, 1], Age::Old),
            ("third", "", [1, 1, 1], Age::Old),
            ("third", "", [1, 2, 1], Age::Current),
            ("third", "third", [1, 2, 1], Age::Current),
            ("third", "old", [2, 2, 2], Age::Current),
            ("new", "old", [1, 2, 1], Age::Current),
            ("new", "old", [1, 1, 1], Age::Old),
            ("new", "", [1, 1, 1], Age::Old),
        ] {
            assert_eq!(
                leaders.age_of(node, &view(leader, timelines)),
                expected,
                "{node}: {leader} {timelines:?}"
            );
        }
    }

    #[test]
    fn the_copy_of_a_node_that_is_cut_off_does_not_say_who_leads() {
        let view = |(leader, timeline): &(&str, u32)| {
            let member = serde_json::json!({"name": leader, "role": "leader", "state": "running", "timeline": timeline});
            cluster_view(serde_json::json!({"members": [member]}).to_string().as_bytes()).ok()
        };
        for (answers, expected) in [
            (&[("old", 1), ("new", 1), ("new", 1)][..], Some("new")),
            (&[("old", 1), ("old", 1), ("new", 2)], Some("new")),
            (&[("old", 1), ("new", 1)], None),
        ] {
            let all: Vec<_> = answers.iter().map(view).collect();
            assert_eq!(latest(&all).and_then(|(_, view)| leader_of(view)), expected, "{answers:?}");
        }

        let zero = Instant::now();
        let heard = |(answered, changed)| Heard {
            body: Vec::new(),
            answered: zero + Duration::from_secs(answered),
            names_a_leader: true,
            changed: zero + Duration::from_secs(changed),
        };
        for (all, expected) in [
            ([(30, 10), (10, 9), (10, 9)], true),
            ([(30, 20), (10, 9), (10, 9)], false),
            ([(30, 10), (30, 9), (10, 9)], false),
        ] {
            let all = all.map(heard);
            assert_eq!(all[0].may_be_cut_off(&all), expected);
        }
    }

    #[test]
    fn a_node_that_is_behind_does_not_move_the_key_back() {
        let view = |leader: &str, paused: bool| {
            let member = format!(r#"{{"name": "{leader}", "role": "leader", "state": "running"}}"#);
            let members = if leader.is_empty() { "" } else { &member };
            cluster_view(format!(r#"{{"members": [{members}], "pause": {paused}}}"#).as_bytes()).unwrap()
        };
        for (node, was, is, known, expected) in [
            ("h1", "h3", "", "h3", true),
            ("h1", "h3", "h1", "", true),
            ("h3", "h3", "h3", "h1", false),
            ("h3", "h3", "", "h1", false),
        ] {
            let answers = [&view(was, false), &view(is, true)];
            assert_eq!(is_news(node, answers, &view(known, false)), expected, "{node}: {was} to {is}");
        }
    }
}
