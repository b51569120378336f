//! Tests that each outage of a recorded run has its reason, and that the root cause comes first.

use std::path::Path;

use netsplit_report::{Paint, closing};

/// Checks that a run's summary has some words in this order, and lacks others.
fn check(name: &str, in_order: &[&str], absent: &[&str]) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/incidents/reasons").join(name);
    let summary = closing(&super::judged(&folder).0, Paint::Plain);
    let mut rest = summary.as_str();
    for words in in_order {
        rest = rest.split_once(words).unwrap_or_else(|| panic!("{words}\n{summary}")).1;
    }
    for words in absent {
        assert!(!summary.contains(words), "{words}\n{summary}");
    }
}

#[test]
fn a_member_of_etcd_that_comes_back_explains_the_second_outage() {
    let in_order = [
        "pg1, the leader, lost a link.",
        "was still shutting down",
        "Why clients could not write for 2.4 s",
        "The link of pg1 came up.",
        "deposed etcd's leader pg2",
        "Patroni then demoted pg2",
    ];
    check("link-comes-back", &in_order, &["Change: `pre-vote"]);
}

#[test]
fn unplugged_nodes_cost_the_majority_and_have_no_port_to_open() {
    let in_order = [
        "The 4 members of etcd had no majority",
        "was still shutting down",
        "The cut had isolated pg1.",
        "Change: `run 5 members of etcd`",
    ];
    check("two-of-four-unplugged", &in_order, &["open port", "pg1 was up"]);
}

#[test]
fn maintenance_mode_keeps_a_primary_without_its_key() {
    let in_order = ["healthy when maintenance mode ended", "The leader key had been gone for 25.1 s"];
    check("maintenance-without-etcd", &in_order, &["when the faults were removed"]);
}

#[test]
fn behind_a_pooler_a_closed_port_5432_only_holds_up_the_commits() {
    let in_order = ["waited for a synchronous standby", "Why clients could not write for 10.5 s"];
    check(
        "pooled-synchronous-5432",
        &in_order,
        &["Connections to the leader pg2 timed out", "Change: `postgresql.parameters.wal_sender_timeout"],
    );
}

#[test]
fn the_last_line_of_a_long_demotion_is_no_further_one() {
    check(
        "pooled-one-way-crash",
        &["had no majority", "Why clients could not write for 22.6 s"],
        &["demoted itself at"],
    );
}

#[test]
fn a_closed_health_check_explains_the_errors_of_a_proxy_that_is_not_watched() {
    check("pooled-check-from-the-holder", &["HAProxy's health check needs pg1 on port 8008"], &[]);
    let folder =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/incidents/reasons/pooled-check-from-the-holder");
    assert!(super::judged(&folder).0.not_checked.concat().contains("each HAProxy, because"));
}

#[test]
fn strict_mode_helps_only_if_commits_wait() {
    let in_order =
        ["`synchronous_mode_strict=true`", "It needs `synchronous_commit=on`, which is `local` now."];
    check("pooled-local-commit", &in_order, &[]);
}

#[test]
fn the_first_real_traffic_at_a_closed_port_begins_an_outage() {
    let in_order = [
        "port 4568 (ist) of n3",
        "mariadb on n3 was started again",
        "at n3:4568",
        "flow control",
        "The cut ended.",
    ];
    check("galera-closed-ist-port", &in_order, &["proxies_priv", "No other node took over"]);
}

#[test]
fn only_the_machine_that_was_cut_off_comes_back_and_explains_the_reads() {
    let in_order =
        ["The cut isolated pg2.", "The member of etcd on pg2 came back", "HAProxy had no server for reads."];
    check("only-standby-unplugged", &in_order, &["on dcs came back", "on pg1 came back", "`pre-vote=true`"]);
}

#[test]
fn stale_reads_name_the_standby_and_its_fault() {
    check(
        "standby-returns-late",
        &["Why reads were up to", "pg1 went off.", "pg1, which did not stream"],
        &[],
    );
}

#[test]
fn a_revert_gets_no_credit_for_an_outage_that_began_with_one() {
    let absent = ["came back only after the cut was reverted", "224.0.0.18", "kept renewing"];
    check("address-given-up-unheard", &["The cut of step 6 ended.", "Writes stopped.", "ARP table"], &absent);
}

#[test]
fn time_alone_does_not_acquit_a_program_on_the_leader() {
    check("program-with-a-late-effect", &["Step 1 began", "Step 3 began", "Only the time points to"], &[]);
}

#[test]
fn a_cause_keeps_its_time_after_the_end_of_a_fault() {
    let in_order = [
        "pg2 lost its power.",
        "etcd on dcs was started again.",
        "+49.4 s",
        "The leader key of pg3 expired.",
    ];
    check("key-expires-after-the-fault", &in_order, &[]);
}

#[test]
fn two_actions_in_a_row_each_have_their_own_end() {
    check(
        "link-returns-under-a-pause",
        &[
            "Step 1 paused keepalived on pg1. pg1 lost a link.",
            "+12.2 s       The pause of keepalived on pg1 ended.\n",
        ],
        &[],
    );
}

#[test]
fn a_leader_that_took_writes_from_its_own_host_is_not_called_stalled() {
    check("master-in-minority", &["Why clients could not write for 1.0 s"], &["took no writes"]);
}

#[test]
fn a_standby_that_goes_down_in_a_long_outage_has_its_own_time() {
    check(
        "wrong-node-fenced",
        &["No standby was up: PostgreSQL on pg2 did not run (seen from +27.4 s)."],
        &[],
    );
}
