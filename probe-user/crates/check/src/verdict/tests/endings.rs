//! What has ended an outage, or a fault.

use crate::{
    causes::LineKind,
    verdict::{RunResult, RunVerdict},
};
use netsplit_history::{OutageEnd, app};
use netsplit_protocol::events::{
    Acted, ClusterView, GapCause, MemberList, Source, StepEffect, StepEffects, StepMark,
};
use netsplit_scenario::Scenario;
use netsplit_stories::{Story, boot, members};

/// Adds a step that acts on pg1 for a moment.
fn acted(story: Story, at: f64, index: usize, what: &str) -> Story {
    let (node, outcome) = (Some("pg1".to_owned()), Some("done".to_owned()));
    let action = Some(Acted { began: boot(at), node, nodes: Vec::new(), outcome, request: None });
    let end =
        StepMark { index, what: what.to_owned(), phase: "end".to_owned(), action, ..StepMark::default() };
    story.step(at, index, what, "begin").tell(at + 0.1, "", Source::Scenario, end)
}

/// Judges two actions, at 0 s and at 10 s. The steps end at 40 s.
fn judged(story: Story, first: &str, second: &str) -> RunResult {
    let text =
        format!("title = 't'\nexpect = []\nstep = [{{ {first} }}, {{ {second} }}, {{ wait = '30s' }}]");
    let story = acted(acted(story, 0.0, 0, "first"), 10.0, 1, "second");
    let story = story.step(10.2, 2, "wait", "begin").step(40.0, 2, "wait", "end");
    let scenario = Scenario::parse("s.toml", "s", &text).expect("a good scenario");
    RunResult::of("r", &scenario, &story.rows(50.5, &[]).over(51.0, 3, None).events)
}

#[test]
fn a_step_gets_the_credit_only_if_it_can_have_ended_the_outage() {
    let until = |back: f64| {
        Story::healthy().writing(-8.0, 0.1).write(back, back - 0.1, "failed").writing(back + 0.1, 50.0)
    };
    let failover = || until(22.0).leader(21.0, Some("pg2"));
    let step = || OutageEnd::Step { step: "second".to_owned() };
    let on = "power_on = true, node = 'pg1'";
    for (story, second, end) in [
        (until(5.0), on, OutageEnd::Cluster),
        (until(15.0), on, step()),
        (
            until(15.0).step(9.8, 9, "revert", "begin").reverted(9.9, "pg2"),
            on,
            OutageEnd::Several { after: vec![OutageEnd::Revert, step()] },
        ),
        (
            until(15.0).reverted(10.2, "pg2"),
            on,
            OutageEnd::Several { after: vec![step(), OutageEnd::Revert] },
        ),
        (until(39.0).reverted(38.0, "pg2"), on, OutageEnd::Revert),
        (failover(), on, OutageEnd::Cluster),
        (failover(), "start = 'etcd', node = 'pg1'", step()),
        (failover(), "run = ['true']", OutageEnd::Unknown),
        (until(18.0), "reboot = true, node = 'pg1'", OutageEnd::Expiry { step: "second".to_owned() }),
        (acted(until(45.0), 40.1, 3, StepMark::UNDO), on, OutageEnd::CleanUp),
        (until(50.0), on, OutageEnd::Nothing),
        (until(15.0).gap(6.0, Some(15.0), GapCause::Stall, &app()), on, OutageEnd::Unknown),
    ] {
        let result = judged(story, "power_off = true, node = 'pg1'", second);
        assert_eq!(result.figures.outage_end.as_ref(), Some(&end), "{second}");
        assert_eq!(result.outage_ended_after.as_deref(), end.step());
    }
}

#[test]
fn an_outage_before_the_first_hit_counts() {
    let story = Story::healthy().writing(-8.0, 0.1).write(6.0, 5.9, "failed").writing(6.1, 50.0);
    let story = story.applied(20.0, "pg2").hit(21.0, "pg2", 20.5, 3).reverted(30.0, "pg2");
    let result = judged(story, "kill = 'postgres', node = 'pg1'", "run = ['true']");
    assert!(result.steps[0].from_s < -20.0);
    assert_eq!(
        [result.figures.outage.value, result.metrics.course.write_outage_longest_s]
            .map(|seconds| seconds.map(f64::round)),
        [Some(6.0); 2]
    );
}

#[test]
fn each_step_has_its_effect_and_an_older_record_has_it_in_words() {
    let machines = |are_off, names_a_site| StepEffect::Machines { are_off, names_a_site };
    for (keys, effect) in [
        ("revert = true", StepEffect::RevertAll),
        ("revert = 'cut'", StepEffect::RevertOne),
        ("stop = 'patroni', node = 'pg1'", StepEffect::Stop),
        ("pause = '*', node = 'pg1'", StepEffect::Other),
        ("kill = 'etcd', node = 'pg1'", StepEffect::Kill),
        ("kill = 'etcd', node = 'pg1', signal = 'KILL'", StepEffect::Kill),
        ("kill = 'etcd', node = 'pg1', signal = 'HUP'", StepEffect::Other),
        ("power_off = true, node = '@leader-site'", machines(true, true)),
        ("power_on = true, node = '@site:a'", machines(false, true)),
        ("power_failure = true, node = '@other-site'", machines(true, true)),
        ("reboot = true, node = 'pg1'", machines(true, false)),
        ("link = 'down', interface = 'up', node = 'pg1'", machines(true, false)),
        ("link = 'up', interface = 'eth1', node = 'pg1'", machines(false, false)),
        ("link = 'up', node = 'pg1'", machines(false, false)),
        ("run = ['reboot']", StepEffect::Program),
    ] {
        let text = format!(
            "title = 't'\nexpect = []\nstep = [{{ rule = [{{ node = 'pg1', action = 'drop' }}] }}, {{ {keys} }}]"
        );
        let step = &Scenario::parse("s.toml", "s", &text).expect(keys).steps[1];
        assert_eq!(step.effect(), effect, "{keys}");
        let stored = Story::default().step(0.0, 0, &step.in_words(), "begin").events;
        let migrated = stored.iter().find_map(|event| event.after::<StepEffects>());
        assert_eq!(migrated.map_or(StepEffect::Other, |effects| effects.steps[0]), effect, "{keys}");
    }
}

#[test]
fn the_effects_in_a_record_count_whatever_the_words_of_a_step_are() {
    let recorded = StepEffects { steps: vec![StepEffect::Other, StepEffect::Kill] };
    for (index, what, effect) in [
        (0, "stop etcd on pg1", StepEffect::Other),
        (1, "any words", StepEffect::Kill),
        (2, "reboot", StepEffect::Other),
        (2, StepMark::UNDO, StepEffect::Undo),
    ] {
        let mark = StepMark { index, what: what.to_owned(), ..StepMark::default() };
        assert_eq!(mark.effect(&recorded.steps), effect, "{what}");
    }
}

#[test]
fn maintenance_mode_must_last_as_written() {
    let list = |paused| MemberList(ClusterView { members: members(&[("pg1", "leader", "running")]), paused });
    for (end, second, held) in [
        (4.0, "maintenance = false", Some("4.0 s of 10.0 s")),
        (10.05, "maintenance = false", None),
        (10.05, "run = ['patronictl', 'resume']", None),
        (20.0, "run = ['true']", Some("20.0 s of 40.0 s")),
    ] {
        let mut story = Story::healthy().writing(-8.0, 50.0);
        for (at, paused) in [(-5.0, false), (0.05, true), (end, false)] {
            story = story.tell(at, "", Source::Etcd, list(paused));
        }
        let result = judged(story, "maintenance = true", second);
        let reason =
            held.map(|held| format!("maintenance mode held for {held}, because something else has ended it"));
        assert_eq!((result.verdict == RunVerdict::Invalid, result.reason), (held.is_some(), reason));
    }
}

#[test]
fn a_longer_outage_does_not_hide_one_that_a_revert_has_cut_short() {
    let story = Story::healthy().writing(-8.0, 0.1).write(8.0, 7.9, "failed").writing(8.1, 20.0);
    let story = story.write(24.0, 3.9, "failed").reverted(23.9, "pg2").writing(24.1, 50.0);
    let figures = judged(story, "power_off = true, node = 'pg1'", "power_on = true, node = 'pg1'").figures;
    assert_eq!((figures.outage.at_least, figures.outage_end), (true, Some(OutageEnd::Revert)));
}

#[test]
fn an_outage_that_a_step_has_ended_before_its_limit_is_not_harmless() {
    let story = Story::healthy().writing(-8.0, 0.1).write(15.0, 14.9, "failed").writing(15.1, 50.0);
    let mut result = judged(story, "power_off = true, node = 'pg1'", "power_on = true, node = 'pg1'");
    (result.verdict, result.figures.outage.limit) = (RunVerdict::Pass, Some(20.0));
    assert_eq!(result.doubt().unwrap(), "writes came back only after the step `second`");
}

#[test]
fn writes_do_not_stop_a_second_time_after_a_stall_of_netsplit() {
    // The longer part of the outage comes first, and then last.
    for (stall, again) in [(20.0, 26.0), (6.0, 12.0)] {
        let story = Story::healthy().writing(-8.0, 0.1).write(stall, stall - 0.1, "failed");
        let story = story.gap(stall, Some(again), GapCause::Stall, &app());
        let story = story.write(34.0, 34.0 - again, "failed").writing(34.1, 50.0);
        let result = judged(story, "power_off = true, node = 'pg1'", "power_on = true, node = 'pg1'");
        let lines = result.reasons.iter().flat_map(|reason| &reason.lines);
        let mut of_the_harm: Vec<_> = lines.filter(|line| line.kind == LineKind::Harm).collect();
        of_the_harm.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
        let said: Vec<_> = of_the_harm.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(said, ["Writes stopped.", "netsplit saw its client again, and writes still failed."]);
    }
}
