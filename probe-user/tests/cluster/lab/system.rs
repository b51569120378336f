//! Tests the lab of a `[system]`.

use std::{fs, time::Duration};

use netsplit_lab::{Lab, Layout};
use rustix::process::{Pid, Signal, kill_process};

use super::assert_private;
use crate::fixture::{Name, poll_until};

fn assert_gone(name: &Name) {
    name.assert_gone();
    assert!(!std::path::Path::new(&format!("/run/netns/netsplit-{}-n1", name.0)).exists());
}

#[test]
fn a_system_comes_up_and_is_repaired_and_a_broken_one_leaves_nothing() {
    let name = Name::new("system");
    let up =
        name.netsplit("up").args(["--system", "redis-sentinel", "--set", "MIN_REPLICAS=1"]).output().unwrap();
    assert!(up.status.success(), "{up:?}");
    let status = name.netsplit("status").args(["--format", "json"]).output().unwrap();
    let status: serde_json::Value = serde_json::from_slice(&status.stdout).unwrap();
    assert!(status["healthy"] == true && status["leader"] == "n1", "{status}");
    let asked =
        name.exec("n2", &["sh", "-c", "redis-cli -h $NETSPLIT_FIRST config get min-replicas-to-write"]);
    assert_eq!(asked.stdout, b"min-replicas-to-write\n1\n", "{asked:?}");

    let lab = Lab::open(&name.0).unwrap();
    assert_private(&lab.layout().root());
    let pid = status["hosts"][2]["servers"]["redis"].as_i64().unwrap();
    kill_process(Pid::from_raw(pid.try_into().unwrap()).unwrap(), Signal::KILL).unwrap();
    poll_until("the end of Redis", || {
        lab.status().unwrap().problems.contains(&"redis on n3 does not run".to_owned())
    });
    assert_eq!(lab.heal(Duration::from_mins(1), &|| false).unwrap().repaired, ["started redis on n3"]);
    lab.down().unwrap();
    assert_gone(&name);

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("broken.toml");
    let text = "[system]\nkind = 'commands'\nfailover = '1s'\n\
        server.a.start = 'touch a; exec tail -f $NETSPLIT_DIR/a'\nserver.b.start = 'echo no-such-option; exit 7'";
    fs::write(&file, text).unwrap();
    let broken = name.netsplit("up").arg("--system").arg(&file).output().unwrap();
    let said = String::from_utf8_lossy(&broken.stderr);
    assert!(
        broken.status.code() == Some(3) && said.contains("b on n1") && said.contains("no-such-option"),
        "{said}"
    );
    assert_gone(&name);
    assert_eq!(
        fs::read_to_string(Layout::of(&name.0).failed().join("n1/b.log")).unwrap(),
        "no-such-option\n"
    );
    assert_private(&Layout::of(&name.0).failed());
}
