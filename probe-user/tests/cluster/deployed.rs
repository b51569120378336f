//! Tests the labs with a virtual address, with DNS, and with other versions of PostgreSQL.

use std::{fs, path::Path, time::Duration};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::Accepted;
use netsplit_lab::{Machine, Settings};

use crate::{
    fixture::{TestLab, poll_until, result, shipped, write},
    procedure::run_on,
    second_try,
};

fn lab_with(what: &str, settings: &[&str]) -> TestLab {
    TestLab::with(what, |mut options| {
        let dynamic = settings.iter().map(|setting| setting.parse().unwrap()).collect();
        options.add_settings(Settings { dynamic, tags: Vec::new() });
        options
    })
}

/// Returns the nodes on which `ip` shows the virtual address.
fn holders(lab: &TestLab) -> Vec<&'static str> {
    let holds = |node: &&str| {
        let shown = lab.on(node, &["ip", "address", "show"]).output().unwrap().stdout;
        String::from_utf8_lossy(&shown).contains("10.88.0.100/")
    };
    ["pg1", "pg2", "pg3"].into_iter().filter(holds).collect()
}

fn heal(lab: &TestLab) -> Vec<String> {
    lab.heal(Duration::from_mins(2), &|| false).unwrap().repaired
}

/// Runs a policy, and returns its result with the report in Markdown.
fn run(lab: &TestLab, policy: &Path, expected: RunVerdict) -> (RunResult, String) {
    let out = tempfile::tempdir().unwrap();
    let (_, result) = lab.run(policy, &out.path().join("run"));
    second_try::if_spoiled(&result, expected);
    let report = fs::read_to_string(out.path().join("run/report.md")).unwrap();
    assert_eq!(result.verdict, expected, "{report}");
    (result, report)
}

#[test]
fn the_cuts_of_the_readme_cause_no_failover_on_the_pooled_lab() {
    let lab = lab_with("pooled", &["cluster.layout=pooled"]);
    assert_eq!(holders(&lab).len(), 1);
    assert_eq!(lab.name.sql("mon", "SELECT inet_client_addr() IS NULL"), "t", "pgbouncer uses the socket");
    let leader = lab.leader();
    let (result, report) = run(&lab, &shipped("cuts/primary-5432-drop.toml"), RunVerdict::Pass);
    assert_eq!(lab.leader(), leader);
    assert!(result.figures.unreplicated.unwrap().value.unwrap() > 20.0, "{report}");

    heal(&lab);
    let (result, report) = run(&lab, &shipped("cuts/primary-8008-drop.toml"), RunVerdict::NotAcceptable);
    assert!(result.figures.outage.at_least && lab.leader() == leader, "{report}");
}

#[test]
fn without_vrrp_each_node_takes_the_address_and_the_lab_heals() {
    let lab = lab_with("vrrp", &["cluster.layout=pooled"]);
    let (_, report) = run(&lab, &shipped("deployed/vrrp-drop.toml"), RunVerdict::NotAcceptable);
    assert!(
        report.contains("two machines held one address") || report.contains("Two machines held one address"),
        "{report}"
    );

    heal(&lab);
    let [holder] = holders(&lab)[..] else { panic!("{:?}", holders(&lab)) };
    lab.power_off(Machine::named(holder).unwrap()).unwrap();
    poll_until("another node holds the address", || holders(&lab).iter().any(|node| *node != holder));
    assert!(heal(&lab).contains(&format!("started keepalived on {holder}")));
    assert_eq!(holders(&lab).len(), 1);
    assert_eq!(lab.name.sql("mon", "SELECT pg_is_in_recovery()"), "f");
}

#[test]
fn without_keepalived_the_reason_is_that_no_machine_held_the_address() {
    let (lab, folder) = (lab_with("keepalived", &["cluster.layout=pooled"]), tempfile::tempdir().unwrap());
    let stops = ["pg1", "pg2", "pg3"].map(|node| format!("[[step]]\nstop = 'keepalived'\nnode = '{node}'\n"));
    let scenario = format!(
        "title = 'No keepalived'\n[accept]\noutage = '5s'\n{}[[step]]\nwait = '10s'\n\
         [[step]]\nstart = 'keepalived'\nnode = 'pg1'\n[[step]]\nuntil = 'writes-back'\nwithin = '60s'\n",
        stops.concat()
    );
    let (_, report) = run(&lab, &write(folder.path(), "stop.toml", &scenario), RunVerdict::NotAcceptable);
    assert!(report.contains("No machine held the virtual address"), "{report}");
    assert_eq!(heal(&lab), Vec::<String>::new(), "the run has started each keepalived again");
}

#[test]
fn the_address_follows_the_primary() {
    let lab = lab_with("address", &["client.route=address"]);
    let old = lab.leader();
    assert_eq!(holders(&lab), [&old]);
    let new = if old == "pg1" { "pg2" } else { "pg1" };
    lab.patronictl(&["switchover", "--force", "--candidate", new]);
    heal(&lab);
    assert_eq!(holders(&lab), [new]);
    assert!(
        lab.on(&old, &["ip", "address", "add", "10.88.0.100/32", "dev", "eth0"]).status().unwrap().success()
    );
    heal(&lab);
    assert_eq!(holders(&lab), [new]);
    assert_eq!(lab.name.sql("mon", "SELECT pg_is_in_recovery()"), "f");
}

#[test]
fn a_failed_look_up_is_the_reason_for_an_outage() {
    let lab = lab_with("names", &["cluster.names=true"]);
    assert_eq!(
        lab.name.sql("mon", "SELECT bool_and(client_hostname LIKE 'pg_.lab.test') FROM pg_stat_replication"),
        "t"
    );
    for policy in ["all-dns-reject", "leader-dns-drop"] {
        let (_, report) = run(&lab, &shipped(&format!("deployed/{policy}.toml")), RunVerdict::NotAcceptable);
        assert!(report.contains("could not look up"), "{policy}: {report}");
        heal(&lab);
    }
    let files = Path::new("/etc/netns").join(format!("netsplit-{}-pg1", lab.name.0));
    assert!(files.exists());
    drop(lab);
    assert!(!files.exists());
}

#[test]
fn the_procedure_passes_on_postgres_16() {
    let procedure = run_on("16", &["cluster.postgres=16"]);
    procedure.assert_passed();
    assert_runs_on(&procedure.reports, "16");
}

/// The procedure knows no virtual address, and no etcd on the nodes. So a row that takes away the address's holder or etcd's leader can
/// fail, and must then name that.
#[test]
fn on_postgres_18_with_the_pooled_layout_only_the_virtual_address_or_etcd_fails_a_row() {
    let procedure = run_on("18", &["cluster.postgres=18", "cluster.layout=pooled"]);
    assert_runs_on(&procedure.reports, "18");
    for row in &procedure.suite.scenarios {
        let run = result::<RunResult>(&procedure.reports.join(&row.id));
        let takes_a_machine_away =
            ["standby-process-3", "standby-process-3-power", "primary-isolation-complete"]
                .contains(&&*row.id);
        let names_the_address = run.phases.iter().any(|phase| phase.because.contains("virtual address"));
        let names_the_election = run.causes.iter().any(|cause| cause.name == "etcd-election");
        let is_explained = takes_a_machine_away
            && (names_the_address || names_the_election)
            && run.grounds.recovery.holds == Accepted::Yes;
        assert!(
            run.verdict == RunVerdict::Pass || is_explained,
            "{}",
            report_of(&procedure.reports, &row.id)
        );
    }
}

fn assert_runs_on(reports: &Path, major: &str) {
    let versions = result::<RunResult>(&reports.join("primary-process-1")).environment.unwrap().versions;
    assert!(versions["postgresql"].starts_with(&format!("postgres (PostgreSQL) {major}")), "{versions:?}");
}

fn report_of(reports: &Path, row: &str) -> String {
    fs::read_to_string(reports.join(row).join("report.md")).unwrap()
}
