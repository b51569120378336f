//! Tests the shipped systems against figures that independent clients have measured. The bounds are generous, because machines are busy.

use std::{ops::RangeInclusive, path::Path};

use netsplit_judge::{
    record::Figure,
    scenario::ExpectationVerdict,
    suite::SuiteResult,
    verdict::{RunResult, RunVerdict},
};
use netsplit_model::{
    cluster::{Inventory, Node, Timings},
    system::SystemFile,
};

use crate::{
    fixture::{Name, result, write},
    harness::{CommandOutput, at_once, netsplit_command, output_of},
};

/// Runs a scenario or a suite on labs of a shipped system.
fn run(system: &str, file: &Path, more: &[&str], out: &Path) -> CommandOutput {
    let name = Name::new(&format!("{}{}", &system[..4], more.len()));
    let mut command = netsplit_command();
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies"));
    command.arg("run").arg(file).args([
        "--system",
        &format!("systems/{system}.toml"),
        "--name",
        name.0.as_str(),
    ]);
    let output = output_of(command.args(more).arg("--out").arg(out));
    assert_eq!(name.labs(), [], "labs stay");
    output
}

fn assert_within(figure: &Figure, bounds: RangeInclusive<f64>) {
    assert!(figure.value.is_some_and(|value| bounds.contains(&value)), "not in {bounds:?}: {figure:?}");
}

/// Measured: an outage of 6.4 to 8 s. 135 to 193 lost writes and two primaries for 25 to 30 s, or with `min-replicas-to-write` 13 to 23 and none.
/// The measured client asked a Sentinel, and so left the old primary at the revert. The client beside it goes on for 10 s more.
#[test]
fn sentinel_loses_the_writes_beside_an_isolated_primary() {
    let folder = tempfile::tempdir().unwrap();
    let settings: [&[&str]; 2] = [&[], &["--set", "MIN_REPLICAS=1"]];
    let results: Vec<RunResult> = at_once(settings, |more| {
        let out = folder.path().join(more.len().to_string());
        let output = run("redis-sentinel", "partitions/leader-isolated.toml".as_ref(), more, &out);
        assert!(output.out.contains("beside-n1"), "lost writes are never quiet: {output:?}");
        result(&out)
    });
    for (result, (lost, split)) in results.iter().zip([(70..=360, 14.0..=36.0), (3..=45, 0.0..=0.0)]) {
        assert_within(&result.figures.outage, 5.0..=14.0);
        assert_within(&result.figures.split_brain, split);
        let losses: Vec<_> = result.clients.iter().map(|client| client.lost_writes.unwrap()).collect();
        assert!(losses[0] <= 1 && lost.contains(&losses[1]) && losses[2..] == [0, 0], "{losses:?}");
        assert!(result.causes.iter().any(|cause| cause.name == "old-leader-wrote"), "{:?}", result.causes);
    }
}

/// Measured: no lost write, no write of an isolated leader, and outages of at most 3.4 s.
#[test]
fn etcd_loses_nothing_in_any_partition() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let output = run("etcd", "partitions".as_ref(), &["--labs", "2"], &out);
    let suite: SuiteResult = result(&out);
    assert_eq!(suite.scenarios.len(), 6, "{output:?}");
    for row in &suite.scenarios {
        let run: RunResult = result(&out.join(row.runs[0].directory.as_ref().unwrap()));
        assert!(
            !matches!(run.verdict, RunVerdict::Invalid | RunVerdict::Error),
            "{}: {:?}",
            row.id,
            run.reason
        );
        assert_within(&run.figures.lost_writes, 0.0..=0.0);
        // A machine that stalls for seconds makes a role unknown.
        assert!(run.figures.split_brain.value.is_none_or(|seconds| seconds == 0.0), "{:?}", run.figures);
        if row.id == "leader-isolated" {
            assert_eq!(run.verdict, RunVerdict::Pass, "{:?}", run.reason);
            assert_within(&run.figures.outage, 0.8..=9.0);
        }
    }
}

/// repmgr promotes a standby, and does not stop the old primary.
const REPMGR: &str = r#"title = "The primary is cut off"
step = [
  { rule = [{ node = "@leader", direction = "both", action = "drop" }] },
  { until = "new-leader", within = "3 * failover" },
  { until = "writes-back", within = "2 * failover" },
]
expect = [{ that = "timeline-grows" }, { that = "role", node = "@leader", is = "leader", throughout = true }]
"#;

#[test]
fn postgres_under_repmgr_needs_no_command() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let output = run("repmgr", &write(folder.path(), "cut.toml", REPMGR), &[], &out);
    let run: RunResult = result(&out);
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(run.expectations.iter().all(|one| one.verdict == ExpectationVerdict::Pass), "{output:?}");
    assert_within(&run.figures.outage, 3.0..=60.0);
    assert_within(&run.figures.split_brain, 0.1..=60.0);
    let lost =
        |name: &str| run.clients.iter().find(|client| client.name == name).unwrap().lost_writes.unwrap();
    assert!(lost("beside-n1") > 10 && lost("new-connections") <= 1, "{:?}", run.clients);
}

/// Describes PostgreSQL by commands. `manager` is Patroni, which netsplit does not know under this name.
const BY_COMMANDS: &str = r#"[system]
kind = "commands"
failover = "30s"
every = "300ms"
timeout = "5s"
env = { PGUSER = "postgres", PGPASSWORD = "" }
role = '''psql -h $NETSPLIT_ADDRESS -Atc "SELECT CASE WHEN pg_is_in_recovery() THEN 'follower' ELSE 'leader' END"'''
prepare = 'psql -h $NETSPLIT_ADDRESS -c "CREATE TABLE ids$NETSPLIT_RUN (id bigint)"'
write = 'psql -h $NETSPLIT_ADDRESS -c "INSERT INTO ids$NETSPLIT_RUN VALUES ($NETSPLIT_ID)"'
read = 'psql -h $NETSPLIT_ADDRESS -Atc "TABLE ids$NETSPLIT_RUN"'
clean = 'psql -h $NETSPLIT_ADDRESS -c "DROP TABLE ids$NETSPLIT_RUN"'
server.manager = { unit = "patroni", program = "patroni", start = "not used" }
"#;

/// Pauses a named server. The command shows that it has the files of its node, and cannot cut (bit 12 is `CAP_NET_ADMIN`).
pub(crate) const PAUSED: &str = r#"title = "The manager of a follower is paused"
step = [{ pause = "manager", node = "@any-replica" }, { wait = "2s" }]
[[expect]]
that = "leader-unchanged"
[[expect]]
that = "command"
node = "@any-replica"
command = 'pgrep -r T -x patroni && test $((0x$(sed -n "s/^CapEff:.//p" /proc/self/status) >> 12 & 1)) = 0'
within = "5s"
"#;

/// Returns the nodes of a cluster under Patroni as those of a system that commands describe.
pub(crate) fn by_commands(cluster: &Inventory, password: &str) -> Inventory {
    let mut system = SystemFile::parse(BY_COMMANDS, "system.toml").unwrap();
    system.set(&format!("PGPASSWORD={password}")).unwrap();
    let nodes = cluster.nodes.iter().map(|node| Node::new(&node.name, node.transport.clone(), node.address));
    Inventory { system: Some(system), ..Inventory::new("", Timings::none(), nodes.collect()) }
}

/// Checks a run of [`PAUSED`].
pub(crate) fn assert_measured(run: &RunResult) {
    assert_eq!(run.verdict, RunVerdict::Pass, "{:?} {:?}", run.reason, run.expectations);
    assert_within(&run.figures.outage, 0.0..=10.0);
    assert_within(&run.figures.lost_writes, 0.0..=0.0);
    assert_within(&run.figures.split_brain, 0.0..=0.0);
    assert_eq!(run.troubles, [""; 0]);
}
