//! What the record says when a connection or an agent is lost.

use std::{
    collections::VecDeque,
    sync::mpsc::{self, Receiver},
};

use super::*;
use crate::session::fake::{FakeAgent, order};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::{
    agent::{CutNodes, RefusalReason},
    cut::{Cut, CutStatus},
    events::{
        ClientReady, Event, Gap, GapCause, InsideState, LostAgent, OfKind, Reverted, SeenAgain, SilentHost,
        Source, Trouble,
    },
    wire::{FromAgent, Joined},
};
use netsplit_spec::{policy::Roles, system::System};

const LONG: Duration = Duration::from_mins(1);

/// A run with a cut on db1.
struct Run {
    remote: Option<Remote>,
    first: Arc<FakeAgent>,
    /// The agents that the next connections start. Without one, the host cannot be reached.
    next: Arc<Mutex<VecDeque<Started>>>,
    recorded: Receiver<Event>,
    events: Vec<Event>,
    /// The first agent's last sign of life. It lies ahead, so that no delay of the test comes near it.
    alive: BootInstant,
}

fn cut() -> CutId {
    CutStatus::sample().id
}

/// Answers as an agent whose kernel has these cuts.
fn with_cuts(cuts: Vec<CutStatus>) -> impl Fn(&FakeAgent, &Request) -> Result<Answer, Refused> {
    move |_, request| match request {
        Request::Revert(..) if cuts.is_empty() => Err(Refused::of(RefusalReason::NoSuchCut, String::new())),
        Request::Status | Request::Revert(..) => Ok(Answer::Parts(cuts.clone())),
        Request::Commit(id) => Ok(Answer::Cut(Cut {
            id: id.clone(),
            deadline: BootInstant::now() + 100 * LONG,
            in_force: None,
            clock_error_us: None,
            nodes: cuts.clone(),
            closed_sockets: BTreeMap::new(),
        })),
        _ => Ok(Answer::Done),
    }
}

fn client(name: &str) -> Watched {
    Watched::Client(name.to_owned())
}

fn pg1() -> Watched {
    Watched::Node("pg1".to_owned())
}

fn trouble(number: u64) -> FromAgent {
    FromAgent::Event(number, Box::new(Event::now(None, Source::Agent, None, Trouble(number.to_string()))))
}

impl Run {
    /// Starts the observers, the client beside pg1 and the cut. With `has_app`, `app` and the outside view are on db1, too.
    fn begin(has_app: bool) -> Self {
        Self::begin_on(has_app, None)
    }

    fn begin_on(has_app: bool, system: Option<System>) -> Self {
        let (mut order, recorded) = order();
        let cluster = order.cluster.as_mut().unwrap();
        cluster.system = system;
        cluster.nodes[0].socket_dir = Some("/run/postgresql".into());
        if !has_app {
            cluster.observer = Some(netsplit_spec::cluster::Observer { transport: Target::Local });
        }
        let mut clients = cluster.clients_of_run(&Roles::default()).unwrap();
        clients.retain(|client| client.plan.name == "beside-pg1");
        let (client, database, table) = Default::default();
        let app = ClientReady { client, database, table, made: true, cluster: None };

        let (first, started) = FakeAgent::start("first", Joined::Gone, with_cuts(vec![CutStatus::sample()]));
        let next = Arc::new(Mutex::new(VecDeque::new()));
        let start = {
            let (next, unreachable) = (Arc::clone(&next), Refused::of(RefusalReason::Host, String::new()));
            move |_| lock(&next).pop_front().ok_or_else(|| unreachable.clone())
        };
        let remote = Remote::with(order, started, Box::new(start)).unwrap();
        let alive = BootInstant::now() + 10 * LONG;
        first.say(&FromAgent::Alive { number: 1, at: alive });
        for request in [
            Request::Watch(Watching::Run),
            Request::StartClients(ClientsOrder { clients, app, restarts: 0 }),
            Request::Commit(cut()),
        ] {
            remote.ask(request, TO_THE_END).unwrap();
        }
        Self { remote: Some(remote), first, next, recorded, events: Vec::new(), alive }
    }

    /// Lets the next connection reach a host with this boot and these cuts.
    fn next(&self, boot: &str, joined: Joined, cuts: Vec<CutStatus>) -> Arc<FakeAgent> {
        let (agent, started) = FakeAgent::start(boot, joined, with_cuts(cuts));
        lock(&self.next).push_back(started);
        agent
    }

    fn ask(&self, request: Request) -> Result<Answer, Refused> {
        self.remote.as_ref().unwrap().ask(request, TO_THE_END)
    }

    fn wait_for<T: OfKind>(&mut self) {
        while self.all::<T>().is_empty() {
            self.events.push(self.recorded.recv_timeout(LONG).unwrap());
        }
    }

    /// Ends the run, and takes the rest of the record.
    fn end(&mut self) {
        let _ = self.ask(Request::EndWatch { last_check: Duration::ZERO });
        self.remote = None;
        self.events.extend(self.recorded.try_iter());
    }

    fn all<T: OfKind>(&self) -> Vec<&T> {
        self.events.iter().filter_map(Event::after).collect()
    }

    /// Returns the only event of a kind, which must have the time of the last sign of life.
    fn since_alive<T: OfKind>(&self) -> &T {
        let all: Vec<_> = self.events.iter().filter(|event| event.after::<T>().is_some()).collect();
        let [only] = all[..] else { panic!("not one: {all:#?}") };
        assert!(only.boot_ns.seconds_after(self.alive).abs() < LONG.as_secs_f64(), "{only:?}");
        only.after().unwrap()
    }
}

#[test]
fn a_session_goes_on_over_a_new_connection_if_the_old_one_stays_silent() {
    let mut run = Run::begin(true);
    run.first.say(&trouble(1));
    run.wait_for::<Trouble>();
    run.first.is_cut_off.store(true, Ordering::Relaxed);
    let (agent, started) = FakeAgent::start("first", Joined::GoesOn, |agent, request| {
        // It repeats what the controller has not confirmed.
        (1..=3).for_each(|number| agent.say(&trouble(number)));
        with_cuts(vec![CutStatus::sample()])(agent, request)
    });
    lock(&run.next).push_back(started);
    // The old connection loses this request.
    run.ask(Request::Revert(cut(), CutNodes::All)).unwrap();
    assert_eq!(
        *lock(&agent.asked),
        [Request::Revert(cut(), CutNodes::All)],
        "the agent is neither killed nor set up again"
    );
    run.end();
    let words = run.all::<Trouble>().into_iter().map(|it| &*it.0).filter(|words| !words.contains("late"));
    assert_eq!(words.collect::<Vec<_>>(), ["1", "2", "3"]);
    assert!(run.all::<Gap>().is_empty() && run.all::<LostAgent>().is_empty(), "{:#?}", run.events);
}

#[test]
fn an_agent_that_has_outlived_its_connection_keeps_its_session() {
    let mut run = Run::begin(true);
    let agent = run.next("first", Joined::GoesOn, vec![CutStatus::sample()]);
    run.first.end();
    // No request asks for the new connection.
    let connections = || run.remote.as_ref().unwrap().connection.session().connections();
    let end = BootInstant::now() + LONG;
    while connections() == 1 {
        assert!(BootInstant::now() < end);
        thread::sleep(Duration::from_millis(10));
    }
    agent.say(&trouble(1));
    run.end();
    assert_eq!(run.events.len(), 1, "{:#?}", run.events);
}

#[test]
fn a_lost_agent_leaves_a_gap_and_takes_its_cut_with_it() {
    let mut run = Run::begin(false);
    let agent = run.next("first", Joined::Gone, Vec::new());
    run.first.end();
    run.wait_for::<SeenAgain>();
    assert_eq!(run.ask(Request::Revert(cut(), CutNodes::All)).unwrap_err().reason, RefusalReason::NoSuchCut);
    run.end();
    let (gap, of) = (run.since_alive::<Gap>(), vec![pg1(), client("beside-pg1")]);
    assert_eq!((&gap.of, gap.cause, gap.until), (&of, GapCause::Connection, None));
    assert_eq!(run.all::<SeenAgain>(), [&SeenAgain { of }]);
    assert_eq!(run.since_alive::<Reverted>().why, Reverted::AGENT_GONE);
    assert!(
        matches!(run.since_alive(), InsideState::Unseen { .. }) && !run.since_alive::<LostAgent>().observer
    );
    assert_eq!(run.all::<Trouble>(), [] as [&Trouble; 0], "the gap says it");
    let restarts = |request: &Request| matches!(request, Request::StartClients(order) if order.restarts == 1);
    assert!(lock(&agent.asked).iter().any(restarts));
}

#[test]
fn a_new_agent_follows_the_cut_of_a_killed_one_and_starts_app_again() {
    let mut run = Run::begin(true);
    let agent = run.next("first", Joined::Gone, vec![CutStatus::sample()]);
    run.first.end();
    run.wait_for::<SeenAgain>();
    assert!(run.ask(Request::Revert(cut(), CutNodes::All)).is_ok());
    run.end();
    assert_eq!(run.since_alive::<Gap>().of, [pg1(), Watched::Outside, client("app"), client("beside-pg1")]);
    assert_eq!(
        run.all::<SeenAgain>(),
        [&SeenAgain { of: vec![pg1(), Watched::Outside, client("beside-pg1"), client("app")] }]
    );
    assert!(lock(&agent.asked).contains(&Request::Follow { cut: cut(), edges: Vec::new() }));
    assert!(run.all::<Reverted>().is_empty(), "{:#?}", run.events);
}

#[test]
fn the_end_of_a_cut_that_its_agent_has_reported_is_recorded_once() {
    let mut run = Run::begin(false);
    let end = Reverted { why: Reverted::AGENT_GONE.to_owned(), ..Reverted::of(&CutStatus::sample()) };
    let event = Event::now(Some("pg1"), Source::Cut, None, end.clone()).seen_at(run.alive);
    run.first.say(&FromAgent::Event(1, Box::new(event)));
    run.next("first", Joined::Gone, Vec::new());
    run.first.end();
    run.wait_for::<SeenAgain>();
    run.end();
    assert_eq!(run.since_alive::<Reverted>().rules.len(), 1, "only the agent has the counters");
}

#[test]
fn a_gap_ends_only_when_the_new_agent_has_seen_everything() {
    let mut run = Run::begin(false);
    let (asked, is_asked) = mpsc::channel();
    let (_, started) = FakeAgent::start("first", Joined::Gone, move |agent, request| match request {
        Request::Seen { .. } => Err(Refused::of(RefusalReason::Host, format!("{:?}", asked.send(())))),
        other => with_cuts(Vec::new())(agent, other),
    });
    lock(&run.next).push_back(started);
    run.first.end();
    (0..2).for_each(|_| is_asked.recv_timeout(LONG).unwrap());
    run.end();
    assert!(run.all::<Gap>().len() == 1 && run.all::<SeenAgain>().is_empty(), "{:#?}", run.events);
}

#[test]
fn a_new_agent_ends_the_gaps_of_the_old_one_and_not_its_own() {
    let begin = |watched| {
        let gap = Gap { of: vec![watched], cause: GapCause::NoAnswer, why: String::new(), until: None };
        FromAgent::Event(1, Box::new(Event::now(None, Source::Agent, None, gap)))
    };
    let mut run = Run::begin(true);
    run.first.say(&begin(Watched::Store));
    let (_, started) = FakeAgent::start("first", Joined::Gone, move |agent, request| {
        agent.say(&begin(pg1()));
        with_cuts(Vec::new())(agent, request)
    });
    lock(&run.next).push_back(started);
    run.first.end();
    run.wait_for::<SeenAgain>();
    assert_eq!(
        run.all::<SeenAgain>(),
        [&SeenAgain { of: vec![Watched::Outside, client("beside-pg1"), client("app"), Watched::Store] }]
    );
}

#[test]
fn a_reset_ends_servers_and_cuts_and_is_a_gap_of_the_rest() {
    let mut run = Run::begin(true);
    // TCP does not notice it.
    run.first.is_cut_off.store(true, Ordering::Relaxed);
    run.next("second", Joined::Gone, Vec::new());
    run.wait_for::<SeenAgain>();
    run.end();
    assert_eq!(run.since_alive::<Gap>().of, [Watched::Outside, client("app"), client("beside-pg1")]);
    assert_eq!(run.all::<InsideState>(), [&InsideState::Silent]);
    let whys: Vec<_> = run.all::<Reverted>().into_iter().map(|end| &*end.why).collect();
    assert_eq!(whys, [Reverted::RESET]);
}

#[test]
fn a_host_that_is_not_back_when_the_run_ends_has_a_gap_without_an_end() {
    let mut run = Run::begin(false);
    run.first.end();
    let refused = run.ask(Request::Revert(cut(), CutNodes::All)).unwrap_err();
    assert_eq!(refused.reason, RefusalReason::Reset, "the runner asks again");
    run.end();
    assert_eq!(run.since_alive::<Gap>().until, None);
    assert!(run.all::<SeenAgain>().is_empty() && run.all::<Reverted>().is_empty(), "{:#?}", run.events);
}

#[test]
fn a_connection_that_watches_nothing_more_records_no_loss() {
    let mut run = Run::begin(true);
    run.ask(Request::EndWatch { last_check: Duration::ZERO }).unwrap();
    run.first.end();
    run.end();
    assert_eq!(run.events, []);
}

/// Returns a run whose host is silent, and of which the cluster has reported the fencing.
fn fenced() -> Run {
    let mut system = System::postgres(LONG);
    system.fencing = true;
    let mut run = Run::begin_on(false, Some(system));
    run.first.is_cut_off.store(true, Ordering::Relaxed);
    run.ask(Request::Fenced { node: "pg1".to_owned(), at: run.alive }).unwrap();
    run.wait_for::<Reverted>();
    run
}

#[test]
fn a_fenced_host_is_down_and_need_not_come_back() {
    let mut run = fenced();
    assert_eq!(run.ask(Request::Revert(cut(), CutNodes::All)).unwrap_err().reason, RefusalReason::NoSuchCut);
    assert!(matches!(run.ask(Request::PutBack), Ok(Answer::PutBack(undone)) if undone.unknown.is_none()));
    assert!(run.ask(Request::EndWatch { last_check: Duration::ZERO }).is_ok());
    run.end();
    assert_eq!(run.all::<Reverted>()[0].why, Reverted::RESET);
    assert_eq!(run.all::<InsideState>(), [&InsideState::Silent]);
    assert!(matches!(run.since_alive(), SilentHost::WentDown { .. }));
    assert!(run.all::<Gap>().iter().all(|gap| !gap.of.contains(&pg1())));
}

#[test]
fn a_fenced_host_that_answers_without_a_boot_was_only_unseen_and_loses_its_cut() {
    let mut run = fenced();
    let (sender, reverted) = mpsc::channel();
    let (_agent, started) = FakeAgent::start("first", Joined::Gone, move |agent, request| {
        if let Request::Revert(id, CutNodes::All) = request {
            sender.send(id.clone()).unwrap();
        }
        with_cuts(vec![CutStatus::sample()])(agent, request)
    });
    lock(&run.next).push_back(started);
    assert_eq!(reverted.recv_timeout(LONG).unwrap(), cut());
    run.end();
    assert_eq!(run.all::<SilentHost>().last(), Some(&&SilentHost::RanOn));
    assert!(run.all::<Gap>().iter().any(|gap| gap.of.contains(&pg1())));
}
