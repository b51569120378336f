//! Tests a whole hunt on a made-up cluster.

use std::{
    fs,
    path::Path,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use crate::{
    crew::{ClusterPool, Job},
    hunt::{HuntListener, HuntNotice, HuntResult, HuntSettings, JOURNAL, run},
    made_up::{
        pool::well,
        system::{cluster, story},
    },
    recorder::EVENTS_FILE,
    runner::{RunError, RunListener},
};
use netsplit_base::errors::Failure;
use netsplit_check::verdict::RunResult;
use netsplit_history::Harm;
use netsplit_scenario::LabNeeds;
use netsplit_spec::{
    accept::CountLimit,
    cluster::{Healed, Inventory},
};
use netsplit_stories::Story;

/// A cluster that is no lab. If it `loses` writes, it does so under each long cut from the other nodes.
struct Pool<'p> {
    cluster: Inventory,
    loses: bool,
    runs: &'p AtomicUsize,
    trouble: Option<Trouble>,
}

/// What goes wrong in each run.
#[derive(Clone, Copy, PartialEq)]
enum Trouble {
    /// The run is complete, and its record is gone.
    NoRecord,
    NotHealthy,
    /// The cluster is healthy, and refuses a step.
    Refused,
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
        let events = match self.trouble {
            Some(Trouble::NotHealthy) => Story::healthy().leader(0.0, None).over(1.0, 99, Some("no leader")),
            Some(Trouble::Refused) => {
                Story::healthy().writing(0.0, 1.0).over(1.0, 99, Some("a protected address"))
            }
            _ => {
                // The story is an old record, in which only this key makes the writes of all clients count.
                let mut accept = scenario.accept.clone();
                accept.lost_writes_anywhere = Some(CountLimit::AtMost(0));
                story(&self.cluster, Some(accept), splits)
            }
        }
        .events;
        let lines: Vec<_> = events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect();
        fs::create_dir_all(directory)
            .and_then(|()| fs::write(directory.join(EVENTS_FILE), lines.concat()))
            .unwrap();
        if self.trouble == Some(Trouble::NoRecord) {
            fs::remove_file(directory.join(EVENTS_FILE)).unwrap();
        }
        Ok(RunResult::of(job.id, scenario, &events))
    }
}

/// What a hunt has said about its cluster.
struct Said(String);

impl HuntListener for Said {
    fn notice(&mut self, notice: HuntNotice<'_>) {
        if let HuntNotice::Lab(text) = notice {
            self.0.push_str(text);
        }
    }
}

/// Hunts until this many more runs are over.
fn hunt(directory: &Path, loses: bool, more: usize) -> HuntResult {
    hunt_with(None, directory, loses, more).0
}

fn hunt_with(trouble: Option<Trouble>, directory: &Path, loses: bool, more: usize) -> (HuntResult, String) {
    let (runs, mut said) = (AtomicUsize::new(0), Said(String::new()));
    let mut pool = Pool { cluster: cluster(), loses, runs: &runs, trouble };
    let settings = HuntSettings { seed: 1, for_s: 600, labs: 1, by_chance: false };
    let stop = || runs.load(Ordering::Relaxed) > more;
    (run(&settings, directory, &mut [&mut pool], &stop, &mut said).unwrap(), said.0)
}

#[test]
fn a_hunt_that_ends_early_says_the_true_cause() {
    for (trouble, errors, cause) in [
        (Trouble::NoRecord, 1, "netsplit cannot write or read the files of run 0001: "),
        (Trouble::NotHealthy, 1, "the cluster is not ready for another run: no leader"),
        (Trouble::Refused, 3, "the last 3 runs did not begin: a protected address"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let (result, said) = hunt_with(Some(trouble), folder.path(), false, 9);
        assert!(said.starts_with(&format!("the hunt ends, because {cause}")), "{said}");
        assert_eq!(result.errors, errors);
    }
}

#[test]
fn a_run_whose_line_is_damaged_keeps_its_directory() {
    let folder = tempfile::tempdir().unwrap();
    hunt(folder.path(), false, 1);
    let (journal, kept) = (folder.path().join(JOURNAL), folder.path().join("0001/notes"));
    fs::write(&journal, fs::read_to_string(&journal).unwrap().replace("\"tried\"", "?")).unwrap();
    fs::write(&kept, "").unwrap();
    assert_eq!(hunt(folder.path(), false, 1).runs, 1);
    assert!(kept.exists());
}

#[test]
fn a_hunt_goes_on_from_its_journal_and_shrinks_its_find() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(hunt(folder.path(), true, 3).runs, 3);
    let result = hunt(folder.path(), true, 4);
    let [find] = &result.finds[..] else { panic!("{:?}", result.finds) };
    assert_eq!((result.runs, result.errors, find.harm.kind, find.did), (7, 0, Harm::WrongData, 3));
    assert_eq!(find.title, "packets to the data port from the other nodes to the leader vanish");
    assert_eq!(find.figures.lost_writes.value, Some(50.0));
}

#[test]
fn a_system_that_keeps_its_writes_has_no_find() {
    let folder = tempfile::tempdir().unwrap();
    let result = hunt(folder.path(), false, 5);
    assert_eq!((result.runs, result.errors, result.finds.len()), (5, 0, 0));
}

#[test]
fn two_labs_share_a_hunt_and_give_each_run_its_own_number() {
    let (folder, runs) = (tempfile::tempdir().unwrap(), [0, 0].map(AtomicUsize::new));
    let [mut one, mut other] =
        runs.each_ref().map(|runs| Pool { cluster: cluster(), loses: false, runs, trouble: None });
    let settings = HuntSettings { seed: 1, for_s: 600, labs: 2, by_chance: false };
    let stop = || runs.iter().all(|runs| runs.load(Ordering::Relaxed) > 1);
    let result =
        run(&settings, folder.path(), &mut [&mut one, &mut other], &stop, &mut Said(String::new())).unwrap();
    assert!(stop() && result.runs >= 2 && result.errors == 0, "{result:?}");
    assert_eq!(hunt(folder.path(), false, 1).runs, result.runs + 1, "the journal has the runs of both");
}
