use std::fs;

use clap::Parser;

use super::{part::Need, parts::filter, plan::Plan, *};
use crate::needs::Group;

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

fn parse(options: &str) -> Result<Args, clap::Error> {
    Line::try_parse_from(["test"].into_iter().chain(options.split_whitespace())).map(|line| line.args)
}

fn plan(options: &str, lacks: impl Fn(Need) -> Option<String>) -> Plan {
    Plan::of(parse(options).unwrap().choice(), lacks)
}

fn names(options: &str) -> Vec<&'static str> {
    plan(options, |_| None).parts.iter().map(|part| part.name).collect()
}

fn without_root(need: Need) -> Option<String> {
    (need == Need::Privileges).then(|| "no root".to_owned())
}

fn read(file: &str) -> String {
    fs::read_to_string(crate::root().join(file)).unwrap()
}

fn options_of_ci() -> String {
    read(".ci/run").rsplit_once("cargo xtask test").unwrap().1.to_owned()
}

#[test]
fn each_part_belongs_to_one_of_the_two_commands_and_runs_alone() {
    for part in PARTS {
        assert_ne!(names("").contains(&part.name), names("--heavy").contains(&part.name), "{}", part.name);
        assert!(Args { only: Some(part.kind), ..Args::default() }.wants(part), "{}", part.name);
        assert_eq!(names(&format!("--part {}", part.name)), [part.name]);
    }
}

#[test]
fn ci_runs_the_usual_tests_and_a_few_more() {
    let (usual, more): (Vec<_>, Vec<_>) =
        names(&options_of_ci()).into_iter().partition(|name| names("").contains(name));
    assert_eq!(usual, names(""));
    assert_eq!(
        more,
        [
            "javascript",
            "java",
            "workflows",
            "ebpf",
            "procedure",
            "ssh",
            "stress",
            "sandbox-examples",
            "real-clients"
        ]
    );
}

#[test]
fn every_part_runs_each_night() {
    let workflow = read(".github/workflows/nightly.yml");
    assert!(workflow.contains("command: .ci/run\n"));
    let (matrix, _) = workflow.split_once("part: [").unwrap().1.split_once(']').unwrap();
    let options = format!("{} --with {}", options_of_ci(), matrix.replace(' ', ""));
    assert_eq!(names(&options), PARTS.iter().map(|part| part.name).collect::<Vec<_>>());
}

#[test]
fn each_command_installs_only_what_it_needs() {
    use Group::{
        Bpftool, Browser, Containers, Demo, Docker, Guests, Kernel, Openssl, Pods, Procedure, Sandbox,
        Servers, Shellcheck, Tests,
    };
    let groups = |options: &str| plan(options, |_| None).groups();
    assert_eq!(groups(""), [Tests, Shellcheck, Demo, Openssl, Kernel, Bpftool, Sandbox, Browser]);
    assert_eq!(groups("--quick"), [Tests, Kernel, Openssl]);
    assert_eq!(groups("--part kernels"), [Guests]);
    assert_eq!(groups("--part failovers,procedure"), [Tests, Procedure]);
    assert_eq!(groups("--part failovers,procedure,pods"), [Tests, Servers, Pods]);
    assert_eq!(groups("--test pods::"), [Tests]);
    for heavy in [Servers, Pods, Containers, Docker, Guests] {
        assert!(!groups(&options_of_ci()).contains(&heavy), "{heavy:?}");
    }
}

#[test]
fn wrong_names_are_refused() {
    for options in ["--part pod", "--with pods,", "--part pods --heavy", "--test a)|all(", "--test="] {
        parse(options).unwrap_err();
    }
    run(&parse("--part java --test a --dry-run").unwrap()).unwrap_err();
}

#[test]
fn what_is_left_out_is_named_is_not_installed_and_fails_only_in_ci() {
    let plan = plan("", without_root);
    assert_eq!(plan.reasons(), "  failover, psql, left-behind, sandbox, client, cuts\n      no root");
    assert!(!plan.groups().contains(&Group::Demo));
    plan.check(false).unwrap();
    assert!(matches!(plan.check(true), Err(Failure::HostCannot(why)) if why.ends_with("no root")));
}

#[test]
fn the_host_tests_need_no_root_and_no_test_at_all_is_no_success() {
    plan("--only host", without_root).check(true).unwrap();
    plan("--only cluster", without_root).check(false).unwrap_err();
}

#[test]
fn the_unit_tests_need_only_a_compiler() {
    let plan = plan("", |_| Some("missing".to_owned()));
    assert!(plan.groups().is_empty() && filter(&plan.parts).is_some());
}
