//! A cluster with the defaults of the usual playbooks: TLS with client certificates for etcd and for Patroni's REST API, logins for
//! both, the Unix socket, `failsafe_mode`, pgbouncer with TLS on each host and no load balancer, and logs in the journal. Ports and paths
//! are its own.

use std::{
    fs,
    net::Ipv4Addr,
    os::unix::fs::{PermissionsExt, chown},
    path::Path,
    process::Command,
};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose,
};
use serde_json::{Value, json};

use super::{BootedHosts, address, output, wait_until, write};
use crate::{
    LabError, Settings,
    patroni::{servers::Servers, watchdog},
};
use netsplit_base::threads::at_once;
use netsplit_spec::cluster::Timings;

const FOLDER: &str = "/etc/orders";
const DATA: &str = "/srv/pg/orders";
const PGBOUNCER: &str = "\
[databases]
* = host=/run/postgresql port=5433 user=postgres
[pgbouncer]
listen_addr = *
unix_socket_dir = /run/postgresql
pidfile = /run/postgresql/pgbouncer.pid
auth_type = any
client_tls_sslmode = allow
client_tls_cert_file = /etc/orders/host.crt
client_tls_key_file = /etc/orders/host.key
client_tls_ca_file = /etc/orders/ca.crt
";

/// What distinguishes one such cluster from others.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each of them can be on or off")]
pub struct Playbook {
    patroni: String,
    pub settings: Settings,
    /// Whether a watchdog resets a host whose leading Patroni hangs.
    pub watchdog: bool,
    /// Whether etcd has one member, on a host of its own. If not, it has one beside each PostgreSQL.
    pub etcd_apart: bool,
    /// Whether it differs from most clusters where playbooks allow it: in its members' names, etcd's ports, Patroni's log level, and the
    /// address of Patroni's REST API.
    pub unusual: bool,
    /// Whether it replays a PostgreSQL on a host of its own, as a second data centre does.
    pub standby: bool,
}

impl Playbook {
    /// Checks that this version of Patroni is installed.
    pub fn new(patroni: &str) -> Result<Self, LabError> {
        Servers::locate(patroni, None)?;
        Ok(Self {
            patroni: patroni.to_owned(),
            settings: Settings::default(),
            watchdog: false,
            etcd_apart: false,
            unusual: false,
            standby: false,
        })
    }

    fn etcd_hosts(&self) -> &'static [&'static str] {
        if self.etcd_apart { &["ha"] } else { &BootedHosts::ALL }
    }

    /// Returns the port at which etcd serves clients. Its members use the next one among themselves.
    fn etcd_port(&self) -> u16 {
        if self.unusual { 12379 } else { 2379 }
    }
}

/// Returns the second address of a host, in the same network.
fn second_address(host: &str) -> Ipv4Addr {
    Ipv4Addr::from_bits(address(host).to_bits() + 100)
}

const WATCHDOG: &str = "/run/watchdog";

const WATCHDOG_UNIT: &str = "\
[Service]
ExecStartPre=/bin/sh -c 'test -p /run/watchdog || mkfifo -m 600 /run/watchdog; chown postgres /run/watchdog'
ExecStart=/usr/bin/python3 /etc/orders/watchdog.py /run/watchdog

[Install]
WantedBy=multi-user.target
";

const PATRONI_UNIT: &str = "\
[Unit]
After=network.target etcd.service watchdog.service

[Service]
User=postgres
ExecStart=/var/lib/netsplit/patroni/VERSION/bin/patroni /etc/orders/patroni.yml
KillMode=process
TimeoutSec=30
Restart=on-failure

[Install]
WantedBy=multi-user.target
";

/// Starts the PostgreSQL that a standby cluster replays.
const PRIMARY_ELSEWHERE: &str = r#"
install -d -o postgres -m 700 /srv/pg
cd /srv/pg
exec su postgres > /dev/null << 'END'
set -e
PATH=/usr/lib/postgresql/15/bin:$PATH
initdb --data-checksums --no-sync elsewhere
echo "host all,replication all 10.99.1.0/24 md5" >> elsewhere/pg_hba.conf
pg_ctl start --pgdata=elsewhere --log=elsewhere.log --options="-p 5433 -c listen_addresses=* -c wal_log_hints=on"
psql -p 5433 << SQL
alter role postgres password 'netsplit';
create role replicator login replication password 'netsplit';
create role rewinder login superuser password 'netsplit';
SQL
END
"#;

const STREAMING: &str = "select count(*) from pg_stat_replication where state = $$streaming$$";

impl BootedHosts {
    /// Starts the cluster `orders`, and waits until pg2 leads two standbys.
    pub fn play(&self, book: &Playbook) -> Result<(), LabError> {
        let authority = Authority::new()?;
        let stores = book.etcd_hosts();
        if book.etcd_apart || book.standby {
            self.boot(&["ha"])?;
        }
        if book.etcd_apart {
            self.install("ha", book, &authority)?;
        }
        if book.standby {
            self.on("ha", &["sh", "-c", PRIMARY_ELSEWHERE])?;
        }
        at_once(Self::ALL, |host| self.install(host, book, &authority))
            .into_iter()
            .collect::<Result<(), _>>()?;
        // The hosts have no etcdctl.
        for words in [&["user", "add", "root:secret"][..], &["auth", "enable"]] {
            let mut etcdctl = Command::new("nsenter");
            etcdctl
                .arg(format!("--target={}", self.first_process(stores[0])?))
                .args(["--net", "--", "etcdctl"]);
            etcdctl.arg(format!("--endpoints=https://127.0.0.1:{}", book.etcd_port())).args(words);
            for (option, name) in [("cacert", "ca.crt"), ("cert", "host.crt"), ("key", "host.key")] {
                let file = self.file(stores[0], &format!("{FOLDER}/{name}"))?;
                etcdctl.arg(format!("--{option}={}", file.display()));
            }
            output(etcdctl.env("ETCDCTL_API", "3"))?;
        }
        let start = |host: &str| self.on(host, &["systemctl", "enable", "--now", "orders"]).map(drop);
        start("pg2")?;
        let (host, sql, answer) = if book.standby {
            ("ha", STREAMING, "1\n")
        } else {
            ("pg2", "select pg_is_in_recovery()", "f\n")
        };
        wait_until("pg2 as the leader", || self.sql(host, sql) == answer)?;
        at_once(["pg1", "pg3"], start).into_iter().collect::<Result<(), _>>()?;
        wait_until("two standbys that stream", || self.streaming() == 2)
    }

    fn install(&self, host: &str, book: &Playbook, authority: &Authority) -> Result<(), LabError> {
        self.on(host, &["mkdir", FOLDER])?;
        self.on(host, &["install", "-d", "-o", "postgres", "-m", "700", "/srv/pg", DATA])?;
        if book.unusual {
            self.on(host, &["ip", "address", "add", &format!("{}/24", second_address(host)), "dev", "eth0"])?;
        }
        let (certificate, key) = authority.sign(host)?;
        let unit = PATRONI_UNIT.replace("VERSION", &book.patroni);
        // Only the servers' users read the keys, as on real hosts.
        for (path, text, owner) in [
            ("/etc/orders/ca.crt", authority.certificate.as_str(), None),
            ("/etc/orders/host.crt", &certificate, None),
            ("/etc/orders/host.key", &key, Some("postgres")),
            ("/etc/orders/etcd.key", &key, Some("etcd")),
            ("/etc/orders/patroni.yml", &hardened(host, book).to_string(), Some("postgres")),
            ("/etc/default/etcd", &etcd(host, book), None),
            ("/etc/systemd/system/orders.service", &unit, None),
            ("/etc/pgbouncer/pgbouncer.ini", PGBOUNCER, None),
            ("/etc/orders/watchdog.py", watchdog::PROGRAM, None),
            ("/etc/systemd/system/watchdog.service", WATCHDOG_UNIT, None),
        ] {
            let file = self.file(host, path)?;
            write(&file, text)?;
            if let Some(owner) = owner {
                let id = self.on(host, &["id", "-u", owner])?.trim().parse().ok();
                chown(&file, id, None).map_err(LabError::file("give away", &file))?;
                fs::set_permissions(&file, fs::Permissions::from_mode(0o600))
                    .map_err(LabError::file("protect", &file))?;
            }
        }
        let watched: &[_] = if book.watchdog { &Self::ALL } else { &[] };
        for (unit, hosts) in [("etcd", book.etcd_hosts()), ("pgbouncer", &Self::ALL), ("watchdog", watched)] {
            if hosts.contains(&host) {
                self.on(host, &["systemctl", "enable", "--now", unit])?;
            }
        }
        Ok(())
    }

    /// Returns how many standbys of the cluster `orders` stream.
    pub fn streaming(&self) -> usize {
        Self::ALL.iter().filter_map(|host| self.sql(host, STREAMING).trim().parse::<usize>().ok()).sum()
    }

    /// Asks PostgreSQL on a host of the cluster `orders`. Returns nothing while it does not run.
    fn sql(&self, host: &str, sql: &str) -> String {
        // This is often repeated. For `su`, systemd would begin a session each time, and `/usr/bin/psql` is a Perl script.
        let postgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--"];
        let psql = ["/usr/lib/postgresql/15/bin/psql", "-XAtqc", sql, "-p", "5433"];
        self.on(host, &[&postgres[..], &psql].concat()).unwrap_or_default()
    }

    /// Replaces a host's certificate and key by those of an authority that no other host of `orders` trusts. Patroni there keeps the old
    /// ones until it starts again.
    pub fn give_foreign_certificate(&self, host: &str) -> Result<(), LabError> {
        let (certificate, key) = Authority::new()?.sign(host)?;
        write(&self.file(host, "/etc/orders/host.crt")?, &certificate)?;
        write(&self.file(host, "/etc/orders/host.key")?, &key)
    }
}

/// Signs the certificates of all hosts.
struct Authority {
    certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new() -> Result<Self, LabError> {
        let key = KeyPair::generate()?;
        let mut params = CertificateParams::new([])?;
        params.distinguished_name.push(DnType::CommonName, "the authority of orders");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
        let certificate = params.self_signed(&key)?.pem();
        Ok(Self { certificate, issuer: Issuer::new(params, key) })
    }

    /// Returns a host's certificate and key. Each host is both a server and a client.
    fn sign(&self, host: &str) -> Result<(String, String), LabError> {
        let key = KeyPair::generate()?;
        let addresses = [address(host), second_address(host), Ipv4Addr::LOCALHOST].map(|own| own.to_string());
        let names = [&[host.to_owned()][..], &addresses].concat();
        let mut params = CertificateParams::new(names)?;
        // If etcd has users, it refuses a certificate with a common name.
        params.distinguished_name = DistinguishedName::new();
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        Ok((params.signed_by(&key, &self.issuer)?.pem(), key.serialize_pem()))
    }
}

/// Returns etcd's variables. All hosts share one machine's processors, so etcd hashes passwords cheaply, and collects garbage less often.
fn etcd(host: &str, book: &Playbook) -> String {
    let (own, for_clients, for_members) = (address(host), book.etcd_port(), book.etcd_port() + 1);
    let peer = |host: &str| format!("{host}=https://{}:{for_members}", address(host));
    let files = |prefix: &str| {
        format!(
            "ETCD_{prefix}CERT_FILE={FOLDER}/host.crt\nETCD_{prefix}KEY_FILE={FOLDER}/etcd.key\n\
             ETCD_{prefix}TRUSTED_CA_FILE={FOLDER}/ca.crt\nETCD_{prefix}CLIENT_CERT_AUTH=true\n"
        )
    };
    let timeouts = book.settings.etcd_timeouts();
    format!(
        "\
ETCD_NAME={host}
ETCD_LISTEN_CLIENT_URLS=https://{own}:{for_clients},https://127.0.0.1:{for_clients}
ETCD_ADVERTISE_CLIENT_URLS=https://{own}:{for_clients}
ETCD_LISTEN_PEER_URLS=https://{own}:{for_members}
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://{own}:{for_members}
ETCD_INITIAL_CLUSTER={}
ETCD_ELECTION_TIMEOUT={}
ETCD_HEARTBEAT_INTERVAL={}
ETCD_BCRYPT_COST=4
GOGC=400
{}{}",
        book.etcd_hosts().iter().map(|host| peer(host)).collect::<Vec<_>>().join(","),
        timeouts.election_ms,
        timeouts.heartbeat_ms,
        files(""),
        files("PEER_")
    )
}

/// Returns a configuration of Patroni with nothing special, as JSON, which is valid YAML. Patroni reaches PostgreSQL by TCP, so a cut of
/// 5432 on the leader causes a failover.
pub fn patroni(host: &str) -> Value {
    let own = address(host);
    let login = |user: &str| json!({"username": user, "password": "netsplit"});
    let network = "10.99.1.0/24";
    json!({
        "scope": "main",
        "name": host,
        "log": {"dir": "/var/log/patroni"},
        "restapi": {"listen": "0.0.0.0:8008", "connect_address": format!("{own}:8008")},
        "etcd3": {"hosts": BootedHosts::ALL.map(|host| format!("{}:2379", address(host)))},
        "bootstrap": {
            "dcs": {
                "ttl": Timings::FAST.ttl,
                "loop_wait": Timings::FAST.loop_wait,
                "retry_timeout": Timings::FAST.retry_timeout,
                "postgresql": {
                    "use_pg_rewind": true,
                    "parameters": {
                        "max_connections": 50,
                        "shared_buffers": "32MB",
                        "wal_retrieve_retry_interval": "100ms",
                        // PostgreSQL would compile pg_rewind's query, which takes longer than to run it.
                        "jit": "off",
                    },
                },
            },
            "initdb": [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums", "no-sync"],
        },
        "postgresql": {
            "listen": "0.0.0.0:5432",
            "connect_address": format!("{own}:5432"),
            "data_dir": "/var/lib/postgresql/data",
            "bin_dir": "/usr/lib/postgresql/15/bin",
            "basebackup": [{"checkpoint": "fast"}, "no-sync"],
            "authentication": {
                "superuser": login("postgres"),
                "replication": login("replicator"),
                "rewind": login("rewinder"),
            },
            "pg_hba": [
                "local all all trust".to_owned(),
                "host all all 127.0.0.1/32 md5".to_owned(),
                format!("host all all {network} md5"),
                "host replication replicator 127.0.0.1/32 md5".to_owned(),
                format!("host replication replicator {network} md5"),
            ],
        },
    })
}

fn hardened(host: &str, book: &Playbook) -> Value {
    let own = address(host);
    let login = |user: &str| json!({"username": user, "password": "secret"});
    let file = |name: &str| format!("{FOLDER}/{name}");
    let mut config = patroni(host);
    config["scope"] = "orders".into();
    config["name"] = if book.unusual { host.replacen("pg", "db-", 1) } else { host.to_owned() }.into();
    config["namespace"] = "/db/".into();
    // Its log goes to the journal.
    config["log"] = json!({"level": if book.unusual { "WARNING" } else { "INFO" }});
    let (listen, rest) = if book.unusual {
        (second_address(host), second_address(host))
    } else {
        (Ipv4Addr::UNSPECIFIED, own)
    };
    config["restapi"] = json!({
        "listen": format!("{listen}:8009"),
        "connect_address": format!("{rest}:8009"),
        "certfile": file("host.crt"),
        "keyfile": file("host.key"),
        "cafile": file("ca.crt"),
        "verify_client": "required",
        "authentication": login("patroni"),
    });
    config["ctl"] =
        json!({"certfile": file("host.crt"), "keyfile": file("host.key"), "cacert": file("ca.crt")});
    let store = |host: &&str| format!("{}:{}", address(host), book.etcd_port());
    let stores: Vec<_> = book.etcd_hosts().iter().map(store).collect();
    config["etcd3"] = json!({
        "hosts": stores,
        "protocol": "https",
        "cacert": file("ca.crt"),
        "cert": file("host.crt"),
        "key": file("host.key"),
        "username": "root",
        "password": "secret",
    });
    config["bootstrap"]["dcs"]["failsafe_mode"] = true.into();
    if book.standby {
        config["bootstrap"]["dcs"]["standby_cluster"] = json!({"host": address("ha"), "port": 5433});
    }
    book.settings.change(&mut config["bootstrap"]["dcs"]);
    if let Some(tags) = book.settings.by_node().remove(host) {
        config["tags"] = tags;
    }
    if book.watchdog {
        config["watchdog"] = crate::patroni::config::watchdog(Path::new(WATCHDOG));
    }
    let postgresql = &mut config["postgresql"];
    postgresql["listen"] = "0.0.0.0:5433".into();
    postgresql["connect_address"] = format!("{own}:5433").into();
    postgresql["data_dir"] = DATA.into();
    postgresql["use_unix_socket"] = true.into();
    postgresql["parameters"] = json!({"unix_socket_directories": "/run/postgresql"});
    // Otherwise pgbouncer would go on telling clients the node's old role.
    postgresql["callbacks"] =
        json!({"on_role_change": "sh -c 'psql -Xp 6432 -c RECONNECT pgbouncer pgbouncer'"});
    postgresql["pg_hba"][0] = "local all postgres peer".into();
    config
}
