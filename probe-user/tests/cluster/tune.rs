//! Tests a tuning on the twin of an unusual cluster. The search itself has tests with simulated results.

use std::{fs, process::Stdio, time::Duration};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{
    fixture::{Name, report, result, spawn, wait_for_words},
    harness::{netsplit_command, output_of, signal},
};

#[test]
fn a_twin_is_measured_and_a_killed_tuning_goes_on() {
    let (name, twins, folder) = (Name::new("real"), Name::new("t"), tempfile::tempdir().unwrap());
    let copied = ["cluster.nodes=2", "cluster.pgbouncer=true", "haproxy.rise=3", "primary_start_timeout=7"];
    let others = ["cluster.round_trip=6ms", "postgresql.parameters.archive_command=true production"];
    let mut options = name.fast();
    options.settings.dynamic = copied.iter().chain(&others).map(|it| it.parse().unwrap()).collect();
    let real = name.up(&options);
    // The inventory does not know this change.
    assert!(
        name.exec("mon", &["patronictl", "edit-config", "--force", "--set", "retry_timeout=9"])
            .status
            .success()
    );
    for node in ["pg1", "pg2"] {
        wait_for_words(
            &real.layout().root().join(node).join("data/patroni.dynamic.json"),
            r#""retry_timeout": 9"#,
            Duration::from_mins(1),
        );
    }
    let state = || {
        (
            name.exec("mon", &["patronictl", "show-config"]).stdout,
            name.sql("mon", "select pg_postmaster_start_time()"),
        )
    };
    let (before, out) = (state(), folder.path());
    let tune = |more: &[&str]| {
        let mut command = netsplit_command();
        command.args(["tune", "--survive", "1s", "--labs", "1", "--name", twins.0.as_str(), "--like"]);
        command.arg(real.layout().inventory()).arg("--out").arg(out).args(more);
        command
    };

    let mut first = spawn(tune(&["--outage", "60s"]).stdout(Stdio::null()));
    wait_for_words(&out.join("02-ttl20/comparison.jsonl"), "\"made\"", Duration::from_mins(8));
    signal(first.id(), Signal::KILL);
    first.wait().unwrap();
    assert_eq!(twins.labs().len(), 1);
    output_of(&mut tune(&["--outage", "50s"])).assert_ends(2, "other goals");
    output_of(&mut tune(&["--outage", "60s", "--for", "1ms"])).assert_ends(3, "going on after 3 runs");
    assert_eq!((twins.labs(), state()), (Vec::new(), before));

    let answer: Value = result(out);
    let set = answer["question"]["lab"]["set"].to_string();
    assert!(copied.iter().chain(&["cluster.round_trip="]).all(|it| set.contains(it)), "{set}");
    assert!(
        !answer.to_string().contains("production")
            && answer["question"]["lacks"].to_string().contains("archive_command")
    );
    assert_eq!(
        answer["question"]["today"]["timings"],
        json!({"ttl": 20, "loop_wait": 1, "retry_timeout": 9})
    );
    for run in answer["measured"][0]["runs"].as_array().unwrap() {
        assert_eq!(run["met"], true, "{run}");
        assert_eq!(run["outage_s"].as_f64().unwrap() > 15.0, run["fault"] != "interrupted", "{run}");
    }
    let page = fs::read_to_string(out.join("01-ttl20/dead-1-1/report.html")).unwrap();
    assert!(page.contains("inter 500ms fall 3 rise 3"), "a report lists the checks in force");
    fs::remove_file(out.join("result.json")).unwrap();
    assert_eq!((report(out).status.code(), result::<Value>(out)), (Some(3), answer));
}
