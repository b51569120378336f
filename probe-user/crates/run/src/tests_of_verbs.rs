//! All verbs agree on a run.

use crate::policy_run::RunTimes;
use crate::{
    against::{Side, changes},
    hunt::TrialOutcome,
    made_up::system,
    map::MapOutcome,
};
use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, Figure, FigureKind, Harm};
use netsplit_protocol::events::{CutLinks, Event, Hosts, LeftBehind, NeededPath, PathUse, Source};
use netsplit_scenario::Scenario;
use netsplit_spec::{
    accept::{CountLimit, TimeLimit},
    cluster::Inventory,
    policy::Action,
};
use netsplit_stories::{NODES, Story};

fn events() -> Vec<Event> {
    let story = Story::healthy().writing(-8.0, 30.0).applied(0.0, "pg1").hit(1.0, "pg1", 0.1, 9);
    story.reverted(20.0, "pg1").rows(30.5, &[]).over(31.0, 1, None).events
}

fn calm() -> RunResult {
    let scenario = Scenario::parse("s", "s", "title = 't'\nexpect = []\nstep = [{ wait = '1s' }]").unwrap();
    RunResult::of("run", &scenario, &events())
}

/// Returns a calm run with one other figure. Its verdict stays, so a verb has to read the assessment.
fn with(kind: FigureKind, value: Option<f64>, limit: Option<f64>) -> RunResult {
    let key = serde_json::to_value(kind).unwrap()["kind"].as_str().unwrap().replace('-', "_");
    let mut run = serde_json::to_value(calm()).unwrap();
    run["figures"][key] =
        serde_json::to_value(Figure { value, ..Figure::unknown("a test") }.judge(limit)).unwrap();
    serde_json::from_value(run).unwrap()
}

fn hunted(run: &RunResult) -> Result<TrialOutcome, String> {
    TrialOutcome::of(run.clone(), &events(), &system::cluster())
}

fn mapped(run: &RunResult, cluster: &Inventory) -> MapOutcome {
    MapOutcome::of(run.clone(), cluster, RunTimes::of(cluster, None), None)
}

#[track_caller]
fn assert_all_verbs_say(expected: Accepted, run: &RunResult) {
    let hunt = match hunted(run) {
        Ok(TrialOutcome { harm: None, .. }) => Accepted::Yes,
        Ok(_) => Accepted::No,
        Err(_) => Accepted::Unknown,
    };
    let map = match mapped(run, &system::cluster()) {
        MapOutcome { doubt: Some(_), .. } => Accepted::Unknown,
        MapOutcome { is_accepted: false, harm, .. } if !harm.is_empty() => Accepted::No,
        _ => Accepted::Yes,
    };
    let [new, old] = [run.clone(), calm()].map(|run| Side::of_result(run, &events()));
    let is_worse = changes(&new, &old).unwrap().worse;
    assert_eq!((hunt, map, is_worse), (expected, expected, expected != Accepted::Yes), "{:?}", run.figures);
    assert!(!run.is_valid() || run.assessment().accepted() == expected);
}

#[test]
fn each_limit_that_is_broken_or_unknown_is_so_for_each_verb() {
    assert_all_verbs_say(Accepted::Yes, &calm());
    for &kind in FigureKind::ALL {
        let Some(limit) = kind.row().limit else { continue };
        let broken = with(kind, Some(50.0), Some(1.0));
        assert_all_verbs_say(Accepted::No, &broken);
        assert_all_verbs_say(Accepted::Unknown, &with(kind, None, Some(1.0)));
        let story = hunted(&broken).unwrap().harm.unwrap().story;
        assert!(FigureKind::MAIN.contains(&kind) || story.contains(limit.key), "{story}");
    }
    for holds in [Accepted::No, Accepted::Unknown] {
        let mut run = calm();
        (run.grounds.recovery.holds, run.grounds.recovery_limit_s) = (holds, Some(9.0));
        assert_all_verbs_say(holds, &run);
    }
    let left_behind = vec![LeftBehind::in_maintenance("it is paused".to_owned(), "main")];
    assert_all_verbs_say(Accepted::No, &RunResult { left_behind, ..calm() });
}

#[test]
fn a_run_without_a_verdict_shows_only_damage() {
    for verdict in [RunVerdict::Invalid, RunVerdict::Error] {
        assert_all_verbs_say(Accepted::Unknown, &RunResult { verdict, ..calm() });
        let broken = |kind| RunResult { verdict, ..with(kind, Some(50.0), Some(1.0)) };
        assert_all_verbs_say(Accepted::Unknown, &broken(FigureKind::Outage));
        assert_all_verbs_say(Accepted::No, &broken(FigureKind::StoredTwice));
        assert_eq!(hunted(&broken(FigureKind::TwoHolders)).unwrap().harm.unwrap().kind, Harm::SplitBrain);
    }
}

#[test]
fn the_inventory_overrides_the_defaults_of_a_map() {
    let mut cluster = system::cluster();
    for kind in [FigureKind::Outages, FigureKind::TotalOutage] {
        assert!(!mapped(&with(kind, Some(50.0), None), &cluster).is_accepted);
    }
    cluster.accept.outages = Some(CountLimit::AtMost(60));
    cluster.accept.total_outage = Some(TimeLimit::Any);
    for run in
        [with(FigureKind::Outages, Some(50.0), Some(60.0)), with(FigureKind::TotalOutage, Some(50.0), None)]
    {
        let outcome = mapped(&run, &cluster);
        assert!(outcome.harm.is_empty() && outcome.is_decided());
    }
    let accepted = mapped(&with(FigureKind::LostWrites, Some(2.0), Some(3.0)), &cluster);
    assert!(accepted.is_accepted && !accepted.harm.is_empty());
}

#[test]
fn a_map_has_the_setting_of_what_began_an_outage_beside_the_closed_port() {
    let demoting = "demoting self because DCS is not accessible and I was a leader";
    let stopped = Story::healthy().writing(-8.0, 0.1).applied(0.0, "pg1").write(2.2, 2.0, "unknown");
    let story = stopped.log(2.5, "pg1", "INFO", demoting).leader(20.0, None).write(60.0, 2.0, "failed");
    let closed = |node| NeededPath {
        closed_by: Some(Action::Drop),
        ..NeededPath::new(node, "dcs", 2379, PathUse::Store)
    };
    let cut =
        CutLinks { cut: "lasting".to_owned(), links: Vec::new(), paths: Some(NODES.map(closed).into()) };
    let story = story.tell(-10.0, "", Source::Scenario, Hosts::default()).tell(-5.0, "", Source::Cut, cut);
    let scenario = "title = 't'\nexpect = []\naccept = { outage = '29s' }\nstep = [{ wait = '1s' }]";
    let mut result = RunResult::of("s", &Scenario::parse("s", "s", scenario).unwrap(), &story.events);
    // The story has no proof of its cut, and no end.
    result.verdict = RunVerdict::NotAcceptable;
    let outcome = mapped(&result, &system::cluster());
    let settings: Vec<_> = outcome.advice.iter().map(|advice| advice.setting.as_str()).collect();
    assert_eq!(settings, ["failsafe_mode=true", "open port 2379"]);
}
