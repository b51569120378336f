//! Hand-written sequences of events for tests, with times in seconds. This crate is not shipped.

mod applications;
mod clients;
mod standbys;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde::de::{
    DeserializeOwned,
    value::{Error, StrDeserializer},
};
use serde_json::{Value, json};

use netsplit_base::clock::BootInstant;
use netsplit_history::{View, in_order};
use netsplit_protocol::events::{
    Acted, Applied, Change, Checkpoint, ClientWrite, ClusterMember, ClusterView, Environment, Event,
    EventKind, Gap, GapCause, HitSummary, Inside, InsideState, LeaderKey, LogEntry, MemberKey, MemberList,
    Observation, OfKind, PortState, RestState, Reverted, RowsFound, ServerProcess, ServerState, Source,
    Standbys, StepMark, Streaming, Watched, migrate,
};
use netsplit_spec::clients::{APP, Session};
use netsplit_spec::{
    cluster::{PatroniSetup, Target, Timings},
    policy::{Action, PlannedRule},
    proof::{EdgeProbe, PlannedEdge, PlannedProbe, ProbeKind, ProbeMet, RuleId},
};

/// The id of every cut.
const CUT: &str = "c0ffee";

/// The boot time of a story's second 0, in seconds.
const BASE: f64 = 1000.0;

pub const NODES: [&str; 3] = ["pg1", "pg2", "pg3"];

pub const FAST: Timings = Timings { ttl: 20, loop_wait: 1, retry_timeout: 3 };

/// Events in the order in which a test adds them. They are migrated like a stored record.
#[must_use]
#[derive(Clone, Debug, Default)]
pub struct Story {
    pub events: Vec<Event>,
    writes: u64,
}

pub fn boot(at: f64) -> BootInstant {
    BootInstant { ns: milliseconds(BASE + at) * 1_000_000 }
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "stories are short and positive")]
pub(crate) fn milliseconds(seconds: f64) -> u64 {
    (seconds * 1e3).round() as u64
}

/// Returns whether the migration has supplied an event.
fn is_supplied(event: &Event) -> bool {
    use EventKind::{FailedEndpoints, Method, NameLookUp, StepEffects};
    event.line.is_none() && matches!(event.kind(), Method | StepEffects | FailedEndpoints | NameLookUp)
}

fn mark(index: usize, what: &str, phase: &str) -> StepMark {
    StepMark { index, what: what.to_owned(), phase: phase.to_owned(), ..StepMark::default() }
}

/// Returns the value that a record writes as this word, such as `times-out`.
pub(crate) fn written<T: DeserializeOwned>(word: &str) -> T {
    T::deserialize(StrDeserializer::<Error>::new(word)).expect("a word of a record")
}

/// An edge of the cut of pg1, and the address that its probe connects to.
fn edge(peer: &str, to: Option<&str>) -> PlannedEdge {
    let planned = |to: &str| PlannedProbe {
        from: Target::Netns(if peer == "lo" { "pg1" } else { "pg2" }.to_owned()),
        to: to.parse().expect("an address and a port"),
        server: None,
        from_port: None,
        kind: ProbeKind::Connect,
        expect: ProbeMet::Silence,
        by: RuleId { node: "pg1".to_owned(), rule: 0 },
        tries: 1,
        own_hits: 1,
    };
    let probe = to.map(planned).ok_or_else(|| "it is not a node of the inventory".to_owned());
    PlannedEdge::new(RuleId { node: "pg1".to_owned(), rule: 0 }, Action::Drop, peer.to_owned(), probe)
}

/// Returns the members of a list: nodes with their roles and states.
pub fn members(rows: &[(&str, &str, &str)]) -> BTreeMap<String, ClusterMember> {
    let member = |&(name, role, state): &(&str, &str, &str)| {
        (name.to_owned(), ClusterMember { role: role.to_owned(), state: state.to_owned(), timeline: Some(1) })
    };
    rows.iter().map(member).collect()
}

impl Story {
    pub fn tell(self, at: f64, node: &str, source: Source, after: impl OfKind) -> Self {
        self.observe(at, node, source, OfKind::observation(Change { before: None, after }))
    }

    /// Adds an event from JSON, for payloads that this version of netsplit does not know.
    pub fn tell_json(self, at: f64, node: &str, source: Source, kind: EventKind, after: Value) -> Self {
        let mut observation = json!({"kind": kind, "before": null});
        observation["after"] = after;
        self.observe(at, node, source, serde_json::from_value(observation).expect("an observation"))
    }

    fn observe(mut self, at: f64, node: &str, source: Source, observation: Observation) -> Self {
        let boot_ns = boot(at);
        let wall = Timestamp::from_second(1_790_000_000).expect("a year after 2000")
            + SignedDuration::from_nanos(i64::try_from(boot_ns.ns).expect("a short story"));
        let node = (!node.is_empty()).then(|| node.to_owned());
        let line = Some(self.told() + 1);
        let is_routine = matches!(&observation, Observation::Write(write) if write.after.error.is_none());
        self.events.push(Event { wall, boot_ns, node, source, observation, line });
        if is_routine { self } else { self.migrated() }
    }

    /// Returns the number of events that the test has added.
    fn told(&self) -> usize {
        self.events.iter().filter(|event| !is_supplied(event)).count()
    }

    /// Replaces the events that the migration has supplied so far. They stand second, because tests look at the first and the last event.
    fn migrated(mut self) -> Self {
        self.events.retain(|event| !is_supplied(event));
        let told = self.events.len();
        migrate(&mut self.events);
        let supplied = self.events.split_off(told);
        self.events.splice(told.min(1)..told.min(1), supplied);
        self
    }

    pub fn environment(self, at: f64) -> Self {
        let environment = Environment {
            system: None,
            scenario: "story".to_owned(),
            file: None,
            kernel: "6.1.0-test".to_owned(),
            versions: [("patroni".to_owned(), "4.1.5".to_owned())].into(),
            cluster: "main".to_owned(),
            timings: FAST,
            patroni: PatroniSetup::default(),
            store: String::new(),
            lab: None,
            hosts: BTreeMap::new(),
            nodes: NODES.map(str::to_owned).into(),
            accept: None,
        };
        self.tell(at, "", Source::Scenario, environment)
    }

    /// Gives the story the revision of a new record, and so today's defaults.
    pub fn of_today(self) -> Self {
        self.tell(0.0, "", Source::Scenario, netsplit_protocol::events::Revision::CURRENT)
    }

    /// Changes what the environment says of Patroni.
    pub fn set_up(mut self, change: impl Fn(&mut PatroniSetup)) -> Self {
        for event in &mut self.events {
            if let Observation::Environment(on) = &mut event.observation {
                change(&mut on.after.patroni);
            }
        }
        self
    }

    pub fn without(mut self, dropped: impl Fn(&Event) -> bool) -> Self {
        self.events.retain(|event| !dropped(event));
        self.migrated()
    }

    /// Returns the cluster's state at the end.
    pub fn view(&self) -> View {
        View::after(in_order(&self.events))
    }

    pub fn step(self, at: f64, index: usize, what: &str, phase: &str) -> Self {
        self.tell(at, "", Source::Scenario, mark(index, what, phase))
    }

    /// Adds an action that lasted from `began` to `at`. An empty `node` means no node.
    pub fn acted(self, began: f64, at: f64, node: &str) -> Self {
        let node = (!node.is_empty()).then(|| node.to_owned());
        let action = Acted {
            began: boot(began),
            node,
            nodes: Vec::new(),
            outcome: Some("done".to_owned()),
            request: None,
        };
        let mark = StepMark { action: Some(action), ..mark(0, "an action", "end") };
        self.tell(at, "", Source::Scenario, mark)
    }

    pub fn over(self, at: f64, steps: usize, error: Option<&str>) -> Self {
        let mark = StepMark { error: error.map(str::to_owned), ..mark(steps, StepMark::END_OF_RUN, "end") };
        self.tell(at, "", Source::Scenario, mark)
    }

    pub fn checked(self, at: f64, checkpoint: Checkpoint) -> Self {
        self.tell(at, "", Source::Scenario, checkpoint)
    }

    /// Adds a time in which these things were not seen.
    pub fn gap(self, at: f64, until: Option<f64>, cause: GapCause, of: &[Watched]) -> Self {
        let gap = Gap { of: of.to_vec(), cause, why: "it was so".to_owned(), until: until.map(boot) };
        self.tell(at, "", Source::Agent, gap)
    }

    pub fn applied(self, at: f64, node: &str) -> Self {
        let applied = Applied {
            cut: CUT.to_owned(),
            deadline: boot(at + 60.0),
            backend: "xdp".to_owned(),
            hooks: ["eth0 xdp native", "lo xdp generic"].map(str::to_owned).into(),
            rules: vec![PlannedRule::sample()],
            edges: vec![
                edge("lo", Some("127.0.0.1:5432")),
                edge("pg2", Some("10.88.0.11:5432")),
                edge("192.0.2.0/24", None),
            ],
            closed_sockets: None,
            within_us: None,
            clock_error_us: None,
        };
        self.tell(at, node, Source::Cut, applied)
    }

    pub fn hit(self, at: f64, node: &str, first: f64, packets: u64) -> Self {
        let mut hits = HitSummary::new(CUT.to_owned(), 0, Action::Drop);
        (hits.packets, hits.bytes) = (packets, packets * 74);
        (hits.first, hits.last) = (Some(boot(first)), Some(boot(at)));
        hits.example = Some("tcp 10.88.0.12:40000 > 10.88.0.11:5432 syn".to_owned());
        self.tell(at, node, Source::Kernel, hits)
    }

    /// Adds a probe of the edge between pg1 and a peer, with its outcome. `hit` says whether the rule's counter rose as it must,
    /// or not at all.
    pub fn probed(self, at: f64, peer: &str, met: &str, hit: bool) -> Self {
        let to = if peer == "lo" { "127.0.0.1:5432" } else { "10.88.0.11:5432" };
        let probe = EdgeProbe {
            cut: CUT.to_owned(),
            node: "pg1".to_owned(),
            rule: 0,
            peer: peer.to_owned(),
            to: to.parse().expect("an address and a port"),
            began: boot(at - 0.6),
            met: written(met),
            hits: u64::from(hit),
            probes: 1,
            own_hits: 1,
        };
        self.tell(at, "pg1", Source::Prober, probe)
    }

    pub fn reverted(self, at: f64, node: &str) -> Self {
        let reverted = Reverted { cut: CUT.to_owned(), why: "revert".to_owned(), rules: Vec::new() };
        self.tell(at, node, Source::Cut, reverted)
    }

    pub fn leader(self, at: f64, holder: Option<&str>) -> Self {
        self.tell(at, "", Source::Etcd, holder.map(|holder| LeaderKey { holder: holder.to_owned() }))
    }

    pub fn member(self, at: f64, node: &str, role: Option<&str>) -> Self {
        let key = role.map(|role| MemberKey {
            role: role.to_owned(),
            state: "running".to_owned(),
            timeline: Some(1),
            replication_state: None,
        });
        self.tell(at, node, Source::Etcd, key)
    }

    pub fn rest(self, at: f64, node: &str, role: &str) -> Self {
        let (role, state) = (role.to_owned(), "running".to_owned());
        self.tell(
            at,
            node,
            Source::Patroni,
            RestState::Answers { status: 200, role, state, timeline: Some(1) },
        )
    }

    pub fn silent(self, at: f64, node: &str) -> Self {
        self.tell(at, node, Source::Patroni, RestState::Silent(PortState::TimesOut))
    }

    pub fn port(self, at: f64, node: &str, state: &str) -> Self {
        self.tell(at, node, Source::Postgres, written::<PortState>(state))
    }

    pub fn inside(self, at: f64, node: &str, writable: bool, timeline: u32) -> Self {
        let inside = Inside { in_recovery: !writable, read_only: !writable, timeline };
        self.tell(at, node, Source::Postgres, InsideState::Answers(inside))
    }

    pub fn stopped(self, at: f64, node: &str) -> Self {
        self.tell(at, node, Source::Postgres, InsideState::Silent)
    }

    pub fn server(self, at: f64, node: &str, proxy: &str, status: &str) -> Self {
        let check = if status == "UP" { "L7OK/200" } else { "L7TOUT" }.to_owned();
        let server = ServerState { proxy: proxy.to_owned(), status: status.to_owned(), check };
        self.tell(at, node, Source::Haproxy, server)
    }

    /// Adds the output of `patronictl list`: nodes with their roles and states.
    pub fn list(self, at: f64, rows: &[(&str, &str, &str)]) -> Self {
        self.tell(at, "", Source::Etcd, MemberList(ClusterView { members: members(rows), paused: false }))
    }

    pub fn log(self, at: f64, node: &str, level: &str, text: &str) -> Self {
        let entry = LogEntry { level: level.to_owned(), text: text.to_owned(), written: None };
        self.tell(at, node, Source::Patroni, entry)
    }

    /// Adds the standbys that stream from the node.
    pub fn streaming(self, at: f64, node: &str, standbys: &[&str]) -> Self {
        let streaming = || Streaming { state: "streaming".to_owned(), sync_state: "async".to_owned() };
        let standbys: Standbys = standbys.iter().map(|name| ((*name).to_owned(), streaming())).collect();
        self.tell(at, node, Source::Postgres, Some(standbys))
    }

    pub fn process(self, at: f64, node: &str, server: &str, pid: Option<u32>) -> Self {
        self.tell(at, node, Source::Patroni, ServerProcess { server: written(server), pid })
    }

    pub fn named_step(self, at: f64, name: &str, phase: &str) -> Self {
        let mark = StepMark { name: Some(name.to_owned()), ..mark(0, name, phase) };
        self.tell(at, "", Source::Scenario, mark)
    }

    /// Adds a write that ends at `at` after `took` seconds.
    pub fn write(mut self, at: f64, took: f64, outcome: &str) -> Self {
        self.writes += 1;
        let (id, outcome) = (self.writes, written(outcome));
        let write = ClientWrite::new(APP, Session::Kept, id, outcome, milliseconds(took));
        self.tell(at, "", Source::Client, write)
    }

    /// Adds an acknowledged write every half second.
    pub fn writing(mut self, from: f64, to: f64) -> Self {
        let mut at = from;
        while at < to {
            self = self.write(at, 0.01, "acknowledged");
            at += 0.5;
        }
        self
    }

    pub fn rows(self, at: f64, lost: &[u64]) -> Self {
        let found = self.writes - lost.len() as u64;
        let rows = RowsFound { found, lost: lost.to_vec(), duplicated: Vec::new(), unacknowledged: vec![7] };
        self.tell(at, "", Source::Client, rows)
    }

    /// Returns a healthy cluster of three nodes from second -10 on, with pg1 as the primary.
    pub fn healthy() -> Self {
        let mut story = Self::default().environment(-10.0).leader(-9.0, Some("pg1"));
        for node in NODES {
            let primary = node == "pg1";
            let role = if primary { "primary" } else { "replica" };
            let (up, down) = if primary { ("primary", "replica") } else { ("replica", "primary") };
            story = story
                .member(-9.0, node, Some(role))
                .rest(-9.0, node, role)
                .port(-9.0, node, "accepts")
                .inside(-9.0, node, primary, 1)
                .server(-9.0, node, up, "UP")
                .server(-9.0, node, down, "DOWN");
        }
        story
    }

    /// Returns a healthy standby cluster of three nodes from second -10 on, with pg1 as its leader.
    pub fn standby_cluster() -> Self {
        let mut story = Self::default().environment(-10.0).set_up(|it| it.standby_cluster = Some(Vec::new()));
        let rows = [("pg1", "standby_leader"), ("pg2", "replica"), ("pg3", "replica")];
        story =
            story.leader(-9.0, Some("pg1")).list(-9.0, &rows.map(|(node, role)| (node, role, "streaming")));
        for (node, role) in rows {
            // Patroni answers 503 to the checks of the leader for both proxies.
            let status = if role == "replica" { "UP" } else { "DOWN" };
            story = story
                .member(-9.0, node, Some(role))
                .rest(-9.0, node, role)
                .port(-9.0, node, "accepts")
                .inside(-9.0, node, false, 1)
                .server(-9.0, node, "primary", "DOWN")
                .server(-9.0, node, "replica", status);
        }
        story.streaming(-9.0, "pg1", &["pg2", "pg3"])
    }

    /// Returns the effects of a cut of the primary's port 5432 where Patroni connects to PostgreSQL by TCP. The cut is in force
    /// at 0, hits at 0.2, and is reverted at 40.2.
    pub fn failover() -> Self {
        Self::healthy()
            .writing(-8.0, 0.1)
            .step(-0.1, 0, "apply primary-5432-drop", "begin")
            .applied(0.0, "pg1")
            .step(0.05, 0, "apply primary-5432-drop", "end")
            .step(0.06, 1, "until new-leader, within 2 * ttl", "begin")
            .hit(0.5, "pg1", 0.2, 1)
            .probed(0.9, "lo", "silence", true)
            .probed(0.9, "pg2", "silence", true)
            .port(1.0, "pg1", "times-out")
            .write(2.2, 2.0, "unknown")
            .silent(3.2, "pg1")
            .server(12.2, "pg1", "primary", "DOWN")
            .write(14.2, 2.0, "failed")
            .leader(20.2, None)
            .member(21.2, "pg1", None)
            .leader(22.2, Some("pg2"))
            .inside(22.7, "pg2", true, 2)
            .rest(23.0, "pg2", "primary")
            .step(23.1, 1, "until new-leader, within 2 * ttl", "end")
            .step(23.2, 2, "wait 15s", "begin")
            .server(24.2, "pg2", "primary", "UP")
            .writing(25.2, 58.0)
            .step(40.0, 2, "wait 15s", "end")
            .hit(40.0, "pg1", 0.2, 321)
            .step(40.1, 3, "revert", "begin")
            .reverted(40.2, "pg1")
            .step(40.3, 3, "revert", "end")
            .inside(44.7, "pg1", false, 1)
            .port(44.9, "pg1", "accepts")
            .rest(45.2, "pg1", "replica")
            .member(45.7, "pg1", Some("replica"))
            .server(47.2, "pg1", "replica", "UP")
            .rows(60.0, &[3])
            .over(61.0, 4, None)
    }
}
