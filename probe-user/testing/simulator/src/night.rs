//! A run of many hours with as many events as a real one, for the bench.

use std::{cell::RefCell, rc::Rc, time::Duration};

use netsplit_base::{
    clock::{BootInstant, VirtualTime, in_virtual_time},
    threads::lock,
};
use netsplit_protocol::{
    agent::{Agent, Refused},
    events::{Event, EventSink, HitSummary, LogEntry, Recording, Source},
};
use netsplit_run::runner::{Cluster, Connect, Cutting, RunNotice, run_in_memory_until};
use netsplit_scenario::{PreparedScenario, Scenario};
use netsplit_spec::cluster::Inventory;
use rustix::time::{ClockId, clock_gettime};

use crate::{
    Behaviour, Case, Fault, OBSERVER, System,
    agent::SharedWorld,
    run::prepare,
    time::{START, instant},
};

/// A standby is cut off. All that reads the record meanwhile is in use: the progress, `until` and `abort`.
const SCENARIO: &str = "title = 'A night'
accept = { outage = '30s', abort = true }
step = [
  { rule = [{ node = 'n3', direction = 'both', action = 'drop' }] },
  { until = 'new-leader', within = 'MINUTESm' },
  { revert = true },
]
expect = [{ that = 'leader-unchanged', abort = true }, { that = 'no-acknowledged-write-lost', client = '*' }]";

#[derive(Debug)]
pub struct Night {
    pub scenario: Scenario,
    pub events: Vec<Event>,
    /// The controller's processor time in each minute, without that of the simulated world.
    pub minutes: Vec<Duration>,
}

/// A clock that adds what only a long run notices, and measures the time between two sleeps.
struct Clock {
    world: SharedWorld,
    /// The processor time at the end of the last sleep, and that of each minute.
    used: RefCell<(Duration, Vec<Duration>)>,
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

impl VirtualTime for Clock {
    fn now(&self) -> BootInstant {
        self.world.now()
    }

    fn sleep(&self, span: Duration) {
        let second = || self.now().since(instant(START)).as_secs();
        let ((woke, minutes), before) = (&mut *self.used.borrow_mut(), second());
        let minute = usize::try_from(before / 60).expect("a short run");
        minutes.resize(minute + 1, Duration::ZERO);
        minutes[minute] += processor_time().saturating_sub(*woke);
        self.world.sleep(span);
        if second() > before {
            let world = &mut *lock(&self.world.0);
            for node in 0..OBSERVER {
                let text = format!("no action. I am (node {node}), a secondary, and following a leader (n1)");
                world.out.tell(
                    node,
                    Some(node),
                    Source::Log,
                    LogEntry { level: "INFO".to_owned(), text, written: None },
                );
            }
            if let Some((node, parts)) = &mut world.cut {
                (parts[0].rules[0].packets, parts[0].rules[0].last) = (before, Some(instant(world.out.now)));
                world.out.tell(*node, Some(*node), Source::Kernel, HitSummary::all_of(&parts[0]).remove(0));
            }
        }
        *woke = processor_time();
    }
}

/// A world that `netsplit watch --out` records.
struct Recorded<'w>(&'w SharedWorld);

impl Connect for Recorded<'_> {
    fn connect(&self, cluster: &Inventory, events: EventSink) -> Result<Box<dyn Agent + '_>, Refused> {
        self.0.connect(cluster, events)
    }

    fn recording(&self) -> Option<Recording> {
        Some(Recording { writes: true, utc_offset_s: 0 })
    }
}

/// Simulates a run under Patroni whose cut lasts for so many minutes.
pub fn night(minutes: usize) -> Night {
    let (world, inventory) = patroni();
    let prepared = prepare(&SCENARIO.replace("MINUTES", &minutes.to_string()));
    let cluster = Cluster { inventory: &inventory, connect: &world, cutting: &Cutting::default() };
    measure(&world, &prepared, &cluster, &|| false)
}

/// Simulates a recording of the same cluster.
pub fn recorded_night(minutes: usize) -> Night {
    let (world, inventory) = patroni();
    let prepared = PreparedScenario::new(Scenario::of_a_recording(), ".".as_ref()).expect("it has no policy");
    let cluster = Cluster { inventory: &inventory, connect: &Recorded(&world), cutting: &Cutting::default() };
    let end = instant(START) + Duration::from_mins(minutes as u64);
    measure(&world, &prepared, &cluster, &|| world.now() > end)
}

fn patroni() -> (SharedWorld, Inventory) {
    let mut case = Case {
        system: System::Patroni,
        behaviour: Behaviour::default(),
        disturbances: Vec::new(),
        ..Case::plain(0)
    };
    case.script.faults = vec![Fault::Cut { node: 2, lease: None }];
    let world = SharedWorld::of(&case);
    lock(&world.0).out.is_fast = true;
    (world, case.inventory())
}

fn measure(
    world: &SharedWorld,
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    stop: &(dyn Fn() -> bool + Sync),
) -> Night {
    let clock = Rc::new(Clock { world: world.clone(), used: RefCell::new((processor_time(), Vec::new())) });
    let events = in_virtual_time(clock.clone(), || {
        run_in_memory_until(prepared, cluster, stop, &mut |_: RunNotice<'_>| {})
    });
    Night { scenario: prepared.scenario().clone(), events, minutes: clock.used.take().1 }
}
