//! Runs the bench quickly, as CI can run it, to test whether it measures at all. The figures are for people to read.

use std::{collections::BTreeSet, env, fs, process::Command, thread, time::Duration};

use serde_json::Value;

use crate::{bpf, harness::pin_root};

/// Returns the names in a folder. A folder that does not exist has no names.
fn names(folder: &str) -> BTreeSet<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

/// Returns what is in the kernel and could be left there by the bench: namespaces, pins, programs, maps and links.
fn present() -> BTreeSet<String> {
    let mut all = names("/run/netns");
    all.extend(names("/sys/fs/bpf"));
    all.extend(names(pin_root()));
    for kind in ["prog", "map", "link"] {
        all.extend(bpf::list(kind).iter().map(|it| format!("{kind} {} {}", it["id"], it["name"])));
    }
    let namespaces = Command::new("lsns").args(["--type", "net", "--noheadings", "--output", "NS"]).output();
    all.extend(String::from_utf8(namespaces.unwrap().stdout).unwrap().lines().map(str::to_owned));
    all
}

#[test]
fn a_quick_run_has_every_figure_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let before = present();
    // The bench is built with the options of the tests, so that it shares their dependencies.
    let bench = ["bench", "--profile", "test", "--workspace", "--features", "probe-user/all-tests"];
    // Cargo describes this test's package in the environment. Build scripts that read these variables would run again, and
    // their packages would be built again.
    let mut cargo = Command::new(env::var_os("CARGO").unwrap());
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") || text == "OUT_DIR" {
            cargo.env_remove(&name);
        }
    }
    let child = cargo
        .args(bench)
        .args(["--bench", "bench", "--", "--quick", "--out"])
        .arg(folder.path())
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&child.stderr);
    assert!(child.status.success(), "{said}");

    let text = fs::read_to_string(folder.path().join("bench.json")).unwrap();
    let report: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(report["schema"], "netsplit/bench/1");
    let machine = &report["environment"];
    assert!(machine["kernel"].is_string() && machine["processors"].is_u64(), "{machine}");
    let measured = report["measurements"].as_array().unwrap();
    let titles: Vec<_> = measured.iter().map(|one| one["name"].as_str().unwrap()).collect();
    assert_eq!(
        titles,
        ["packet", "flood", "reaction", "unconcerned", "load", "agents", "night", "recording", "sandbox"]
    );
    for one in measured {
        let rows = one["rows"].as_array().unwrap();
        assert!(rows.len() > 3, "{one}");
        for row in rows {
            let figure = |name: &str| row["figures"][name].as_f64().unwrap();
            assert!(figure("median") > 0.0 && figure("min") <= figure("median"), "{row}");
            assert!(figure("median") <= figure("p99") && figure("samples") >= 1.0, "{row}");
        }
    }
    // Only cases with frames "as a driver would send them" may be missing, because not every kernel sends such frames. The same
    // cases are measured with sockets.
    let missing: Vec<_> = measured.iter().filter_map(|one| one["missing"].as_array()).flatten().collect();
    let live = |one: &&Value| {
        let case = one["case"].as_str().unwrap();
        case.ends_with(", frames") && one["reason"].as_str().unwrap().contains("sends no live frames")
    };
    assert!(missing.iter().all(live), "{missing:?}");
    for case in ["hit, sockets", "unconcerned, sockets"] {
        let rows = measured[1]["rows"].as_array().unwrap().iter().filter(|row| row["case"] == case);
        assert_eq!(
            rows.count(),
            2 * 8,
            "{case}: without a filter, by three backends and four others, in two sizes"
        );
    }
    let agents = measured[5]["rows"].as_array().unwrap().iter().map(|row| row["case"].as_str().unwrap());
    let agents: BTreeSet<_> = agents.collect();
    let expected = [
        "prepare, ms",
        "spread, µs",
        "largest error of a clock, µs",
        "controller: processor time of a cut, ms",
        "controller: peak memory, KiB",
    ];
    assert!(expected.iter().all(|case| agents.contains(case)), "{agents:?}");
    let goals = report["goals"].as_array().unwrap();
    assert!(goals.iter().all(|goal| goal["met"].is_boolean() && goal["figure"].is_string()), "{goals:?}");
    // However busy the machine is, no pass takes 10 µs.
    let packet = &measured[0]["rows"];
    let slow = packet.as_array().unwrap().iter().filter(|row| row["case"] == "pass");
    let slow: Vec<_> = slow.filter(|row| row["figures"]["median"].as_f64().unwrap() > 10_000.0).collect();
    assert!(slow.is_empty(), "{slow:?}");
    let table = fs::read_to_string(folder.path().join("bench.md")).unwrap();
    assert!(table.contains("Packets a second over veth"), "{table}");

    // The kernel frees unused objects a little later.
    let mut left = Vec::new();
    for _ in 0..300 {
        left = present().difference(&before).cloned().collect();
        if left.is_empty() {
            break;
        }
        thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(left, Vec::<String>::new());
}
