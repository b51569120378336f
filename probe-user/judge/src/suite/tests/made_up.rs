//! A simulated pool. Everything goes as planned, except for the faults that a test sets.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use crate::{
    crew::{ClusterPool, Job},
    fakes::INVENTORY,
    record::story::Story,
    runner::{self, RunError},
    scenario::{Expectation, LabNeeds, Scenario},
    verdict::RunResult,
};
use netsplit_model::{
    causes::Failure,
    cluster::{Healed, Inventory, LocalConnection},
};

/// The outcome of a run.
#[derive(Clone, Copy)]
pub(super) enum Goes {
    Well,
    /// An expectation is not met.
    Badly,
    /// The operator presses Ctrl-C.
    Interrupted,
    /// The cluster does not become healthy, so no step begins.
    NotAtAll,
}

/// A simulated pool: records its calls in order, and returns prepared answers.
pub(super) struct MadeUp<'s> {
    pub(super) asked: Vec<String>,
    /// The outcome of each scenario's run; `Well` if it is missing here.
    pub(super) goes: HashMap<&'static str, Goes>,
    /// The results of healing, in order; later calls succeed.
    pub(super) heals: VecDeque<Result<Healed, &'static str>>,
    /// Labs that cannot be made.
    pub(super) impossible: HashSet<&'static str>,
    pub(super) lab: bool,
    main: Option<Inventory>,
    side: Option<Inventory>,
    pressed: &'s AtomicBool,
}

impl<'s> MadeUp<'s> {
    pub(super) fn new(pressed: &'s AtomicBool) -> Self {
        Self {
            asked: Vec::new(),
            goes: HashMap::new(),
            heals: VecDeque::new(),
            impossible: HashSet::new(),
            lab: true,
            main: None,
            side: None,
            pressed,
        }
    }

    /// Makes a pool on an existing cluster that is not a lab.
    pub(super) fn foreign(pressed: &'s AtomicBool) -> Self {
        let inventory = Inventory::parse(INVENTORY, "x.toml").expect("a good inventory");
        Self { lab: false, main: Some(inventory), ..Self::new(pressed) }
    }
}

impl ClusterPool for MadeUp<'_> {
    fn inventory(&self, cluster: &LabNeeds) -> Option<&Inventory> {
        if is_main(cluster) { self.main.as_ref() } else { self.side.as_ref() }
    }

    fn is_lab(&self) -> bool {
        self.lab
    }

    fn is_ours(&self) -> bool {
        self.lab
    }

    fn name(&self, cluster: &LabNeeds) -> String {
        match cluster.local {
            _ if is_main(cluster) => "main".to_owned(),
            Some(LocalConnection::Socket) => "main-socket".to_owned(),
            _ => "main-else".to_owned(),
        }
    }

    fn make(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        let name = self.name(cluster);
        self.asked.push(format!("make {name}"));
        let mut inventory = Inventory::parse(INVENTORY, "x.toml")?;
        if let Some(lab) = &mut inventory.lab {
            lab.name.clone_from(&name);
            lab.local = cluster.local.unwrap_or(lab.local);
        }
        let made = (!self.impossible.contains(name.as_str())).then_some(inventory);
        let failed = made.is_none();
        if is_main(cluster) {
            self.main = made;
        } else {
            self.side = made;
        }
        if failed { Err("there is no room".into()) } else { Ok(()) }
    }

    fn remove(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        if is_main(cluster) {
            self.asked.push("clear".to_owned());
            self.main = None;
        } else {
            self.asked.push("remove side".to_owned());
            self.side = None;
        }
        Ok(())
    }

    fn heal(&mut self, cluster: &LabNeeds, _: Duration) -> Result<Healed, Failure> {
        self.asked.push(format!("heal {}", place(cluster)));
        self.heals.pop_front().unwrap_or_else(|| Ok(well())).map_err(Failure::from)
    }

    fn run(
        &mut self,
        cluster: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        progress: &mut dyn runner::RunListener,
    ) -> Result<RunResult, RunError> {
        let scenario = job.prepared.scenario();
        let name = directory.file_name().expect("a name").to_string_lossy().into_owned();
        self.asked.push(format!("run {name} on {}", place(cluster)));
        progress.notice(runner::RunNotice::Waiting("waiting for a healthy cluster"));
        progress.notice(runner::RunNotice::Phase("wait 1s"));
        let story = Story::healthy().writing(-8.0, 1.6).rows(1.8, &[]);
        let goes = self.goes.get(scenario.id.as_str()).copied().unwrap_or(Goes::Well);
        let story = if matches!(goes, Goes::NotAtAll) {
            story
        } else {
            story.step(0.5, 0, "wait 1s", "begin").step(1.5, 0, "wait 1s", "end")
        };
        let (story, mut scenario) = match goes {
            Goes::NotAtAll => (story.over(2.0, 1, Some("not healthy")), scenario.clone()),
            Goes::Well => (story.over(2.0, 1, None), scenario.clone()),
            Goes::Badly => {
                (story.over(2.0, 1, None), Scenario { expectations: two_primaries(), ..scenario.clone() })
            }
            Goes::Interrupted => {
                self.pressed.store(true, Ordering::Relaxed);
                (story.over(2.0, 1, Some("interrupted")), scenario.clone())
            }
        };
        scenario.deviations.clear();
        Ok(RunResult::of(&name, &scenario, &story.events))
    }
}

fn is_main(cluster: &LabNeeds) -> bool {
    *cluster == LabNeeds::default()
}

fn place(cluster: &LabNeeds) -> &'static str {
    if is_main(cluster) { "Main" } else { "Side" }
}

/// Returns the result for a cluster that needed no repair.
pub(super) fn well() -> Healed {
    Healed { took: Duration::ZERO, repaired: Vec::new() }
}

/// Returns an expectation that a healthy cluster does not meet.
fn two_primaries() -> Vec<Expectation> {
    let text =
        "title = 'x'\n[[step]]\nwait = '1s'\n[[expect]]\nthat = 'two-writable-primaries'\nat_least = '5s'\n";
    Scenario::parse("s.toml", "s", text).expect("a good scenario").expectations
}
