//! Tests with simulated runs.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use super::{
    Comparison, ComparisonJournalEntry, JOURNAL, Reading, Strength,
    made_up::{made_up, planned},
    read_journal, run,
};
use crate::{
    crew::{ClusterPool, CrewListener, CrewNotice, Job},
    fakes::INVENTORY,
    runner::{self, RunError},
    scenario::LabNeeds,
    verdict::{RunResult, RunVerdict},
};
use netsplit_model::{
    causes::Failure,
    cluster::{Healed, Inventory},
};

/// Simulated clusters. Every run goes as planned, except for the faults below.
#[derive(Default)]
struct MadeUp {
    asked: Mutex<Vec<String>>,
    ran: AtomicUsize,
    pressed: AtomicBool,
    /// The run in which the operator presses Ctrl-C.
    press_in: Option<usize>,
    /// The run after which healing fails.
    lost_after: Option<usize>,
    /// Whether replacing a lab fails.
    no_room: bool,
    /// The run that leaves no record.
    fails: Option<usize>,
}

/// The labs of one worker.
struct MadeUpLabs<'s> {
    clusters: &'s MadeUp,
    worker: usize,
    standing: Vec<(LabNeeds, Inventory)>,
    made: usize,
}

impl MadeUp {
    fn ask(&self, what: String) {
        self.asked.lock().expect("no test thread panics").push(what);
    }

    fn asked(&self, what: &str) -> usize {
        self.asked
            .lock()
            .expect("no test thread panics")
            .iter()
            .filter(|asked| asked.starts_with(what))
            .count()
    }
}

impl ClusterPool for MadeUpLabs<'_> {
    fn inventory(&self, cluster: &LabNeeds) -> Option<&Inventory> {
        self.standing.iter().find(|(known, _)| known == cluster).map(|(_, inventory)| inventory)
    }

    fn is_lab(&self) -> bool {
        true
    }

    fn is_ours(&self) -> bool {
        true
    }

    fn name(&self, cluster: &LabNeeds) -> String {
        format!("lab-{}{}", self.worker, cluster.ttl.map(|ttl| format!("-t{ttl}")).unwrap_or_default())
    }

    fn make(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        self.clusters.ask(format!("make {}", self.name(cluster)));
        self.made += 1;
        self.standing.retain(|(known, _)| known != cluster);
        if self.clusters.no_room && self.made > 1 {
            return Err("there is no room".into());
        }
        let mut inventory = Inventory::parse(INVENTORY, "x.toml")?;
        inventory.timings.ttl = cluster.ttl.unwrap_or(inventory.timings.ttl);
        self.standing.push((cluster.clone(), inventory));
        Ok(())
    }

    fn remove(&mut self, cluster: &LabNeeds) -> Result<(), Failure> {
        self.clusters.ask(format!("clear {}", self.name(cluster)));
        self.standing.retain(|(known, _)| known != cluster);
        Ok(())
    }

    fn heal(&mut self, _: &LabNeeds, _: Duration) -> Result<Healed, Failure> {
        let ran = self.clusters.ran.load(Ordering::Relaxed);
        if self.clusters.lost_after == Some(ran) {
            return Err("pg3 does not come back".into());
        }
        Ok(Healed { took: Duration::ZERO, repaired: Vec::new() })
    }

    fn run(
        &mut self,
        cluster: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        _: &mut dyn runner::RunListener,
    ) -> Result<RunResult, RunError> {
        let number = self.clusters.ran.fetch_add(1, Ordering::Relaxed) + 1;
        let name = directory.file_name().expect("a name").to_string_lossy().into_owned();
        self.clusters.ask(format!("run {name} on {}", self.name(cluster)));
        if self.clusters.fails == Some(number) {
            let source = std::io::Error::other("no space left");
            return Err(RunError::Keep { path: directory.to_owned(), source });
        }
        let jitter = f64::from(u32::try_from(number).expect("few runs")) / 10.0;
        let mut result = made_up(&name, job.id, job.prepared.scenario(), jitter);
        if self.clusters.press_in == Some(number) {
            self.clusters.pressed.store(true, Ordering::Relaxed);
            result.interrupted = true;
        }
        Ok(result)
    }
}

struct Notices(Vec<String>);

impl CrewListener for Notices {
    fn notice(&mut self, notice: CrewNotice<'_>) {
        self.0.push(format!("{notice:?}"));
    }
}

fn go(clusters: &MadeUp, vary: &[&str], repeat: u32, labs: u32) -> (Comparison, Vec<ComparisonJournalEntry>) {
    let (settings, variants) = planned(vary, repeat, labs);
    let folder = tempfile::tempdir().expect("a folder");
    let directory = folder.path().join("out");
    let stop = || clusters.pressed.load(Ordering::Relaxed);
    let mut notices = Notices(Vec::new());
    let lab = |worker| MadeUpLabs { clusters, worker, standing: Vec::new(), made: 0 };
    let mut labs: Vec<_> = (1..=labs as usize).map(lab).collect();
    let mut pools: Vec<_> = labs.iter_mut().map(|one| one as &mut dyn ClusterPool).collect();
    let comparison =
        run(&settings, &variants, &directory, &mut pools, &stop, &mut notices).expect("there is room");
    assert!(directory.join(JOURNAL).exists());
    let entries = read_journal(&directory).expect("a journal");
    (comparison, entries)
}

fn difference<'c>(
    comparison: &'c Comparison,
    measure: &str,
    one: &str,
    other: &str,
) -> &'c super::Difference {
    let wanted =
        |found: &&super::Difference| found.measure == measure && found.one == one && found.other == other;
    comparison.differences.iter().find(wanted).expect("they were compared")
}

#[test]
fn differences_are_distinguished_from_noise() {
    let (comparison, _) = go(&MadeUp::default(), &["action=drop,reject,reset", "ports=5432,8008"], 5, 1);
    assert_eq!(comparison.counted(), (30, 30));
    assert_eq!(comparison.cells.len(), 6);
    let reading = comparison.cells[0].runs[0].readings["new_leader"];
    assert!(matches!(reading, Reading::Number(seconds) if (22.0..26.0).contains(&seconds)), "{reading:?}");
    assert_eq!(comparison.cells[4].levels, ["reset", "5432"]);
    assert_eq!(comparison.cells[4].runs[0].readings["new_leader"], Reading::NEVER);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reset").strength, Strength::Larger);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reject").strength, Strength::Noise);
    assert_eq!(difference(&comparison, "writes_lost", "drop", "reset").strength, Strength::Alike);
    let ports = comparison.differences.iter().filter(|one| one.factor == "ports");
    assert!(ports.clone().count() > 0 && ports.clone().all(|one| one.given.len() == 1));
    assert!(ports.into_iter().all(|one| one.strength != Strength::Larger), "ports make no difference here");
}

#[test]
fn few_runs_show_no_difference() {
    let (comparison, _) = go(&MadeUp::default(), &["action=drop,reject,reset"], 2, 1);
    assert_eq!(difference(&comparison, "new_leader", "drop", "reset").strength, Strength::TooFew);
}

#[test]
fn labs_side_by_side_make_each_run_once_and_are_removed() {
    let clusters = MadeUp::default();
    let (comparison, entries) = go(&clusters, &["action=drop,reset", "ttl=20,30"], 6, 3);
    assert_eq!(comparison.counted(), (24, 24));
    assert_eq!(clusters.asked("run "), 24);
    assert_eq!(clusters.asked("make "), clusters.asked("clear "));
    assert!(clusters.asked("make ") <= 6, "a lab for each ttl and worker, and it stays");
    let mut turns: Vec<_> = comparison.cells.iter().flat_map(|cell| &cell.runs).map(|run| run.turn).collect();
    turns.sort_unstable();
    assert_eq!(turns, (1..=24).collect::<Vec<_>>());
    assert!(matches!(
        entries.last(),
        Some(ComparisonJournalEntry::Ended { interrupted: false, stopped: None, .. })
    ));
}

#[test]
fn a_cluster_that_does_not_come_back_is_made_again() {
    let clusters = MadeUp { lost_after: Some(3), ..MadeUp::default() };
    let (comparison, _) = go(&clusters, &["action=drop,reset"], 3, 1);
    assert_eq!((comparison.counted(), clusters.asked("make ")), ((6, 6), 2));

    let clusters = MadeUp { lost_after: Some(3), no_room: true, ..MadeUp::default() };
    let (comparison, _) = go(&clusters, &["action=drop,reset"], 3, 1);
    assert_eq!(comparison.counted(), (3, 3));
    let why = comparison.stopped.unwrap_or_default();
    assert_eq!(why, "the lab `lab-1` cannot be made: there is no room");
}

#[test]
fn an_interrupted_comparison_reports_the_finished_runs() {
    let clusters = MadeUp { press_in: Some(4), ..MadeUp::default() };
    let (comparison, _) = go(&clusters, &["action=drop,reset"], 3, 1);
    assert!(comparison.interrupted);
    assert_eq!(comparison.counted(), (3, 4), "the run that was interrupted does not count");
    assert_eq!(clusters.asked("clear "), 1);
}

#[test]
fn a_run_without_a_record_is_reported_and_does_not_count() {
    let clusters = MadeUp { fails: Some(2), ..MadeUp::default() };
    let (comparison, _) = go(&clusters, &["action=drop,reset"], 2, 1);
    assert_eq!(comparison.counted(), (3, 4));
    let mut runs = comparison.cells.iter().flat_map(|cell| &cell.runs);
    let lost = runs.find(|run| run.verdict.is_none()).expect("it is there");
    assert!(lost.reason.as_deref().is_some_and(|why| why.contains("no space left")), "{lost:?}");
}

#[test]
fn a_comparison_that_was_killed_is_reported_from_its_journal() {
    let (settings, variants) = planned(&["action=drop,reset"], 2, 1);
    let ran = |turn: usize, cell: usize| ComparisonJournalEntry::Ran {
        cell,
        repetition: 1,
        turn,
        lab: "lab".to_owned(),
        directory: format!("run-{turn}"),
        took_s: 60.0,
        error: None,
    };
    let entries =
        [ComparisonJournalEntry::Begun { at: jiff::Timestamp::UNIX_EPOCH, settings }, ran(1, 0), ran(2, 1)];
    let results: BTreeMap<_, _> =
        [("run-1".to_owned(), made_up("run-1", &variants[0].name, variants[0].prepared.scenario(), 0.0))]
            .into();
    let comparison = Comparison::of("killed", &entries, &results);
    assert_eq!(comparison.counted(), (1, 2));
    assert_eq!(comparison.stopped.as_deref(), Some("netsplit was killed before it ended"));
    assert_eq!(comparison.cells[0].runs[0].verdict, Some(RunVerdict::Pass));
    let nothing = Comparison::of("nothing", &[], &BTreeMap::new());
    assert_eq!(nothing.counted(), (0, 0));
}
