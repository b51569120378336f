//! Tests a whole hunt on a made-up cluster.

use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use super::super::made_up::{cluster, story};
use crate::{
    crew::{ClusterPool, Job, made_up::well},
    hunt::{HarmKind, HuntListener, HuntNotice, HuntResult, HuntSettings, run},
    recorder::EVENTS_FILE,
    runner::{RunError, RunListener},
    scenario::LabNeeds,
    verdict::RunResult,
};
use netsplit_model::{
    causes::Failure,
    cluster::{Healed, Inventory},
};

/// A cluster that is no lab. If it `loses` writes, it does so under each long cut from the other nodes.
struct Pool<'p> {
    cluster: Inventory,
    loses: bool,
    runs: &'p AtomicUsize,
}

impl ClusterPool for Pool<'_> {
    fn inventory(&self, _: &LabNeeds) -> Option<&Inventory> {
        Some(&self.cluster)
    }

    fn is_lab(&self) -> bool {
        false
    }

    fn is_ours(&self) -> bool {
        false
    }

    fn name(&self, _: &LabNeeds) -> String {
        self.cluster.name().to_owned()
    }

    fn make(&mut self, _: &LabNeeds) -> Result<(), Failure> {
        Err("it is no lab".into())
    }

    fn remove(&mut self, _: &LabNeeds) -> Result<(), Failure> {
        Err("it is no lab".into())
    }

    fn heal(&mut self, _: &LabNeeds, _: Duration) -> Result<Healed, Failure> {
        Ok(well())
    }

    fn run(
        &mut self,
        _: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        _: &mut dyn RunListener,
    ) -> Result<RunResult, RunError> {
        self.runs.fetch_add(1, Ordering::Relaxed);
        let scenario = job.prepared.scenario();
        let splits =
            self.loses && scenario.title.contains("the other nodes") && !scenario.title.ends_with("a moment");
        let events = story(&self.cluster, Some(scenario.accept.clone()), splits).events;
        let lines: Vec<_> = events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect();
        fs::create_dir_all(directory)
            .and_then(|()| fs::write(directory.join(EVENTS_FILE), lines.concat()))
            .unwrap();
        Ok(RunResult::of(job.id, scenario, &events))
    }
}

struct Silent;

impl HuntListener for Silent {
    fn notice(&mut self, _: HuntNotice<'_>) {}
}

/// Hunts until this many more runs are over.
fn hunt(directory: &Path, loses: bool, more: usize) -> HuntResult {
    let runs = AtomicUsize::new(0);
    let mut pool = Pool { cluster: cluster(), loses, runs: &runs };
    let settings = HuntSettings { seed: 1, for_s: 600, labs: 1, by_chance: false };
    let stop = || runs.load(Ordering::Relaxed) > more;
    run(&settings, directory, &mut [&mut pool], &stop, &mut Silent).unwrap()
}

#[test]
fn a_hunt_goes_on_from_its_journal_and_shrinks_its_find() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(hunt(folder.path(), true, 3).runs, 3);
    let result = hunt(folder.path(), true, 4);
    let [find] = &result.finds[..] else { panic!("{:?}", result.finds) };
    assert_eq!((result.runs, result.errors, find.harm.kind, find.did), (7, 0, HarmKind::LostWrites, 3));
    assert_eq!(find.title, "packets to the data port from the other nodes to the leader vanish");
    assert_eq!(find.figures.lost_writes.value, Some(50.0));
}

#[test]
fn a_system_that_keeps_its_writes_has_no_find() {
    let folder = tempfile::tempdir().unwrap();
    let result = hunt(folder.path(), false, 5);
    assert_eq!((result.runs, result.errors, result.finds.len()), (5, 0, 0));
}
