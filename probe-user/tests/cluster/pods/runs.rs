//! Rows of the procedure on three Patroni pods, and a pod that is replaced during a run.

use std::fs;

use netsplit_protocol::events::{Applied, Gap, GapCause, Reverted, SeenAgain, ServiceState, Watched};
use netsplit_run::{
    recorder::{EVENTS_FILE, read_events},
    suite::{SuiteResult, SuiteVerdict},
};

use crate::{fixture::result, harness::output_of, kubernetes::Namespace, second_try};

/// The second cut must hit the standby's replication, or the run is invalid.
const REPLACED: &str = r#"
title = "A standby's pod is deleted during a cut"

[[step]]
as = "before"
must_hit = false
rule = [{ node = "STANDBY", ports = [5433], action = "drop" }]

[[step]]
wait = "2s"

[[step]]
delete_pod = true
node = "STANDBY"
grace = "0s"

[[step]]
until = "healthy"
within = "90s"

[[step]]
as = "after"
rule = [{ node = "@leader", peers = ["STANDBY"], ports = ["postgres"], action = "drop" }]

[[step]]
wait = "3s"

[[step]]
revert = true

[[expect]]
that = "leader-unchanged"
"#;

/// The second step kills those children of its own netsplit that carry the standby's agents.
const KILLED: &str = r#"
title = "kubectl is killed during a cut"

[[step]]
must_hit = false
rule = [{ node = "STANDBY", ports = [5433], action = "drop" }]

[[step]]
run = ["sh", "-c", "kill -KILL $(pgrep -P $PPID -f 'exec --std[i]n STANDBY ')"]

[[step]]
wait = "5s"

[[step]]
revert = true

[[step]]
until = "healthy"
within = "60s"

[[expect]]
that = "leader-unchanged"
"#;

pub(super) fn check(pods: &Namespace<'_>) {
    pods.netsplit("discover pods:shop/application=patroni").data();
    rows_of_the_procedure_pass_or_are_left_out(pods);
    a_cut_ends_with_its_kubectl(pods);
    a_run_follows_a_pod_that_is_replaced(pods);
}

fn a_cut_ends_with_its_kubectl(pods: &Namespace<'_>) {
    let standby = pods.admin("get pods --selector role=replica --output jsonpath={.items[0].metadata.name}");
    fs::write(pods.folder.join("killed.toml"), KILLED.replace("STANDBY", &standby)).unwrap();
    let output = pods.netsplit("run killed.toml --cluster inventory.toml --yes --out killed");
    let events = read_events(&pods.folder.join("killed").join(EVENTS_FILE)).unwrap();
    let ends: Vec<_> = events.iter().filter_map(|event| Some(&*event.after::<Reverted>()?.why)).collect();
    assert_eq!(ends, [Reverted::AGENT_GONE], "{}{}", output.err, output.out);
    let node = Watched::Node(standby);
    let is_gap = |gap: &Gap| gap.cause == GapCause::Connection && gap.of.contains(&node);
    let from_gap = || events.iter().skip_while(|event| !event.after().is_some_and(is_gap));
    // Whether the agent that watches outlives its kubectl depends on the container runtime.
    let is_seen = from_gap().any(|event| event.after::<SeenAgain>().is_some_and(|it| it.of.contains(&node)));
    assert!(is_seen || from_gap().next().is_none(), "{}{}", output.err, output.out);
    assert_eq!(output.code, Some(4), "{}{}", output.err, output.out);
}

fn rows_of_the_procedure_pass_or_are_left_out(pods: &Namespace<'_>) {
    let passing = ["standby-process-1", "primary-process-2", "standby-isolation-2"];
    // These reboot a node, and stop Patroni.
    let impossible = ["standby-process-3", "standby-process-4"];
    let only = passing.iter().chain(&impossible).flat_map(|row| [" --only ", row]).collect::<String>();
    let output =
        pods.netsplit(&format!("run policies/patroni-ha --cluster inventory.toml --yes --out rows{only}"));
    second_try::if_suite_is_spoiled(&pods.folder.join("rows"));
    assert_eq!(output.code, Some(0), "{}{}", output.err, output.out);
    let suite: SuiteResult = result(&pods.folder.join("rows"));
    let verdicts: Vec<_> = suite.scenarios.iter().map(|row| (row.id.as_str(), row.verdict)).collect();
    assert_eq!(verdicts, passing.map(|row| (row, SuiteVerdict::Pass)));
    for id in impossible {
        let row = suite.left_out.iter().find(|row| row.id == id).unwrap();
        assert!(row.reason.contains("pod"), "{row:?}");
    }
}

fn a_run_follows_a_pod_that_is_replaced(pods: &Namespace<'_>) {
    let standby = pods.admin("get pods --selector role=replica --output jsonpath={.items[0].metadata.name}");
    let old = pods.address(&standby);
    fs::write(pods.folder.join("replaced.toml"), REPLACED.replace("STANDBY", &standby)).unwrap();
    // As in a pod of a CI job.
    let line = "netsplit run replaced.toml --cluster inventory.toml --yes --out replaced";
    let output = output_of(pods.node.command("job").args(line.split(' ')).current_dir(&pods.folder));
    assert_eq!(output.code, Some(0), "{}{}", output.err, output.out);
    let new = pods.address(&standby);
    assert_ne!(new, old);

    let events = read_events(&pods.folder.join("replaced").join(EVENTS_FILE)).unwrap();
    assert!(events.iter().any(|event| event.after::<ServiceState>().is_some()), "{}", output.err);
    let cuts: Vec<_> = events.iter().filter_map(|event| event.after::<Applied>()).collect();
    let [before, after] = cuts[..] else { panic!("not two cuts: {cuts:#?}") };
    let ends = events.iter().filter_map(|event| event.after::<Reverted>());
    let ends: Vec<_> = ends.map(|end| (&end.cut, end.why.as_str())).collect();
    assert_eq!(ends, [(&before.cut, Reverted::POD_GONE), (&after.cut, Reverted::REVERT)]);
    let peers: Vec<_> = after.rules.iter().flat_map(|rule| &rule.peers).map(ToString::to_string).collect();
    assert_eq!(peers, [format!("{new}/32")], "the old address was {old}");
}
