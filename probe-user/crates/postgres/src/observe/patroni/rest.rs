//! Watches Patroni's REST API, as a client outside the cluster sees it.
//!
//! - [`RestObserver`]: `GET /patroni` of one node, reported as [`RestState`]. Each node has its own task, so a slow one
//!   delays no other.
//! - [`Cluster`]: `GET /cluster`, the members as one Patroni lists them, reported as [`ClusterView`]. The first node
//!   that answers is used, starting with the one that answered last. If the configuration store cannot be watched,
//!   [`Answers`] asks all nodes instead, and reports the leader and the members, too.
//!
//! The observer asks each node every 400 ms. It opens a new connection each time, as a load balancer does, because an
//! open one would hang where a new one is refused. An API that does not answer within 1 s is silent. So an event's time
//! is accurate to 1.4 s, and to 0.4 s while the node answers promptly.
//!
//! If an API has answered later than that within the last minute, it counts as slow, not silent. It then has 5 s for
//! each answer, as in a load balancer's checks.
//!
//! The observer asks for `/cluster` only every second, because Patroni reads all of its keys from the DCS for each
//! answer. Each silent node takes up to one second before the observer asks the next one. The list itself is watched in
//! etcd.

use std::{collections::BTreeMap, io, time::Duration};

use futures_util::{StreamExt, stream::FuturesUnordered};
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::answers::Answers;
use crate::{
    access::{Access, RestApi},
    observe::reach::{get, get_within, port_state},
};
use netsplit_base::errors::in_a_line;
use netsplit_node::observe::{Reporter, Subject, poll, timeout};
use netsplit_protocol::events::{
    ClusterMember, ClusterView, LeaderKey, LeaderUnseen, MemberKey, MemberList, PortState, RestState, Source,
    SynchronousStandbys, Trouble,
};
use netsplit_spec::cluster::{Inventory, Node};

const PERIOD: Duration = Duration::from_millis(400);
const CLUSTER_PERIOD: Duration = Duration::from_secs(1);

/// An API that does not answer in this time is silent, unless it is known to be slow.
const PROMPT: Duration = Duration::from_secs(1);

/// How long a slow API may take to answer.
const SLOW: Duration = Duration::from_secs(5);

/// How long an API counts as slow after a late answer.
const REMEMBERED: Duration = Duration::from_mins(1);

/// The observer of one node's `GET /patroni`.
pub(crate) struct RestObserver {
    api: RestApi,
    /// Until this time, a late answer does not count as silence.
    slow_until: Instant,
    state: Subject<RestState>,
    trouble: Subject<Trouble>,
}

impl RestObserver {
    pub(crate) fn new(reporter: &Reporter, node: &Node, access: &Access) -> Self {
        Self {
            api: access.rest(node),
            // Before its first answer, it is unknown whether the API is slow.
            slow_until: Instant::now() + SLOW,
            state: reporter.subject(Some(&node.name), Source::Patroni),
            trouble: reporter.trouble(Some(&node.name), Source::Patroni),
        }
    }

    pub(crate) async fn run(mut self) {
        let (mut answered, mut first) = (true, true);
        loop {
            let (answer, is_late) = self.ask().await;
            let answers = matches!(answer, Some(Ok(_)));
            // The first answer after a silence may belong to a request that was sent during the silence.
            if answers && answered && is_late {
                self.slow_until = Instant::now() + REMEMBERED;
            } else if answers && first {
                self.slow_until = Instant::now();
            }
            answered = answers;
            first &= !answers;
            match answer {
                None => self.state.saw(RestState::Silent(PortState::TimesOut)),
                Some(Ok((status, body))) => self.state.saw(rest_state(status, &body)),
                Some(Err(error)) => match port_state(&error) {
                    Some(silence) => self.state.saw(RestState::Silent(silence)),
                    None => self.trouble.saw(in_a_line(&error)),
                },
            }
            sleep(PERIOD).await;
        }
    }

    /// Returns the first answer to any request, or `None` after [`SLOW`]. Requests without an answer do not delay new
    /// ones: if the API answers again, this is seen at once, even while an older request hangs. Also returns whether that took
    /// longer than [`PROMPT`].
    async fn ask(&mut self) -> (Option<io::Result<(u16, Vec<u8>)>>, bool) {
        let (mut requests, mut is_late) = (FuturesUnordered::new(), false);
        loop {
            requests.push(timeout(SLOW, get(&self.api, "/patroni")));
            if let Ok(first) = timeout(PROMPT, requests.next()).await {
                return (first.and_then(Result::ok), is_late);
            }
            is_late = true;
            if Instant::now() >= self.slow_until {
                self.state.saw(RestState::Silent(PortState::TimesOut));
            }
        }
    }
}

/// The observer of the members as Patroni lists them.
pub(crate) struct Cluster {
    /// Node names and their APIs. The node that answered last comes first.
    nodes: Vec<(String, RestApi)>,
    view: Subject<ClusterView>,
    /// Set if the configuration store itself cannot be watched.
    answers: Option<Answers>,
    trouble: Subject<Trouble>,
}

impl Cluster {
    pub(crate) fn new(reporter: &Reporter, inventory: &Inventory, access: &Access) -> Self {
        Self {
            nodes: inventory.nodes.iter().map(|node| (node.name.clone(), access.rest(node))).collect(),
            view: reporter.subject(None, Source::Patroni),
            answers: inventory
                .etcd_urls()
                .is_empty()
                .then(|| Answers::new(Keys::new(reporter, inventory), inventory, access)),
            trouble: reporter.trouble(None, Source::Patroni),
        }
    }

    pub(crate) async fn run(mut self) {
        if let Some(answers) = &mut self.answers {
            match answers.run(|node, view| self.view.saw_by(Some(node), view.clone())).await {}
        }
        poll(CLUSTER_PERIOD, async || {
            for place in 0..self.nodes.len() {
                let (name, api) = &self.nodes[place];
                let Ok((200, body)) = get_within(PROMPT, api, "/cluster").await else { continue };
                match cluster_view(&body) {
                    Ok(view) => {
                        self.view.saw_by(Some(name), view);
                        self.nodes.swap(0, place);
                        return;
                    }
                    Err(error) => self.trouble.saw(format!("GET {}: {error}", api.url("/cluster"))),
                }
            }
        })
        .await;
    }
}

/// What Patroni keeps in its configuration store, as `GET /cluster` shows it.
pub(crate) struct Keys {
    leader: Subject<Option<LeaderKey>>,
    members: BTreeMap<String, Subject<Option<MemberKey>>>,
    list: Subject<MemberList>,
    synchronous: Subject<SynchronousStandbys>,
    /// Reported while no Patroni answers.
    silence: Subject<LeaderUnseen>,
}

impl Keys {
    fn new(reporter: &Reporter, inventory: &Inventory) -> Self {
        let member = |name: &String| (name.clone(), reporter.subject(Some(name.as_str()), Source::Patroni));
        Self {
            leader: reporter.subject(None, Source::Patroni),
            members: inventory.nodes.iter().map(|node| member(&node.name)).collect(),
            list: reporter.subject(None, Source::Patroni),
            synchronous: reporter.optional(None, Source::Patroni),
            silence: reporter.optional(None, Source::Patroni),
        }
    }

    /// Returns keys that a watch does not wait for.
    pub(crate) fn optional(reporter: &Reporter, inventory: &Inventory) -> Self {
        let member = |name: &String| (name.clone(), reporter.optional(Some(name.as_str()), Source::Patroni));
        Self {
            synchronous: reporter.optional(None, Source::Patroni),
            leader: reporter.optional(None, Source::Patroni),
            members: inventory.nodes.iter().map(|node| member(&node.name)).collect(),
            list: reporter.optional(None, Source::Patroni),
            silence: reporter.optional(None, Source::Patroni),
        }
    }

    /// Reports that no Patroni answers.
    pub(crate) fn saw_nothing(&mut self) {
        self.silence.saw(LeaderUnseen::default());
    }

    /// Reports that no answer is known to be current.
    pub(crate) fn saw_old_answers(&mut self) {
        self.silence.saw(LeaderUnseen { old_answers: true });
    }

    /// Ends a silence. The leader is then reported again, so that the record shows the end.
    pub(crate) fn saw_no_change(&mut self, view: &ClusterView) {
        if self.silence.forget() {
            self.leader.forget();
            self.saw_leader(view);
        }
    }

    fn saw_leader(&mut self, view: &ClusterView) {
        self.leader.saw(leader_of(view).map(|holder| LeaderKey { holder: holder.to_owned() }));
    }

    /// Forgets what was reported, because another observer has reported the keys since.
    pub(crate) fn forget(&mut self) {
        self.silence.forget();
        self.leader.forget();
        self.list.forget();
        self.synchronous.forget();
        for member in self.members.values_mut() {
            member.forget();
        }
    }

    pub(crate) fn saw(&mut self, view: &ClusterView) {
        self.saw_no_change(view);
        self.saw_leader(view);
        for (name, subject) in &mut self.members {
            subject.saw(view.members.get(name).map(member_key));
        }
        self.list.saw(MemberList(view.clone()));
        let listed = SynchronousStandbys::listed(view);
        if !listed.standbys.is_empty() || self.synchronous.is_known() {
            self.synchronous.saw(listed);
        }
    }
}

/// Returns the member that leads.
pub(crate) fn leader_of(view: &ClusterView) -> Option<&str> {
    let leads = |member: &ClusterMember| ["leader", "standby_leader"].contains(&&*member.role);
    view.members.iter().find(|(_, member)| leads(member)).map(|(name, _)| name.as_str())
}

fn member_key(member: &ClusterMember) -> MemberKey {
    let leads = member.role == "leader";
    MemberKey {
        role: if leads { "primary".to_owned() } else { member.role.clone() },
        state: member.state.clone(),
        timeline: member.timeline,
        replication_state: (member.state == "streaming").then(|| member.state.clone()),
    }
}

/// The answer to `GET /patroni` of Patroni 2 to 4. Other fields are ignored.
#[derive(Deserialize)]
struct PatroniAnswer {
    #[serde(default)]
    role: Option<String>,
    state: String,
    #[serde(default)]
    timeline: Option<u32>,
}

fn rest_state(status: u16, body: &[u8]) -> RestState {
    match serde_json::from_slice::<PatroniAnswer>(body) {
        Ok(answer) => RestState::Answers {
            status,
            role: answer.role.map_or_else(|| "unknown".to_owned(), |role| modern_role(&role)),
            state: answer.state,
            timeline: answer.timeline,
        },
        Err(_) => {
            RestState::Silent(PortState::Answers(format!("HTTP {status}, and not what Patroni answers")))
        }
    }
}

/// Translates `master`, which Patroni wrote before version 4, to `primary`.
pub(crate) fn modern_role(role: &str) -> String {
    if role == "master" { "primary" } else { role }.to_owned()
}

/// The answer to `GET /cluster`.
#[derive(Deserialize)]
struct ClusterAnswer {
    members: Vec<MemberAnswer>,
    #[serde(default)]
    pause: bool,
}

#[derive(Deserialize)]
struct MemberAnswer {
    name: String,
    role: String,
    state: String,
    #[serde(default)]
    timeline: serde_json::Value,
}

pub(crate) fn cluster_view(body: &[u8]) -> Result<ClusterView, serde_json::Error> {
    let answer: ClusterAnswer = serde_json::from_slice(body)?;
    let member = |member: MemberAnswer| {
        // If a member cannot be reached, Patroni writes `unknown` instead of its timeline.
        let timeline = member.timeline.as_u64().and_then(|timeline| timeline.try_into().ok());
        (member.name, ClusterMember { role: modern_role(&member.role), state: member.state, timeline })
    };
    Ok(ClusterView { members: answer.members.into_iter().map(member).collect(), paused: answer.pause })
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;
    use crate::observe::fakes;

    /// Returns the states reported within 4 s for an API at this address.
    async fn reported(address: SocketAddr, slow_until: Instant) -> Vec<RestState> {
        let (reporter, events) = fakes::reporter();
        let state = reporter.subject(Some("pg1"), Source::Patroni);
        let trouble = reporter.trouble(Some("pg1"), Source::Patroni);
        let rest = RestObserver { api: RestApi { address, tls: None }, slow_until, state, trouble };
        assert!(timeout(Duration::from_secs(4), rest.run()).await.is_err(), "it goes on forever");
        events.try_iter().filter_map(|event| event.after().cloned()).collect()
    }

    #[tokio::test]
    async fn an_api_that_answers_late_is_not_silent_and_one_that_stops_is() {
        const ANSWER: &[u8] = b"HTTP/1.0 200 OK\r\n\r\n{\"state\": \"running\", \"role\": \"replica\"}";
        let late = fakes::says_late(&[1500], ANSWER);
        let stops = fakes::says_late(&[0, 60_000], ANSWER);
        let (now, hangs) = (Instant::now(), fakes::hangs());
        let (late, stopped, hung) = tokio::join!(
            reported(late.address, now + SLOW),
            reported(stops.address, now + SLOW),
            reported(hangs.address, now)
        );
        let (running, silent) =
            (answers(200, "replica", "running", None), RestState::Silent(PortState::TimesOut));
        assert_eq!(late, std::slice::from_ref(&running));
        assert_eq!(stopped, [running, silent.clone()]);
        assert_eq!(hung, [silent]);
    }

    fn answers(status: u16, role: &str, state: &str, timeline: Option<u32>) -> RestState {
        RestState::Answers { status, role: role.to_owned(), state: state.to_owned(), timeline }
    }

    #[test]
    fn answers_of_the_rest_api_are_parsed() {
        for (status, body, expected) in [
            (
                200,
                r#"{"state": "running", "postmaster_start_time": "2026-11-22 10:00:00.1+00:00", "role": "primary",
                    "server_version": 150018, "xlog": {"location": 50331968}, "timeline": 3,
                    "replication": [{"usename": "replicator", "application_name": "pg2", "state": "streaming"}],
                    "dcs_last_seen": 1795341600, "database_system_identifier": "7571",
                    "patroni": {"version": "4.1.5", "scope": "lab", "name": "pg1"}}"#,
                answers(200, "primary", "running", Some(3)),
            ),
            (
                200,
                r#"{"state": "running", "role": "master", "server_version": 150018, "timeline": 1,
                    "cluster_unlocked": true, "patroni": {"version": "3.0.2", "scope": "lab"}}"#,
                answers(200, "primary", "running", Some(1)),
            ),
            (
                200,
                r#"{"state": "running", "role": "replica", "replication_state": "streaming", "timeline": 2,
                    "xlog": {"received_location": 1, "replayed_location": 1, "paused": false}}"#,
                answers(200, "replica", "running", Some(2)),
            ),
            (503, r#"{"state": "stopped", "role": "replica"}"#, answers(503, "replica", "stopped", None)),
            (200, r#"{"state": "starting"}"#, answers(200, "unknown", "starting", None)),
            (
                502,
                "<html>bad gateway</html>",
                RestState::Silent(PortState::Answers("HTTP 502, and not what Patroni answers".to_owned())),
            ),
        ] {
            assert_eq!(rest_state(status, body.as_bytes()), expected, "{body}");
        }
    }

    #[test]
    fn the_list_of_members() {
        let body = br#"{"members": [
            {"name": "pg1", "role": "leader", "state": "running", "api_url": "http://10.88.0.11:8008/patroni",
             "host": "10.88.0.11", "port": 5432, "timeline": 2},
            {"name": "pg2", "role": "sync_standby", "state": "streaming", "timeline": 2, "lag": 0},
            {"name": "pg3", "role": "replica", "state": "stopped", "timeline": "unknown", "lag": "unknown"}],
            "scope": "lab", "pause": true}"#;
        let view = cluster_view(body).unwrap();
        assert!(view.paused);
        assert_eq!(leader_of(&view), Some("pg1"));
        let rows: Vec<_> = view
            .members
            .iter()
            .map(|(name, member)| {
                (name.as_str(), member.role.as_str(), member.state.as_str(), member.timeline)
            })
            .collect();
        assert_eq!(
            rows,
            [
                ("pg1", "leader", "running", Some(2)),
                ("pg2", "sync_standby", "streaming", Some(2)),
                ("pg3", "replica", "stopped", None)
            ]
        );
        assert!(!cluster_view(br#"{"members": []}"#).unwrap().paused);
        assert!(cluster_view(b"[]").is_err());
    }
}
