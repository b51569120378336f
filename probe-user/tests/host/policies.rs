//! Tests a policy in the place of a scenario, and files in places where they do not belong.

use std::fs;

use crate::systems::{assert_says, project};

#[test]
fn a_file_of_the_wrong_kind_gets_one_error() {
    let project = project();
    fs::write(project.path().join("app.toml"), "probe = 'true'").unwrap();
    fs::write(project.path().join("all.toml"), "title = 't'\n[[section]]\ntitle = 's'").unwrap();
    let files = [
        ("cut.toml", "a policy", "netsplit run"),
        ("stop.toml", "a scenario", "netsplit run"),
        ("cluster.toml", "an inventory", "--cluster"),
        ("store.toml", "a system", "--system"),
        ("app.toml", "an application", "--app"),
        ("all.toml", "a suite", "its folder"),
    ];
    for (verb, takes) in [
        ("run", "cut.toml stop.toml"),
        ("compare", "cut.toml stop.toml"),
        ("apply", "cut.toml"),
        ("explain", "cut.toml"),
        ("report", ""),
        ("watch --cluster", "cluster.toml"),
        ("status --cluster", "cluster.toml"),
        ("map --list --cluster", "cluster.toml"),
        ("run stop.toml --system", "store.toml"),
        ("run stop.toml --app", "app.toml"),
    ] {
        for (file, kind, usage) in files.iter().filter(|(file, ..)| !takes.contains(file)) {
            let text =
                assert_says(&project, &format!("{verb} {file}"), 2, &[&format!("is {kind}, not"), usage]);
            assert_eq!(text.matches("help:").count(), 1, "{text}");
        }
    }
}

#[test]
fn a_policy_runs_only_if_it_is_named_and_has_a_node() {
    let project = project();
    fs::copy(project.path().join("cut.toml"), project.path().join("a/cut.toml")).unwrap();
    fs::write(project.path().join("here.toml"), "[[rule]]\nnode = 'local'\nports = [1]\naction = 'drop'")
        .unwrap();
    for (line, code, words) in [
        ("run cut.toml stop.toml --list", 0, "cut – cut"),
        ("run a", 2, "name the file itself"),
        ("run here.toml", 2, "`netsplit apply here.toml --for 30s`"),
        ("run stop.toml --for 5s", 2, "are for a policy"),
        ("run cut.toml --then crash --for 2s", 2, "too short for `--then`"),
        ("run cut.toml --then switchover", 2, "Patroni"),
        ("compare cut.toml --list", 0, "drop reject reset"),
        ("compare cut.toml --list --vary direction=in,out", 0, "in out"),
        ("compare stop.toml", 2, "needs `--vary`"),
    ] {
        assert_says(&project, &format!("{line} --cluster cluster.toml"), code, &[words]);
    }
}
