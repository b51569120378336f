//! A simulated cluster without a kernel, in which everything happens at once. Only actions use the real agent.

use std::{
    collections::BTreeMap,
    mem,
    net::IpAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use super::super::Connect;
use netsplit_agent::Local;
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{
        ActionOutcome, Agent, Answer, CutNodes, HostFacts, PutBack, RefusalReason, Refused, Request,
        StopCheck,
    },
    cut::{self, Backend, Cut, CutId, CutStatus, RuleStatus},
    events::{
        Answered, ClientReady, ClientWrite, ClusterView, Event, EventSink, HitSummary, Inside, InsideState,
        LeaderKey, MemberList, OfKind, PodState, Reverted, RowsKept, Source, WriteOutcome,
    },
};
use netsplit_spec::clients::{APP, Session};
use netsplit_spec::{
    cluster::{Inventory, PodAddresses, Target},
    policy::{Action, NodePlan, PlannedRule},
    proof::{EdgeProbe, PlannedEdge, ProbeMet},
};

/// A simulated cluster that loses its leader as soon as a cut is hit.
#[expect(clippy::struct_excessive_bools, reason = "each test sets one of them")]
pub(super) struct MadeUp {
    pub(super) hits: bool,
    pub(super) refuses: bool,
    pub(super) in_force: Arc<Mutex<Vec<NodePlan>>>,
    /// The requested leases.
    pub(super) leases: Mutex<Vec<Duration>>,
    /// How many calls of `stop` return false before one returns true.
    pub(super) patience: usize,
    pub(super) panics: bool,
    /// What probes meet, if it differs from the cut's action.
    pub(super) meets: Option<ProbeMet>,
    /// How many reverts fail before one succeeds.
    pub(super) stubborn: AtomicUsize,
    /// How many requests to revert or to undo meet a host, beside the healthy ones, that still boots after a reset.
    pub(super) resets: AtomicUsize,
    /// How many nodes no longer have the cut when the run reverts it.
    pub(super) forgets: usize,
    /// What `patronictl list` prints.
    pub(super) list: ClusterView,
    /// How many connections fail before one succeeds, because a host still boots.
    pub(super) boots: AtomicUsize,
    /// The node that no observer sees.
    pub(super) unseen: Option<&'static str>,
    /// How long pg2 needs to take over after the cut, and pg1 to become a standby after the revert. Without it, pg2 takes over at once.
    pub(super) slowness: Option<Duration>,
    /// Whether the client's writes fail while a cut is in force.
    pub(super) stops_writes: bool,
    /// The answer to every action, in place of the real agent's.
    pub(super) patronictl: Option<Answered>,
    /// The addresses of the pods when the run begins.
    pub(super) today: PodAddresses,
    /// The address that the pod of pg2 gets when a cut is reverted, or else while it is in force.
    pub(super) moves_at_revert: Option<IpAddr>,
    pub(super) moves_in_cut: Option<IpAddr>,
}

impl Default for MadeUp {
    fn default() -> Self {
        Self {
            hits: true,
            refuses: false,
            in_force: Arc::default(),
            leases: Mutex::default(),
            patience: usize::MAX,
            panics: false,
            meets: None,
            stubborn: 0.into(),
            resets: 0.into(),
            forgets: 0,
            list: ClusterView { members: BTreeMap::new(), paused: false },
            boots: 0.into(),
            unseen: None,
            slowness: None,
            stops_writes: false,
            patronictl: None,
            today: PodAddresses::default(),
            moves_at_revert: None,
            moves_in_cut: None,
        }
    }
}

impl Connect for MadeUp {
    fn locate(&self, cluster: &Inventory) -> Result<Inventory, Refused> {
        Ok(cluster.with_addresses(&self.today))
    }

    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent + '_>, Refused> {
        if counts_down(&self.boots) {
            return Err(Refused::of(RefusalReason::Host, "pg2: ssh cannot connect".to_owned()));
        }
        let real = Local::of(cluster.clone(), None, events.clone());
        let nodes = cluster.names().into_iter().map(str::to_owned).collect();
        let has_client = cluster.why_no_client().is_none();
        Ok(Box::new(MadeUpAgent { world: self, nodes, has_client, real, events, began: BootInstant::now() }))
    }
}

/// Counts down by one. Returns `false` at zero.
fn counts_down(left: &AtomicUsize) -> bool {
    left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
}

/// The agent of a [`MadeUp`].
struct MadeUpAgent<'w> {
    world: &'w MadeUp,
    nodes: Vec<String>,
    has_client: bool,
    real: Local,
    events: EventSink,
    began: BootInstant,
}

impl Agent for MadeUpAgent<'_> {
    /// Serialises every message, as a real connection does.
    fn ask(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let answer = self.answer(crossed(&request), stop);
        crossed(&answer)
    }
}

/// Returns the message after JSON encoding and decoding.
fn crossed<T: serde::Serialize + serde::de::DeserializeOwned>(message: &T) -> T {
    let line = serde_json::to_string(message).expect("JSON");
    serde_json::from_str(&line).expect("the same message")
}

impl MadeUpAgent<'_> {
    fn answer(&self, request: Request, stop: &StopCheck<'_>) -> Result<Answer, Refused> {
        let refused = |said: &str| Err(Refused::of(RefusalReason::Host, said.to_owned()));
        let reset = || Refused::of(RefusalReason::Reset, "pg3 does not answer".to_owned());
        match request {
            Request::Settings => {
                return Err(Refused::of(RefusalReason::Host, "they are as written".to_owned()));
            }
            Request::Describe => return Ok(Answer::Host(HostFacts::default())),
            Request::LookUp(..) => return Ok(Answer::Found(Vec::new())),
            Request::Watch(_) => self.watch(),
            Request::Prepare(..) if self.world.refuses => return refused("this kernel has no BPF"),
            Request::Prepare(asked, _) => return Ok(Answer::Prepared(self.prepare(*asked))),
            Request::Commit(id) => return Ok(Answer::Cut(self.commit(id))),
            Request::Follow { cut, edges } => {
                assert!(!self.world.panics, "an observer of the kernel that is broken");
                self.count_hits(&cut);
                self.probe(&cut, &edges);
                if self.world.stops_writes {
                    self.fail_writes();
                }
                if let Some(address) = self.world.moves_in_cut {
                    self.tell_slowly(Some("pg2"), Some(pod_at(address)));
                }
            }
            Request::Revert(..) if counts_down(&self.world.stubborn) => return refused("the kernel is busy"),
            Request::Revert(id, CutNodes::All) => {
                let packets = u64::from(self.world.hits);
                let mut parts = mem::take(&mut *lock(&self.world.in_force));
                parts.drain(..self.world.forgets.min(parts.len()));
                let bare = parts.into_iter().map(|node| NodePlan { rules: Vec::new(), ..node });
                let ended: Vec<_> = bare.map(|node| status(&id, &node, packets)).collect();
                for last in &ended {
                    self.tell(Some(&last.node), Reverted::of(last));
                }
                if let Some(address) = self.world.moves_at_revert {
                    self.tell(Some("pg2"), Some(pod_at(address)));
                }
                let standby = Inside { in_recovery: true, read_only: true, timeline: 2 };
                self.tell_slowly(Some("pg1"), InsideState::Answers(standby));
                if counts_down(&self.world.resets) {
                    thread::sleep(Duration::from_millis(10));
                    return Err(reset());
                }
                if ended.is_empty() {
                    return Err(Refused::of(RefusalReason::NoSuchCut, format!("no cut {id} is in force")));
                }
                return Ok(Answer::Parts(ended));
            }
            Request::PutBack if counts_down(&self.world.resets) => {
                return Ok(Answer::PutBack(PutBack { unknown: Some(reset()), ..PutBack::default() }));
            }
            Request::EndWatch { .. } if self.world.resets.load(Ordering::Relaxed) > 0 => {
                return refused("pg3: the connection to the agent has ended");
            }
            Request::EndWatch { .. } if !self.has_client => {}
            // The observers only report that the client's rows are there.
            Request::EndWatch { .. } => {
                self.tell_steady_writes();
                let (client, database, table) = (APP.to_owned(), "shop".to_owned(), "t".to_owned());
                self.tell(None, ClientReady { client, database, table, made: false, cluster: None });
                let rows = [(APP, [1, 1000])].into_iter().collect();
                self.tell(Some("pg1"), RowsKept { database: "shop".to_owned(), rows });
            }
            Request::Act(_) if let Some(request) = self.world.patronictl.clone() => {
                return Ok(Answer::Outcome(ActionOutcome { said: String::new(), request: Some(request) }));
            }
            Request::Act(_) | Request::PutBack => return self.real.ask(request, stop),
            Request::Seen { .. } => {}
            other => panic!("a run has no use for {other:?}"),
        }
        Ok(Answer::Done)
    }

    fn tell(&self, node: Option<&str>, seen: impl OfKind) {
        self.events.send(Event::now(node, Source::Etcd, None, seen));
    }

    /// Reports a state after the time that a slow cluster needs. Other clusters never report it.
    fn tell_slowly(&self, node: Option<&'static str>, seen: impl OfKind + Send + 'static) {
        let Some(slowness) = self.world.slowness else { return };
        let events = self.events.clone();
        thread::spawn(move || {
            thread::sleep(slowness);
            events.send(Event::now(node, Source::Etcd, None, seen));
        });
    }

    /// Reports that the client has gone on writing, however long the run took. A silent client would be a gap.
    fn tell_steady_writes(&self) {
        if self.world.stops_writes {
            return;
        }
        let moments = (1..).map(|second| (second + 1, self.began + Duration::from_secs(second)));
        for (id, at) in moments.take_while(|(_, at)| *at < BootInstant::now()) {
            let write = ClientWrite::new(APP, Session::Kept, id, WriteOutcome::Acknowledged, 1);
            self.events.send(Event::now(Some("pg1"), Source::Client, None, write).seen_at(at));
        }
    }

    /// Reports a failed write every 50 ms, until the cut is reverted.
    fn fail_writes(&self) {
        let (events, in_force) = (self.events.clone(), Arc::clone(&self.world.in_force));
        thread::spawn(move || {
            for id in (1000..).take_while(|_| !lock(&in_force).is_empty()) {
                let write = ClientWrite::new(APP, Session::Kept, id, WriteOutcome::Failed, 1);
                events.send(Event::now(None, Source::Client, None, write));
                thread::sleep(Duration::from_millis(50));
            }
        });
    }

    fn tell_leader(&self, holder: &str) {
        self.tell(None, Some(LeaderKey { holder: holder.to_owned() }));
    }

    fn watch(&self) {
        for (node, address) in self.world.today.present() {
            self.tell(Some(node), Some(pod_at(address)));
        }
        self.tell_leader("pg1");
        self.tell(None, MemberList(self.world.list.clone()));
        for node in self.nodes.iter().filter(|node| self.world.unseen != Some(node.as_str())) {
            let writable = node == "pg1";
            let inside = Inside { in_recovery: !writable, read_only: !writable, timeline: 1 };
            self.tell(Some(node), InsideState::Answers(inside));
        }
        if self.has_client {
            let outcome = WriteOutcome::Acknowledged;
            self.tell(Some("pg1"), ClientWrite::new(APP, Session::Kept, 1, outcome, 1));
        }
    }

    fn prepare(&self, asked: cut::CutRequest) -> CutId {
        lock(&self.world.leases).push(asked.lease);
        *lock(&self.world.in_force) = asked.plan.nodes;
        "c0ffee".parse().expect("a good id")
    }

    fn commit(&self, id: CutId) -> Cut {
        let nodes = lock(&self.world.in_force);
        let lease = lock(&self.world.leases).last().copied().unwrap_or_default();
        let closing = nodes.iter().filter(|node| node.rules.iter().any(|rule| rule.close_sockets));
        Cut {
            deadline: BootInstant::now() + lease,
            in_force: None,
            clock_error_us: None,
            nodes: nodes.iter().map(|node| status(&id, node, 0)).collect(),
            closed_sockets: closing.map(|node| (node.node.clone(), 3)).collect(),
            id,
        }
    }

    fn count_hits(&self, cut: &CutId) {
        let now = Some(BootInstant::now());
        if self.world.hits {
            let mut hit = HitSummary::new(cut.to_string(), 0, Action::Drop);
            (hit.packets, hit.bytes, hit.first, hit.last) = (1, 74, now, now);
            self.tell(Some("pg1"), hit);
            self.tell_slowly(None, Some(LeaderKey { holder: "pg2".to_owned() }));
            if self.world.slowness.is_none() {
                self.tell_leader("pg2");
            }
        }
    }

    fn probe(&self, cut: &CutId, edges: &[PlannedEdge]) {
        for edge in edges {
            let Ok(planned) = &edge.probe else { continue };
            let met = self.world.meets.clone().unwrap_or_else(|| planned.expect.clone());
            let probe = EdgeProbe {
                cut: cut.to_string(),
                node: edge.node.clone(),
                rule: edge.rule,
                peer: edge.peer.clone(),
                to: planned.to,
                // The one hit is counted when the cut begins. It can be the probe's only if the probe began earlier.
                began: self.began,
                met,
                hits: u64::from(self.world.meets.is_none()),
                probes: 1,
                own_hits: planned.own_hits,
            };
            self.tell(Some(&edge.node), probe);
        }
    }
}

fn pod_at(address: IpAddr) -> PodState {
    PodState::at(Some(address))
}

fn status(id: &CutId, node: &NodePlan, packets: u64) -> CutStatus {
    let now = (packets > 0).then(BootInstant::now);
    let rule = |rule: &PlannedRule| RuleStatus {
        counter: 0,
        rule: rule.clone(),
        backend: Backend::Xdp,
        packets,
        bytes: packets * 74,
        first: now,
        last: now,
        hidden_by: Vec::new(),
    };
    CutStatus {
        id: id.clone(),
        node: node.node.clone(),
        target: Target::Local,
        description: String::new(),
        deadline: BootInstant::now(),
        expired: false,
        hooks: Vec::new(),
        rules: node.rules.iter().map(rule).collect(),
        edges: Vec::new(),
    }
}
