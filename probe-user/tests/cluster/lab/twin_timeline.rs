//! Tests the health check on a standby that has a timeline 2 of its own, beside the primary's timeline 2.

use rustix::process::Signal;

use crate::{
    fixture::{TestLab, is_healthy, poll_until},
    harness::{netsplit, words},
};
use netsplit_lab::Machine;

#[test]
fn a_standby_on_a_twin_of_the_timeline_is_healthy_for_no_verb() {
    let lab = TestLab::up("twin");
    assert!(is_healthy(&lab));
    let old = lab.leader();
    let standbys: Vec<_> = lab.inventory().names().into_iter().filter(|node| *node != old).collect();
    let [new, twin] = standbys[..] else { panic!("{standbys:?}") };
    let stop = |node: &str| {
        let machine = Machine::named(node).unwrap();
        assert!(lab.signal(machine, lab.pids(machine).postmaster.unwrap(), Signal::INT).unwrap());
        poll_until("the end of PostgreSQL", || lab.pids(machine).postmaster.is_none());
    };

    // The twin stays ahead of the new primary within one WAL file, so it can begin to stream.
    lab.patronictl(&["pause", "--wait"]);
    lab.name.sql(&old, "SELECT pg_switch_wal(); CHECKPOINT");
    let written = lab.name.sql(&old, "SELECT pg_current_wal_lsn()");
    let has_replayed = format!("SELECT pg_last_wal_replay_lsn() >= '{written}'");
    poll_until("the replay", || lab.name.sql(twin, &has_replayed) == "t");
    lab.name.sql(twin, "SELECT pg_promote()");
    lab.name.sql(twin, "CREATE TABLE only_here AS SELECT generate_series(1, 100000)");
    stop(twin);
    stop(&old);
    lab.name.sql(new, "SELECT pg_promote()");
    lab.name.sql(new, "CHECKPOINT");
    poll_until("the new leader", || lab.status().unwrap().leader.as_deref() == Some(new));
    lab.patronictl(&["resume", "--wait"]);
    let streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
    poll_until("two standbys that stream", || lab.name.sql(new, streaming) == "2");

    let (name, inventory) = (&lab.name.0, lab.layout().inventory());
    for (line, code) in [
        (format!("lab status --name {name}"), 1),
        (format!("watch --name {name} --for 1s"), 1),
        (format!("paths --name {name}"), 1),
        (format!("doctor --format json --cluster {}", inventory.display()), 3),
    ] {
        let output = netsplit(&words(&line));
        assert_eq!(output.code, Some(code), "{line}: {output:?}");
        assert!(format!("{output:?}").contains("its WAL timeline 2 is not in"), "{line}: {output:?}");
    }
}
