//! The world as the runner meets it: an agent, and a clock.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use netsplit_judge::runner::Connect;
use netsplit_model::{
    agent::{
        ActionOutcome, ActionRequest, Agent, Answer, HostFacts, Operation, PutBack, RefusalReason, Refused,
        Request, StopCheck,
    },
    clients::ClientPlan,
    clock::{BootInstant, VirtualTime},
    cluster::{Inventory, Target},
    cut::{Backend, Cut, CutId, CutRequest, CutStatus, RuleStatus},
    events::{EventSink, Reverted, Source},
    lock,
    policy::{PlannedRule, Roles},
    system::RunNumber,
};

use crate::{
    Fault, OBSERVER,
    case::NODES,
    clients::TABLE,
    time::{Ms, instant, milliseconds},
    world::World,
};

/// How long the answer to a request takes.
const ROUND_TRIP: Ms = 10;

#[derive(Clone)]
pub(crate) struct SharedWorld(pub(crate) Arc<Mutex<World>>);

impl VirtualTime for SharedWorld {
    fn now(&self) -> BootInstant {
        instant(lock(&self.0).now())
    }

    fn sleep(&self, span: Duration) {
        lock(&self.0).pass(milliseconds(span));
    }
}

impl Connect for SharedWorld {
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent + '_>, Refused> {
        lock(&self.0).out.sink = events;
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
            Request::Describe => return Ok(Answer::Host(HostFacts::default())),
            Request::Watch(_) => world.watch(self.app.clone()),
            Request::Seen { .. } => {}
            Request::StartClients(order) => {
                for client in order.clients {
                    world.clients.start(client.plan, world.case.system, &mut world.out);
                }
                world.out.schedule.begin(&world.case.disturbances, true, world.out.now);
            }
            Request::Prepare(request) => {
                *lock(&self.prepared) = Some(*request);
                return Ok(Answer::Prepared("c0ffee".parse().expect("a good id")));
            }
            Request::Commit(id) => {
                let request = lock(&self.prepared).take().expect("a prepared cut");
                return Ok(Answer::Cut(commit(world, id, &request)));
            }
            Request::Follow { .. } => hit(world),
            Request::Revert(_) => return revert(world),
            Request::Act(action) => return Ok(Answer::Outcome(act(world, &action))),
            Request::PutBack => return Ok(Answer::PutBack(put_back(world))),
            Request::ReadIds { node, .. } => return read_ids(world, place(&node)),
            Request::EndClients => world.end_clients(),
            Request::EndWatch { last_check } => world.end_watch(milliseconds(last_check)),
            other => panic!("the simulator has no answer to {other:?}"),
        }
        Ok(Answer::Done)
    }
}

fn place(node: &str) -> usize {
    NODES.iter().position(|name| *name == node).expect("a node of the inventory")
}

/// Waits until a host answers. A lost connection is always opened again.
fn reach(world: &mut World, host: usize) {
    world.pass_until(|world| world.out.answers(host));
}

fn commit(world: &mut World, id: CutId, request: &CutRequest) -> Cut {
    let plan = &request.plan.nodes[0];
    let node = place(&plan.node);
    reach(world, node);
    world.begin_fault();
    world.cluster.isolate(node, true, world.out.now);
    let deadline = instant(world.now()) + request.lease;
    let has_for = world.case.script.faults.iter().any(|it| matches!(it, Fault::Cut { lease: Some(_), .. }));
    world.truth.cut_due = has_for.then(|| world.now() + milliseconds(request.lease));
    let rule = |rule: &PlannedRule| RuleStatus {
        counter: 0,
        rule: rule.clone(),
        backend: Backend::Xdp,
        packets: 0,
        bytes: 0,
        first: None,
        last: None,
    };
    let status = CutStatus {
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
    world.cut = Some((node, status.clone()));
    Cut {
        id,
        deadline,
        in_force: None,
        clock_error_us: None,
        nodes: vec![status],
        closed_sockets: BTreeMap::new(),
    }
}

fn hit(world: &mut World) {
    let Some((node, status)) = &mut world.cut else { return };
    let now = Some(instant(world.out.now));
    for rule in &mut status.rules {
        (rule.packets, rule.bytes, rule.first, rule.last) = (1, 74, now, now);
    }
    world.truth.first_hit = Some(world.out.now);
    for hits in Reverted::of(status).rules {
        world.out.tell(*node, Some(*node), Source::Kernel, hits);
    }
}

fn revert(world: &mut World) -> Result<Answer, Refused> {
    world.truth.cut_due = world.truth.cut_due.into_iter().chain([world.now()]).min();
    if let Some((node, _)) = world.cut {
        reach(world, node);
    }
    let last = world.end_cut(Reverted::REVERT);
    last.map(|last| Answer::Parts(vec![last]))
        .ok_or_else(|| Refused::of(RefusalReason::NoSuchCut, "no such cut is in force".to_owned()))
}

fn act(world: &mut World, action: &ActionRequest) -> ActionOutcome {
    let node = place(action.node.as_deref().expect("an action on a node"));
    let stops = matches!(action.operation, Operation::Stop(_));
    if stops {
        world.begin_fault();
    } else {
        world.truth.started = Some(world.now());
    }
    reach(world, node);
    world.stop(node, stops);
    ActionOutcome { said: "done".to_owned(), request: None }
}

fn put_back(world: &mut World) -> PutBack {
    world.reach_all();
    let stopped = (0..OBSERVER).find(|node| world.cluster.is_stopped(*node));
    if let Some(node) = stopped {
        reach(world, node);
        world.stop(node, false);
    }
    let done = stopped.map(|node| format!("started the server on {}", NODES[node]));
    PutBack { done: done.into_iter().collect(), ..PutBack::default() }
}

fn read_ids(world: &mut World, node: usize) -> Result<Answer, Refused> {
    world.reach_all();
    if world.out.is_lost(node) || !world.cluster.state.nodes[node].runs {
        return Err(Refused::of(RefusalReason::Host, "`read` failed".to_owned()));
    }
    let run: RunNumber = TABLE.parse().expect("a number");
    Ok(Answer::Ids(world.cluster.rows(node).map(|(client, row)| run.id(client, row)).collect()))
}
