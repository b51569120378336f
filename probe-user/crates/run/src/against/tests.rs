use super::{
    Trend::{Better, Changed, Noise, Worse},
    *,
};
use crate::suite::SuiteVerdict;
use netsplit_check::verdict::RunResult;
use netsplit_history::Accepted;
use netsplit_protocol::events::{EtcdTimeout, Source};
use netsplit_scenario::{ExpectationVerdict, Judgement, Scenario};
use netsplit_stories::Story;

fn judged(story: Story, limit: &str) -> Side {
    let text = format!("title = 't'\nexpect = []\nstep = [{{ wait = '90s' }}]\n[accept]\noutage = '{limit}'");
    let scenario = Scenario::parse("s", "s", &text).unwrap();
    let events = story
        .step(0.0, 0, "wait", "begin")
        .step(90.0, 0, "wait", "end")
        .rows(90.5, &[])
        .over(91.0, 1, None)
        .events;
    Side::of_result(RunResult::of("run", &scenario, &events), &events)
}

fn down_until(back: f64) -> Story {
    Story::healthy().writing(-8.0, 0.1).write(back, back - 0.1, "failed").writing(back + 0.1, 90.0)
}

fn outage(seconds: f64) -> Side {
    judged(down_until(seconds), "30s")
}

fn trends(new: &Side, old: &Side) -> Vec<Trend> {
    changes(new, old).unwrap().rows.iter().flat_map(|row| &row.changes).map(|change| change.trend).collect()
}

#[test]
fn an_outage_changes_only_beyond_the_noise() {
    for (old, new, expected) in [
        (22.0, 24.0, &[][..]),
        (40.0, 42.0, &[]),
        (40.0, 60.0, &[Worse]),
        (0.5, 4.0, &[Worse]),
        (29.0, 31.0, &[Noise, Noise]),
        (31.0, 29.0, &[Noise, Noise]),
        (22.0, 50.0, &[Worse, Worse]),
        (50.0, 22.0, &[Better, Better]),
    ] {
        assert_eq!(trends(&outage(new), &outage(old)), expected, "from {old} to {new}");
    }
}

#[test]
fn a_changed_limit_is_neither_noise_nor_an_improvement() {
    let loose = judged(down_until(40.0), "any");
    assert_eq!(trends(&loose, &outage(40.0)), [Changed, Changed]);
    assert_eq!(trends(&outage(40.0), &loose), [Worse, Worse]);
}

#[test]
fn a_known_finding_hides_no_new_one() {
    let findings: [fn(&mut RunResult); 6] = [
        |run| run.figures.lost_writes.value = Some(1.0),
        |run| run.figures.split_brain.value = Some(0.3),
        |run| run.figures.lost_writes.value = None,
        |run| run.figures.outage.at_least = true,
        |run| (run.grounds.recovery.holds, run.grounds.recovery_limit_s) = (Accepted::No, Some(9.0)),
        |run| {
            run.expectations =
                vec![Judgement::new("e".to_owned(), ExpectationVerdict::Fail, String::new(), String::new())];
        },
    ];
    for (place, add) in findings.into_iter().enumerate() {
        let mut new = outage(40.0);
        add(&mut new.rows[0].runs[0].result);
        assert_eq!(trends(&new, &outage(40.0)), [Worse], "finding {place}");
    }
}

#[test]
fn lost_writes_vary_by_the_rate_of_the_clients() {
    let losing = |count| {
        let mut side = outage(40.0);
        side.rows[0].runs[0].result.figures.lost_writes.value = Some(count);
        side
    };
    assert_eq!(trends(&losing(103.0), &losing(100.0)), []);
    assert_eq!(trends(&losing(900.0), &losing(100.0)), [Worse]);
}

#[test]
fn an_application_is_compared_also_if_the_cluster_takes_longer() {
    let back_at = |back| {
        let story = down_until(60.0).application().probing(-8.0, 0.0, None);
        judged(story.probing(0.0, back, Some("500")).probing(back, 90.0, None), "any")
    };
    assert_eq!(trends(&back_at(50.0), &back_at(10.0)), [Worse]);
}

#[test]
fn a_row_that_shows_less_is_worse() {
    use SuiteVerdict::{Error, Interrupted, Invalid, NotRun, Unknown};
    for verdict in [Unknown, Invalid, Error, NotRun, Interrupted] {
        let mut new = outage(40.0);
        new.rows[0].verdict = verdict;
        assert_eq!(trends(&new, &outage(40.0)), [Worse], "{verdict}");
    }
}

#[test]
fn a_new_row_has_to_pass_and_an_old_one_has_to_run() {
    let suite = |seconds| Side { is_suite: true, ..outage(seconds) };
    let empty = Side { rows: Vec::new(), ..suite(22.0) };
    assert_eq!(trends(&suite(22.0), &empty), [Changed]);
    assert_eq!(trends(&suite(40.0), &empty), [Worse]);
    assert_eq!(trends(&empty, &suite(40.0)), [Worse]);
}

#[test]
fn a_repetition_is_held_against_the_worst_earlier_one() {
    let mut repeated = outage(40.0);
    repeated.rows[0].runs.append(&mut outage(70.0).rows[0].runs);
    assert_eq!(trends(&outage(70.0), &repeated), []);
    assert_eq!(trends(&repeated, &outage(40.0)), [Worse]);
}

#[test]
fn results_of_different_things_are_refused() {
    let suite = Side { is_suite: true, ..outage(22.0) };
    let other = Side { subject: Some("other".to_owned()), ..outage(22.0) };
    assert!(matches!(changes(&outage(22.0), &suite), Err(AgainstError::RunAndSuite)));
    assert!(matches!(changes(&outage(22.0), &other), Err(AgainstError::Different { .. })));
}

#[test]
fn a_changed_election_timeout_is_named() {
    let with = |election_ms| {
        judged(down_until(22.0).tell(-9.0, "pg1", Source::Etcd, EtcdTimeout { election_ms }), "30s")
    };
    let settings = changes(&with(5000), &with(1000)).unwrap().settings;
    assert_eq!(settings[0].name, "etcd's election-timeout on pg1");
    assert_eq!(settings[0].new.as_deref(), Some("5000"));
}

#[test]
fn a_fault_that_a_higher_limit_has_made_longer_is_not_worse() {
    let until_the_revert =
        |at: f64, limit| judged(down_until(at + 1.0).applied(0.0, "pg1").reverted(at, "pg1"), limit);
    let old = until_the_revert(46.0, "45s");
    assert!(!trends(&until_the_revert(61.0, "60s"), &old).contains(&Worse));
    assert!(trends(&until_the_revert(61.0, "45s"), &old).contains(&Worse));
}

#[test]
fn a_measure_keeps_its_form_in_json() {
    let measures =
        [Quantity::Figure(netsplit_history::FigureKind::StoredTwice), Quantity::GroupOutage("a".to_owned())];
    assert_eq!(
        serde_json::to_string(&measures).unwrap(),
        r#"[{"kind":"stored-twice"},{"kind":"group-outage","name":"a"}]"#
    );
}
