//! Tests what netsplit says of standbys that are listed as streaming and do no work, beside `psql`.

use std::time::Duration;

use netsplit_check::verdict::RunVerdict;
use netsplit_history::put_back;

use crate::{
    clients::{assert_near, lab, longest_gap, run, sql},
    independent::Reported,
    scenario::poller::every,
    second_try,
};

const PACE: Duration = Duration::from_millis(400);

/// Returns the steps of a cut of 16 s. TCP then sends again after about 26 s.
fn cut(rule: &str) -> String {
    format!("step = [{{ rule = [{{ {rule}, action = 'drop' }}] }}, {{ wait = '16s' }}, {{ revert = true }}]")
}

#[test]
fn stalled_streams_failed_reads_and_a_frozen_replay_are_seen() {
    let lab = lab("useless", &[]);
    let leader = lab.leader();
    let standby = lab.inventory().names().into_iter().find(|node| *node != leader).unwrap().to_owned();
    let address =
        |node: &str| format!("host={} connect_timeout=2", lab.inventory().node(node).unwrap().address);

    // Each moment at which the standby shows a row that was written just before.
    let has_a_new_row = || {
        sql(&lab, "mon", &address(&leader), "INSERT INTO own VALUES (0)")?;
        sql(&lab, "mon", &address(&standby), "SELECT now() - max(at) < '1s' FROM own")
            .filter(|is_new| is_new == "t")
    };
    let scenario = cut("node = '@leader', ports = [5432], peers = ['@replica']");
    let (Reported { result, events, .. }, said, fresh) =
        run(lab.inventory(), &scenario, |over| every(PACE, over, has_a_new_row));
    second_try::if_spoiled(&result, RunVerdict::Pass);
    assert!(said.contains("writes reached no standby for") && said.contains("--then crash"), "{said}");
    assert_near(
        result.figures.unreplicated.unwrap().value,
        longest_gap(fresh.iter().map(|(at, _)| *at)),
        &said,
    );
    let revert = put_back(&events.iter().collect::<Vec<_>>()).unwrap();
    let (back, _) = fresh.iter().find(|(at, _)| *at > revert).expect("the standby has caught up");
    assert_near(result.grounds.healthy_after_s, back.seconds_after(revert), &said);

    let reads = lab.inventory().haproxy.clone().unwrap().replica.unwrap();
    let reads = format!("host={} port={} connect_timeout=2", reads.ip(), reads.port());
    let scenario = format!("accept.stale_reads = '2s'\n{}", cut("node = '@replica', ports = [8008]"));
    let (Reported { result, .. }, said, answers) =
        run(lab.inventory(), &scenario, |over| every(PACE, over, || sql(&lab, "mon", &reads, "SELECT 1")));
    second_try::if_spoiled(&result, RunVerdict::Unknown);
    assert_eq!(result.verdict, RunVerdict::Unknown, "{said}");
    assert_near(
        result.figures.read_outage.unwrap().value,
        longest_gap(answers.iter().map(|(at, _)| *at)),
        &said,
    );

    // Patroni would resume a replay that is only paused.
    let frozen = r#"accept.recovery = '10s'
        [[step]]
        node = '@any-replica'
        exec = """kill -STOP $(psql -Atc "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")""" "#;
    let (Reported { result, .. }, said, ()) = run(lab.inventory(), frozen, |_| ());
    second_try::if_spoiled(&result, RunVerdict::NotAcceptable);
    assert_eq!(result.verdict, RunVerdict::NotAcceptable, "{said}");
    assert!(result.grounds.recovery.said.contains("replayed"), "{said}");
}
