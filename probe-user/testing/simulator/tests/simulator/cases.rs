//! Runs in which a judge without its four grounds says something false.

use netsplit_check::verdict::RunVerdict;
use netsplit_history::{OutageEnd, TransitionKind};
use netsplit_scenario::ExpectationVerdict;
use netsplit_simulator::{
    Behaviour, Case, Disturbance, Ending, Expect, Fault, Hindrance, Limits, OBSERVER, Place, Recovery, Run,
    Script, Stall, System, simulate,
};
use netsplit_spec::clients::APP;

/// Returns a case that isolates a node for twelve seconds.
fn cut(system: System, node: usize, expectations: &[Expect]) -> Case {
    let script = Script {
        prelude: 0,
        faults: vec![Fault::Cut { node, lease: None }],
        until: None,
        hold: 12,
        ending: Ending::UndoAndAwait("healthy"),
        expectations: expectations.to_vec(),
        limits: Limits::default(),
    };
    Case {
        system,
        behaviour: Behaviour::default(),
        script,
        disturbances: Vec::new(),
        observer: Place::Apart,
        shard: None,
    }
}

fn under_the_fault(hindrance: Hindrance, after: u64, lasts: u64) -> Vec<Disturbance> {
    vec![Disturbance { hindrance, is_early: false, after, lasts }]
}

/// Simulates a case, and checks that no statement contradicts the truth.
#[track_caller]
fn truthful(case: Case) -> Run {
    let run = simulate(case);
    assert!(run.contradictions.is_empty(), "{run}");
    run
}

#[track_caller]
fn assert_outage(run: &Run, seconds: f64) {
    let outage = &run.result.figures.outage;
    assert!(!outage.at_least && outage.value.is_some_and(|it| (it - seconds).abs() < 0.5), "{run}");
}

#[test]
fn a_plain_failover_passes_with_its_outage() {
    for system in [System::Patroni, System::Commands, System::Quorum] {
        let run = truthful(cut(system, 0, &[Expect::NewLeader(8), Expect::NeverTwoWritable]));
        assert_eq!(run.result.verdict, RunVerdict::Pass, "{run}");
        assert_outage(&run, 5.0);
    }
}

#[test]
fn a_cut_that_goes_with_its_agent_makes_the_run_invalid() {
    let mut case = cut(System::Patroni, 0, &[Expect::NothingLost { all: false }]);
    case.behaviour.lag = 1000;
    assert!(simulate(case.clone()).truth.lost_by(|client| client == APP) > 0);
    case.disturbances =
        under_the_fault(Hindrance::Lost { host: 0, ends_cut: true, ends_clients: false }, 3000, 3000);
    assert_eq!(truthful(case).result.verdict, RunVerdict::Invalid);
}

#[test]
fn no_fault_begins_before_the_standbys_have_the_table() {
    let mut case = cut(System::Patroni, 0, &[]);
    case.behaviour.backlog = 6000;
    assert_outage(&truthful(case.clone()), 5.0);
    case.behaviour.backlog = 3_600_000;
    assert_eq!(truthful(case).result.verdict, RunVerdict::Error);
}

#[test]
fn a_client_that_is_slow_before_the_cut_adds_nothing_to_the_outage() {
    let mut case = cut(System::Commands, 0, &[Expect::WritesStopAtMost(8)]);
    case.script.prelude = 7;
    case.disturbances = vec![Disturbance {
        hindrance: Hindrance::SlowUnmarked(APP),
        is_early: true,
        after: 100,
        lasts: 8000,
    }];
    assert_eq!(truthful(case).result.verdict, RunVerdict::Pass);
}

#[test]
fn writes_that_were_not_watched_did_not_go_on() {
    let mut case = cut(System::Patroni, 0, &[Expect::WritesContinue { all: false }]);
    let lost = Hindrance::Lost { host: OBSERVER, ends_cut: false, ends_clients: false };
    case.disturbances = under_the_fault(lost, 100, 10_000);
    assert_eq!(truthful(case).result.expectations[0].verdict, ExpectationVerdict::Error);
}

#[test]
fn a_stalled_machine_is_no_outage() {
    let mut case = cut(System::Patroni, 1, &[Expect::WritesContinue { all: false }]);
    case.disturbances = under_the_fault(Hindrance::Stall(OBSERVER), 2000, 6000);
    assert_eq!(truthful(case).result.expectations[0].verdict, ExpectationVerdict::Error);
}

#[test]
fn an_old_primary_that_never_streams_again_is_not_acceptable() {
    let mut case = cut(System::Patroni, 0, &[Expect::NewLeader(8)]);
    case.behaviour.stays_broken = true;
    let run = truthful(case.clone());
    assert_eq!(
        (run.result.verdict, run.result.metrics.course.member_back_s),
        (RunVerdict::NotAcceptable, None)
    );
    case.script.limits.recovery = Recovery::Any;
    assert_eq!(truthful(case).result.verdict, RunVerdict::Pass);
}

#[test]
fn a_member_that_cannot_write_is_one_of_all_clients() {
    let run = truthful(cut(System::Quorum, 1, &[Expect::WritesContinue { all: true }]));
    assert_eq!(run.result.verdict, RunVerdict::Fail);
}

#[test]
fn a_write_in_flight_at_the_end_is_no_outage() {
    let mut case = cut(System::Patroni, 1, &[]);
    case.behaviour.write_in_flight = true;
    let outage = truthful(case).result.figures.outage;
    assert!(!outage.at_least && outage.value.is_some_and(|it| it < 1.0), "{outage:?}");
}

#[test]
fn a_silent_client_is_no_broken_cluster() {
    let mut case = cut(System::Patroni, 1, &[]);
    case.script.limits.recovery = Recovery::Within(8);
    case.disturbances = under_the_fault(Hindrance::Silent(APP), 10_000, 30_000);
    assert_eq!(truthful(case).result.verdict, RunVerdict::Unknown);
}

#[test]
fn a_gap_after_the_recovery_does_not_make_it_late() {
    let mut case = cut(System::Patroni, 1, &[]);
    case.script.limits.recovery = Recovery::Within(3);
    case.disturbances = under_the_fault(Hindrance::Stall(0), 15_500, 8000);
    assert_ne!(truthful(case).result.verdict, RunVerdict::NotAcceptable);
}

#[test]
fn a_change_that_was_seen_late_has_no_time() {
    let mut case = cut(System::Patroni, 0, &[]);
    case.disturbances = under_the_fault(Hindrance::StoreUnseen, 1000, 9000);
    assert_eq!(truthful(case.clone()).result.metrics.course.new_leader_s, None);
    case.disturbances = under_the_fault(Hindrance::Stall(OBSERVER), 3500, 6000);
    assert_eq!(truthful(case).result.metrics.course.writes_back_s, None);
}

#[test]
fn a_leader_that_is_started_again_is_back_when_it_takes_writes() {
    let mut case = cut(System::Patroni, 0, &[]);
    case.script.faults = vec![Fault::Stop { node: 0 }];
    (case.behaviour.fails_over, case.behaviour.rejoin) = (false, 4000);
    let back = truthful(case).result.metrics.course.member_back_after_revert_s;
    assert!(back.is_some_and(|back| (back - 4.0).abs() < 0.5), "{back:?}");
}

#[test]
fn a_leader_that_was_not_seen_has_lost_the_lead_at_an_unknown_time() {
    let mut case = cut(System::Commands, 0, &[]);
    case.disturbances = under_the_fault(Hindrance::Stall(0), 1000, 9000);
    assert_eq!(truthful(case).result.metrics.course.leader_lost_s, None);
}

#[test]
fn a_split_brain_does_not_end_because_a_machine_stalls() {
    let mut case = cut(System::Commands, 0, &[]);
    case.behaviour.demotion = 11_000;
    case.disturbances = under_the_fault(Hindrance::Stall(0), 7000, 4500);
    let run = truthful(case);
    let end = run.result.transitions.iter().find(|it| it.what == TransitionKind::TwoPrimariesEnd);
    assert!(end.is_some_and(|end| end.at_s > 11.0 && end.earliest_s.is_some()), "{end:?}");
}

#[track_caller]
fn assert_verdict(case: &Case, verdict: RunVerdict, words: &str) {
    let run = truthful(case.clone());
    assert!(
        run.result.verdict == verdict && run.result.reason.as_deref().unwrap_or("").contains(words),
        "{run}"
    );
}

#[test]
fn a_fault_that_someone_else_ends_makes_the_run_invalid() {
    let mut case = cut(System::Patroni, 1, &[]);
    case.disturbances = under_the_fault(Hindrance::Undone, 3000, 1000);
    for (fault, because) in [
        (Fault::Cut { node: 1, lease: Some(12) }, "another command has ended it"),
        (Fault::Stop { node: 1 }, "something else has started it"),
    ] {
        case.script.faults = vec![fault];
        assert_verdict(&case, RunVerdict::Invalid, &format!("3.0 s of 12.0 s, because {because}"));
    }
}

#[test]
fn a_fault_that_ends_late_keeps_only_a_verdict_that_does_not_depend_on_that() {
    for (fault, outage, verdict, words) in [
        (
            Fault::Cut { node: 0, lease: None },
            18,
            RunVerdict::Invalid,
            "instead of 12.0 s, because netsplit stalled",
        ),
        (Fault::Stop { node: 0 }, 18, RunVerdict::Invalid, "instead of 12.0 s, because netsplit stalled"),
        (Fault::Cut { node: 0, lease: None }, 8, RunVerdict::NotAcceptable, "the limit of 8.0 s"),
        (Fault::Cut { node: 1, lease: None }, 8, RunVerdict::Pass, ""),
    ] {
        let mut case = cut(System::Patroni, 0, &[Expect::LeaderUnchanged]);
        (case.script.faults, case.script.limits.outage, case.behaviour.fails_over) =
            (vec![fault], Some(outage), false);
        case.disturbances = under_the_fault(Hindrance::Suspended, 5000, 20_000);
        assert_verdict(&case, verdict, words);
    }
}

#[test]
fn the_clean_up_earns_no_pass() {
    let mut case = cut(System::Patroni, 0, &[]);
    (case.script.faults, case.script.ending, case.behaviour.fails_over) =
        (vec![Fault::Stop { node: 0 }], Ending::Open, false);
    for (outage, verdict, words) in [
        (None, RunVerdict::Pass, ""),
        (Some(8), RunVerdict::NotAcceptable, "did not end the outage within the limit of 8.0 s"),
        (Some(60), RunVerdict::Unknown, r#"add the last step `{ until = "writing", within = "60s" }`"#),
    ] {
        case.script.limits.outage = outage;
        assert_verdict(&case, verdict, words);
    }
    case.script.ending = Ending::Undo;
    let result = truthful(case).result;
    assert_eq!(
        (result.verdict, result.outage_ended_after.as_deref()),
        (RunVerdict::Pass, Some("start Patroni on n1"))
    );
}

#[test]
fn a_source_behind_the_cut_speaks_only_for_its_side() {
    let mut case = cut(System::Patroni, 0, &[Expect::NewLeader(8)]);
    (case.observer, case.script.limits.outage) = (Place::Chosen, Some(8));
    assert_verdict(&case, RunVerdict::Pass, "");
    case.observer = Place::OnLeader;
    assert_verdict(&case, RunVerdict::Error, "e0 could not be judged");
    case.script.expectations.clear();
    assert_verdict(&case, RunVerdict::Unknown, "the clients ran on n1, behind the cut");
}

#[test]
fn a_run_waits_for_the_expectations_of_each_shard() {
    let mut case = cut(System::Commands, 0, &[Expect::WritesStopAtMost(20)]);
    (case.script.ending, case.shard) =
        (Ending::Open, Some(Behaviour { fails_over: false, ..Behaviour::default() }));
    assert_verdict(&case, RunVerdict::Fail, "e0");
}

#[test]
fn a_follower_without_its_leader_is_stranded_and_an_isolated_one_is_not() {
    let mut case = cut(System::Quorum, 1, &[]);
    let isolated = truthful(case.clone()).result.figures;
    assert_eq!(isolated.stranded.unwrap().value, Some(0.0));
    assert!(
        isolated.places.iter().any(|place| place.name == "n2" && place.cut_off > 11.0),
        "{:?}",
        isolated.places
    );
    case.script.faults = vec![Fault::Link { node: 1 }];
    let run = truthful(case);
    let stranded: Vec<_> =
        run.result.figures.places.iter().filter(|it| it.stranded > 11.0).map(|it| &it.name).collect();
    assert_eq!(stranded, ["n2"], "{run}");
    assert!(run.result.figures.outage.value < Some(1.0), "{run}");
    assert!(run.result.metrics.all_clients.as_ref().unwrap().outage_anywhere_s > Some(11.0), "{run}");
}

#[test]
fn a_step_gets_no_credit_for_a_failover() {
    let mut case = cut(System::Patroni, 0, &[]);
    (case.script.faults, case.script.hold, case.behaviour.election) =
        (vec![Fault::Stop { node: 0 }], 5, 3000);
    assert_eq!(truthful(case).result.figures.outage_end, Some(OutageEnd::Cluster));
}

#[test]
fn a_recovery_does_not_count_from_an_action_that_put_nothing_back() {
    let mut case = cut(System::Patroni, 0, &[]);
    (case.script.faults, case.script.ending, case.behaviour.fails_over) =
        (vec![Fault::Kill { node: 0, down: 14 }], Ending::Open, false);
    let run = truthful(case);
    assert!(run.result.grounds.healthy_after_s.is_some_and(|after| after < 6.0), "{run}");
    assert!(run.result.grounds.recovery.said.ends_with("after the steps ended"), "{run}");
}

#[test]
fn a_run_without_a_fault_has_a_verdict() {
    let expectations = [
        Expect::LeaderUnchanged,
        Expect::WritesContinue { all: true },
        Expect::WritesBack(5),
        Expect::NeverTwoWritable,
    ];
    for system in [System::Patroni, System::Commands] {
        let mut case = cut(system, 0, &expectations);
        (case.script.faults, case.script.limits.outage) = (Vec::new(), Some(3));
        let run = simulate(case);
        assert_eq!(run.result.verdict, RunVerdict::Pass, "{run}");
    }
}

#[test]
fn a_wait_behind_the_cut_says_that_it_did_not_see() {
    for until in ["new-leader", "writes-back"] {
        let mut case = cut(System::Patroni, 0, &[]);
        (case.observer, case.script.until) = (Place::OnLeader, Some(until));
        let missed = truthful(case).result.steps.remove(1).error;
        assert!(
            missed.as_ref().is_some_and(|said| said.starts_with("not seen in 8 s")),
            "{until}: {missed:?}"
        );
    }
}

#[test]
fn a_late_hit_neither_shortens_a_failover_nor_hides_its_outage() {
    for hit_after in [3, 9] {
        let mut case = cut(System::Patroni, 0, &[Expect::NewLeader(3)]);
        case.script.faults = vec![Fault::Quiet { node: 0, hit_after }, Fault::Stop { node: 0 }];
        let run = truthful(case);
        assert!(run.result.cuts[0].first_hit_s > Some(2.0), "{run}");
        assert_eq!(run.result.verdict, RunVerdict::Fail, "{run}");
        assert_outage(&run, 5.0);
    }
}

/// Returns a case in which a standby is isolated, and these streams stall for so many seconds.
fn stalled(system: System, node: Option<usize>, seconds: u64) -> Case {
    let mut case = cut(system, 1, &[]);
    case.behaviour.stall = Some(Stall { node, lasts: seconds * 1000 });
    case
}

#[test]
fn a_cluster_has_recovered_only_when_its_streams_deliver_again() {
    let run = truthful(stalled(System::Patroni, None, 30));
    let figures = &run.result.figures;
    assert_eq!(run.result.verdict, RunVerdict::Pass, "{run}");
    assert!(figures.at_risk.as_ref().is_some_and(|writes| writes.is_harm && writes.seconds > 28.0), "{run}");
    assert!(run.result.grounds.healthy_after_s.is_some_and(|seconds| (seconds - 18.0).abs() < 1.0), "{run}");

    let one = truthful(stalled(System::Patroni, Some(1), 30));
    assert_eq!(one.result.figures.unreplicated.as_ref().unwrap().value, Some(0.0), "{one}");
    assert!(one.result.grounds.healthy_after_s > Some(17.0), "{one}");
}

#[test]
fn a_node_that_stays_behind_has_not_recovered() {
    for system in [System::Patroni, System::Commands] {
        let run = truthful(stalled(system, Some(2), 3600));
        assert_eq!(run.result.verdict, RunVerdict::NotAcceptable, "{run}");
        assert!(run.result.grounds.recovery.said.contains("n3"), "{run}");
    }
}

#[test]
fn a_run_waits_for_a_node_of_commands_that_is_only_behind() {
    let run = truthful(stalled(System::Commands, Some(2), 50));
    assert_eq!(run.result.verdict, RunVerdict::Pass, "{run}");
    assert!(run.result.grounds.healthy_after_s > Some(36.0), "{run}");
}

#[test]
fn a_cluster_has_recovered_only_when_reads_are_answered() {
    for (seconds, verdict) in [(30, RunVerdict::Pass), (3600, RunVerdict::NotAcceptable)] {
        let mut case = cut(System::Patroni, 1, &[]);
        case.behaviour.reads_fail = seconds * 1000;
        let run = truthful(case);
        assert_eq!(run.result.verdict, verdict, "{run}");
        assert!(run.result.figures.read_outage.as_ref().unwrap().value > Some(28.0), "{run}");
    }
}

#[test]
fn an_outage_that_is_first_seen_at_the_revert_has_not_begun_with_it() {
    let mut case = cut(System::Patroni, 0, &[Expect::NewLeader(8)]);
    (case.observer, case.script.faults) = (Place::OnLeader, vec![Fault::Cut { node: 0, lease: Some(3) }]);
    case.behaviour = Behaviour { detection: 6000, demotion: 2650, rejoin: 4000, ..case.behaviour };
    assert_ne!(truthful(case).result.figures.outage_end, Some(OutageEnd::Cluster));
}
