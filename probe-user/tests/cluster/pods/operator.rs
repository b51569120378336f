//! Pods with the traits of an operator's.

use std::{fs, os::unix::fs::PermissionsExt};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_history::TransitionKind;

use crate::{
    fixture::{postgres_bin, result},
    harness::{CommandOutput, output_of},
    kubernetes::{Namespace, Node},
};

/// The third step commits on the primary, and fails if the standby gets that. Of the last two cuts, only the second meets the kubelet's probe.
const CUTS: &str = r#"title = "Three cuts"
accept = { recovery = "any", outage = "any" }
expect = []
step = [
  { as = "one-way", topology = [{ kind = "one-way", from = ["@leader"], to = ["@replica"], protocol = "any", action = "drop" }] },
  { run = ["sh", "-ec", """
sql() { kubectl -n operator exec $1 -c postgres -- BIN/psql -XAtc "$2"; }
sql db-1 'CREATE ROLE during_the_cut'; sleep 1; test $(sql db-2 "SELECT count(*) FROM pg_roles WHERE rolname = 'during_the_cut'") = 0"""] },
  { revert = true },
  { as = "between-nodes", rule = [{ node = "db-1", direction = "both", protocol = "any", except = [{ peers = ["@kubelet"] }], action = "drop" }] },
  { wait = "7s" },
  { revert = true },
  { as = "of-the-pod", rule = [{ node = "db-1", peers = ["@kubelet"], ports = [8000], action = "drop" }] },
  { wait = "12s" },
  { revert = true },
  { until = "healthy", within = "60s" },
]
"#;

/// Only netsplit's observer on the primary connects to the standby.
const UNUSED: &str = r#"title = "A cut that only an observer meets"
expect = []
step = [{ rule = [{ node = "db-2", peers = ["db-1"], ports = ["postgres"], action = "drop" }] }, { wait = "3s" }, { revert = true }]
"#;

pub(super) fn check(node: &Node) {
    let pods = node.namespace("operator");
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/harness/kubernetes/operator.yaml");
    output_of(pods.kubectl().args(["create", "-f", manifest])).data();
    pods.admin("wait --for=condition=Ready --timeout=150s pods --all");
    paths_ask_first_and_add_no_container_that_cuts(&pods);
    without_the_secret_only_the_clients_are_missing(&pods);

    pods.admin("create role secret --verb=get --resource=secrets --resource-name=db-app");
    pods.admin("create rolebinding secret --role=secret --user=dba");
    pods.netsplit("discover pods:operator/cnpg.io/cluster=db --out app.toml").data();
    assert_eq!(fs::metadata(pods.folder.join("app.toml")).unwrap().permissions().mode() & 0o777, 0o600);
    let paths = pods.netsplit("paths --cluster app.toml");
    assert_eq!(paths.code, Some(0), "{paths:?}");
    let (output, run) = run(&pods, &CUTS.replace("BIN", &postgres_bin()), "app.toml", "cuts");
    assert!(!matches!(run.verdict, RunVerdict::Error | RunVerdict::Invalid), "{output:?}");
    assert_eq!(run.figures.lost_writes.value, Some(0.0), "{output:?}");
    let service = pods.admin("get service db-rw --output jsonpath={.spec.clusterIP}");
    assert!(
        run.cuts[0].rule.contains(&service)
            && run.troubles.iter().any(|it| it.contains("also lose the Service db-rw")),
        "{output:?}"
    );
    let began = run.steps[6].from_s;
    let restart = run.transitions.iter().find(|it| it.what == TransitionKind::ContainerRestarted).unwrap();
    assert!(
        restart.at_s > began + 2.0 && output.err.contains("because the liveness probe failed"),
        "{output:?}"
    );
    let found = output_of(
        std::process::Command::new("grep").args(["-rl", "of-the-application"]).arg(pods.folder.join("cuts")),
    );
    assert_eq!(found.out, "", "a record has the password");
}

fn paths_ask_first_and_add_no_container_that_cuts(pods: &Namespace<'_>) {
    let node = |pod| {
        format!("{{ name = '{pod}', transport = '{}', address = '{}' }}", pods.target(pod), pods.address(pod))
    };
    let inventory = format!(
        "node = [{}, {}]\nsystem = {{ kind = 'commands', failover = '30s', ports = {{ sql = 5432 }} }}",
        node("db-1"),
        node("db-2")
    );
    fs::write(pods.folder.join("paths.toml"), inventory).unwrap();
    let unasked = pods.netsplit("paths --cluster paths.toml");
    assert!(unasked.code == Some(2) && unasked.err.contains("--yes"), "{unasked:?}");
    assert_eq!(pods.ephemeral_containers("db-1"), "");
    for line in ["paths --cluster paths.toml --yes", "paths --cluster paths.toml"] {
        let tried = pods.netsplit(line);
        assert!(tried.out.contains("All 2 paths are open"), "{tried:?}");
        assert_eq!(pods.ephemeral_containers("db-1"), "netsplit-watch-1");
    }
}

fn without_the_secret_only_the_clients_are_missing(pods: &Namespace<'_>) {
    let found = pods.netsplit("discover pods:operator/cnpg.io/cluster=db");
    assert!(found.err.contains("the outage and lost writes are unknown"), "{found:?}");
    let (output, run) = run(pods, UNUSED, "inventory.toml", "unused");
    assert_eq!((run.verdict, run.figures.outage.value), (RunVerdict::Invalid, None), "{output:?}");
    assert!(run.reason.unwrap().contains("probes and monitoring") && run.cuts[0].packets > 2, "{output:?}");
}

fn run(pods: &Namespace<'_>, scenario: &str, inventory: &str, out: &str) -> (CommandOutput, RunResult) {
    fs::write(pods.folder.join("scenario.toml"), scenario).unwrap();
    let output = pods.netsplit(&format!("run scenario.toml --cluster {inventory} --yes --out {out}"));
    assert!(pods.folder.join(out).join("result.json").exists(), "{output:?}");
    (output, result(&pods.folder.join(out)))
}
