//! Tests a recording over SSH while hosts come and go.

use std::{fs, time::Duration};

use crate::{
    fixture::{spawn, wait_for_words},
    harness::{output_of, poll_until, words},
    real_hosts::Hosts,
};
use netsplit_check::verdict::{RunResult, RunVerdict};

const PATIENCE: Duration = Duration::from_mins(2);

#[test]
fn a_host_is_watched_whenever_it_has_booted() {
    let hosts = Hosts::without_jump_host();
    let inventory = hosts.cluster();
    hosts.kill("pg1");
    let until_done = "touch begun; while [ ! -e done ]; do sleep 0.2; done";
    let watch = spawn(&mut hosts.netsplit(&[
        "watch",
        "--cluster",
        inventory,
        "--writes",
        "--out",
        "drill",
        "--",
        "sh",
        "-c",
        until_done,
    ]));
    poll_until("the recording", PATIENCE, || hosts.on_laptop("begun").exists());
    let events = hosts.on_laptop("drill/events.jsonl");
    let positions = || {
        let text = fs::read_to_string(&events).unwrap();
        text.lines()
            .filter(|line| line.contains(r#""node":"pg1""#) && line.contains(r#""kind":"lsn""#))
            .count()
    };
    hosts.boot(&["pg1"]);
    // A new boot repeats the process ids. Patroni takes a process for the old postmaster if it began within 3 s of that one.
    poll_until("some seconds inside pg1", PATIENCE, || positions() > 4);
    hosts.kill("pg1");
    hosts.boot(&["pg1"]);
    wait_for_words(&events, "it is watched again", PATIENCE);
    let before = positions();
    poll_until("another look inside pg1", PATIENCE, || positions() > before);
    let id =
        output_of(&mut hosts.netsplit(&words("apply --on ssh:pg1 --ports 9 --action drop --for 2s"))).id();
    wait_for_words(&events, "other-cut-ended", PATIENCE);
    fs::write(hosts.on_laptop("done"), "").unwrap();

    let output = watch.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let result: RunResult = hosts.result("drill");
    assert_eq!((&*result.other_cuts[0].cut, &*result.other_cuts[0].node), (&*id, "pg1"));
    assert_eq!(result.figures.lost_writes.value, Some(0.0), "{output:?}");
    // pg1 may have been writable before netsplit saw it.
    assert_eq!((result.verdict, result.figures.split_brain.value), (RunVerdict::Unknown, None), "{output:?}");
}
