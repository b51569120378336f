//! Tests the shipped systems. Independent clients write beside each run, and confirm its figures.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_lab::{Lab, hosts::address};
use netsplit_run::suite::SuiteResult;
use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::{
    cluster::{Inventory, Node, Timings},
    system::SystemFile,
};

use crate::{
    documentation::{block::BlockContent, page},
    fixture::{Name, poll_until, result, write},
    harness::{CommandOutput, netsplit_command, output_of},
    independent::{Client, Reported, Write, written_during},
    real_hosts::Hosts,
    second_try,
};

/// Runs a scenario or a suite on the lab of this name.
pub(crate) fn run(name: &Name, file: &Path, more: &[&str], out: &Path) -> CommandOutput {
    let mut command = netsplit_command();
    command.current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../policies"));
    output_of(command.arg("run").arg(file).args(["--name", name.0.as_str()]).args(more).arg("--out").arg(out))
}

/// Makes the lab of a shipped system. Returns an application that writes by the script `app`, and then a client on each node.
pub(crate) fn up(name: &Name, options: &[&str], app: &'static str, beside: &'static str) -> Vec<Client> {
    output_of(name.netsplit("up").arg("--system").args(options)).data();
    let cluster = Lab::open(&name.0).unwrap().inventory().clone();
    let hosts = cluster.nodes.iter().map(|node| node.address.to_string()).collect();
    let app = Client { network: cluster.observed_from().namespace_path(), hosts, write: app };
    let beside = cluster.nodes.iter().map(|node| Client {
        network: node.transport.namespace_path(),
        hosts: vec!["127.0.0.1".to_owned()],
        write: beside,
    });
    [app].into_iter().chain(beside).collect()
}

/// Returns the ids that a script prints on n2, which leads or follows the new leader.
fn kept(app: &Client, read: &str) -> BTreeSet<u64> {
    let mut ids = None;
    poll_until(read, || {
        ids = app.call(read, 1, 0);
        ids.is_some()
    });
    ids.unwrap().split_whitespace().map(|id| id.parse().unwrap()).collect()
}

/// Confirms the figures of a run in which n1 led, and was cut off. Returns the seconds of split brain that the clients met.
fn confirm(run: &Reported, writes: &[Vec<Write>], kept: &BTreeSet<u64>) -> f64 {
    let [app, old, others @ ..] = writes else { panic!("clients are missing") };
    run.confirm_lost("n1", "beside-n1", old, kept);
    let split = run.confirm_split_brain(old, others);
    run.confirm_outage(app);
    split
}

const REDIS: &str = "timeout 1 redis-cli -e -h $HOST sadd independent $ID";
const BY_SENTINEL: &str =
    "set -e; primary=$(timeout 1 redis-cli -e -h $HOST -p 26379 sentinel get-master-addr-by-name main)
    set -- $primary; timeout 1 redis-cli -e -h $1 sadd independent $ID";

/// Writes the shipped file of Sentinel with the manual's driver in the place of `lookup` and `write`. Returns its path.
fn with_driver(folder: &Path) -> String {
    let mut blocks = page::all().into_iter().flat_map(|page| page.blocks());
    let model = blocks.find_map(|block| match block.what {
        BlockContent::File { name, text } if name == "driver.py" => Some(text),
        _ => None,
    });
    std::fs::write(folder.join("driver.py"), model.unwrap()).unwrap();
    let shipped = include_str!("../../../policies/systems/redis-sentinel.toml");
    let (from, to) = (shipped.find("\nlookup =").unwrap(), shipped.find("\nread =").unwrap());
    let rest = shipped[to..].replace("netsplit:$NETSPLIT_RUN", "ids");
    let text = format!("{}\ndriver = '/usr/bin/python3 driver.py'{rest}", &shipped[..from]);
    write(folder, "driven.toml", &text).display().to_string()
}

const LEADER_ISOLATED: &str = "partitions/leader-isolated.toml";

#[test]
fn sentinel_loses_the_writes_beside_an_isolated_primary() {
    let (name, folder) = (Name::new("redis"), tempfile::tempdir().unwrap());
    let (clients, out) = (up(&name, &["redis-sentinel"], BY_SENTINEL, REDIS), folder.path().join("run"));
    let (output, writes) = written_during(&clients, || run(&name, LEADER_ISOLATED.as_ref(), &[], &out));
    assert!(output.out.contains("from a client on n1 itself"), "lost writes are never quiet: {output:?}");
    assert_eq!(output.code, Some(1), "the file counts them, also when it runs alone: {output:?}");
    let run = Reported::read(&out);
    let split = confirm(&run, &writes, &kept(&clients[0], "redis-cli -e -h $HOST smembers independent"));
    assert!(split > 0.0 && run.result.figures.split_brain.value > Some(0.0), "{output:?}");
    let losses = ["app", "beside-n2", "beside-n3"].map(|client| run.lost_by(client));
    assert!(losses[0] <= 1 && losses[1..] == [0, 0], "{losses:?}");
    assert!(run.result.causes.iter().any(|cause| cause.name == "old-leader-wrote"), "{output:?}");
    assert!(
        std::fs::read_to_string(out.join("events.jsonl")).unwrap().contains("+switch-master"),
        "Sentinel's log is kept"
    );
}

/// With `min-replicas-to-write`, the old primary stops before a new one begins.
#[test]
fn a_driver_follows_a_failover_without_a_split_brain() {
    let (name, folder) = (Name::new("driver"), tempfile::tempdir().unwrap());
    let clients = up(&name, &[&with_driver(folder.path()), "--set", "MIN_REPLICAS=1"], BY_SENTINEL, REDIS);
    let out = folder.path().join("run");
    let (output, writes) = written_during(&clients[..2], || run(&name, LEADER_ISOLATED.as_ref(), &[], &out));
    assert_eq!(output.code, Some(1), "{output:?}");
    let run = Reported::read(&out);
    run.confirm_outage(&writes[0]);
    run.confirm_lost(
        "n1",
        "beside-n1",
        &writes[1],
        &kept(&clients[0], "redis-cli -e -h $HOST smembers independent"),
    );
    assert_eq!(run.result.figures.split_brain.value, Some(0.0), "{output:?}");
}

const ETCD: &str = "timeout 1 etcdctl --endpoints $HOST:2379 put independent/$ID x";
const ETCD_IDS: &str =
    "etcdctl --endpoints $HOST:2379 get --prefix --keys-only independent/ | grep -o '[0-9]*$'";

/// Runs these rows of the shipped suite, in none of which Raft can lose a write or have two leaders that write. Returns their directories.
fn harmless_rows(name: &Name, rows: &[&str], more: &[&str], out: &Path) -> Vec<PathBuf> {
    let output = run(name, "partitions".as_ref(), &[&["--only", &rows.join(",")], more].concat(), out);
    let suite: SuiteResult = result(out);
    assert_eq!(suite.scenarios.len(), rows.len(), "{output:?}");
    let directories = suite.scenarios.iter().map(|row| out.join(row.runs[0].directory.as_ref().unwrap()));
    for directory in directories.clone() {
        let RunResult { verdict, reason, figures, .. } = result(&directory);
        assert!(!matches!(verdict, RunVerdict::Invalid | RunVerdict::Error), "{reason:?}: {output:?}");
        for figure in [figures.lost_writes, figures.split_brain] {
            assert_eq!(figure.value, Some(0.0), "{}: {}: {output:?}", directory.display(), figure.rests_on);
        }
    }
    directories.collect()
}

/// The map of etcd has the other partitions. No outage is compared here. So the clients write slowly, and other tests can have the processors.
#[test]
fn etcd_loses_nothing_on_a_one_way_or_flapping_link() {
    let folder = tempfile::tempdir().unwrap();
    let mut text = include_str!("../../../policies/systems/etcd.toml").to_owned();
    // A cut of two such failovers still has time for several elections.
    for (shipped, own) in [
        (r#"failover = "5s""#, "failover = '3s'"),
        (r#"every = "200ms""#, "every = '500ms'"),
        (r#"timeout = "1s""#, "timeout = '2s'"),
    ] {
        assert!(text.contains(shipped), "{shipped}");
        text = text.replace(shipped, own);
    }
    let system = write(folder.path(), "etcd.toml", &text);
    let name = Name::new("etcd0");
    harmless_rows(
        &name,
        &["one-way", "flapping"],
        &["--system", system.to_str().unwrap()],
        &folder.path().join("others"),
    );
    assert_eq!(name.labs(), [], "labs stay");
}

#[test]
fn etcd_replaces_an_isolated_leader() {
    let (name, folder) = (Name::new("etcd1"), tempfile::tempdir().unwrap());
    let out = &folder.path().join("out");
    let app = &up(&name, &["etcd"], ETCD, ETCD)[..1];
    let (runs, writes) = written_during(app, || harmless_rows(&name, &["leader-isolated"], &[], out));
    let (run, kept) = (Reported::read(&runs[0]), kept(&app[0], ETCD_IDS));
    second_try::if_spoiled(&run.result, RunVerdict::Pass);
    assert_eq!(run.result.verdict, RunVerdict::Pass, "{:?}", run.result.reason);
    run.confirm_outage(&writes[0]);
    // The members begin an election after a second of silence.
    assert!(run.result.figures.outage.value > Some(0.8), "{:?}", run.result.figures.outage);
    assert!(writes[0].iter().all(|write| kept.contains(&write.id)), "etcd has lost a write");
}

/// repmgr promotes a standby, and does not stop the old primary.
const REPMGR: &str = r#"title = "The primary is cut off"
accept.recovery = "3s"
step = [
  { wait = "1s" },
  { rule = [{ node = "@leader", direction = "both", action = "drop" }] },
  { until = "new-leader", within = "3 * failover" },
  { until = "writes-back", within = "2 * failover" },
  { wait = "6s" },
]
expect = [{ that = "timeline-grows" }, { that = "role", node = "@leader", is = "leader", throughout = true }]
"#;

pub(crate) const INSERT: &str =
    r#"PGCONNECT_TIMEOUT=2 timeout 5 psql -XU postgres -h $HOST -c "INSERT INTO independent VALUES ($ID)""#;

#[test]
fn postgres_under_repmgr_needs_no_command() {
    let (name, folder) = (Name::new("repmgr"), tempfile::tempdir().unwrap());
    let clients = up(&name, &["repmgr"], INSERT, INSERT);
    clients[0].call("psql -XU postgres -h $HOST -c 'CREATE TABLE independent (id int)'", 0, 0).unwrap();
    let (scenario, out) = (write(folder.path(), "cut.toml", REPMGR), folder.path().join("out"));
    let (output, writes) = written_during(&clients, || run(&name, &scenario, &[], &out));
    let run = Reported::read(&out);
    assert_eq!(output.code, Some(1), "{output:?}");
    assert!(run.result.expectations.iter().all(|one| one.verdict == ExpectationVerdict::Pass), "{output:?}");
    let split =
        confirm(&run, &writes, &kept(&clients[0], "psql -XAtU postgres -h $HOST -c 'TABLE independent'"));
    assert!(split > 4.0, "both primaries wrote during the last step, but only for {split} s");
    // After the revert, new connections reach the old primary again, which is the first of their hosts.
    let (lost, on_old) = (run.lost_by("new-connections"), run.acknowledged_by("n1", "new-connections"));
    assert!(lost.abs_diff(on_old) <= 1, "{on_old} on the old primary: {:?}", run.result.clients);
    run.confirm_diverged(
        &writes[1],
        &kept(&clients[0], "psql -XAtU postgres -h $HOST -c 'TABLE independent'"),
    );
    assert!(output.out.contains("diverged"), "it is never quiet: {output:?}");
}

/// Describes PostgreSQL by commands. `manager` is Patroni, which netsplit does not know under this name. The `psql` in
/// `PATH` is a Perl script that would keep the processors busy.
pub(crate) const BY_COMMANDS: &str = r#"[system]
kind = "commands"
failover = "30s"
every = "500ms"
timeout = "5s"
env = { PGUSER = "postgres", PGPASSWORD = "", PSQL = "/usr/lib/postgresql/*/bin/psql" }
role = '''$PSQL -h $NETSPLIT_ADDRESS -Atc "SELECT CASE WHEN pg_is_in_recovery() THEN 'follower' ELSE 'leader' END"'''
prepare = '$PSQL -h $NETSPLIT_ADDRESS -c "CREATE TABLE ids$NETSPLIT_RUN (id bigint)"'
write = '$PSQL -h $NETSPLIT_ADDRESS -c "INSERT INTO ids$NETSPLIT_RUN VALUES ($NETSPLIT_ID)"'
read = '$PSQL -h $NETSPLIT_ADDRESS -Atc "TABLE ids$NETSPLIT_RUN"'
clean = '$PSQL -h $NETSPLIT_ADDRESS -c "DROP TABLE ids$NETSPLIT_RUN"'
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
    let mut system = SystemFile::parse(BY_COMMANDS, "system.toml").unwrap().system;
    system.set(&format!("PGPASSWORD={password}")).unwrap();
    let nodes = cluster.nodes.iter().map(|node| Node::new(&node.name, node.transport.clone(), node.address));
    Inventory { system: Some(system), ..Inventory::new("", Timings::none(), nodes.collect()) }
}

/// Only a primary can give a transaction an id.
const TRANSACTION: &str =
    "PGPASSWORD=netsplit timeout 5 psql -XU postgres -h $HOST -c 'SELECT txid_current()'";

/// Checks a run of [`PAUSED`], whose directory `work` returns. An independent client writes from the network namespace of this file.
pub(crate) fn assert_measured(network: PathBuf, work: impl FnOnce() -> PathBuf) {
    let hosts = Hosts::ALL.map(|host| address(host).to_string()).into();
    let (directory, writes) = written_during(&[Client { network, hosts, write: TRANSACTION }], work);
    let run = Reported::read(&directory);
    run.confirm_outage(&writes[0]);
    second_try::if_spoiled(&run.result, RunVerdict::Pass);
    let RunResult { verdict, reason, expectations, figures, troubles, .. } = run.result;
    assert_eq!(verdict, RunVerdict::Pass, "{reason:?} {expectations:?}");
    assert_eq!([figures.lost_writes.value, figures.split_brain.value], [Some(0.0); 2], "{figures:?}");
    assert_eq!(troubles, [""; 0]);
}

/// The driver works until it finds the file `crash` in its folder.
#[test]
fn a_driver_that_crashes_is_named_and_makes_the_outage_a_bound() {
    let (name, folder) = (Name::new("crash"), tempfile::tempdir().unwrap());
    let system = with_driver(folder.path());
    let (driver, crash) = (folder.path().join("driver.py"), folder.path().join("crash"));
    let crashes = "    if 'NETSPLIT_ADDRESS' not in os.environ and os.path.exists('crash'):\n        os.remove('crash')\n        sys.exit('boom')\n";
    std::fs::write(&driver, std::fs::read_to_string(&driver).unwrap() + crashes).unwrap();
    let steps = format!("step = [{{ run = ['touch', '{}'] }}, {{ wait = '4s' }}]", crash.display());
    let scenario = write(
        folder.path(),
        "crashes.toml",
        &format!("title = 't'\nexpect = []\naccept.outage = '1s'\n{steps}"),
    );
    let output = run(&name, &scenario, &["--system", &system], &folder.path().join("out"));
    let run: RunResult = result(&folder.path().join("out"));
    assert!(run.figures.outage.at_least && run.verdict != RunVerdict::Pass, "{output:?}");
    assert!(output.out.contains("`driver` has ended with exit code 1: boom"), "{output:?}");
}

/// The first step opens a session that lists the others after eight seconds. Some operators stop PostgreSQL as the third step does, here behind a cut.
const SMART: &str = r#"title = "A smart shutdown"
accept.recovery = "any"
expect = []
step = [
  { run = ["sh", "-c", """psql -XAtU postgres -h DIR -c 'SELECT 0' -c 'SELECT pg_sleep(8)' -c 'SELECT query FROM pg_stat_activity' > LIST 2>&1 &
until test -s LIST; do sleep 0.1; done"""] },
  { rule = [{ node = "n1", ports = [5432], action = "drop" }] },
  { run = ["sh", "-c", "kill -TERM $(head -1 DIR/data/postmaster.pid)"] },
  { wait = "10s" },
]
"#;

#[test]
fn only_the_clients_hold_a_smart_shutdown() {
    let (name, folder) = (Name::new("smart"), tempfile::tempdir().unwrap());
    // An operator waits for the old primary to stop.
    up(&name, &["repmgr", "--set", "ATTEMPTS=60"], INSERT, INSERT);
    let mut cluster = Lab::open(&name.0).unwrap().inventory().clone();
    let (dir, inventory) = (cluster.nodes[0].dir.clone().unwrap(), folder.path().join("inventory.toml"));
    (cluster.nodes[0].data_dir, cluster.nodes[0].socket_dir) = (None, None);
    cluster.save(&inventory).unwrap();
    let (list, out) = (folder.path().join("list"), folder.path().join("out"));
    let steps = SMART.replace("DIR", dir.to_str().unwrap()).replace("LIST", list.to_str().unwrap());
    let output = output_of(
        netsplit_command()
            .arg("run")
            .arg(write(folder.path(), "smart.toml", &steps))
            .args(["--yes", "--cluster"])
            .arg(inventory)
            .arg("--out")
            .arg(&out),
    );
    let sessions = std::fs::read_to_string(list).unwrap_or_default();
    assert!(sessions.contains("INSERT"), "{sessions} {output:?}");
    assert!(
        !sessions.contains("netsplit_look") && !sessions.lines().any(|it| it == "SELECT 1"),
        "{sessions}"
    );
    let run: RunResult = result(&out);
    assert!(
        run.phases.iter().any(|it| it.because.contains("of netsplit's clients, which stay")),
        "{output:?}"
    );
}
