//! Asks Patroni for the leader and the members while no member of etcd answers the observer.
//!
//! A Patroni that has lost etcd, too, can answer `GET /cluster` from its last copy of the keys. Such an answer never changes. So
//! the observer asks every Patroni, and reports an answer only if it differs from the previous one of the same node, and if that node is not
//! catching up with changes that another one has reported.
//!
//! A Patroni can also go back in time: after a cut, it may read from a member of etcd that has not caught up yet. Timelines show that,
//! once the new leader's promotion is in the keys. If that leader itself names an earlier one before then, it is unknown who leads.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::sleep;

use crate::{
    access::{Access, RestApi},
    observe::{
        patroni::rest::{Keys, cluster_view, leader_of},
        reach::get_within,
    },
};
use netsplit_model::{cluster::Inventory, events::ClusterView};
use netsplit_observe::{Reporter, timeout};

/// The pause between two requests to one node.
const PAUSE: Duration = Duration::from_millis(500);

/// How long a request may take. A Patroni without etcd answers slowly, and gets no other request meanwhile.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// If no Patroni has answered for this long, or only with old keys, it is unknown who leads.
const SILENCE: Duration = Duration::from_secs(2);

pub(super) struct Fallback {
    names: Vec<String>,
    apis: Vec<RestApi>,
    keys: Keys,
    has_reported: bool,
}

impl Fallback {
    pub(super) fn new(reporter: &Reporter, inventory: &Inventory, access: &Access) -> Self {
        Self {
            names: inventory.nodes.iter().map(|node| node.name.clone()).collect(),
            apis: inventory.nodes.iter().map(|node| access.rest(node)).collect(),
            keys: Keys::optional(reporter, inventory),
            has_reported: false,
        }
    }

    /// Reports the changes since `known`, which etcd has shown last.
    pub(super) async fn run(&mut self, mut known: ClusterView) -> Infallible {
        let ask = async |place: usize, pause: Duration| {
            sleep(pause).await;
            let answer = get_within(ANSWER_TIMEOUT, &self.apis[place], "/cluster").await.ok();
            let body = answer.filter(|(status, _)| *status == 200);
            (place, body.and_then(|(_, body)| cluster_view(&body).ok()))
        };
        let mut previous = vec![known.clone(); self.apis.len()];
        let mut leaders = Leaders::default();
        leaders.take(&known);
        let mut requests: FuturesUnordered<_> =
            (0..self.apis.len()).map(|place| ask(place, Duration::ZERO)).collect();
        // The leader that has named an earlier one. Another node's unchanged answer does not end that doubt.
        let mut doubter = None;
        loop {
            let mut has_old_answers = false;
            let next_answer = async {
                while let Some((place, answer)) = requests.next().await {
                    requests.push(ask(place, PAUSE));
                    let Some(view) = answer else { continue };
                    match leaders.age_of(&self.names[place], &view) {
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
            if is_news(&self.names[place], [&previous[place], &view], &known) {
                doubter = None;
                self.keys.saw(&view);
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
