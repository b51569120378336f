//! PostgreSQL and pgbouncer on loopback, with certificates and methods that a seed chooses.

use std::{
    fmt::Write as _,
    fs,
    io::{Read, Write},
    net::{IpAddr, TcpListener, TcpStream},
    os::unix::{
        fs::{PermissionsExt, chown},
        process::CommandExt,
    },
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use fastrand::Rng;
use rustix::process::{Pid, Signal, geteuid, kill_process};
use tempfile::TempDir;

use super::{USERS, certificates, password_of, pick};
use netsplit_setup::find;

/// What a connection string can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Host {
    Primary,
    Standby,
    /// A primary with `default_transaction_read_only`.
    ReadOnly,
    PoolerOfPrimary,
    /// Its server is promoted in the middle of each round, and it goes on reporting the old role.
    PoolerOfStandby,
    /// It closes each connection, as an `HAProxy` without a server does.
    Closes,
    Down,
}

const SERVERS: [Host; 3] = [Host::Primary, Host::Standby, Host::ReadOnly];
const POOLERS: [Host; 2] = [Host::PoolerOfPrimary, Host::PoolerOfStandby];
const METHODS: [&str; 9] = [
    "trust",
    "password",
    "password",
    "md5",
    "scram-sha-256",
    "scram-sha-256",
    "scram-sha-256",
    "reject",
    "gss",
];

/// The port of each PostgreSQL behind a pooler, which has only a Unix socket.
const POOLED_PORT: u16 = 5432;

impl Host {
    /// Each process of a test has addresses of its own.
    pub(super) fn address(self) -> IpAddr {
        let [_, _, high, low] = std::process::id().to_be_bytes();
        [127, high | 0x80, low, self as u8 + 1].into()
    }

    pub(super) fn port(self) -> u16 {
        if POOLERS.contains(&self) { 26432 } else { 25432 }
    }

    pub(super) fn has_socket(self) -> bool {
        SERVERS.contains(&self)
    }
}

/// What the servers' logs say of passwords.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Logins {
    /// How many passwords, or proofs of one, each of the servers and poolers has got.
    pub(super) passwords: [usize; 5],
    pub(super) failed: usize,
}

pub(super) struct Servers {
    folder: TempDir,
    pub(super) programs: PathBuf,
    /// The servers do not run as root.
    owner: Option<netsplit_host::User>,
    running: Vec<Child>,
    /// Whether each pooler asks for a password.
    poolers_ask: [bool; 2],
    /// The settings of this round, for the message of a failure.
    pub(super) described: String,
}

impl Servers {
    pub(super) fn install(programs: PathBuf) -> Self {
        let folder = tempfile::tempdir_in("/tmp").unwrap();
        let owner = geteuid().is_root().then(|| netsplit_host::User::of_host("nobody").unwrap());
        let new = Self {
            folder,
            programs,
            owner,
            running: Vec::new(),
            poolers_ask: [false; 2],
            described: String::new(),
        };
        new.hand_over(new.folder.path());
        let hosts = [&SERVERS[..], &POOLERS].concat();
        certificates::make_all(
            new.folder.path(),
            &hosts.iter().map(|host| host.address()).collect::<Vec<_>>(),
        );
        succeed(new.command(&new.programs.join("initdb")).args([
            "-N",
            "-U",
            "postgres",
            "--locale=C",
            "-E",
            "UTF8",
            "template",
        ]));
        let mut statements = "CREATE DATABASE shop\n".to_owned();
        for (place, user) in USERS.into_iter().enumerate() {
            let encryption = if place % 3 == 0 { "md5" } else { "scram-sha-256" };
            let password = password_of(user).replace('\'', "''");
            writeln!(
                statements,
                "SET password_encryption = '{encryption}'\nCREATE ROLE {user} LOGIN PASSWORD '{password}'"
            )
            .unwrap();
        }
        // The other users lack the database that libpq takes by default.
        for user in &USERS[..3] {
            writeln!(statements, "CREATE DATABASE {user}").unwrap();
        }
        fs::write(new.file("statements"), statements).unwrap();
        let mut single = new.command(&new.programs.join("postgres"));
        single.args(["--single", "-F", "-c", "exit_on_error=on", "-D", "template", "postgres"]);
        succeed(single.stdin(fs::File::open(new.file("statements")).unwrap()));
        for host in hosts {
            succeed(new.command("cp".as_ref()).args(["-a", "template"]).arg(new.folder_of(host)));
        }
        let closes = TcpListener::bind((Host::Closes.address(), Host::Closes.port())).unwrap();
        thread::spawn(move || closes.incoming().for_each(drop));
        new
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns the folder of a server's data, socket and log.
    pub(super) fn folder_of(&self, host: Host) -> PathBuf {
        self.file(&format!("{host:?}"))
    }

    fn hand_over(&self, file: &Path) {
        if let Some(owner) = &self.owner {
            chown(file, Some(owner.uid), Some(owner.gid)).unwrap();
        }
    }

    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.folder.path()).env_clear().stdin(Stdio::null());
        if let Some(owner) = &self.owner {
            command.uid(owner.uid).gid(owner.gid);
        }
        command
    }

    /// Starts all servers with new settings.
    pub(super) fn start(&mut self, random: &mut Rng) {
        self.stop();
        self.described.clear();
        for host in SERVERS {
            let has_tls = self.choose_certificate(host, random);
            let mut settings = format!("listen_addresses = '{}'\nport = {}\n", host.address(), host.port());
            if has_tls {
                writeln!(settings, "ssl = on\nssl_ca_file = '{}'", self.file("root.crt").display()).unwrap();
            }
            match host {
                Host::ReadOnly => settings += "default_transaction_read_only = on\n",
                // It then answers as a server that is starting.
                Host::Standby if random.u8(..5) == 0 => settings += "hot_standby = off\n",
                _ => {}
            }
            let hba = draw_hba(has_tls, random);
            write!(self.described, "{settings}{hba}").unwrap();
            self.start_postgres(host, &settings, &hba);
        }
        for (place, host) in POOLERS.into_iter().enumerate() {
            self.start_postgres(
                host,
                &format!("listen_addresses = ''\nport = {POOLED_PORT}\n"),
                "local all all trust",
            );
            let method = pick(random, &["trust", "plain", "md5", "scram-sha-256"]);
            self.poolers_ask[place] = method != "trust";
            self.start_pooler(host, method, random);
        }
    }

    /// Gives a server a certificate, or none.
    fn choose_certificate(&mut self, host: Host, random: &mut Rng) -> bool {
        let name = if random.u8(..5) == 0 { None } else { Some(pick(random, &certificates::OF_SERVERS)) };
        writeln!(self.described, "== {host:?}, certificate {name:?}").unwrap();
        let Some(name) = name else { return false };
        for kind in ["crt", "key"] {
            let own = self.folder_of(host).join(format!("server.{kind}"));
            fs::copy(self.file(&format!("{name}.{kind}")), &own).unwrap();
            fs::set_permissions(&own, fs::Permissions::from_mode(0o600)).unwrap();
            self.hand_over(&own);
        }
        true
    }

    fn start_postgres(&mut self, host: Host, settings: &str, hba: &str) {
        let data = self.folder_of(host);
        let usual = format!(
            "unix_socket_directories = '{}'\nshared_buffers = 4MB\nfsync = off\nlog_connections = on\nautovacuum = off\n",
            data.display()
        );
        fs::write(data.join("postgresql.conf"), usual + settings).unwrap();
        fs::write(data.join("pg_hba.conf"), hba).unwrap();
        if matches!(host, Host::Standby | Host::PoolerOfStandby) {
            fs::write(data.join("standby.signal"), "").unwrap();
            self.hand_over(&data.join("standby.signal"));
        }
        let log = data.join("postgres.log");
        let mut postgres = self.command(&self.programs.join("postgres"));
        self.running
            .push(postgres.arg("-D").arg(&data).stderr(fs::File::create(&log).unwrap()).spawn().unwrap());
        let state = if settings.contains("hot_standby = off") { "standby" } else { "ready" };
        wait_for(&log, || {
            fs::read_to_string(data.join("postmaster.pid")).is_ok_and(|text| text.trim().ends_with(state))
        });
    }

    fn start_pooler(&mut self, host: Host, method: &str, random: &mut Rng) {
        let data = self.folder_of(host);
        let users: Vec<_> =
            USERS.iter().map(|user| format!("\"{user}\" \"{}\"\n", password_of(user))).collect();
        fs::write(data.join("users"), users.concat()).unwrap();
        let folder = data.display();
        let mut settings = format!("auth_type = {method}\n");
        if self.choose_certificate(host, random) {
            let mode = pick(random, &["allow", "require"]);
            writeln!(settings, "client_tls_sslmode = {mode}").unwrap();
            writeln!(
                settings,
                "client_tls_cert_file = {folder}/server.crt\nclient_tls_key_file = {folder}/server.key"
            )
            .unwrap();
        }
        self.described += &settings;
        let databases: Vec<_> = ["postgres", "shop"]
            .iter()
            .chain(&USERS[..3])
            .map(|name| format!("{name} = host={folder} port={POOLED_PORT}\n"))
            .collect();
        let config = format!(
            "[databases]\n{}[pgbouncer]\nlisten_addr = {}\nlisten_port = {}\nunix_socket_dir =\nauth_file = {folder}/users\nverbose = 1\nmax_client_conn = 900\n{settings}",
            databases.concat(),
            host.address(),
            host.port()
        );
        fs::write(data.join("pgbouncer.ini"), config).unwrap();
        let log = data.join("pgbouncer.log");
        let mut pooler = self.command(&find::program("pgbouncer").unwrap());
        pooler.arg(data.join("pgbouncer.ini")).stderr(fs::File::create(&log).unwrap());
        self.running.push(pooler.spawn().unwrap());
        wait_for(&log, || answers(host));
    }

    pub(super) fn promote_behind_pooler(&self) {
        let data = self.folder_of(Host::PoolerOfStandby);
        succeed(self.command(&self.programs.join("pg_ctl")).args(["promote", "-w", "-D"]).arg(data));
    }

    /// Returns what the logs have gained while `work` ran. A server logs a password before it answers.
    pub(super) fn logins_during<T>(&self, work: impl FnOnce() -> T) -> (T, Logins) {
        let logs: Vec<_> = SERVERS
            .iter()
            .map(|host| self.folder_of(*host).join("postgres.log"))
            .chain(POOLERS.iter().map(|host| self.folder_of(*host).join("pgbouncer.log")))
            .collect();
        let before: Vec<_> =
            logs.iter().map(|log| usize::try_from(fs::metadata(log).unwrap().len()).unwrap()).collect();
        let result = work();
        // pgbouncer has one thread, so it has dealt with all earlier connections then.
        assert!(POOLERS.into_iter().all(answers));
        let mut logins = Logins::default();
        for (place, log) in logs.iter().enumerate() {
            for line in String::from_utf8_lossy(&fs::read(log).unwrap()[before[place]..]).lines() {
                let has_failed = line.contains("authentication failed")
                    && (line.contains("FATAL") || line.contains("pooler error"));
                let is_wrong =
                    has_failed && (line.contains("password authentication") || line.contains("SASL"));
                let is_right = match place.checked_sub(SERVERS.len()) {
                    Some(pooler) => {
                        self.poolers_ask[pooler] && line.contains(" C-") && line.ends_with(" logged in")
                    }
                    None => ["password", "md5", "scram-sha-256"]
                        .iter()
                        .any(|method| line.contains(&format!(" method={method} "))),
                };
                logins.passwords[place] += usize::from(is_wrong || is_right);
                logins.failed += usize::from(has_failed);
            }
        }
        (result, logins)
    }

    /// Ends the poolers before their servers.
    fn stop(&mut self) {
        while let Some(mut child) = self.running.pop() {
            let is_pooler = fs::read_to_string(format!("/proc/{}/comm", child.id()))
                .is_ok_and(|name| name.trim() == "pgbouncer");
            let _ = kill_process(Pid::from_child(&child), if is_pooler { Signal::KILL } else { Signal::INT });
            let _ = child.wait();
        }
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Each user has a method of its own for each kind of connection, or no line.
fn draw_hba(has_tls: bool, random: &mut Rng) -> String {
    let mut lines = String::new();
    for user in USERS {
        let usual = pick(random, &METHODS);
        let with_tls = pick(
            random,
            &[usual, usual, usual, "cert", "scram-sha-256 clientcert=verify-ca", "scram-sha-256", ""],
        );
        let plain = pick(random, &[usual, usual, usual, "password", "trust", ""]);
        if has_tls && !with_tls.is_empty() {
            writeln!(lines, "hostssl all {user} all {with_tls}").unwrap();
        }
        if !plain.is_empty() {
            writeln!(lines, "hostnossl all {user} all {plain}").unwrap();
        }
        writeln!(lines, "local all {user} {}", pick(random, &["trust", "peer", "md5", "scram-sha-256"]))
            .unwrap();
    }
    lines
}

fn answers(pooler: Host) -> bool {
    const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
    let Ok(mut stream) = TcpStream::connect((pooler.address(), pooler.port())) else { return false };
    stream.write_all(&SSL_REQUEST).is_ok() && stream.read_exact(&mut [0]).is_ok()
}

fn wait_for(log: &Path, is_ready: impl Fn() -> bool) {
    let began = Instant::now();
    while !is_ready() {
        assert!(began.elapsed() < Duration::from_mins(1), "no start: {}", fs::read_to_string(log).unwrap());
        thread::sleep(Duration::from_millis(20));
    }
}

fn succeed(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}
