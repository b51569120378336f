//! Tests that no output and no stored file has a password that a command repeats. The nodes are folders on this machine.

use std::{fs, time::Duration};

use tempfile::TempDir;

use crate::netsplit;
use netsplit_fakes::terminal::Terminal;

/// The first password is an ordinary word. The error is so long that netsplit shortens it inside the second one.
const SYSTEM: &str = r#"
[system]
kind = "commands"
failover = "5s"
env = { DB_PASSWORD = "swordfish", TOKEN = "tr0ub4dor&3-and-more", PIN_KEY = "1" }
role = 'cat role || { printf "denied %s %170s %s\n" "$DB_PASSWORD" . "$TOKEN" >&2; exit 1; }'
"#;

const SCENARIO: &str = r#"
title = "A command has a password"
[[step]]
until = "command"
node = "a"
command = 'echo "1 tr0ub4dor&3-and-more"; echo "denied $DB_PASSWORD" >&2'
prints = "and-more"
within = "1m"
required = true
[[step]]
run = ["echo", "tr0ub4dor&3-and-more"]
[[expect]]
that = "command"
node = "a"
command = 'echo "1 tr0ub4dor&3-and-more"; echo "denied $DB_PASSWORD" >&2'
prints = "1 tr0ub4dor&3-and-more"
within = "1m"
"#;

fn project() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    let nodes = [("a", 1, "follower"), ("b", 2, "leader")].map(|(name, last, role)| {
        let dir = folder.path().join(name);
        fs::create_dir(&dir).unwrap();
        fs::write(dir.join("role"), role).unwrap();
        let place = format!("transport = 'local'\naddress = '127.0.0.{last}'\ndir = '{}'", dir.display());
        format!("[[node]]\nname = '{name}'\n{place}\n")
    });
    fs::write(folder.path().join("cluster.toml"), [SYSTEM, &nodes.concat()].concat()).unwrap();
    fs::create_dir(folder.path().join("rows")).unwrap();
    fs::write(folder.path().join("rows/one.toml"), SCENARIO).unwrap();
    folder
}

/// Returns the exit code of a command, and all that it printed, which must have no secret.
fn printed(project: &TempDir, line: &str) -> (Option<i32>, String) {
    let output = netsplit(&line.split(' ').collect::<Vec<_>>()).current_dir(project).output().unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_no_secret(line, &text);
    (output.status.code(), text)
}

fn assert_no_secret(what: &str, text: &str) {
    assert!(!text.contains("swordfish") && !text.contains("tr0ub"), "{what}: {text}");
}

#[test]
fn doctor_and_watch_print_no_secret() {
    let project = project();
    fs::remove_file(project.path().join("a/role")).unwrap();
    for line in ["doctor --cluster cluster.toml", "doctor --cluster cluster.toml --format json"] {
        let (_, text) = printed(&project, line);
        assert!(text.contains("***"), "{text}");
    }
    let mut watch = netsplit(&["watch", "--cluster", "cluster.toml"]);
    watch.current_dir(&project);
    Terminal::start(watch, (400, 40)).wait_for("the error", Duration::from_mins(1), |text| {
        assert_no_secret("watch", text);
        text.contains("denied ***")
    });
}

/// These commands fail without the privileges for a cut.
#[cfg(feature = "kernel-tests")]
mod privileged {
    use std::path::Path;

    use super::*;

    #[test]
    fn a_suite_keeps_no_secret_and_is_judged_as_it_was_written() {
        let project = project();
        let (code, text) = printed(&project, "run rows --cluster cluster.toml --yes --out out");
        assert_eq!(code, Some(0), "{text}");
        assert_no_secret_below(&project.path().join("out"));
        let (code, text) = printed(&project, "report out");
        assert_eq!(code, Some(0), "{text}");
        assert!(text.contains("PASS"), "{text}");
    }

    fn assert_no_secret_below(path: &Path) {
        if path.is_dir() {
            for entry in fs::read_dir(path).unwrap() {
                assert_no_secret_below(&entry.unwrap().path());
            }
        } else {
            assert_no_secret(&path.display().to_string(), &fs::read_to_string(path).unwrap());
        }
    }
}
