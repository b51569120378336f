//! Tests the shipped systems with shards, peers and a witness, each beside independent clients.

use std::{collections::BTreeSet, path::Path};

use netsplit_check::verdict::RunVerdict;
use netsplit_run::{compare::Comparison, hunt::HuntResult};

use crate::{
    fixture::{Name, postgres_bin, result, write},
    harness::{CommandOutput, netsplit_command, output_of},
    independent::{Client, Reported, Write, written_during},
    second_try,
    systems::{INSERT, run, up},
};

/// Isolates a node, and runs `steps` before the revert. Returns what netsplit has said, and the acknowledged writes of the clients.
fn isolate(
    name: &Name,
    node: &str,
    steps: &str,
    recovery: &str,
    clients: &[Client],
    folder: &Path,
) -> (CommandOutput, Reported, Vec<Vec<Write>>) {
    let cut = format!(
        "{{ rule = [{{ node = '{node}', direction = 'both', protocol = 'any', action = 'drop' }}] }}"
    );
    let text = format!(
        "title = 'A node is cut off'\nexpect = []\naccept = {{ lost_writes_anywhere = 0, recovery = '{recovery}' }}\n\
         step = [{{ wait = '2s' }}, {cut}, {steps}, {{ revert = true }}]"
    );
    let (scenario, out) = (write(folder, "cut.toml", &text), folder.join("out"));
    let (output, writes) = written_during(clients, || run(name, &scenario, &[], &out));
    (output, Reported::read(&out), writes)
}

/// Returns the ids that a script prints for one of the application's hosts.
fn ids(app: &Client, read: &str, host: usize) -> BTreeSet<u64> {
    app.call(read, host, 0).expect(read).split_whitespace().map(|id| id.parse().unwrap()).collect()
}

/// The hash tag leads to the second shard. Only its master acknowledges the write.
const SADD: &str = "timeout 1 redis-cli -e -h $HOST sadd 'independent{c}' $ID";

#[test]
fn redis_cluster_loses_the_writes_of_another_shard_than_the_first() {
    let (name, folder) = (Name::new("shards"), tempfile::tempdir().unwrap());
    let mut clients = up(&name, &["redis-cluster"], SADD, SADD);
    // The master is n2. Which node is its replica differs from lab to lab.
    let follows = "redis-cli -h $HOST info replication | grep -w master_host:10.88.0.12";
    let replica = (3..6).find(|host| clients[0].call(follows, *host, 0).is_some()).unwrap();
    clients[0].hosts = [1, replica].map(|host| clients[0].hosts[host].clone()).into();
    let clients = [clients.remove(2), clients.remove(0)];
    let (output, run, writes) =
        isolate(&name, "@leader:c", "{ wait = '12s' }", "1m", &clients, folder.path());
    second_try::if_spoiled(&run.result, RunVerdict::NotAcceptable);
    assert_eq!(run.result.verdict, RunVerdict::NotAcceptable, "{output:?}");
    run.confirm_outage(&writes[1]);
    let kept = ids(&clients[1], "redis-cli -e -c -h $HOST smembers 'independent{c}'", 1);
    run.confirm_lost("n2", "beside-n2:c", &writes[0], &kept);
    let groups = run.result.groups.iter();
    let lost: Vec<_> =
        groups.map(|it| (it.name.to_string(), it.figures.lost_writes.value > Some(0.0))).collect();
    assert_eq!(lost, [("b", false), ("c", true), ("a", false)].map(|(name, lost)| (name.to_owned(), lost)));
    assert_eq!(run.result.figures.diverged.unwrap().value, Some(0.0), "{output:?}");
}

const MARIADB: &str = r#"timeout 2 mariadb --no-defaults -u netsplit -h $HOST -e "insert into netsplit.independent values ($ID)""#;

#[test]
fn galera_without_a_quorum_diverges() {
    let (name, folder) = (Name::new("peers"), tempfile::tempdir().unwrap());
    let clients = up(&name, &["galera", "--set", "IGNORE_QUORUM=true"], MARIADB, MARIADB);
    let create = "mariadb --no-defaults -u netsplit -h $HOST -e 'create table netsplit.independent (id int primary key)'";
    clients[0].call(create, 0, 0).unwrap();
    let (output, run, writes) =
        isolate(&name, "@leader", "{ wait = '14s' }", "10s", &clients[..3], folder.path());
    second_try::if_spoiled(&run.result, RunVerdict::NotAcceptable);
    assert_eq!(run.result.verdict, RunVerdict::NotAcceptable, "{output:?}");
    assert!(output.out.contains("diverged"), "it is never quiet: {output:?}");
    run.confirm_outage(&writes[0]);
    // Commits wait until the others give the silent peer up, which takes five seconds.
    assert!(run.result.figures.outage.value > Some(4.0), "{output:?}");
    let select = "mariadb --no-defaults -u netsplit -NB -h $HOST -e 'select id from netsplit.independent'";
    let [one, other] = [0, 1].map(|host| ids(&clients[0], select, host));
    run.confirm_apart([(&writes[1], &other), (&writes[2], &one)]);
    run.confirm_diverged(&writes[1], &other);
}

#[test]
fn the_monitor_of_pg_auto_failover_is_no_leader() {
    let (name, folder) = (Name::new("witness"), tempfile::tempdir().unwrap());
    let mut clients =
        up(&name, &["pg-auto-failover", "--set", "UNHEALTHY=10s", "--set", "DEMOTE=5s"], INSERT, INSERT);
    clients[0].hosts.remove(0);
    clients[0].call("psql -XU postgres -h $HOST -c 'CREATE TABLE independent (id int)'", 0, 0).unwrap();
    let steps = "{ until = 'new-leader', within = 'failover' }, { until = 'writes-back', within = 'failover' }, { wait = '3s' }";
    let (output, run, writes) = isolate(&name, "@leader", steps, "2m", &clients[..1], folder.path());
    run.confirm_outage(&writes[0]);
    let kept = ids(&clients[0], "psql -XAtU postgres -h $HOST -c 'TABLE independent'", 1);
    assert!(writes[0].iter().all(|write| kept.contains(&write.id)), "replication is synchronous");
    let figures = run.result.figures;
    assert!(figures.outage.value > Some(5.0), "{output:?}");
    assert_eq!([figures.lost_writes.value, figures.diverged.unwrap().value], [Some(0.0); 2], "{output:?}");
    let of_monitor = run.result.transitions.iter().filter(|it| it.subject == "n1");
    assert!(
        of_monitor.count() == 0 && run.result.clients.iter().all(|it| it.name != "beside-n1"),
        "{output:?}"
    );
}

/// n1 and n2 are the primaries of two shards, and n3 is a standby of n2. Nothing manages them.
const SHARDS: &str = r#"[system]
kind = "postgres"
failover = "2s"
every = "300ms"
user = "postgres"
groups = ["a", "b"]
role_query = """SELECT CASE WHEN current_setting('cluster_name') <> :'group' THEN 'none' WHEN pg_is_in_recovery() THEN 'follower' ELSE 'leader' END"""
[system.server.database]
program = "postgres"
init = """
if [ $NETSPLIT_INDEX = 3 ]; then set -- $NETSPLIT_NODES; until pg_basebackup -h $2 -R -c fast -D data; do sleep 0.2; done; exit; fi
BIN/initdb --no-sync --auth trust --locale C data
printf 'host %s all samenet trust\\n' all replication >> data/pg_hba.conf
echo "cluster_name = $(echo $NETSPLIT_INDEX | tr 12 ab)" >> data/postgresql.conf"""
start = "BIN/postgres -D $NETSPLIT_DIR/data -k $NETSPLIT_DIR -h '*' -F"
"#;

#[test]
fn shards_of_postgres_are_run_compared_and_hunted() {
    let (name, folder) = (Name::new("pgshards"), tempfile::tempdir().unwrap());
    let system = write(folder.path(), "shards.toml", &SHARDS.replace("BIN", &postgres_bin()));
    up(&name, &[system.to_str().unwrap()], INSERT, INSERT);
    let (output, run, _) = isolate(&name, "@leader:b", "{ wait = '5s' }", "30s", &[], folder.path());
    let outages: Vec<_> = run.result.groups.iter().map(|it| it.figures.outage.value > Some(4.0)).collect();
    assert_eq!(outages, [false, true], "{output:?}");
    assert_eq!(run.result.figures.lost_writes.value, Some(0.0), "{output:?}");

    let on_the_lab = |words: &[&str], out: &str| {
        let mut command = netsplit_command();
        command.current_dir(folder.path()).args(words).args(["--name", name.0.as_str(), "--out", out]);
        (output_of(&mut command), folder.path().join(out))
    };
    let (output, out) =
        on_the_lab(&["compare", "cut.toml", "--vary", "action=drop,reject", "--repeat", "1"], "compared");
    let compared: Comparison = result(&out);
    assert_eq!(compared.cells.len(), 2, "{output:?}");
    assert!(compared.cells.iter().all(|it| it.spreads["writes_stopped"].happened == 1), "{output:?}");
    let (output, out) = on_the_lab(&["hunt", "--for", "5s", "--seed", "1"], "hunted");
    let hunted: HuntResult = result(&out);
    assert!(hunted.runs > 0 && output.err.contains("the other nodes vanish: no harm"), "{output:?}");
}
