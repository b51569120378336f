//! Tests reading a folder.

use std::{fs, path::Path};

use crate::suite::{Outline, Suite, SuiteFile};
use netsplit_fakes::drawn;
use netsplit_spec::cluster::{Inventory, Kubernetes, LocalConnection, Node, Store, Timings};

pub(super) fn scenario(title: &str, more: &str) -> String {
    format!("title = '{title}'\nexpect = []\n{more}\n[[step]]\nwait = '1s'\n")
}

fn folder(files: &[(&str, &str)]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, text) in files {
        fs::write(folder.path().join(name), text).expect("a file");
    }
    folder
}

fn ids(suite: &Suite) -> Vec<Vec<&str>> {
    suite
        .sections
        .iter()
        .map(|section| section.scenarios.iter().map(|one| one.scenario().id.as_str()).collect())
        .collect()
}

fn load(folder: &Path) -> Result<Suite, crate::suite::SuiteError> {
    Suite::load(&[folder.to_owned()])
}

#[test]
fn a_file_is_found_whatever_the_case_of_its_ending() {
    let one = scenario("x", "");
    let files = folder(&[("a.toml", &one), ("b.TOML", &one)]);
    assert_eq!(ids(&load(files.path()).unwrap()), [["a", "b"]]);
    let suite = "title = 'x'\n[[section]]\ntitle = 'x'\nscenarios = ['b', 'a']";
    fs::write(files.path().join("suite.TOML"), suite).unwrap();
    assert_eq!(ids(&load(files.path()).unwrap()), [["b", "a"]]);
    fs::write(files.path().join("b.toml"), &one).unwrap();
    assert!(drawn(&load(files.path()).unwrap_err()).contains("two files are called b.toml"));
}

#[test]
fn a_suite_file_says_what_is_tested_and_in_what_order() {
    let text = "title = 'HA'\ndescription = ' more '\nsource = 'a page'\n\
                [[section]]\ntitle = 'Two'\nscenarios = ['b-2', 'b-10']\n[[section]]\ntitle = 'One'\nscenarios = ['a']\n";
    let a = scenario("x", "");
    let files = folder(&[
        ("suite.toml", text),
        ("a.toml", &a),
        ("b-2.toml", &a),
        ("b-10.toml", &a),
        ("notes.md", ""),
    ]);
    let suite = load(files.path()).expect("a good suite");
    assert_eq!((suite.title.as_str(), suite.description.as_deref()), ("HA", Some("more")));
    assert_eq!(suite.source.as_deref(), Some("a page"));
    assert_eq!(ids(&suite), [vec!["b-2", "b-10"], vec!["a"]]);
    let named = Suite::load(&[files.path().join("suite.toml")]).expect("the same");
    assert_eq!(ids(&named), ids(&suite));

    fs::remove_file(files.path().join("suite.toml")).expect("a file");
    let suite = load(files.path()).expect("a suite without a file");
    assert_eq!(ids(&suite), [vec!["a", "b-2", "b-10"]]);
    assert_eq!(suite.id, files.path().file_name().expect("a name").to_string_lossy());
    let several = Suite::load(&[files.path().join("b-10.toml"), files.path().join("a.toml")]);
    assert_eq!(ids(&several.expect("two files")), [vec!["b-10", "a"]]);
}

#[test]
fn every_mistake_of_a_suite_file_is_reported_at_its_place() {
    let text = r#"
titel = "HA"

[[section]]
title = "One"
scenarios = ["log-1", "log1", "nothing-like-it", "log-2.toml"]

[[section]]
scenarios = ["log-1", 7]

[[section]]
title = "Three"
scenarios = []
"#;
    let names = ["log-1", "log-2"].map(str::to_owned);
    insta::assert_snapshot!(drawn(
        &SuiteFile::parse("suite.toml", text, Some(&names)).expect_err("mistakes")
    ));
}

#[test]
fn a_scenario_that_no_section_names_is_a_mistake() {
    let text = "title = 'HA'\n[[section]]\ntitle = 'One'\nscenarios = ['a']\n";
    let names = ["a", "b"].map(str::to_owned);
    insta::assert_snapshot!(drawn(
        &SuiteFile::parse("suite.toml", text, Some(&names)).expect_err("a mistake")
    ));
    assert!(SuiteFile::parse("stdin", text, None).is_ok(), "the folder is not known");
    for empty in ["title = 'x'", "title = 'x'\nsection = []"] {
        assert!(SuiteFile::parse("suite.toml", empty, None).is_err());
    }
}

#[test]
fn unusable_files_are_reported_before_the_first_run() {
    let good = scenario("x", "");
    let twice = scenario("x", "id = 'a'");
    for (files, message) in [
        (vec![], "has no scenarios"),
        (vec![("a.toml", good.as_str()), ("b.toml", "titel = 'x'")], "b.toml cannot be used"),
        (vec![("a.toml", good.as_str()), ("b.toml", twice.as_str())], "two scenarios are called `a`"),
        (vec![("a.toml", good.as_str()), ("suite.toml", "title = 'x'")], "suite.toml cannot be used"),
    ] {
        let error = load(folder(&files).path()).expect_err(message).to_string();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn some_of_a_suite_can_be_chosen() {
    let one = scenario("x", "");
    let names = ["log-1", "standby-1", "standby-1B", "standby-2", "primary-1"];
    let files: Vec<_> = names.map(|name| format!("{name}.toml")).into_iter().collect();
    let files: Vec<_> = files.iter().map(|name| (name.as_str(), one.as_str())).collect();
    let files = folder(&files);
    let suite = load(files.path()).expect("a suite");
    let only = |patterns: &[&str]| {
        let patterns: Vec<_> = patterns.iter().map(|text| (*text).to_owned()).collect();
        suite.clone().only(&patterns)
    };
    for (patterns, chosen) in [
        (vec![], vec!["log-1", "primary-1", "standby-1", "standby-1B", "standby-2"]),
        (vec!["standby-1"], vec!["standby-1"]),
        (vec!["standby-2", "log-1"], vec!["log-1", "standby-2"]),
        (vec!["standby-*", "standby-1"], vec!["standby-1", "standby-1B", "standby-2"]),
    ] {
        assert_eq!(ids(&only(&patterns).expect("a choice")).concat(), chosen, "{patterns:?}");
    }
    for (patterns, help) in [
        (vec!["standby-1b"], "did you mean `standby-1"),
        (vec!["log-1", "nothing"], "there are `log-1`,"),
        (vec!["x*"], "there are"),
    ] {
        let error = only(&patterns).expect_err("unknown");
        assert!(error.help.starts_with(help), "{error:?}");
    }
}

#[test]
fn the_outline_names_what_was_left_out_and_why() {
    let (any, off) = (scenario("x", ""), scenario("y", "lab = { stays_off = true }"));
    let files = folder(&[("a.toml", &any), ("b.toml", &off), ("c.toml", &any)]);
    let only = ["a", "b"].map(str::to_owned);
    let mut suite = load(files.path()).expect("a good suite").only(&only).expect("known ids");
    let said = suite.fitting(&Inventory::new("main", Timings::DEFAULT, Vec::new()));
    assert!(said.len() == 1 && said[0].starts_with("`b` is for another cluster: a machine must"), "{said:?}");
    assert_eq!(ids(&suite), [["a"]]);
    let outline = Outline::of(&suite, 1, 1);
    let [unselected, unfit] = &outline.left_out[..] else { panic!("{outline:?}") };
    assert_eq!((unselected.id.as_str(), unselected.reason.as_str()), ("c", "not selected by `--only`"));
    assert_eq!(format!("`{}` is {}", unfit.id, unfit.reason), said[0]);
}

#[test]
fn the_shipped_suites_fit_pods() {
    let of_procedure = "log-1 log-1-quiet standby-process-3 standby-process-3-power standby-process-4 primary-process-3 \
        primary-process-3-power primary-process-4 primary-process-5";
    let node = |last| {
        Node::new(&format!("pg{last}"), format!("pod:pg{last}").parse().unwrap(), [10, 0, 0, last].into())
    };
    let mut pods = Inventory::new("main", Timings::DEFAULT, (1..=3).map(node).collect());
    (pods.patroni.store, pods.patroni.local) = (Some(Store::Kubernetes), Some(LocalConnection::Socket));
    pods.kubernetes = Some(Kubernetes { api: vec![[10, 96, 0, 1].into()], ..Kubernetes::default() });
    for (folder, expected) in [("kubernetes", ""), ("partitions", ""), ("patroni-ha", of_procedure)] {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../policies").join(folder);
        let mut suite = Suite::load(&[folder]).expect("a shipped suite");
        suite.fitting(&pods);
        assert_eq!(suite.left_out.iter().map(|it| it.id.as_str()).collect::<Vec<_>>().join(" "), expected);
    }
}

#[test]
fn an_application_in_a_folder_is_no_scenario() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = "title = 't'\nexpect = []\nstep = [{ run = ['sh', '-c', 'pgbench &'] }]";
    fs::write(folder.path().join("a.toml"), text).expect("room");
    fs::write(folder.path().join("shop.toml"), "load = 'pgbench'").expect("room");
    let suite = Suite::load(&[folder.path().to_owned()]).expect("a good suite");
    assert!(suite.scenarios().map(|one| one.scenario().warnings().count()).eq([1]));
    let error = Suite::load(&[folder.path().join("shop.toml")]).expect_err("no scenario");
    assert!(format!("{error:?}").contains("`--app`"));
}
