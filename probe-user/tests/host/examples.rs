//! Tests what an installed netsplit does without a checkout.

use std::{
    fs,
    os::unix::fs::symlink,
    path::Path,
    process::{Command, Stdio},
};

use crate::netsplit;

/// Runs netsplit in a folder. Returns its exit code and its messages.
fn run(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let ended = netsplit(arguments).current_dir(folder).stdin(Stdio::null()).output().unwrap();
    (ended.status.code().unwrap(), String::from_utf8(ended.stderr).unwrap())
}

#[test]
fn the_examples_are_the_policies_of_the_source() {
    let here = tempfile::tempdir().unwrap();
    let (code, said) = run(here.path(), &["examples", "a b/new"]);
    assert_eq!(code, 0, "{said}");
    assert!(said.contains("netsplit run 'a b/new/cuts/primary-8008-drop.toml' --lab fast"), "{said}");
    let mut diff = Command::new("diff");
    diff.args(["--recursive", "--exclude=.*", "--exclude=*~"]);
    diff.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies")).arg(here.path().join("a b/new"));
    assert!(diff.status().unwrap().success());
    let (code, said) = run(here.path(), &["check", "a b/new/scenarios/primary-5432-drop.toml"]);
    assert_eq!(code, 0, "{said}");
}

#[test]
fn a_changed_file_is_named_and_replaced_only_on_request() {
    let here = tempfile::tempdir().unwrap();
    run(here.path(), &["examples"]);
    let [changed, linked, removed, own] =
        ["cuts/primary-5432-drop.toml", "topologies/split.toml", "topologies/bridge.toml", "own.toml"]
            .map(|name| here.path().join("policies").join(name));
    let read = |path: &Path| fs::read_to_string(path).unwrap();
    let shipped = read(&changed);
    fs::write(&changed, "changed").unwrap();
    fs::write(&own, "own").unwrap();
    fs::remove_file(&removed).unwrap();
    fs::remove_file(&linked).unwrap();
    symlink(&own, &linked).unwrap();

    let (code, said) = run(here.path(), &["examples", "policies"]);
    assert!(code == 0 && said.contains("kept policies/cuts/primary-5432-drop.toml"), "{said}");
    assert!(said.contains("policies: 1 written, ") && said.contains(", 2 kept\n`--force`"), "{said}");
    assert!(read(&changed) == "changed" && linked.is_symlink() && removed.is_file());

    let (code, said) = run(here.path(), &["examples", "policies", "--force"]);
    assert!(code == 0 && said.contains("replaced policies/cuts/primary-5432-drop.toml"), "{said}");
    assert!(read(&changed) == shipped && read(&own) == "own" && !linked.is_symlink());
}

#[test]
fn nothing_is_written_if_a_file_is_in_the_way_of_a_folder() {
    let here = tempfile::tempdir().unwrap();
    fs::write(here.path().join("topologies"), "").unwrap();
    let (code, said) = run(here.path(), &["examples", "."]);
    assert!(code == 2 && said.contains("topologies"), "{said}");
    assert_eq!(fs::read_dir(here.path()).unwrap().count(), 1);
}

#[test]
fn a_command_that_names_an_absent_example_says_how_to_get_it() {
    let here = tempfile::tempdir().unwrap();
    for (arguments, is_example) in [
        (["check", "policies/cuts/primary-5432-drop.toml"].as_slice(), true),
        (&["run", "./policies/patroni-ha", "--list"], true),
        (&["check", "policies/mine.toml"], false),
    ] {
        let (code, said) = run(here.path(), arguments);
        assert_eq!((code, said.contains("`netsplit examples policies`")), (2, is_example), "{said}");
    }
}

#[test]
fn set_up_names_the_commands_and_refuses_what_is_no_version() {
    let dry = netsplit(&["lab", "setup", "--dry-run", "--patroni", "0.0.1"]).output().unwrap();
    let printed = String::from_utf8(dry.stdout).unwrap();
    assert!(
        dry.status.success() && printed.contains("/patroni/0.0.1/bin/pip install 'patroni["),
        "{printed}"
    );
    assert!(!Path::new("/var/lib/netsplit/patroni/0.0.1").exists());
    let (code, said) = run(Path::new("/"), &["lab", "setup", "--dry-run", "--patroni", "../x"]);
    assert!(code == 2 && said.contains("a version of Patroni"), "{said}");
}
