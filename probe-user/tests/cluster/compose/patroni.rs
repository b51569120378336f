//! A project in the shape of Patroni's own example, with a subscriber and another application.

use std::{fs, process::Command, time::Duration};

use netsplit_check::verdict::RunResult;
use netsplit_lab::hosts::IMAGE;
use netsplit_spec::cluster::Inventory;
use serde_json::{Map, Value, json};

use super::Project;
use crate::{
    fixture::{result, write},
    harness::{CommandOutput, netsplit_command, output_of, poll_until, run},
};

/// They have the addresses from 10.99.1.11 on.
const SERVICES: [&str; 7] = ["etcd1", "etcd2", "etcd3", "haproxy", "pg1", "pg2", "shop"];

const HAPROXY: &str = "global\n  maxconn 100\ndefaults\n  mode tcp\n  timeout connect 2s\n  timeout client 1h\n  timeout server 1h\n\
    listen stats\n  mode http\n  bind *:7000\n  stats enable\n  stats uri /\n\
    listen primary\n  bind *:5000\n  option httpchk HEAD /primary\n  \
    server pg1 pg1:5432 check port 8008\n  server pg2 pg2:5432 check port 8008\n";

const SOCKET: &str = "global\n  stats socket /tmp/haproxy.sock\n";

/// The local replication connection of Patroni is missing.
const BOOTSTRAP: &str = "bootstrap:
  dcs:
    {ttl: 20, loop_wait: 2, retry_timeout: 5, ignore_slots: [{type: logical}], postgresql: {use_pg_rewind: true,
     parameters: {fsync: 'off', wal_level: logical, unix_socket_directories: /tmp},
     pg_hba: [local all all trust, host all all all trust, host replication all 10.99.1.0/24 trust]}}
  initdb: [no-sync]
";

const ETCD: &str = "exec etcd --name $0 --data-dir /tmp/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://$0:2379 \
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://$0:2380 \
    --initial-cluster etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380";

const PATRONI: &str = "export PATRONI_SCOPE=demo PATRONI_NAME=$0 PATRONI_ETCD3_HOSTS=\"'etcd1:2379','etcd2:2379','etcd3:2379'\" \
    PATRONI_RESTAPI_LISTEN=0.0.0.0:8008 PATRONI_RESTAPI_CONNECT_ADDRESS=$0:8008 PATRONI_POSTGRESQL_LISTEN=0.0.0.0:5432 \
    PATRONI_POSTGRESQL_CONNECT_ADDRESS=$0:5432 PATRONI_POSTGRESQL_DATA_DIR=/tmp/data \
    PATRONI_SUPERUSER_USERNAME=postgres PATRONI_REPLICATION_USERNAME=replicator
    exec /var/lib/netsplit/patroni/4.1.5/bin/patroni /config/patroni.yml";

/// The other application fails, and a standby stays off for a while.
const POWER: &str = r#"title = "A standby loses its power"
lab.stays_off = true
step = [
  { run = ["sh", "-c", "! podman exec SHOP psql -h haproxy -p 5000 -c \"SELECT 'card-$((4700 + 11))'::int\""] },
  { power_failure = true, node = "@any-replica", after = "3s" },
  { until = "healthy", within = "90s" },
]
expect = [
  { that = "log", contains = "invalid input syntax" },
  { that = "log", contains = "starting as a secondary" },
]
"#;

/// The second node gets another address.
const MOVED: &str = r#"title = "A container moves"
expect = []
step = [{ run = ["sh", "-c", "MOVE"] }, { wait = "1s" }, { wait = "1s" }]
"#;

#[test]
fn a_cluster_is_taken_as_it_is_and_left_as_it_was() {
    let project = up();
    let name = &project.name;
    let found = project.netsplit(&format!("discover compose:{name}"));
    assert!(found.err.contains(&format!("leaving out container:{name}_shop_1")), "{found:?}");
    assert!(!found.err.contains("not found out"), "{found:?}");
    let cluster = Inventory::load(&project.folder.path().join("inventory.toml")).unwrap();
    let mut places: Vec<_> = cluster.machines().iter().map(|it| it.transport.to_string()).collect();
    places.sort();
    assert_eq!(places, SERVICES.map(|it| format!("container:{name}_{it}_1"))[..6], "{found:?}");
    assert_eq!(cluster.names(), ["pg1", "pg2"]);

    let witnesses = "[system]\nkind = 'commands'\nfailover = '5s'\nrole = 'test -d /tmp/etcd && echo none'";
    write(project.folder.path(), "witnesses.toml", witnesses);
    let refused = project.netsplit(&format!("discover compose:{name} --system witnesses.toml --out -"));
    assert!(refused.out.is_empty() && refused.complaint().contains("no node has data"), "{refused:?}");

    a_subscriber_still_works_after_a_run(&project, cluster);
    haproxy_is_watched_by_the_socket_in_its_container(&project);
    a_container_with_another_address_is_lost(&project);
}

fn up() -> Project {
    let project = Project::new("patroni");
    let folder = project.folder.path();
    run("chmod", &["755", folder.to_str().unwrap()]);
    fs::write(folder.join("haproxy.cfg"), format!("{SOCKET}{HAPROXY}")).unwrap();
    fs::write(folder.join("patroni.yml"), BOOTSTRAP).unwrap();
    let all = || SERVICES.into_iter().zip(11..).map(|(name, last)| (name, format!("10.99.1.{last}")));
    let service = |(name, address): (&str, String)| {
        let script = match name {
            "haproxy" => "exec haproxy -f /config/haproxy.cfg",
            "shop" => "initdb -N /tmp/data && exec postgres -FD /tmp/data -k /tmp",
            "pg1" | "pg2" => PATRONI,
            _ => ETCD,
        };
        let script = format!("export PATH=$(echo /usr/lib/postgresql/*/bin):$PATH; {script}");
        let service = json!({
            "x-podman.rootfs": format!("{IMAGE}:O"),
            "user": "postgres",
            "command": ["sh", "-c", script.replace('$', "$$"), name],
            "volumes": [format!("{}:/config", folder.display()), "/var/lib/netsplit/patroni:/var/lib/netsplit/patroni:ro"],
            // podman has no name server in a network without a way out.
            "extra_hosts": all().map(|(name, address)| format!("{name}:{address}")).collect::<Vec<_>>(),
            "networks": {"net": {"ipv4_address": address}},
        });
        (name.to_owned(), service)
    };
    let services: Map<String, Value> = all().map(service).collect();
    let net = json!({"internal": true, "ipam": {"config": [{"subnet": "10.99.1.0/24"}]}});
    fs::write(
        &project.file,
        json!({"name": project.name, "services": services, "networks": {"net": net}}).to_string(),
    )
    .unwrap();
    output_of(&mut project.compose("up -d")).data();
    let streams = "until psql -XAth haproxy -p 5000 -c 'TABLE pg_stat_replication' | grep -q 'pg[12].*streaming'; do sleep 1; done";
    run("podman", &["exec", &project.shop(), "timeout", "120", "sh", "-c", streams]);
    // HAProxy has both now. The file decides whether netsplit finds the page or the socket.
    fs::write(folder.join("haproxy.cfg"), HAPROXY).unwrap();
    project
}

impl Project {
    fn shop(&self) -> String {
        format!("{}_shop_1", self.name)
    }

    /// Runs netsplit where the project's network is, because it starts a container again.
    fn netsplit(&self, line: &str) -> CommandOutput {
        let mut shell = self.shell();
        shell.args(["-c", &format!("exec \"$0\" {line}")]).arg(netsplit_command().get_program());
        output_of(shell.current_dir(self.folder.path()))
    }

    fn sql(&self, connect: &str, statements: &[&str]) -> String {
        let mut psql = Command::new("podman");
        psql.args(["exec", &self.shop(), "psql", "-XAtqv", "ON_ERROR_STOP=1", connect]);
        output_of(psql.args(statements.iter().flat_map(|it| ["-c", it]))).data()
    }
}

fn a_subscriber_still_works_after_a_run(project: &Project, mut cluster: Inventory) {
    const TABLE: &str = "CREATE TABLE orders (id int)";
    let (primary, subscriber, folder) = ("host=haproxy port=5000", "host=/tmp", project.folder.path());
    project.sql(primary, &[
        TABLE,
        "CREATE PUBLICATION everything FOR ALL TABLES; CREATE PUBLICATION harmless FOR TABLE orders",
        "CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'",
        "CREATE EVENT TRIGGER audit ON sql_drop EXECUTE FUNCTION f()",
        "CREATE EVENT TRIGGER harmless ON ddl_command_end WHEN TAG IN ('CREATE VIEW') EXECUTE FUNCTION f()",
        "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')",
    ]);
    project.sql(
        subscriber,
        &[TABLE, &format!("CREATE SUBSCRIPTION shop CONNECTION '{primary}' PUBLICATION everything")],
    );
    write(folder, "power.toml", &POWER.replace("SHOP", &project.shop()));
    let (create, reached) = (
        "CREATE DATABASE netsplit OWNER postgres TEMPLATE template0",
        "would reach the event trigger audit, the logical slot cdc (test_decoding) and the publication everything",
    );
    for command in ["doctor --format json", "run power.toml --dry-run", "run power.toml --yes"] {
        let refused = project.netsplit(&format!("{command} --cluster inventory.toml"));
        let said = refused.complaint() + &refused.out;
        assert!(refused.code == Some(3) && said.contains(reached) && said.contains(create), "{refused:?}");
    }

    project.sql(primary, &[create]);
    cluster.client.as_mut().unwrap().connect = format!("{primary} dbname=netsplit");
    cluster.save(&folder.join("inventory.toml")).unwrap();
    for command in ["run power.toml --dry-run", "run power.toml --yes"] {
        let refused = project.netsplit(&format!("{command} --cluster inventory.toml"));
        refused.assert_ends(3, "`shop` is not on pg");
        refused.assert_ends(3, "`lost_slots = 2`");
    }
    cluster.accept = toml::from_str("lost_slots = 2\nbecause = 'Only standbys fail.'").unwrap();
    cluster.save(&folder.join("inventory.toml")).unwrap();
    let ran = project.netsplit("run power.toml --cluster inventory.toml --yes --out power");
    assert_eq!(ran.code, Some(0), "{}{}", ran.err, ran.out);
    assert!(ran.err.contains("`host replication replicator 127.0.0.1/32"), "{}", ran.err);
    // The step's own output has the value once. PostgreSQL's log has it twice.
    let events = fs::read_to_string(folder.join("power/events.jsonl")).unwrap();
    assert_eq!(events.lines().find(|it| it.contains("card-4711") && it.contains(r#""kind":"log""#)), None);
    project.sql(primary, &["INSERT INTO orders VALUES (7)"]);
    poll_until("the row arrives", Duration::from_secs(30), || {
        project.sql(subscriber, &["TABLE orders"]) == "7\n"
    });
}

fn haproxy_is_watched_by_the_socket_in_its_container(project: &Project) {
    let without_page = HAPROXY.replace("  stats enable\n  stats uri /\n", "");
    fs::write(project.folder.path().join("haproxy.cfg"), format!("{SOCKET}{without_page}")).unwrap();
    let found = project.netsplit(&format!("discover compose:{} --out -", project.name)).data();
    assert!(found.contains("/tmp/haproxy.sock"), "{found}");
    // The next run begins only if it sees HAProxy's servers.
    let file = project.folder.path().join("inventory.toml");
    let mut cluster = Inventory::load(&file).unwrap();
    cluster.haproxy = Inventory::parse(&found, "found").unwrap().haproxy;
    cluster.save(&file).unwrap();
}

fn a_container_with_another_address_is_lost(project: &Project) {
    let (name, folder) = (&project.name, project.folder.path());
    let link = format!("{name}_net {name}_pg2_1");
    let podman = format!("nsenter --net=/run/netns/{name} podman network");
    write(
        folder,
        "moved.toml",
        &MOVED.replace(
            "MOVE",
            &format!("{podman} disconnect {link} && {podman} connect --ip 10.99.1.99 {link}"),
        ),
    );
    let ran = project.netsplit("run moved.toml --cluster inventory.toml --yes --out moved");
    let reason = result::<RunResult>(&folder.join("moved")).reason.unwrap_or_default();
    assert!(ran.code == Some(3) && reason.contains("netsplit has lost pg2"), "{ran:?}");
    assert!(fs::read_to_string(folder.join("moved/events.jsonl")).unwrap().contains(r#""kind":"server""#));
}
