//! Tests `netsplit check` as a person and a script use it.

use std::{
    fs,
    io::Write,
    path::Path,
    process::{Command, Output, Stdio},
};

/// A folder of good and bad files, as a project might have them.
fn project() -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name: &str, text: &str| {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(path, text).expect("a file");
    };
    write("cuts/good.toml", GOOD);
    write("cuts/bad.toml", "[[rule]]\nnode = \"@leadr\"\nports = [0]\naction = \"drop\"\n");
    write("cuts/deep/down.toml", GOOD);
    write("lab.toml", INVENTORY);
    write("lab-typo.toml", &INVENTORY.replace("loop_wait", "loop_wiat"));
    write("other.toml", "[[rules]]\n");
    write("notes.txt", "not TOML at all");
    write(".hidden/secret.toml", "not = TOML");
    folder
}

const GOOD: &str = r#"
description = "PostgreSQL vanishes"
[[rule]]
node = "@leader"
ports = [5432]
action = "drop"
"#;

const INVENTORY: &str = r#"
scope = "demo"
timings = { ttl = 30, loop_wait = 10, retry_timeout = 10 }
observer = { transport = "local" }
postgres = { user = "u", password = "p", database = "d" }
etcd = { endpoints = ["http://10.88.0.20:2379"] }
[[node]]
name = "pg1"
transport = "netns:pg1"
address = "10.88.0.11"
"#;

fn netsplit(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
    command.current_dir(folder).env("NO_COLOR", "1").env("LANG", "C.UTF-8").arg("check");
    command
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

fn transcript(output: &Output) -> String {
    let code = output.status.code().map_or_else(|| "none".to_owned(), |code| code.to_string());
    format!("{}\n--- stderr\n{}\n--- exit {code}", text(&output.stdout), text(&output.stderr))
}

#[test]
fn good_files_are_listed_and_bad_ones_explained() {
    let project = project();
    let output = netsplit(project.path()).arg(".").output().expect("netsplit");
    insta::assert_snapshot!(transcript(&output));
}

#[test]
fn the_json_has_the_same_results() {
    let project = project();
    let output = netsplit(project.path()).args([".", "--format", "json"]).output().expect("netsplit");
    insta::assert_snapshot!(transcript(&output));
}

#[test]
fn all_good_is_a_success() {
    let project = project();
    let files = ["cuts/good.toml", "lab.toml"];
    let output = netsplit(project.path()).args(files).output().expect("netsplit");
    insta::assert_snapshot!(transcript(&output));
}

#[test]
fn stdin_is_a_file() {
    for (input, code) in [(GOOD, 0), ("[[rule]]\n", 2), ("", 2)] {
        let mut child = netsplit(Path::new("."))
            .arg("-")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("netsplit");
        let mut stdin = child.stdin.take().expect("a pipe");
        stdin.write_all(input.as_bytes()).expect("an open pipe");
        drop(stdin);
        let output = child.wait_with_output().expect("netsplit");
        assert_eq!(output.status.code(), Some(code), "{}", transcript(&output));
        assert!(transcript(&output).contains("stdin"), "{}", transcript(&output));
    }
}

#[test]
fn unreadable_files_are_reported_and_the_others_are_checked() {
    let project = project();
    fs::create_dir(project.path().join("empty")).expect("a folder");
    fs::write(project.path().join("binary.toml"), [0xff, 0xff, 0]).expect("a file");
    let paths = ["missing.toml", "empty", "binary.toml", "lab.toml"];
    let output = netsplit(project.path()).args(paths).output().expect("netsplit");
    insta::assert_snapshot!(transcript(&output));
}

#[test]
fn a_reader_who_leaves_early_is_no_failure() {
    let project = project();
    let mut child = netsplit(project.path())
        .args(vec!["lab.toml"; 2000])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("netsplit");
    drop(child.stdout.take());
    let output = child.wait_with_output().expect("netsplit");
    assert_eq!(output.status.code(), Some(0), "{}", transcript(&output));
}

const SCENARIO: &str = r#"
title = "The leader is cut off"
[[step]]
apply = "../cuts/good.toml"
[[step]]
revert = true
[[expect]]
that = "writes-continue"
"#;

/// `run` and `check` read files by the same code, so both refuse the same ones, in the same words.
#[test]
fn check_refuses_every_file_that_run_refuses() {
    let project = project();
    let write = |name: &str, text: &str| fs::write(project.path().join(name), text).expect("a file");
    fs::create_dir(project.path().join("rows")).expect("a folder");
    write("rows/good.toml", SCENARIO);
    write("rows/missing.toml", &SCENARIO.replace("good.toml", "gone.toml"));
    write("rows/bad.toml", &SCENARIO.replace("good.toml", "bad.toml"));
    write(
        "rows/suite.toml",
        "title = 'x'\n[[section]]\ntitle = 'x'\nscenarios = ['good', 'missing', 'bad']\n",
    );
    write("tls.toml", &INVENTORY.replace("http:", "tcp:"));
    let netsplit = |arguments: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_netsplit"));
        command.current_dir(project.path()).env("NO_COLOR", "1").env("LANG", "C.UTF-8");
        command.args(arguments).output().expect("netsplit")
    };
    for (file, run, complaint) in [
        ("rows/missing.toml", &["run", "rows/missing.toml"][..], "gone.toml cannot be read"),
        ("rows/bad.toml", &["run", "rows/bad.toml"], "there is no role `@leadr`"),
        ("rows/suite.toml", &["run", "rows"], "gone.toml cannot be read"),
        ("tls.toml", &["run", "rows/good.toml", "--cluster", "tls.toml"], "is not an etcd endpoint"),
    ] {
        let (ran, checked) = (netsplit(run), netsplit(&["check", file]));
        for output in [&ran, &checked] {
            assert_eq!(output.status.code(), Some(2), "{file}: {}", transcript(output));
            assert!(text(&output.stderr).contains(complaint), "{file}: {}", transcript(output));
        }
        let explained = text(&checked.stderr);
        assert!(
            explained.starts_with(&text(&ran.stderr)),
            "{file}: {}\n{}",
            transcript(&ran),
            transcript(&checked)
        );
        let json = netsplit(&["check", "--format", "json", file]);
        assert!(text(&json.stdout).contains(complaint), "{}", transcript(&json));
    }
    assert_eq!(netsplit(&["check", "rows/good.toml"]).status.code(), Some(0));
}

#[test]
fn every_policy_of_the_project_is_good() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the project");
    let output = netsplit(root).arg("policies").output().expect("netsplit");
    assert_eq!(output.status.code(), Some(0), "{}", transcript(&output));
    assert!(text(&output.stdout).contains("policies/cuts/primary-5432-drop.toml"), "{}", transcript(&output));
}

#[test]
fn isolate_says_that_other_hosts_still_reach_the_node() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("isolate.toml");
    for (from, words) in [
        ("", Some("the other nodes")),
        ("from = ['*', '@dcs']", Some("the other nodes and @dcs")),
        ("from = ['0.0.0.0/0']", None),
    ] {
        fs::write(
            &file,
            format!("[[topology]]\nkind = 'isolate'\nnode = '@leader'\naction = 'drop'\n{from}"),
        )
        .unwrap();
        let said =
            Command::new(env!("CARGO_BIN_EXE_netsplit")).arg("check").arg(&file).output().unwrap().stderr;
        let said = String::from_utf8(said).unwrap();
        let named = said
            .split_once("cuts @leader only from ")
            .and_then(|(_, rest)| rest.split_once(", so other hosts"));
        assert_eq!(named.map(|(named, _)| named), words, "{said}");
    }
}

#[test]
fn each_shipped_partition_counts_the_lost_writes_of_all_clients() {
    let folder = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../policies/partitions")).unwrap();
    let files: Vec<_> =
        folder.map(|entry| entry.unwrap().path()).filter(|it| !it.ends_with("suite.toml")).collect();
    assert!(!files.is_empty());
    for file in files {
        let scenario = netsplit_scenario::Scenario::parse("s.toml", "s", &fs::read_to_string(&file).unwrap());
        assert_eq!(scenario.unwrap().accept.lost_writes_anywhere(), Some(0.0), "{}", file.display());
    }
}
