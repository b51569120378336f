//! A connection string that a seed chooses, with the files in the home of its user.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use fastrand::Rng;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tempfile::TempDir;

use super::{
    USERS, certificates, password_of, pick,
    servers::{Host, Servers},
};

/// One entry of the lists `host`, `hostaddr` and `port`.
#[derive(Clone)]
pub(super) struct Entry {
    host: Host,
    name: String,
    address: String,
}

impl Entry {
    pub(super) fn is_socket(&self) -> bool {
        self.name.starts_with('/')
    }
}

pub(super) struct Case {
    pub(super) home: TempDir,
    pub(super) entries: Vec<Entry>,
    pub(super) settings: BTreeMap<&'static str, String>,
    /// Whether it meets one of the differences that the reference lists for the clients of a run.
    pub(super) differs_in_a_run: bool,
    /// The names of the settings that stand in a service file.
    in_service: Vec<&'static str>,
    is_uri: bool,
}

impl Case {
    /// `version` is the major version of psql. `own_user` is that of netsplit's own login.
    pub(super) fn draw(servers: &Servers, version: u32, own_user: &str, random: &mut Rng) -> Self {
        let mut case = Self {
            home: tempfile::tempdir().unwrap(),
            entries: Vec::new(),
            settings: BTreeMap::new(),
            differs_in_a_run: false,
            in_service: Vec::new(),
            is_uri: random.u8(..4) == 0,
        };
        fs::create_dir(case.home.path().join(".postgresql")).unwrap();
        let others: Vec<_> = USERS.into_iter().filter(|user| *user != own_user).collect();
        let user = if random.u8(..10) == 0 { own_user } else { pick(random, &others) };
        if user != own_user {
            case.set("user", user);
        }
        case.set("dbname", pick(random, &["", "shop", "shop", "postgres"]));
        case.set(
            "sslmode",
            pick(
                random,
                &["", "", "disable", "allow", "prefer", "require", "verify-ca", "verify-full", "verify-full"],
            ),
        );
        case.draw_hosts(servers, random);
        case.draw_authorities(servers, random);
        case.draw_certificate(servers, user, random);
        case.draw_demands(version, random);
        if user != own_user {
            case.draw_password(user, random);
        }
        if random.u8(..4) == 0 {
            case.in_service = case
                .settings
                .keys()
                .copied()
                .chain(["host", "hostaddr", "port"])
                .filter(|_| random.bool())
                .collect();
        }
        case
    }

    fn set(&mut self, name: &'static str, value: &str) {
        if !value.is_empty() {
            self.settings.insert(name, value.to_owned());
        }
    }

    fn has(&self, name: &str, values: &[&str]) -> bool {
        self.settings.get(name).is_some_and(|value| values.contains(&&**value))
    }

    fn draw_hosts(&mut self, servers: &Servers, random: &mut Rng) {
        use Host::{Closes, Down, PoolerOfPrimary, PoolerOfStandby, Primary, ReadOnly, Standby};
        let all = [
            Primary,
            Primary,
            Primary,
            Standby,
            Standby,
            ReadOnly,
            PoolerOfPrimary,
            PoolerOfStandby,
            PoolerOfStandby,
            Closes,
            Down,
        ];
        let count = pick(random, &[1, 1, 2, 3]);
        for _ in 0..count {
            let host = pick(random, &all);
            let address = host.address().to_string();
            let (name, address) = match random.u8(..10) {
                0..3 => (address, String::new()),
                3 if host.has_socket() => (servers.folder_of(host).display().to_string(), String::new()),
                // netsplit refuses such a list at once, and libpq only when it comes to this host.
                4 if count == 1 || !self.has("sslmode", &["verify-full"]) => (String::new(), address),
                5 => {
                    (pick(random, &["node.example", "DB.Example", "a.b.example", "db.1"]).to_owned(), address)
                }
                _ => (certificates::NAME.to_owned(), address),
            };
            self.entries.push(Entry { host, name, address });
        }
    }

    fn draw_authorities(&mut self, servers: &Servers, random: &mut Rng) {
        let verifies = self.has("sslmode", &["verify-ca", "verify-full"]);
        if random.u8(..10) >= if verifies { 9 } else { 3 } {
            self.differs_in_a_run |= verifies && self.entries.iter().any(Entry::is_socket);
            return;
        }
        let root = pick(
            random,
            &["root.crt", "root.crt", "root.crt", "root.crt", "root.crt", "other.crt", "middle.crt"],
        );
        self.differs_in_a_run |= root == "middle.crt";
        self.give("sslrootcert", &servers.file(root), "root.crt", random);
        if random.u8(..5) == 0 {
            self.give("sslcrl", &servers.file("root.crl"), "root.crl", random);
        }
    }

    fn draw_certificate(&mut self, servers: &Servers, user: &str, random: &mut Rng) {
        if random.u8(..4) > 0 {
            return;
        }
        let owner = pick(random, &[user, user, user, USERS[1]]);
        self.give("sslcert", &servers.file(&format!("{owner}.crt")), "postgresql.crt", random);
        let key = self.give("sslkey", &servers.file(&format!("{owner}.key")), "postgresql.key", random);
        let mode = pick(random, &[0o600, 0o600, 0o600, 0o600, 0o644]);
        self.differs_in_a_run |= mode != 0o600;
        fs::set_permissions(key, fs::Permissions::from_mode(mode)).unwrap();
    }

    /// Copies a file to where libpq looks by default, or to another place that the string names.
    fn give(&mut self, parameter: &'static str, file: &Path, usual: &str, random: &mut Rng) -> PathBuf {
        let is_named = random.u8(..3) > 0;
        let copy = self.home.path().join(if is_named {
            parameter.to_owned()
        } else {
            format!(".postgresql/{usual}")
        });
        fs::copy(file, &copy).unwrap();
        if is_named {
            self.set(parameter, copy.to_str().unwrap());
        }
        self.differs_in_a_run |= !is_named && !self.settings.contains_key("user");
        copy
    }

    fn draw_demands(&mut self, version: u32, random: &mut Rng) {
        let kinds = ["any", "read-write", "read-write", "read-only", "primary", "standby", "prefer-standby"];
        if random.bool() {
            self.set("target_session_attrs", pick(random, &kinds));
        }
        if random.u8(..4) == 0 {
            self.set("channel_binding", pick(random, &["disable", "prefer", "require"]));
        }
        if self.has("channel_binding", &["require"]) {
            self.differs_in_a_run |= self.has("sslmode", &["allow"]);
        }
        if random.u8(..12) == 0 {
            self.set("options", "-c default_transaction_read_only=on");
        }
        if version >= 16 && random.u8(..3) == 0 {
            let lists = [
                "scram-sha-256",
                "scram-sha-256",
                "password",
                "md5,scram-sha-256",
                "none",
                "!password",
                "!none",
                "!password,!md5",
            ];
            self.set("require_auth", pick(random, &lists));
        }
        if version >= 16 && random.u8(..12) == 0 {
            self.set("sslcertmode", "disable");
        }
        if version >= 17
            && self.has("sslmode", &["require", "verify-ca", "verify-full"])
            && random.u8(..6) == 0
        {
            self.set("sslnegotiation", "direct");
        }
    }

    fn draw_password(&mut self, user: &str, random: &mut Rng) {
        let right = password_of(user);
        match random.u8(..10) {
            0 => return,
            1 => return self.set("password", "wrong"),
            2..6 => return self.set("password", &right),
            _ => {}
        }
        let mut lines = String::from("# a comment\n");
        for Entry { host, name, address } in &self.entries {
            let own = if name.is_empty() { address } else { name };
            let first = pick(random, &[own, own, own, "*", address, "localhost"]);
            let port = pick(random, &[&*host.port().to_string(), "*", "*", "*", "5432"]).to_owned();
            let database = pick(random, &["*", "*", "*", "shop", user]);
            let password = pick(random, &[&*right, &right, &right, &right, "wrong", ""])
                .replace('\\', "\\\\")
                .replace(':', "\\:");
            writeln!(lines, "{first}:{port}:{database}:{}:{password}", pick(random, &[user, "*"])).unwrap();
        }
        let file = self.home.path().join(pick(random, &[".pgpass", "passwords"]));
        fs::write(&file, lines).unwrap();
        fs::set_permissions(
            &file,
            fs::Permissions::from_mode(pick(random, &[0o600, 0o600, 0o600, 0o600, 0o640])),
        )
        .unwrap();
        if !file.ends_with(".pgpass") {
            self.set("passfile", file.to_str().unwrap());
        }
    }

    /// Returns the string, and writes its service file.
    pub(super) fn text(&self) -> String {
        let mut settings = self.with_hosts(&self.entries);
        let mut service = String::from("[app]\n");
        for name in &self.in_service {
            if let Some(value) = settings.remove(name) {
                writeln!(service, "{name}={value}").unwrap();
            }
        }
        if !self.in_service.is_empty() {
            // The string's own settings come first.
            if settings.contains_key("password") {
                service += "password=overridden\n";
            }
            fs::write(self.home.path().join(".pg_service.conf"), service).unwrap();
            settings.insert("service", "app".to_owned());
        }
        if self.is_uri { as_uri(settings) } else { as_pairs(&settings) }
    }

    /// Returns the string for a session of any kind with only one of the hosts.
    pub(super) fn text_for(&self, entry: &Entry) -> String {
        let mut settings = self.with_hosts(std::slice::from_ref(entry));
        settings.remove("target_session_attrs");
        as_pairs(&settings)
    }

    fn with_hosts(&self, entries: &[Entry]) -> BTreeMap<&'static str, String> {
        let list = |part: fn(&Entry) -> String| entries.iter().map(part).collect::<Vec<_>>().join(",");
        let mut settings = self.settings.clone();
        settings.insert("host", list(|entry| entry.name.clone()));
        settings.insert("hostaddr", list(|entry| entry.address.clone()));
        settings.retain(|_, value| !value.trim_matches(',').is_empty());
        let has_one_port = entries.iter().all(|entry| entry.host.port() == entries[0].host.port());
        let ports = if has_one_port {
            entries[0].host.port().to_string()
        } else {
            list(|entry| entry.host.port().to_string())
        };
        settings.insert("port", ports);
        settings.insert("connect_timeout", "60".to_owned());
        settings
    }
}

pub(super) fn as_pairs(settings: &BTreeMap<&str, String>) -> String {
    let pair = |(name, value): (&&str, &String)| {
        format!("{name}='{}'", value.replace('\\', "\\\\").replace('\'', "\\'"))
    };
    settings.iter().map(pair).collect::<Vec<_>>().join(" ")
}

fn as_uri(mut settings: BTreeMap<&str, String>) -> String {
    let encoded = |value: &str| utf8_percent_encode(value, NON_ALPHANUMERIC).to_string();
    let user = settings.remove("user").map_or_default(|user| user + "@");
    let database = settings.remove("dbname").unwrap_or_default();
    let query: Vec<_> = settings.iter().map(|(name, value)| format!("{name}={}", encoded(value))).collect();
    format!("postgresql://{user}/{database}?{}", query.join("&"))
}
