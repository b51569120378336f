//! The world as the runner meets it: an agent, and a clock.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use netsplit_base::{
    clock::{BootInstant, VirtualTime},
    threads::lock,
};
use netsplit_protocol::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, HostFacts, Operation, PutBack, RefusalReason, Refused,
        Request, StopCheck,
    },
    cut::{Backend, Cut, CutId, CutRequest, CutStatus, RuleStatus},
    events::{EndedBy, EventSink, Gap, GapCause, Reverted, Source, Watched},
};
use netsplit_run::runner::Connect;
use netsplit_spec::{
    clients::ClientPlan,
    cluster::{Inventory, Target},
    policy::{NodePlan, PlannedRule, Roles},
    system::RunNumber,
};

use crate::{
    Case, Ending, Fault, Hindrance,
    case::{NODES, place},
    outbox::event,
    time::{Ms, instant, milliseconds},
    world::World,
};

/// How long the answer to a request takes.
const ROUND_TRIP: Ms = 10;

#[derive(Clone)]
pub(crate) struct SharedWorld(pub(crate) Arc<Mutex<World>>);

impl SharedWorld {
    pub(crate) fn of(case: &Case) -> Self {
        Self(Arc::new(Mutex::new(World::new(case.clone()))))
    }
}

impl VirtualTime for SharedWorld {
    fn now(&self) -> BootInstant {
        instant(lock(&self.0).now())
    }

    fn sleep(&self, span: Duration) {
        let world = &mut *lock(&self.0);
        world.pass(milliseconds(span));
        let since = world.now();
        world.pass_until(|world| !world.out.has(Hindrance::Suspended));
        if world.now() > since {
            let (why, until) = ("the controller stalled".to_owned(), Some(instant(world.now())));
            let gap = Gap { of: vec![Watched::Steps], cause: GapCause::Stall, why, until };
            world.out.sink.send(event(since, None, Source::Scenario, gap));
        }
    }
}

impl Connect for SharedWorld {
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent + '_>, Refused> {
        let world = &mut *lock(&self.0);
        world.report_to(events);
        let node = cluster.nodes.iter().find(|node| node.transport == *cluster.observed_from());
        world.out.place = node.map(|node| place(&node.name));
        let app = cluster.clients_of_run(&Roles::default()).expect("no client needs a role").remove(0).plan;
        Ok(Box::new(SimulatedAgent { world: &self.0, app, prepared: Mutex::default() }))
    }
}

struct SimulatedAgent<'w> {
    world: &'w Mutex<World>,
    app: ClientPlan,
    prepared: Mutex<Option<CutRequest>>,
}

impl Agent for SimulatedAgent<'_> {
    fn ask(&self, request: Request, _: &StopCheck<'_>) -> Result<Answer, Refused> {
        let world = &mut *lock(self.world);
        world.pass(ROUND_TRIP);
        let answer = self.answer(world, request);
        world.pass(ROUND_TRIP);
        answer
    }
}

impl SimulatedAgent<'_> {
    fn answer(&self, world: &mut World, request: Request) -> Result<Answer, Refused> {
        match request {
            Request::Settings => {
                return Err(Refused::of(RefusalReason::Host, "they are as written".to_owned()));
            }
            Request::Describe => return Ok(Answer::Host(HostFacts::default())),
            Request::Watch(_) => world.watch(&self.app),
            Request::Roles => return Ok(Answer::Roles(Roles::led_by(Some(NODES[0])))),
            Request::Seen { .. } => {}
            Request::LookUp(..) => return Ok(Answer::Found(Vec::new())),
            Request::StartClients(order) => world.each(|world| {
                for client in &order.clients {
                    world.clients.start(client.plan.clone(), world.case.system, &mut world.out);
                }
                world.out.schedule.begin(&world.case.disturbances, true, world.out.now);
            }),
            Request::Prepare(request, _) => {
                *lock(&self.prepared) = Some(*request);
                return Ok(Answer::Prepared("c0ffee".parse().expect("a good id")));
            }
            Request::Commit(id) => {
                let request = lock(&self.prepared).take().expect("a prepared cut");
                return Ok(Answer::Cut(commit(world, id, &request)));
            }
            Request::Follow { .. } if world.case.script.late_hit().is_some() => {}
            Request::Follow { .. } => world.each(World::hit),
            Request::Revert(..) => return revert(world),
            Request::Act(action) => return Ok(Answer::Outcome(act(world, &action))),
            Request::PutBack => return Ok(Answer::PutBack(put_back(world))),
            Request::ReadIds { node, run, .. } => return read_ids(world, place(&node), &run),
            Request::EndClients => world.end_clients(),
            Request::EndWatch { last_check } => world.end_watch(milliseconds(last_check)),
            other => panic!("the simulator has no answer to {other:?}"),
        }
        Ok(Answer::Done)
    }
}

/// Waits until a host answers. A lost connection is always opened again.
fn reach(world: &mut World, host: usize) {
    world.pass_until(|world| world.out.answers(host));
}

/// Returns the node of the case's cut, and its `for`.
fn cut_of(case: &Case) -> (usize, Option<u64>) {
    match case.script.faults.iter().rfind(|fault| !matches!(fault, Fault::Stop { .. })) {
        Some(&Fault::Cut { node, lease }) => (node, lease),
        // A follower that does not hear its leader is as useless as an isolated one.
        Some(&(Fault::Link { node } | Fault::Quiet { node, .. })) => (node, None),
        _ => panic!("the case has no cut"),
    }
}

fn commit(world: &mut World, id: CutId, request: &CutRequest) -> Cut {
    let (node, lease) = cut_of(&world.case);
    reach(world, node);
    let deadline = instant(world.now()) + request.lease;
    let rule = |rule: &PlannedRule| RuleStatus {
        counter: 0,
        rule: rule.clone(),
        backend: Backend::Xdp,
        packets: 0,
        bytes: 0,
        first: None,
        last: None,
        hidden_by: Vec::new(),
    };
    let status = |plan: &NodePlan| CutStatus {
        id: id.clone(),
        node: plan.node.clone(),
        target: Target::Local,
        description: String::new(),
        deadline,
        expired: false,
        hooks: Vec::new(),
        rules: plan.rules.iter().map(rule).collect(),
        edges: Vec::new(),
    };
    let nodes: Vec<_> = request.plan.nodes.iter().map(status).collect();
    world.each(|own| {
        own.begin_cut(node, nodes.clone());
        own.truth.cut_due = lease.map(|_| own.now() + milliseconds(request.lease));
    });
    Cut { id, deadline, in_force: None, clock_error_us: None, nodes, closed_sockets: BTreeMap::new() }
}

fn revert(world: &mut World) -> Result<Answer, Refused> {
    world.each(|own| own.truth.cut_due = own.truth.cut_due.into_iter().chain([own.now()]).min());
    let asked = world.now();
    reach(world, cut_of(&world.case).0);
    // Someone else can have ended the cut meanwhile.
    if world.cut.is_some() {
        note_clean_up(world, asked);
    }
    let last = world.cut.clone().map(|(_, parts)| Answer::Parts(parts));
    world.each(|own| own.end_cut(Reverted::REVERT));
    last.ok_or_else(|| Refused::of(RefusalReason::NoSuchCut, "no such cut is in force".to_owned()))
}

fn note_clean_up(world: &mut World, began: Ms) {
    if world.case.script.ending == Ending::Open {
        world.each(|own| own.truth.clean_up = own.truth.clean_up.or(Some(began)));
    }
}

fn act(world: &mut World, action: &ActionRequest) -> ActionOutcome {
    let node = place(action.node.as_deref().expect("an action on a node"));
    if matches!(action.operation, Operation::Stop(_)) {
        world.each(World::begin_fault);
        reach(world, node);
        world.each(|own| own.begin_stop(node));
    } else if matches!(action.operation, Operation::Kill { .. }) {
        world.each(World::begin_fault);
    } else {
        world.each(|own| own.truth.stop_due = Some(own.now()));
        reach(world, node);
        world.each(|own| {
            own.end_stop(EndedBy::Netsplit);
            own.truth.restored = Some(own.now());
        });
    }
    ActionOutcome { said: "done".to_owned(), request: None }
}

fn put_back(world: &mut World) -> PutBack {
    world.each(|own| own.truth.stop_due = own.truth.stop_due.or(Some(own.now())));
    let stopped = world.stopped.map(|(node, _)| node);
    if let Some(node) = stopped {
        note_clean_up(world, world.now());
        reach(world, node);
        world.each(|own| own.end_stop(EndedBy::Netsplit));
    }
    world.reach_all();
    if stopped.is_some() || matches!(world.case.script.faults[..], [Fault::Kill { .. }]) {
        world.each(|own| own.truth.restored = Some(own.now()));
    }
    let done = stopped.map(|node| format!("started the server on {}", NODES[node]));
    PutBack { done: done.into_iter().collect(), ..PutBack::default() }
}

fn read_ids(world: &mut World, node: usize, run: &str) -> Result<Answer, Refused> {
    world.reach_all();
    let run: RunNumber = run.parse().expect("a number");
    let world = world.shard.as_deref().filter(|_| run.group() > 0).unwrap_or(world);
    if world.out.is_lost(node) || !world.cluster.state.nodes[node].runs {
        return Err(Refused::of(RefusalReason::Host, "`read` failed".to_owned()));
    }
    Ok(Answer::Ids(world.cluster.rows(node).map(|(client, row)| run.id(client, row)).collect()))
}
