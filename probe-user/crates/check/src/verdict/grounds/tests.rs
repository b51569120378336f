//! Tests the grounds on made-up records.

use super::{Ground, Grounds};
use crate::verdict::{RunResult, RunVerdict};
use netsplit_history::{Accepted, in_order, lacks_for_a_fault};
use netsplit_protocol::{
    cut::{CutStatus, HookKind, HookStatus},
    events::{
        Acted, Checkpoint, ClientReady, ClusterView, EndedBy, FaultEnded, GapCause, LastingFault, MemberList,
        Observation, OrphanedActions, Reverted, Source, StepMark, WalPosition, Watched,
    },
};
use netsplit_scenario::Scenario;
use netsplit_spec::cluster::Server;
use netsplit_stories::{NODES, Story, boot};

const STEPS: &str = "title = 't'\nexpect = []\n[[step]]\nmust_hit = false\nFOR\n[[step.rule]]\nnode = 'pg1'\nports = [5432]\naction = 'drop'\n\
    [[step]]\nwait = '20s'\n[[step]]\nrevert = true\n";

/// Returns a run whose cut is meant to last from 0 s to 20 s. It has no end of the cut.
fn steps() -> Story {
    Story::healthy()
        .streaming(-9.0, "pg1", &["pg2", "pg3"])
        .checked(-0.2, Checkpoint::Baseline)
        .step(-0.1, 0, "apply", "begin")
        .applied(0.0, "pg1")
        .step(0.0, 0, "apply", "end")
        .step(0.0, 1, "wait 20s", "begin")
        .step(20.0, 1, "wait 20s", "end")
        .step(20.0, 2, "revert", "begin")
        .step(20.1, 2, "revert", "end")
}

fn ended(story: Story, at: f64, why: &str) -> Story {
    let end = Reverted { cut: "c0ffee".to_owned(), why: why.to_owned(), rules: Vec::new() };
    story.tell(at, "pg1", Source::Cut, end)
}

/// Judges a run that ends at `end`. `more` are further keys of its cut, and `accept` its table of limits.
fn judged(story: Story, end: f64, more: &str, accept: &str) -> RunResult {
    let text = format!("{}[accept]\n{accept}", STEPS.replace("FOR", more));
    let scenario = Scenario::parse("s.toml", "s", &text).expect("a good scenario");
    let story = story.checked(20.2, Checkpoint::PutBack).checked(end, Checkpoint::End);
    let mut story = story.rows(end + 0.5, &[]).over(end + 1.0, 3, None);
    if let Observation::Environment(on) = &mut story.events[0].observation {
        on.after.accept = Some(scenario.accept.clone());
    }
    RunResult::of("r", &scenario, &story.events)
}

#[test]
fn a_cut_that_ends_early_makes_the_run_invalid() {
    let story = steps().writing(-8.0, 30.0);
    for (why, because) in [
        (Reverted::AGENT_GONE, "netsplit lost its agent there"),
        (Reverted::REVERT, "netsplit lost its agent there"),
        (Reverted::POD_GONE, "its pod went away"),
        (Reverted::RESET, "its host was reset"),
        (Reverted::LEASE, "its time limit ended"),
    ] {
        let result = judged(ended(story.clone(), 3.0, why), 30.0, "", "");
        let reason = format!("the cut `cut` on pg1 held for 3.0 s of 20.0 s, because {because}");
        assert_eq!((result.verdict, result.reason), (RunVerdict::Invalid, Some(reason)));
    }
}

#[test]
fn a_run_does_not_pass_with_an_open_interface_or_a_detached_program() {
    let open = HookStatus::open("eth1", HookKind::Xdp);
    let detached = HookStatus { mode: "native".to_owned(), ..open.clone() };
    let place = |hook| {
        CutStatus { id: "c0ffee".parse().unwrap(), hooks: vec![hook], ..CutStatus::sample() }
            .unenforced()
            .remove(0)
    };
    let unread = netsplit_protocol::events::Unenforced::unread("c0ffee".to_owned(), "nft failed".to_owned());
    for (place, holds, words) in [
        (place(open), Accepted::Unknown, "eth1 is open"),
        (place(detached), Accepted::No, "eth1 was detached"),
        (unread, Accepted::Unknown, "may not have been in force everywhere: netsplit could not look"),
    ] {
        let story = steps().writing(-8.0, 30.0).tell(5.0, "pg1", Source::Cut, place);
        let result = judged(ended(story, 20.05, Reverted::REVERT), 30.0, "", "");
        assert_eq!(result.grounds.fault.holds, holds);
        assert_ne!(result.verdict, RunVerdict::Pass);
        assert!(result.reason.as_ref().is_some_and(|it| it.contains(words)), "{:?}", result.reason);
    }
}

#[test]
fn a_cut_may_end_with_its_revert_its_for_a_step_or_a_watchdog() {
    let story = steps().writing(-8.0, 30.0);
    let mut short = ended(story.clone(), 5.0, Reverted::LEASE);
    for event in &mut short.events {
        if let Observation::Applied(applied) = &mut event.observation {
            applied.after.deadline = boot(5.0);
        }
    }
    for (story, more) in [
        (ended(story.clone(), 20.05, Reverted::REVERT), ""),
        (short, "for = '5s'"),
        (ended(story.clone().acted(2.0, 4.0, "pg1"), 3.0, Reverted::POD_GONE), ""),
        (ended(story.clone().set_up(|it| it.watchdog = Some(true)), 3.0, Reverted::RESET), ""),
    ] {
        let result = judged(story, 30.0, more, "");
        assert_eq!(
            (result.verdict, result.grounds.fault.holds),
            (RunVerdict::Pass, Accepted::Yes),
            "{:?}",
            result.reason
        );
    }
}

/// Returns a run in which pg2 takes over. Patroni on pg1 is back 2.7 s after the revert, and pg1 does not stream.
fn old_primary_is_stuck(end: f64) -> Story {
    let story = steps().writing(-8.0, end).stopped(5.0, "pg1").silent(5.0, "pg1").leader(10.0, Some("pg2"));
    let story = story.server(6.0, "pg1", "primary", "DOWN").server(11.0, "pg2", "primary", "UP");
    let story =
        story.inside(10.5, "pg2", true, 2).streaming(11.0, "pg2", &["pg3"]).streaming(5.0, "pg1", &[]);
    let story = ended(story, 20.0, Reverted::REVERT).inside(22.0, "pg1", false, 1);
    story.server(22.5, "pg1", "replica", "UP").rest(22.7, "pg1", "replica")
}

#[test]
fn a_cluster_that_does_not_recover_is_not_acceptable() {
    let result = judged(old_primary_is_stuck(130.0), 130.0, "", "");
    let reason = "the cluster was not healthy 110.0 s after the faults were removed: pg1: it does not stream";
    assert_eq!((result.verdict, result.reason.as_deref()), (RunVerdict::NotAcceptable, Some(reason)));
    assert_eq!((result.accepted, result.metrics.course.member_back_after_revert_s), (Accepted::No, None));

    let any = judged(old_primary_is_stuck(25.0), 25.0, "", "recovery = 'any'");
    assert_eq!((any.verdict, any.grounds.recovery.holds), (RunVerdict::Pass, Accepted::Unknown));
    assert!(any.grounds.recovery.said.ends_with("pg1: it does not stream"), "{}", any.grounds.recovery.said);
}

#[test]
fn a_node_is_back_and_the_cluster_healthy_when_the_node_streams() {
    let story = old_primary_is_stuck(40.0).streaming(32.0, "pg2", &["pg1", "pg3"]);
    let result = judged(story.clone(), 40.0, "", "");
    assert_eq!(result.verdict, RunVerdict::Pass);
    assert_eq!(
        (result.grounds.healthy_after_s, result.metrics.course.member_back_after_revert_s),
        (Some(12.0), Some(12.0))
    );
    let late = judged(story, 40.0, "", "recovery = '10s'");
    let reason = "the cluster was healthy 12.0 s after the faults were removed, and 10.0 s is acceptable";
    assert_eq!((late.verdict, late.reason.as_deref()), (RunVerdict::NotAcceptable, Some(reason)));
}

#[test]
fn a_record_without_checkpoints_keeps_its_verdict() {
    let story = old_primary_is_stuck(130.0).without(|event| event.after::<Checkpoint>().is_some());
    let story = story.rows(130.5, &[]).over(131.0, 3, None);
    let scenario = Scenario::parse("s.toml", "s", &STEPS.replace("FOR", "")).expect("a good scenario");
    let result = RunResult::of("r", &scenario, &story.events);
    assert_eq!((result.verdict, result.grounds.recovery.holds), (RunVerdict::Pass, Accepted::Unknown));
    assert!(result.grounds.recovery.said.ends_with("pg1: it does not stream"));
}

#[test]
fn an_outage_that_began_before_the_fault_is_not_judged() {
    let story = steps().writing(-8.0, -7.0).write(12.0, 19.0, "acknowledged").writing(12.5, 30.0);
    let result = judged(ended(story, 20.05, Reverted::REVERT), 30.0, "", "outage = '15s'");
    assert_eq!((result.verdict, result.grounds.baseline.holds), (RunVerdict::Error, Accepted::No));
    assert_eq!(result.figures.outage.value, None);
}

#[test]
fn no_fault_begins_before_clients_are_steady_and_standbys_have_their_table() {
    let lacks = |story: &Story| lacks_for_a_fault(&in_order(&story.events), &NODES, boot(0.0)).join("; ");
    let others = Story::healthy().with_clients().others_write("new-connections", "pg1", -8.0, 0.0);
    let steady = others.clone().writing(-8.0, 0.0);
    assert_eq!(lacks(&steady), "");
    for (story, why) in [
        (others.clone().writing(-8.0, -6.9), "no write has ended for 7.0 s"),
        (
            others.clone().writing(-9.0, -8.0).write(-2.0, 6.0, "acknowledged").writing(-1.9, 0.0),
            "no write was acknowledged for 6.0 s",
        ),
        (others.clone().writing(-8.0, -2.0).write(-0.1, 1.8, "acknowledged"), "a write took 1.8 s"),
        (others.writing(-8.0, -1.0).write(-0.1, 0.1, "failed"), "a write was not acknowledged"),
    ] {
        assert!(
            lacks(&story).starts_with(&format!("the client `app` does not write steadily: {why}.")),
            "{}",
            lacks(&story)
        );
    }
    let at = |story: Story, at, node, position: &str| {
        story.tell(at, node, Source::Postgres, WalPosition(position.to_owned()))
    };
    let (client, database, table) = ("app".to_owned(), "postgres".to_owned(), "t".to_owned());
    let made = steady.tell(
        -8.5,
        "",
        Source::Client,
        ClientReady { client, database, table, made: true, cluster: None },
    );
    let behind = at(
        at(at(at(made, -8.8, "pg3", "0/10"), -8.0, "pg1", "0/20"), -1.0, "pg1", "0/90"),
        -2.0,
        "pg2",
        "0/80",
    );
    assert!(lacks(&behind).starts_with("pg3 has not received the clients' table."), "{}", lacks(&behind));
    assert_eq!(lacks(&at(behind, -0.5, "pg3", "0/20")), "");
}

#[test]
fn an_action_may_have_ended_with_its_agent() {
    let story = ended(steps().writing(-8.0, 30.0), 20.05, Reverted::REVERT);
    let result =
        judged(story.tell(5.0, "", Source::Agent, OrphanedActions { host: "db3".to_owned() }), 30.0, "", "");
    assert_eq!((result.verdict, result.grounds.fault.holds), (RunVerdict::Unknown, Accepted::Unknown));
    assert!(result.reason.is_some_and(|reason| reason.starts_with("db3 has lost its agent")));
}

#[test]
fn a_stall_at_the_end_hides_the_recovery_only_if_it_is_long_and_came_first() {
    let story = ended(steps().writing(-8.0, 30.0), 20.05, Reverted::REVERT);
    for (from, healthy, holds) in
        [(29.5, 29.6, Accepted::Yes), (26.0, 25.0, Accepted::Yes), (21.0, 29.6, Accepted::Unknown)]
    {
        let story = story.clone().gap(from, Some(30.1), GapCause::Stall, &[Watched::Node("pg2".to_owned())]);
        let result = judged(story.checked(healthy, Checkpoint::Healthy), 30.0, "", "");
        assert_eq!(result.grounds.recovery.holds, holds, "{from}: {}", result.grounds.recovery.said);
    }
}

#[test]
fn a_node_that_goes_down_while_the_rows_are_read_has_not_recovered() {
    let story = ended(steps().writing(-8.0, 30.0), 20.05, Reverted::REVERT).stopped(30.2, "pg3");
    assert_eq!(judged(story, 30.0, "", "").verdict, RunVerdict::NotAcceptable);
}

#[test]
fn only_the_scenario_and_the_cluster_may_end_the_fault_of_an_action() {
    use {
        EndedBy::{AgentGone, Exit, Other},
        LastingFault::{Link, Pause, Power, Stop},
        RunVerdict::{Invalid, Pass},
    };
    let text = "title = 't'\nexpect = []\nstep = [{ stop = 'patroni', node = 'pg2' }, { wait = '20s' }, { start = 'patroni', node = 'pg2' }]";
    let scenario = Scenario::parse("s.toml", "s", text).expect("a good scenario");
    let link = || Link("eth0".to_owned());
    for (fault, by, deadline, error, verdict) in [
        (Stop(Server::Patroni), Other, None, Some("it runs already"), Invalid),
        (Power, Other, Some(10.0), None, Invalid),
        (link(), AgentGone, None, None, Invalid),
        (link(), Other, Some(3.2), None, Pass),
        (Pause(Server::Patroni), Exit, None, None, Invalid),
        (Pause(Server::Postgres), Exit, None, None, Pass),
    ] {
        let mut ended = FaultEnded::new(fault, boot(0.0), by);
        ended.deadline = deadline.map(boot);
        let last = StepMark {
            index: 2,
            phase: "end".to_owned(),
            error: error.map(str::to_owned),
            ..StepMark::default()
        };
        let story =
            Story::healthy().writing(-8.0, 30.0).step(-0.1, 0, "stop", "begin").acted(-0.1, 0.0, "pg2");
        let story = story.step(0.0, 1, "wait", "begin").tell(3.0, "pg2", Source::Agent, ended.clone());
        let story = story.step(20.0, 1, "wait", "end").step(20.0, 2, "start", "begin").tell(
            20.1,
            "",
            Source::Scenario,
            last,
        );
        let result = RunResult::of("r", &scenario, &story.rows(30.5, &[]).over(31.0, 3, error).events);
        assert_eq!(result.verdict, verdict, "{ended:?}: {:?}", result.reason);
    }
}

fn merged(mut first: Grounds, second: Grounds) -> Grounds {
    first.add("two".parse().expect("a word"), second);
    first
}

#[test]
fn the_delay_of_a_fault_counts_in_every_group() {
    use Accepted::{No, Unknown, Yes};
    let grounds = |(holds, late_by_s), words| Grounds {
        fault: Ground::new(holds, words),
        late_by_s,
        ..Grounds::default()
    };
    for (first, second, late_by_s, words) in [
        ((Yes, None), (Yes, Some(3.0)), Some(3.0), "second"),
        ((Yes, Some(4.0)), (Yes, Some(3.0)), Some(4.0), "first"),
        ((Yes, Some(4.0)), (Unknown, None), Some(4.0), "in the group two, second"),
        ((Yes, None), (No, Some(0.5)), Some(0.5), "in the group two, second"),
        // The delay is not the reason why these faults do not hold.
        ((Yes, Some(4.0)), (No, None), None, "in the group two, second"),
        ((No, None), (Yes, Some(4.0)), None, "first"),
    ] {
        let both = merged(grounds(first, "first"), grounds(second, "second"));
        assert_eq!((both.late_by_s, both.fault.said.as_str()), (late_by_s, words), "{first:?} {second:?}");
    }
}

#[test]
fn a_run_ends_unhealthy_if_any_group_does() {
    let unhealthy = || Grounds {
        recovery: Ground::new(Accepted::Unknown, "not healthy yet"),
        ended_unhealthy: true,
        ..Grounds::default()
    };
    for (both, words) in [
        (merged(Grounds::default(), unhealthy()), "in the group two, not healthy yet"),
        (merged(unhealthy(), Grounds::default()), "not healthy yet"),
    ] {
        assert_eq!((both.ended_unhealthy, both.recovery.said.as_str()), (true, words));
    }
}

#[test]
fn maintenance_mode_that_stays_on_has_not_ended() {
    let text = "title = 't'\nexpect = []\n[[step]]\nmaintenance = true\n";
    let scenario = Scenario::parse("s.toml", "s", text).expect("a good scenario");
    let action = Acted { began: boot(1.0), node: None, nodes: Vec::new(), outcome: None, request: None };
    let (what, phase) = (StepMark::UNDO.to_owned(), "end".to_owned());
    let undo = StepMark { index: 1, what, phase, action: Some(action), ..StepMark::default() };
    let recovery = |paused| {
        let story = Story::healthy()
            .of_today()
            .writing(-8.0, 10.0)
            .checked(-0.2, Checkpoint::Baseline)
            .step(0.0, 0, "an action", "begin")
            .acted(0.0, 0.5, "")
            .tell(1.5, "", Source::Patroni, MemberList(ClusterView { members: [].into(), paused }))
            .tell(2.0, "", Source::Scenario, undo.clone())
            .checked(2.1, Checkpoint::PutBack)
            .checked(10.0, Checkpoint::End)
            .over(11.0, 1, None);
        RunResult::of("r", &scenario, &story.events).grounds.recovery
    };
    let (ended, stays) = (recovery(false), recovery(true));
    assert!(ended.holds == Accepted::Yes && ended.said.contains("maintenance mode ended"), "{ended:?}");
    assert!(stays.holds == Accepted::No && stays.said.contains("still in maintenance mode"), "{stays:?}");
    assert!(!stays.said.contains("maintenance mode ended"), "{stays:?}");
}
