//! The tier `failovers`. The simulated cluster always chooses n2 if it can.

use netsplit_base::consequence::Consequence;
use netsplit_spec::accept::TimeLimit;

use super::*;
use netsplit_run::{
    map::{LeaderLoss, NextFailover},
    migration::{of_stored_map, revision_of_map},
};
use netsplit_scenario::{PreparedScenario, Scenario};

const BETWEEN_FOLLOWERS: &str = "follower ✂ other follower";
const FOLLOWER_ALONE: &str = "follower ✂ all others";
const ONE_LINK: &str = "leader ✂ follower";

/// Returns a scenario that the simulator can run, and gives the case its faults. Only an isolated follower notices its cut.
pub(super) fn with_stopped_leader(scenario: &Scenario, case: &mut Case) -> PreparedScenario {
    let is_on_first =
        scenario.text.contains("node = \"@leader\"\ndirection = \"in\"\npeers = [\"@replica:1\"]");
    let node = if is_on_first { 1 } else { 2 };
    case.script.faults = match scenario.title.split(';').next().unwrap() {
        "no cut" => vec![Fault::Stop { node: 0 }],
        FOLLOWER_ALONE => vec![Fault::Cut { node, lease: None }, Fault::Stop { node: 0 }],
        _ => vec![Fault::Quiet { node, hit_after: 1 }, Fault::Stop { node: 0 }],
    };
    let text = scenario.text.replace("power_off = true", "stop = 'db'");
    PreparedScenario::new(Scenario::parse("s", "s", &text).unwrap(), Path::new("")).unwrap()
}

/// `under_cut` changes the cluster while a cut that no one notices is in force.
fn failovers(directory: &Path, tiers: &[Tier], usual: &Behaviour, under_cut: &Behaviour) -> MapResult {
    let change = |case: &mut Case, _| {
        case.disturbances.clear();
        case.behaviour = match case.script.faults[..] {
            [Fault::Quiet { .. }, _] => under_cut.clone(),
            [.., Fault::Stop { .. }] => usual.clone(),
            _ => Behaviour { demotion: 0, ..Behaviour::default() },
        };
    };
    map_tiers(directory, System::Commands, tiers, Some(LeaderLoss::PowerOff), usize::MAX, &change)
}

fn compare(usual: &Behaviour, under_cut: &Behaviour) -> MapResult {
    failovers(tempfile::tempdir().unwrap().path(), &[Tier::Failovers], usual, under_cut)
}

fn next<'r>(result: &'r MapResult, title: &str) -> &'r NextFailover {
    let cut = result.cuts.iter().find(|cut| cut.title == title).unwrap();
    assert!(cut.is_survived() && !cut.is_a_find(), "{cut:#?}");
    cut.next_failover.as_ref().unwrap_or_else(|| panic!("{:#?}", result.failovers_without_cut))
}

#[test]
fn a_cut_that_prevents_the_failover_is_latent_and_hidden() {
    let result = compare(&Behaviour::default(), &Behaviour { fails_over: false, ..Behaviour::default() });
    let found = next(&result, BETWEEN_FOLLOWERS);
    assert_eq!(
        (found.harm.as_deref(), found.is_hidden, found.runs.len()),
        (Some(&[CutHarm::OUTAGE_UNTIL_HEALED][..]), true, 2),
        "{found:#?}"
    );
    assert_eq!((&*result.cuts[0].title, &result.cuts[0].next_failover), (LEADER_ALONE, &None));
    assert!(result.findings().contains(&map::MapFinding::HarmAtTheNextFailover));
    assert!(result.has_all_results(Tier::Failovers) && !result.has_all_results(Tier::All));
    assert!(
        found.runs[0].directory < result.cuts[1].runs[0].directory,
        "single links and their failovers come first"
    );
}

#[test]
fn a_cut_is_repeated_until_its_standby_and_another_one_have_won() {
    let result = compare(&Behaviour::default(), &Behaviour::default());
    for (title, runs, never_led) in [(BETWEEN_FOLLOWERS, 1, 0), (ONE_LINK, 2, 0), (FOLLOWER_ALONE, 4, 1)] {
        let found = next(&result, title);
        assert_eq!(
            (&found.harm, found.runs.len(), found.never_led.len()),
            (&Some(Vec::new()), runs, never_led),
            "{found:#?}"
        );
    }
}

#[test]
fn only_harm_beyond_the_usual_failover_counts() {
    let lag = |lag| Behaviour { lag, ..Behaviour::default() };
    let slow = Behaviour { detection: 16_000, ..Behaviour::default() };
    let broken = Behaviour { stays_broken: true, ..Behaviour::default() };
    for (usual, under_cut, harm) in [
        (lag(0), lag(600), &[][..]),
        (lag(0), lag(1900), &[CutHarm::new(Harm::WrongData)]),
        (lag(1500), lag(1900), &[]),
        (slow.clone(), slow, &[]),
        (lag(0), broken.clone(), &[CutHarm::new(Harm::NoRecovery)]),
        (broken.clone(), broken, &[]),
    ] {
        let result = compare(&usual, &under_cut);
        let found = next(&result, BETWEEN_FOLLOWERS);
        assert_eq!(found.harm.as_deref(), Some(harm), "{usual:?} {under_cut:?}: {:#?}", found.runs[0]);
    }
}

#[test]
fn a_failover_that_breaks_a_written_limit_is_harm_without_a_cut() {
    for (most_s, is_broken) in [(3, true), (600, false)] {
        let mut inventory = case(System::Commands).inventory();
        inventory.accept.outage = Some(TimeLimit::AtMost(Duration::from_secs(most_s)));
        let (folder, loss) = (tempfile::tempdir().unwrap(), Some(LeaderLoss::PowerOff));
        let undisturbed = |case: &mut Case, _| case.disturbances.clear();
        let cluster = (System::Commands, inventory);
        let result =
            map_inventory(folder.path(), cluster, &[Tier::Failovers], loss, usize::MAX, &undisturbed);
        assert_eq!(result.limits_broken_by_failovers().contains("outage"), is_broken, "{result:#?}");
        assert_eq!(result.findings().contains(&map::MapFinding::FailoverBreaksALimit), is_broken);
    }
}

#[test]
fn a_cluster_that_never_fails_over_gets_no_result() {
    let stuck = Behaviour { fails_over: false, ..Behaviour::default() };
    let result = compare(&stuck, &stuck);
    assert!(result.cuts.iter().all(|cut| cut.next_failover.is_none()));
    assert!(result.failovers_without_cut.len() == 2 && !result.complete.contains(&Tier::Failovers));
    assert!(result.findings().contains(&map::MapFinding::NoFailover));
}

#[test]
fn a_map_is_good_only_when_each_cut_that_it_was_asked_for_has_a_result() {
    let (folder, usual) = (tempfile::tempdir().unwrap(), Behaviour::default());
    let whole = failovers(folder.path(), &[Tier::Failovers], &usual, &usual);
    assert_eq!(whole.consequence(), Consequence::Note, "{:?}", whole.findings());

    let mut entries = map::read_journal(folder.path()).unwrap();
    for entry in &mut entries {
        if let MapJournalEntry::Tried(trial) = entry
            && trial.shape == whole.cuts[0].shape
        {
            (trial.outcome, trial.error) = (None, Some("the run is invalid".to_owned()));
        }
    }
    let result = MapResult::of("m", &entries);
    let revision = revision_of_map(folder.path(), &entries);
    assert_eq!([result.consequence(), of_stored_map(&result, revision)], [Consequence::Unknown; 2]);
    assert_eq!(of_stored_map(&result, 0), Consequence::Note, "an older map keeps its exit code");
}

#[test]
fn a_stored_map_goes_on_with_its_own_tiers() {
    for own in [&[][..], &[Tier::Links]] {
        let (folder, usual) = (tempfile::tempdir().unwrap(), Behaviour::default());
        map_tiers(folder.path(), System::Commands, own, None, 1, &|_, _| {});
        assert_eq!(failovers(folder.path(), &[], &usual, &usual).failovers_without_cut, []);
    }
}

#[test]
fn harm_that_an_old_leader_also_does_by_chance_is_taken_back() {
    let (folder, usual) = (tempfile::tempdir().unwrap(), Behaviour::default());
    let calm = failovers(folder.path(), &[Tier::Failovers], &usual, &usual);
    let late = |trial: &map::MapTrial, seconds| {
        let mut trial = trial.clone();
        let outcome = trial.outcome.as_mut().unwrap();
        (outcome.harm, outcome.after_healing) =
            (vec![CutHarm::new(Harm::SplitBrain)], vec![CutHarm::new(Harm::SplitBrain)]);
        outcome.figures.split_brain.value = Some(seconds);
        MapJournalEntry::Tried(Box::new(trial))
    };
    let mut entries = map::read_journal(folder.path()).unwrap();
    entries.extend(vec![late(&next(&calm, BETWEEN_FOLLOWERS).runs[0], 5.0); 2]);
    let found = MapResult::of("m", &entries);
    assert_eq!(next(&found, BETWEEN_FOLLOWERS).harm, Some(vec![CutHarm::new(Harm::SplitBrain)]));
    assert!(
        found.tiers.iter().any(|tier| tier.tier == Tier::Failovers && tier.left_s > 0),
        "it wants more runs without a cut"
    );
    entries.push(late(&calm.failovers_without_cut[0], 0.5));
    assert_eq!(
        next(&MapResult::of("m", &entries), BETWEEN_FOLLOWERS).harm,
        Some(vec![CutHarm::new(Harm::SplitBrain)])
    );
    entries.push(late(&calm.failovers_without_cut[0], 4.0));
    assert_ne!(
        next(&MapResult::of("m", &entries), BETWEEN_FOLLOWERS).harm,
        Some(vec![CutHarm::new(Harm::SplitBrain)])
    );
}
