//! The search of a map, with the real runner and judge, on simulated clusters.

#![expect(clippy::unwrap_used, reason = "a test ends where it fails")]

mod failovers;

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use netsplit_base::errors::Failure;
use netsplit_check::verdict::RunResult;
use netsplit_history::{Accepted, Harm};
use netsplit_protocol::agent::Connection;
use netsplit_run::{
    crew::{ClusterPool, Job},
    map::{
        self, CutHarm, Layout, LeaderIs, MapJournalEntry, MapListener, MapNotice, MapPool, MapResult,
        MapSettings, Survey, Surveyed, Tier,
    },
    policy_run::RunTimes,
    recorder::EVENTS_FILE,
    runner::{RunError, RunListener},
};
use netsplit_scenario::LabNeeds;
use netsplit_simulator::{Behaviour, Case, Disturbance, Fault, Hindrance, Place, System, record_of};
use netsplit_spec::{
    cluster::{Healed, Inventory},
    policy::Roles,
};

const LEADER_ALONE: &str = "leader ✂ all others";

/// The simulator has no such fault. It isolates a follower instead, and someone ends that cut early.
const INVALID: &str = "follower ✂ other follower";

/// A lab whose runs are simulated.
struct Simulated<'s> {
    system: System,
    inventory: Inventory,
    /// Changes the case of a run. It gets the number of earlier runs of the same cut.
    change: &'s (dyn Fn(&mut Case, usize) + Sync),
    titles: Vec<String>,
    ended: &'s AtomicUsize,
}

fn case(system: System) -> Case {
    Case {
        system,
        behaviour: Behaviour::default(),
        disturbances: Vec::new(),
        observer: Place::Apart,
        shard: None,
        ..Case::plain(0)
    }
}

impl ClusterPool for Simulated<'_> {
    fn inventory(&self, _: &LabNeeds) -> Option<&Inventory> {
        Some(&self.inventory)
    }

    fn is_lab(&self) -> bool {
        true
    }

    fn is_ours(&self) -> bool {
        false
    }

    fn name(&self, _: &LabNeeds) -> String {
        "simulated".to_owned()
    }

    fn make(&mut self, _: &LabNeeds) -> Result<(), Failure> {
        Ok(())
    }

    fn remove(&mut self, _: &LabNeeds) -> Result<(), Failure> {
        Ok(())
    }

    fn heal(&mut self, _: &LabNeeds, _: Duration) -> Result<Healed, Failure> {
        Ok(Healed { took: Duration::ZERO, repaired: Vec::new() })
    }

    fn run(
        &mut self,
        _: &LabNeeds,
        job: &Job<'_>,
        directory: &Path,
        _: &mut dyn RunListener,
    ) -> Result<RunResult, RunError> {
        let (mut case, scenario) = (case(self.system), job.prepared.scenario());
        case.script.faults = vec![match scenario.title.as_str() {
            LEADER_ALONE => Fault::Cut { node: 0, lease: None },
            "leader ✂ follower" => Fault::Link { node: 1 },
            _ => Fault::Cut { node: 1, lease: None },
        }];
        if scenario.title == INVALID {
            case.disturbances.push(Disturbance {
                hindrance: Hindrance::Undone,
                is_early: false,
                after: 2000,
                lasts: 3000,
            });
        }
        let prepared = if scenario.text.contains("power_off") {
            &failovers::with_stopped_leader(scenario, &mut case)
        } else {
            job.prepared
        };
        (self.change)(&mut case, self.titles.iter().filter(|title| **title == scenario.title).count());
        self.titles.push(scenario.title.clone());
        let events = record_of(&case, prepared);
        fs::create_dir_all(directory).unwrap();
        let lines: Vec<_> = events.iter().map(|event| serde_json::to_string(event).unwrap()).collect();
        fs::write(directory.join(EVENTS_FILE), lines.join("\n") + "\n").unwrap();
        self.ended.fetch_add(1, Ordering::Relaxed);
        Ok(RunResult::of(job.id, prepared.scenario(), &events))
    }
}

impl MapPool for Simulated<'_> {
    fn layout(&self) -> Result<Layout, Failure> {
        Ok(Layout::of(&self.inventory, &Roles::led_by(Some("n1")), &BTreeMap::new()))
    }

    fn connections(&self) -> Result<Vec<Connection>, Failure> {
        Ok(Vec::new())
    }

    fn survey(&mut self, _: Surveyed, _: &mut dyn FnMut(&str)) -> Result<Survey, Failure> {
        Ok(Survey {
            machines: self.layout()?,
            seen_tags: BTreeMap::new(),
            leader_is: LeaderIs::Leader,
            flows: Vec::new(),
            has_seen_a_failover: true,
        })
    }
}

struct Unheard;

impl MapListener for Unheard {
    fn notice(&mut self, _: MapNotice<'_>) {}
}

/// Maps the links of a system, and is interrupted in the run after `most_runs`.
fn map_into(
    directory: &Path,
    system: System,
    most_runs: usize,
    change: &(dyn Fn(&mut Case, usize) + Sync),
) -> MapResult {
    map_tiers(directory, system, &[Tier::Links], None, most_runs, change)
}

fn map_tiers(
    directory: &Path,
    system: System,
    tiers: &[Tier],
    leader_loss: Option<map::LeaderLoss>,
    most_runs: usize,
    change: &(dyn Fn(&mut Case, usize) + Sync),
) -> MapResult {
    map_inventory(directory, (system, case(system).inventory()), tiers, leader_loss, most_runs, change)
}

fn map_inventory(
    directory: &Path,
    (system, inventory): (System, Inventory),
    tiers: &[Tier],
    leader_loss: Option<map::LeaderLoss>,
    most_runs: usize,
    change: &(dyn Fn(&mut Case, usize) + Sync),
) -> MapResult {
    let ended = &AtomicUsize::new(0);
    let times = RunTimes::of(&inventory, None);
    let settings = MapSettings {
        cluster: MapSettings::checksum(&inventory),
        for_s: None,
        tiers: tiers.to_vec(),
        labs: 1,
        times,
        leader_loss,
    };
    let mut pool = Simulated { system, inventory, change, titles: Vec::new(), ended };
    let stop = || ended.load(Ordering::Relaxed) > most_runs;
    map::run(&settings, directory, &mut [&mut pool], &stop, &mut Unheard).unwrap()
}

fn map_of(system: System, change: &(dyn Fn(&mut Case, usize) + Sync)) -> MapResult {
    map_into(tempfile::tempdir().unwrap().path(), system, usize::MAX, change)
}

/// Returns each cut of links with its harm and the number of its runs.
fn cells(result: &MapResult) -> Vec<(&str, Option<&[CutHarm]>, usize)> {
    result.cuts_of(Tier::Links).map(|cut| (cut.title.as_str(), cut.harm.as_deref(), cut.runs.len())).collect()
}

#[test]
fn harm_and_failovers_are_repeated_and_an_invalid_run_is_not_survived() {
    let result = map_of(System::Quorum, &|_, _| {});
    let expected = [
        (LEADER_ALONE, Some(&[][..]), 2),
        ("follower ✂ all others", Some(&[]), 1),
        ("leader ✂ follower", Some(&[CutHarm::new(Harm::PartialOutage)]), 2),
        (INVALID, None, 3),
    ];
    assert_eq!(cells(&result), expected);
    assert!(result.cuts[0].worst_run().unwrap().1.has_failover);
    assert_eq!(
        result.cuts.iter().filter(|cut| cut.is_smallest).map(|cut| &cut.title).collect::<Vec<_>>(),
        ["leader ✂ follower"]
    );
    assert!(result.complete.contains(&Tier::Links) && !result.complete.contains(&Tier::All));
    assert!(result.cuts_of(Tier::All).all(|cut| cut.harm.is_none()));
}

#[test]
fn each_behaviour_of_a_leader_has_its_harm() {
    let [lost_writes, no_recovery, split_brain, long_outage] =
        [Harm::WrongData, Harm::NoRecovery, Harm::SplitBrain, Harm::Outage].map(CutHarm::new);
    let usual = Behaviour { demotion: 100, ..Behaviour::default() };
    for (behaviour, harm) in [
        (Behaviour { demotion: 9000, ..usual }, &[lost_writes, split_brain][..]),
        (Behaviour { fails_over: false, demotion: 3_600_000, ..usual }, &[CutHarm::OUTAGE_UNTIL_HEALED]),
        (Behaviour { detection: 12_500, ..usual }, &[lost_writes, long_outage]),
        (Behaviour { stays_broken: true, ..usual }, &[lost_writes, no_recovery]),
    ] {
        let result = map_of(System::Commands, &|case, _| case.behaviour = behaviour.clone());
        let seen = result.cuts[0].harms();
        // A client beside the isolated leader may lose a write, too.
        let others =
            |harms: &[CutHarm]| harms.iter().copied().filter(|it| *it != lost_writes).collect::<Vec<_>>();
        assert_eq!(others(seen), others(harm), "{behaviour:?}: {:?}", result.cuts[0].runs[0].doubt());
        assert!(!harm.contains(&split_brain) || seen.contains(&lost_writes));
    }
}

#[test]
fn outages_that_are_short_enough_one_by_one_add_up() {
    let behaviour = Behaviour { demotion: 100, detection: 9000, hiccup: 9000, ..Behaviour::default() };
    let result = map_of(System::Quorum, &|case, _| case.behaviour = behaviour.clone());
    let (run, outcome) = result.cuts[0].worst_run().unwrap();
    assert_eq!(
        (&outcome.harm[..], outcome.figures.outage.accepted),
        (&[CutHarm::new(Harm::Outage)][..], Accepted::Yes)
    );
    assert!(run.scenario.as_ref().unwrap().contains("total_outage = \"15s\""));
}

#[test]
fn a_cut_keeps_its_harm_if_the_second_run_has_none() {
    let result = map_of(System::Quorum, &|case, earlier| case.behaviour.stays_broken = earlier == 0);
    let cut = &result.cuts[0];
    assert!(
        cut.runs_differ && cut.harms().contains(&CutHarm::new(Harm::NoRecovery)) && cut.is_a_find(),
        "{cut:?}"
    );
}

#[test]
fn a_lucky_failover_is_not_taken_for_survival() {
    let result = map_of(System::Quorum, &|case, earlier| case.behaviour.stays_broken = earlier == 1);
    assert!(result.cuts[0].runs_differ && result.cuts[0].is_a_find(), "{:?}", cells(&result));
}

#[test]
fn a_map_that_goes_on_with_longer_cuts_keeps_only_its_harm() {
    let folder = tempfile::tempdir().unwrap();
    map_into(folder.path(), System::Quorum, usize::MAX, &|_, _| {});
    let mut entries = map::read_journal(folder.path()).unwrap();
    let MapJournalEntry::Begun { at, mut settings, revision } = entries[0].clone() else {
        panic!("{entries:?}")
    };
    settings.times.hold_s += 60;
    entries.push(MapJournalEntry::Begun { at, settings, revision });
    let result = MapResult::of("longer", &entries);
    let harms: Vec<_> = cells(&result).into_iter().map(|(_, harm, _)| harm).collect();
    assert_eq!(harms, [None, None, Some(&[CutHarm::new(Harm::PartialOutage)][..]), None]);
    assert!(!result.complete.contains(&Tier::Links));
}

#[test]
fn a_place_that_was_stranded_only_shortly_needs_four_runs() {
    let folder = tempfile::tempdir().unwrap();
    let stranded = map_into(folder.path(), System::Quorum, usize::MAX, &|_, _| {}).cuts.remove(2);
    let mut close_call = stranded.runs[0].clone();
    close_call.outcome.as_mut().unwrap().harm.clear();
    let mut entries = map::read_journal(folder.path()).unwrap();
    entries.retain(|entry| !matches!(entry, MapJournalEntry::Tried(trial) if trial.shape == stranded.shape));
    for runs in 1..=4 {
        entries.push(MapJournalEntry::Tried(Box::new(close_call.clone())));
        assert_eq!(MapResult::of("map", &entries).complete.contains(&Tier::Links), runs == 4);
    }
}

#[test]
fn a_leader_that_goes_on_alone_needs_eight_runs() {
    let folder = tempfile::tempdir().unwrap();
    let cuts = map_into(folder.path(), System::Quorum, usize::MAX, &|_, _| {}).cuts;
    let mut calm = cuts[1].runs[0].clone();
    calm.shape = cuts[0].shape.clone();
    let mut entries = map::read_journal(folder.path()).unwrap();
    entries.retain(|entry| !matches!(entry, MapJournalEntry::Tried(trial) if trial.shape == calm.shape));
    for runs in 1..=8 {
        entries.push(MapJournalEntry::Tried(Box::new(calm.clone())));
        assert_eq!(MapResult::of("map", &entries).complete.contains(&Tier::Links), runs == 8);
    }
}

#[test]
fn a_run_with_a_gap_is_made_again() {
    let gap =
        || Disturbance { hindrance: Hindrance::Slow("app"), is_early: false, after: 1000, lasts: 15_000 };
    let result = map_of(System::Quorum, &|case, earlier| {
        if earlier == 0 {
            case.disturbances = vec![gap()];
        }
    });
    let runs = &result.cuts[1].runs;
    assert_eq!(runs.iter().map(|run| run.decided().is_some()).collect::<Vec<_>>(), [false, true], "{runs:?}");
    assert!(result.cuts[1].is_survived());
}

#[test]
fn an_interrupted_map_goes_on_where_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let first = map_into(folder.path(), System::Quorum, 2, &|_, _| {});
    assert_eq!(
        cells(&first).iter().map(|(_, harm, runs)| (harm.is_some(), *runs)).collect::<Vec<_>>(),
        [(true, 1), (false, 0), (true, 1), (false, 0)]
    );
    assert!(!first.complete.contains(&Tier::Links));
    let whole = map_into(folder.path(), System::Quorum, usize::MAX, &|_, _| {});
    assert_eq!(cells(&whole), cells(&map_of(System::Quorum, &|_, _| {})));
    // The interrupted run keeps its directory.
    assert_eq!(whole.cuts[3].runs[0].directory, "0004");
    let mut other = case(System::Quorum).inventory();
    assert!(map::check(&other, true, folder.path()).is_ok());
    other.nodes.pop();
    assert!(map::check(&other, true, folder.path()).unwrap_err().to_string().contains("another cluster"));
}
