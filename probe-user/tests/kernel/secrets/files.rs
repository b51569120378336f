//! The user's files, with a secret in each place that takes one. Each secret has the name of its place.

/// The beginning of each secret.
pub(super) const SECRET: &str = "Zq7x";

/// The command by which the test knows that it has looked at the processes while a script ran.
pub(super) const WITNESS: &str = "sleep 0.617";

const SYSTEM: &str = r#"
[system]
kind = "commands"
failover = "1s"
every = "500ms"
ports = { data = 7000 }
env = { DB_PASSWORD = "Zq7x-env", DSN = "postgres://shop:Zq7x-env-url@db/shop" }
role = 'PGPASSWORD=Zq7x-role sleep 0.05; [ $NETSPLIT_INDEX = 1 ] && echo leader || echo follower'
ready = 'PGPASSWORD=Zq7x-ready sleep 0.05; true'
prepare = 'PGPASSWORD=Zq7x-prepare sleep 0.1; true'
write = 'PGPASSWORD=Zq7x-write sleep 0.05; echo $NETSPLIT_ID >> DATA/ids'
read = 'PGPASSWORD=Zq7x-read sleep 0.1; cat DATA/ids'
clean = 'PGPASSWORD=Zq7x-clean sleep 0.1; true'
links = 'PGPASSWORD=Zq7x-links sleep 0.1; true'
warnings = 'PGPASSWORD=Zq7x-warnings sleep 0.1; echo "weak: $DB_PASSWORD, $DSN"'
"#;

const SERVER: &str = r#"
setup = 'PGPASSWORD=Zq7x-lab-setup sleep 0.1; true'
[system.server.store]
init = 'PGPASSWORD=Zq7x-init sleep 0.1; true'
start = 'echo "starting with $DB_PASSWORD"; PGPASSWORD=Zq7x-start sleep 600; true'
"#;

/// No server runs at these addresses.
const PATRONI: &str = r#"
scope = "shop"
timings = { ttl = 20, loop_wait = 1, retry_timeout = 3 }
postgres = { user = "shop", password = "Zq7x-postgres", database = "shop" }
client = { connect = "host=10.99.0.1 user=shop password=Zq7x-client" }
clients = [{ name = "till", connect = "postgres://till:Zq7x-clients@10.99.0.1/shop" }]
etcd = { endpoints = ["http://10.99.0.1:2379"], login = { user = "root", password = "Zq7x-etcd" } }
site.east = { machines = ["a"], connect = "host=10.99.0.1 user=shop password=Zq7x-site" }
"#;

const SCENARIO: &str = r#"
title = "Scripts with passwords"
[[step]]
exec = 'PGPASSWORD=Zq7x-exec sleep 0.617; echo "denied $DB_PASSWORD" >&2'
undo = 'PGPASSWORD=Zq7x-undo sleep 0.1; true'
node = "@leader"
[[step]]
wait = "1s"
[[step]]
until = "command"
node = "@leader"
command = 'PGPASSWORD=Zq7x-until sleep 0.1; echo $DSN'
within = "1m"
[[expect]]
that = "command"
node = "@leader"
command = 'PGPASSWORD=Zq7x-expect sleep 0.1; true'
within = "1m"
"#;

const APPLICATION: &str = r"
setup = 'PGPASSWORD=Zq7x-setup sleep 0.1; true'
start = 'PGPASSWORD=Zq7x-app sleep 600; true'
load = 'echo password=Zq7x-load; sleep 600; true'
probe = 'PGPASSWORD=Zq7x-probe sleep 0.05; true'
";

const CUT: &str = "[[rule]]\nnode = 'a'\nports = [7000]\naction = 'drop'\n";

/// Files with a mistake at or beside a secret.
pub(super) const BROKEN: [(&str, &str); 7] = [
    ("beside.toml", "node = []\n[postgres]\npassword = 'Zq7x-beside'\nusr = 'shop'\n"),
    ("key.toml", "node = []\npostgres = { user = 'shop', pasword = 'Zq7x-key', database = 'shop' }\n"),
    ("quote.toml", "node = []\n[postgres]\npassword = 'Zq7x-quote\n"),
    ("bare.toml", "node = []\n[postgres]\npassword = Zq7x-bare\n"),
    ("type.toml", "node = []\n[etcd]\nendpoints = []\nlogin = 'root:Zq7x-type'\n"),
    ("script.toml", "title = 't'\n[[step]]\nexec = 'PGPASSWORD=Zq7x-script psql'\nnod = 'a'\n"),
    ("connect.toml", "node = []\n[client]\nconnect = 'host=db password=Zq7x-connect sslmode=yes'\n"),
];

/// Returns the good files by their names. `nodes` has the tables of the nodes, and the commands write into the folder `data`.
pub(super) fn good(nodes: &str, data: &str) -> [(&'static str, String); 8] {
    let system = SYSTEM.replace("DATA", data);
    [
        ("cluster.toml", format!("{system}{nodes}")),
        ("lab.toml", format!("{system}{SERVER}")),
        ("system.toml", system),
        ("patroni.toml", format!("{PATRONI}{nodes}")),
        ("scenario.toml", SCENARIO.to_owned()),
        ("shop.toml", APPLICATION.to_owned()),
        ("cut.toml", CUT.to_owned()),
        ("wait.toml", "title = 'Wait'\nexpect = []\nstep.wait = '1s'\n".to_owned()),
    ]
}
