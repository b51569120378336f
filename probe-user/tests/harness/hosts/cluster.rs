//! PostgreSQL under Patroni on the hosts, with an etcd member on each or a `ZooKeeper` on one, and `HAProxy` on a host of its own, all as
//! systemd units.

use std::{
    collections::BTreeMap,
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    os::unix::fs::{MetadataExt, chown},
    time::Duration,
};

use netsplit_lab::hosts::{address, patroni};
use netsplit_spec::cluster::{
    EtcdEndpoints, HaproxyEndpoints, Inventory, LocalConnection, Node, Observer, PatroniSetup, Postgres,
    Store, Target, Timings,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Hosts;
use crate::{
    harness::{CommandOutput, at_once, output_of},
    second_try,
};

const INVENTORY: &str = "inventory.toml";
const SCOPE: &str = "main";
const PASSWORD: &str = "netsplit";

/// One `ZooKeeper`, with the class path of Debian's own unit. The options let Java start quickly.
const ZOOKEEPER_UNIT: &str = "\
[Service]
StateDirectory=zookeeper
ExecStart=/usr/bin/java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dzookeeper.admin.enableServer=false \
    -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain 2181 /var/lib/zookeeper

[Install]
WantedBy=multi-user.target
";

const PATRONI_UNIT: &str = "\
[Unit]
After=network.target etcd.service

[Service]
User=postgres
LogsDirectory=patroni
ExecStart=/var/lib/netsplit/patroni/4.1.5/bin/patroni /etc/patroni.yml
KillMode=process
TimeoutSec=30
Restart=on-failure

[Install]
WantedBy=multi-user.target
";

impl Hosts {
    /// Starts the cluster with etcd, waits until it is healthy, and returns the name of its inventory on the laptop. pg2 leads.
    pub fn cluster(&self) -> &'static str {
        self.cluster_with(Store::Etcd3)
    }

    /// Does the same with etcd 3 or `ZooKeeper`.
    pub fn cluster_with(&self, store: Store) -> &'static str {
        at_once(&Self::ALL, |host| {
            let unit = |name: &str| self.file(host, &format!("/etc/systemd/system/{name}.service"));
            let mut config = patroni(host);
            if store == Store::Zookeeper {
                config.as_object_mut().unwrap().remove("etcd3");
                config["zookeeper"] = json!({"hosts": [format!("{}:2181", address("pg1"))]});
            }
            fs::write(self.file(host, "/etc/patroni.yml"), config.to_string()).unwrap();
            fs::write(unit("patroni"), PATRONI_UNIT).unwrap();
            if store == Store::Etcd3 {
                fs::write(self.file(host, "/etc/default/etcd"), etcd(host)).unwrap();
                self.on(host, &["systemctl", "enable", "--now", "etcd"]);
            } else if *host == "pg1" {
                fs::write(unit("zookeeper"), ZOOKEEPER_UNIT).unwrap();
                self.on(host, &["systemctl", "enable", "--now", "zookeeper"]);
            }
        });
        let start = |host: &&str| drop(self.on(host, &["systemctl", "enable", "--now", "patroni"]));
        start(&"pg2");
        second_try::wait_for_servers("pg2 leads", Duration::from_mins(1), || {
            self.rest("pg2", "/primary").is_some()
        });
        at_once(&["pg1", "pg3"], start);
        self.boot(&["ha"]);
        fs::write(self.file("ha", "/etc/haproxy/haproxy.cfg"), haproxy()).unwrap();
        self.on("ha", &["systemctl", "enable", "--now", "haproxy"]);
        second_try::wait_for_servers("two standbys", Duration::from_mins(1), || self.standbys() == 2);
        second_try::wait_for_servers("HAProxy leads to the leader", Duration::from_mins(1), || {
            let login = format!("host={} port=5000 user=postgres password={PASSWORD}", address("ha"));
            let ask = format!("psql -XAtqc 'select pg_is_in_recovery()' '{login}' || true");
            self.on("ha", &["sh", "-c", &ask]) == "f\n"
        });
        self.inventory_with(store)
    }

    /// Writes the cluster's inventory, whether it runs or not, and returns its name on the laptop.
    pub fn inventory(&self) -> &'static str {
        self.inventory_with(Store::Etcd3)
    }

    fn inventory_with(&self, store: Store) -> &'static str {
        let mut inventory = inventory();
        if store != Store::Etcd3 {
            inventory.etcd = EtcdEndpoints::default();
        }
        inventory.patroni.store = Some(store);
        let (file, home) = (self.on_laptop(INVENTORY), fs::metadata(self.on_laptop("")).unwrap());
        inventory.save(&file).unwrap();
        // Only its owner can read an inventory.
        chown(file, Some(home.uid()), Some(home.gid())).unwrap();
        INVENTORY
    }

    /// Runs `netsplit run` on the cluster into the folder `out`, and returns what it said and the result.
    pub fn run<R: DeserializeOwned>(&self, scenarios: &[&str], out: &str) -> (CommandOutput, R) {
        let command = [&["run", "--yes", "--cluster", INVENTORY, "--out", out], scenarios].concat();
        let output = output_of(&mut self.netsplit(&command));
        assert!(self.on_laptop(out).join("result.json").exists(), "{output:?}");
        (output, self.result(out))
    }

    /// Reads the result of a run or a suite on the laptop.
    pub fn result<R: DeserializeOwned>(&self, out: &str) -> R {
        let result = fs::read_to_string(self.on_laptop(out).join("result.json")).unwrap();
        serde_json::from_str(&result).unwrap()
    }

    /// Returns how many standbys stream from the leader.
    pub fn standbys(&self) -> usize {
        self.within("pg1", standbys)
    }

    /// Returns who leads, as Patroni on a host knows it.
    pub fn leader(&self, asked: &str) -> Option<String> {
        let cluster: Value = serde_json::from_str(&self.rest(asked, "/cluster")?).ok()?;
        let leads = |member: &&Value| member["role"] == "leader";
        cluster["members"].as_array()?.iter().find(leads)?["name"].as_str().map(str::to_owned)
    }

    /// Asks Patroni's REST API on a host, from that host. Returns `None` for any status but 200.
    fn rest(&self, host: &str, path: &str) -> Option<String> {
        self.within(host, || rest(path))
    }
}

/// Asks the REST API of the Patroni in the calling thread's network namespace. Returns `None` for any status but 200.
fn rest(path: &str) -> Option<String> {
    let mut connection = TcpStream::connect((Ipv4Addr::LOCALHOST, 8008)).ok()?;
    connection.set_read_timeout(Some(Duration::from_secs(2))).ok()?;
    write!(connection, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
    let mut answer = String::new();
    connection.read_to_string(&mut answer).ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    head.split_whitespace().nth(1).is_some_and(|status| status == "200").then(|| body.to_owned())
}

/// Returns how many standbys stream, as the Patroni in the calling thread's network namespace knows it.
pub fn standbys() -> usize {
    let cluster: Value = serde_json::from_str(&rest("/cluster").unwrap_or_default()).unwrap_or_default();
    let members = cluster["members"].as_array().cloned().unwrap_or_default();
    members.iter().filter(|member| member["state"] == "streaming").count()
}

fn inventory() -> Inventory {
    let node = |host: &str| Node {
        socket_dir: Some("/run/postgresql".into()),
        data_dir: Some("/var/lib/postgresql/data".into()),
        patroni_log: Some("/var/log/patroni/patroni.log".to_owned().into()),
        ..Node::new(host, operator(host), address(host).into())
    };
    let endpoint = |host: &str| format!("http://{}:2379", address(host));
    let login = |word: &str| word.to_owned();
    Inventory {
        // The laptop does not reach pg3.
        observer: Some(Observer { transport: operator("ha") }),
        postgres: Some(Postgres {
            user: login("postgres"),
            password: login(PASSWORD),
            database: login("postgres"),
        }),
        etcd: EtcdEndpoints::at(Hosts::ALL.map(endpoint).into()),
        haproxy: Some(HaproxyEndpoints {
            replica: Some((address("ha"), 5001).into()),
            stats_socket: Some("/run/haproxy/admin.sock".into()),
            proxies: BTreeMap::from(["primary", "replica"].map(|proxy| (proxy.to_owned(), proxy.to_owned()))),
            on: vec![Node::new("ha", operator("ha"), address("ha").into())],
            ..HaproxyEndpoints::at((address("ha"), 5000).into())
        }),
        patroni: PatroniSetup {
            version: Some("4.1.5".to_owned()),
            local: Some(LocalConnection::Tcp),
            ..PatroniSetup::default()
        },
        ..Inventory::new(SCOPE, Timings::FAST, Hosts::ALL.map(node).into())
    }
}

fn operator(host: &str) -> Target {
    format!("ssh:dba@{host}").parse().unwrap()
}

/// Returns the settings of a host's etcd as environment variables.
pub fn etcd(host: &str) -> String {
    let (own, peer) = (address(host), |host: &str| format!("{host}=http://{}:2380", address(host)));
    format!(
        "\
ETCD_NAME={host}
ETCD_LISTEN_CLIENT_URLS=http://{own}:2379,http://127.0.0.1:2379
ETCD_ADVERTISE_CLIENT_URLS=http://{own}:2379
ETCD_LISTEN_PEER_URLS=http://{own}:2380
ETCD_INITIAL_ADVERTISE_PEER_URLS=http://{own}:2380
ETCD_INITIAL_CLUSTER={}
",
        Hosts::ALL.map(peer).join(",")
    )
}

/// Returns the configuration of `HAProxy`, with the checks of `netsplit lab`.
fn haproxy() -> String {
    let servers =
        Hosts::ALL.map(|host| format!("    server {host} {}:5432 check port 8008\n", address(host))).concat();
    format!(
        "\
global
    stats socket /run/haproxy/admin.sock mode 600 level admin

defaults
    mode tcp
    retries 2
    timeout client 30m
    timeout server 30m
    timeout connect 1s
    timeout check 1s
    default-server inter 500ms fall 3 rise 2 on-marked-down shutdown-sessions

listen primary
    bind *:5000
    option httpchk GET /read-write
{servers}
listen replica
    bind *:5001
    option httpchk OPTIONS /replica
{servers}"
    )
}
