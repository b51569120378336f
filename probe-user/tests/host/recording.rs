//! Tests `watch --out`. The nodes are folders, and writes fail while the file `broken` exists.

use std::{fs, time::Duration};

use jiff::Timestamp;
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::systems::{assert_says, command, project};
use netsplit_fakes::terminal::Terminal;

const PATIENCE: Duration = Duration::from_secs(40);

const SYSTEM: &str = r#"
[system]
kind = "commands"
failover = "2s"
every = "200ms"
role = "cat role"
prepare = "touch HERE/prepared"
write = "cd HERE && grep -q leader $NETSPLIT_NODE/role && test ! -e broken && echo $NETSPLIT_ID >> ids"
read = "cat HERE/ids"
"#;

/// Makes the cluster with these limits, and the script `drill`.
fn cluster(accept: &str, drill: &str) -> TempDir {
    let project = project();
    let nodes = fs::read_to_string(project.path().join("nodes.toml")).unwrap();
    let system = SYSTEM.replace("HERE", project.path().to_str().unwrap());
    fs::write(project.path().join("c.toml"), format!("{system}{nodes}[accept]\n{accept}")).unwrap();
    fs::write(project.path().join("drill"), drill).unwrap();
    project
}

fn result(project: &TempDir, name: &str) -> Value {
    serde_json::from_str(&fs::read_to_string(project.path().join(name).join("result.json")).unwrap()).unwrap()
}

const DRILL: &str = "watch --cluster c.toml --writes --out r -- sh drill";

#[test]
fn each_outage_has_its_time_its_length_and_its_reason() {
    let once = "sleep 2; date -u +%FT%TZ >> times; touch broken; sleep 4; rm broken;";
    let project = cluster("", &format!("{once}{once} sleep 1; exit 7"));
    let text =
        assert_says(&project, DRILL, 7, &["writes stop", "No writes for", "exit code 7", "r/report.html"]);
    assert!(!text.contains("by themselves"), "{text}");
    let found = result(&project, "r");
    let outages = found["recording"]["outages"].as_array().unwrap();
    assert_eq!(outages.len(), 2, "{text}");
    for (outage, time) in
        outages.iter().zip(fs::read_to_string(project.path().join("times")).unwrap().lines())
    {
        let [seen, real] =
            [outage["began"].as_str().unwrap(), time].map(|it| it.parse::<Timestamp>().unwrap());
        assert!(seen.duration_since(real).as_secs().abs() <= 3, "{outage} {real}");
        assert!((2.0..8.0).contains(&outage["seconds"].as_f64().unwrap()), "{outage}");
        assert!(outage["because"].as_str().unwrap().contains("writes"), "{outage}");
        assert_eq!(outage["end"]["by"], "unknown");
    }
    assert_eq!(found["figures"]["lost_writes"]["value"], 0.0);

    assert_says(
        &project,
        "watch --cluster c.toml --writes --out calm --for 2s",
        0,
        &["healthy when the recording ended"],
    );
    assert_says(&project, "report r --against calm", 1, &["could not write"]);
    assert_says(&project, "report calm --against r", 0, &[]);
    assert_says(&project, DRILL, 2, &["holds runs already"]);
}

#[test]
fn a_broken_limit_overrides_the_code_of_the_command() {
    let project = cluster("", "sleep 2; : > ids; sleep 1; exit 7");
    assert_says(&project, DRILL, 1, &["NOT ACCEPTABLE", "writes were lost"]);
}

#[test]
fn an_outage_that_begins_with_the_end_does_not_pass() {
    let project = cluster("outage = '30s'", "touch broken");
    assert_says(&project, DRILL, 1, &["NOT ACCEPTABLE", "not healthy when the recording ended"]);
}

#[test]
fn each_form_of_watch_answers_for_the_health_at_its_end() {
    for (role, code, words) in [("", 1, "not healthy"), ("nonsense", 3, "unknown")] {
        let project = cluster("", &format!("sleep 1; echo {role} > a/role; sleep 4"));
        assert_says(&project, "watch --cluster c.toml --for 1s", 0, &[]);
        assert_says(&project, "watch --cluster c.toml --out r -- sh drill", code, &[words]);
        assert_says(&project, "report r", code, &[words]);
        assert_says(&project, "watch --cluster c.toml --for 1s", code, &[words]);
    }
}

#[test]
fn dead_servers_override_the_code_of_the_command() {
    let project = cluster("", "sleep 1; : > a/role; : > b/role; sleep 3");
    assert_says(&project, DRILL, 1, &["NOT ACCEPTABLE", "not healthy when the recording ended"]);
}

#[test]
fn a_recording_begins_in_an_outage_and_counts_it() {
    let project = cluster("outage = '2s'", "sleep 4; echo leader > b/role; sleep 5");
    fs::write(project.path().join("b/role"), "follower").unwrap();
    assert_says(&project, DRILL, 1, &["was not healthy when the recording began", "No writes for at least"]);
    assert_eq!(result(&project, "r")["figures"]["outage"]["at_least"], true);
}

#[test]
fn without_writes_nothing_is_written_and_nothing_passes() {
    for (accept, code) in [("", 0), ("outage = '30s'", 3)] {
        let project = cluster(accept, "");
        let words = ["UNKNOWN", "not measured without `--writes`"];
        assert_says(&project, "watch --cluster c.toml --out r --for 1s", code, &words);
        assert!(!project.path().join("ids").exists() && !project.path().join("prepared").exists());
    }
}

#[test]
fn a_key_ends_the_recording_and_a_killed_one_opens() {
    let project = cluster("", "");
    let start = |out: &str| {
        let terminal = Terminal::start(
            command(&project, &format!("watch --cluster c.toml --writes --out {out}")),
            (200, 40),
        );
        terminal.wait_for("the leader", PATIENCE, |text| text.contains("Leader: b"));
        terminal
    };
    for (out, key) in [("quit", b"q"), ("interrupted", b"\x03")] {
        let mut terminal = start(out);
        terminal.press(key);
        assert_eq!(terminal.code(PATIENCE), Some(0), "{}", terminal.text());
        assert_eq!(result(&project, out)["figures"]["lost_writes"]["value"], 0.0);
    }
    let mut terminal = start("killed");
    fs::write(project.path().join("broken"), "").unwrap();
    terminal.wait_for("the outage", PATIENCE, |text| {
        text.contains("STOPPED for 4s") || text.contains("STOPPED for 5s")
    });
    terminal.signal(Signal::KILL);
    terminal.code(PATIENCE);
    assert_says(&project, "report killed", 3, &["UNKNOWN", "lacks its end", "No writes for at least"]);
}

#[test]
fn the_verb_record_leads_here() {
    assert_says(&project(), "record", 2, &["netsplit watch --writes --out DIR"]);
}
