//! Runs the manual's examples, and a lab, as an ordinary user.

use std::fs;

use super::{User, Workplace};
use crate::{
    documentation::page::checkout,
    harness::{json, output_of},
};

const EXAMPLES: &str = "docs/examples/sandbox";

#[test]
fn redis_with_sentinel() {
    Workplace::with_python(EXAMPLES).pytest(User::Nobody, "tests/test_sentinel.py");
}

#[test]
fn etcd_under_fifty_partitions() {
    Workplace::with_python(EXAMPLES).pytest(User::Nobody, "tests/test_etcd.py");
}

#[test]
fn node_test() {
    let place = Workplace::new();
    place.write(
        "a.test.mjs",
        &fs::read_to_string(checkout().join(EXAMPLES).join("partition.test.mjs")).unwrap(),
    );
    // It may be in a home directory.
    fs::copy(netsplit_base::programs::find("node").unwrap(), place.path("node")).unwrap();
    assert!(place.run(User::Nobody, "node --test --test-concurrency=1").data().contains("pass 1"));
}

/// The system has no clients, so a busy machine cannot change the verdict.
#[test]
fn a_run_on_the_lab_of_a_system_needs_no_root() {
    let place = Workplace::new();
    place.write(
        "system.toml",
        r#"[system]
kind = "commands"
failover = "5s"
ports = { data = 6379 }
[system.server.redis]
start = """[ $NETSPLIT_INDEX = 1 ] || follow="--replicaof $NETSPLIT_FIRST 6379"
exec redis-server --protected-mode no $follow"""
"#,
    );
    place.write("cut.toml", "topology = [{ kind = 'isolate', node = 'n1', action = 'drop' }]");
    let words = ["run", "cut.toml", "--system", "system.toml", "--for", "5s", "--out", "run"];
    let ran = output_of(place.command(User::Nobody, "netsplit").args(words));
    let events = fs::read_to_string(place.path("run/events.jsonl")).unwrap_or_else(|_| panic!("{ran:?}"));
    assert!(ran.err.contains("first packet hit") && events.contains("nft"), "{ran:?}");
    // Nothing can measure lost writes.
    let result = json(&fs::read_to_string(place.path("run/result.json")).unwrap());
    assert_eq!(
        (ran.code, result["verdict"].as_str().map(str::to_lowercase)),
        (Some(3), Some("unknown".to_owned())),
        "{ran:?}"
    );
}
