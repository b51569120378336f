//! Runs cases through the real runner and judge.

use std::{fmt, num::NonZero, ops::Range, path::Path, rc::Rc, sync::Mutex, thread};

use netsplit_base::{
    clock::in_virtual_time,
    threads::{at_once, lock},
};
use netsplit_check::verdict::RunResult;
use netsplit_protocol::events::Event;
use netsplit_run::runner::{Cluster, Cutting, run_in_memory};
use netsplit_scenario::{PreparedScenario, Scenario};

use crate::{Case, Contradiction, Hindrance, Truth, agent::SharedWorld, oracle};

/// A simulation that has ended.
#[derive(Debug)]
pub struct Run {
    pub case: Case,
    pub truth: Truth,
    /// The record, in the order of arrival.
    pub events: Vec<Event>,
    pub result: RunResult,
    pub contradictions: Vec<Contradiction>,
}

pub fn simulate(case: Case) -> Run {
    let (world, prepared) = (SharedWorld::of(&case), prepare(&case.scenario()));
    let cluster = Cluster { inventory: &case.inventory(), connect: &world, cutting: &Cutting::default() };
    let events = in_virtual_time(Rc::new(world.clone()), || run_in_memory(&prepared, &cluster));
    let world = &mut *lock(&world.0);
    let (truth, result) = (world.truth(), RunResult::of("simulation", prepared.scenario(), &events));
    let mut contradictions = match &mut world.shard {
        Some(shard) => {
            oracle::of_shards([(&case, &truth), (&shard.case.clone(), &shard.truth())], &events, &result)
        }
        None => oracle::contradictions(&case, &truth, &result),
    };
    contradictions.extend(oracle::of_verbs(cluster.inventory, &events, &result));
    if truth.hindrances().any(|it| it == Hindrance::Suspended) {
        let mut in_time = case.clone();
        in_time.disturbances.retain(|it| it.hindrance != Hindrance::Suspended);
        contradictions.extend(oracle::of_overtime(&simulate(in_time), &truth, &result));
    }
    Run { case, truth, events, result, contradictions }
}

/// Runs another scenario than the case's own, and returns its record. Its one cut does what the last fault of the case does.
pub fn record_of(case: &Case, prepared: &PreparedScenario) -> Vec<Event> {
    let world = SharedWorld::of(case);
    let cluster = Cluster { inventory: &case.inventory(), connect: &world, cutting: &Cutting::default() };
    in_virtual_time(Rc::new(world.clone()), || run_in_memory(prepared, &cluster))
}

pub(crate) fn prepare(text: &str) -> PreparedScenario {
    let scenario = Scenario::parse("simulation.toml", "simulation", text).expect("a good scenario");
    PreparedScenario::new(scenario, Path::new(".")).expect("no policy has to be read")
}

/// Simulates these seeds on all cores, and hands each run to `take`, in any order.
pub fn simulate_all(seeds: Range<u64>, take: impl Fn(u64, Run) + Sync) {
    let seeds = Mutex::new(seeds);
    let next = || lock(&seeds).next();
    at_once(0..thread::available_parallelism().map_or(1, NonZero::get), |_| {
        while let Some(seed) = next() {
            take(seed, simulate(Case::draw(seed)));
        }
    });
}

/// Prints the case, the truth, the result and each contradiction.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { case, truth, result, .. } = self;
        writeln!(f, "# Scenario\n{}", case.scenario())?;
        writeln!(
            f,
            "# Cluster\n{:?}, observer {:?}, {:?}\nshard: {:?}\n",
            case.system, case.observer, case.behaviour, case.shard
        )?;
        writeln!(f, "# Truth and disturbances\n{truth}")?;
        writeln!(f, "# Result\n{:?}: {}", result.verdict, result.reason.as_deref().unwrap_or("-"))?;
        for row in netsplit_check::verdict::figures::rows(&result.figures) {
            writeln!(f, "{}: {} ({})", row.name, row.value(), row.figure.rests_on)?;
        }
        for phase in &result.phases {
            writeln!(f, "{:+.2} s to {:+.2} s: {}", phase.from_s, phase.to_s, phase.because)?;
        }
        for one in &result.expectations {
            writeln!(f, "{} {:?}: {} ({})", one.name, one.verdict, one.expected, one.observed)?;
        }
        writeln!(f, "\n# Contradictions: {}", self.contradictions.len())?;
        self.contradictions.iter().try_for_each(|one| writeln!(f, "{one}"))
    }
}
