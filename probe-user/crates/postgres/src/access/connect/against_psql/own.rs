//! Holds netsplit's own logins against psql, with settings of Patroni's superuser that a seed chooses.
//!
//! psql tries each name that counts for the node. netsplit must reach the node if one of them does, and must send no more passwords.

use std::{collections::BTreeMap, fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use fastrand::Rng;
use serde_json::json;
use tempfile::TempDir;

use super::{
    Operator, Seen, USERS, WHO,
    case::as_pairs,
    certificates, client, password_of, pick, run_psql,
    servers::{Host, Servers},
};
use crate::{
    access::{Access, Destination, Patroni, connect::variable_of},
    observe::postgres::session::PostgresSession,
};
use netsplit_host::block_on;
use netsplit_spec::{
    cluster::{Inventory, Node, Target, Timings},
    document::Patience,
    libpq::SessionKind,
};

/// How many cases have shown each thing.
#[derive(Debug, Default)]
pub(super) struct OwnCounts {
    pub(super) cases: usize,
    pub(super) with_password: usize,
    /// The cases in which psql has sent no password, and would have with libpq's defaults.
    pub(super) withheld: usize,
}

pub(super) struct OwnCase<'c> {
    servers: &'c Servers,
    node: Node,
    user: &'static str,
    /// The home of Patroni's user.
    home: TempDir,
    settings: BTreeMap<&'static str, String>,
    /// The settings that Patroni has as variables of libpq, and not in its file.
    in_variables: Vec<&'static str>,
    /// The host of an application's connection string. It leads to another server than the node.
    host_of_string: &'static str,
}

impl<'c> OwnCase<'c> {
    /// `version` is the major version of psql.
    pub(super) fn draw(servers: &'c Servers, version: u32, random: &mut Rng) -> Self {
        let host = pick(random, &[Host::Primary, Host::Primary, Host::ReadOnly, Host::PoolerOfPrimary]);
        let name = pick(random, &["pg1", "pg1.example", "elsewhere.example"]);
        let mut case = Self {
            servers,
            node: Node { postgres_port: host.port(), ..Node::new(name, Target::Local, host.address()) },
            user: pick(random, &USERS),
            home: tempfile::tempdir().unwrap(),
            settings: BTreeMap::new(),
            in_variables: Vec::new(),
            host_of_string: pick(random, &[certificates::NAME, "vip.test"]),
        };
        fs::create_dir(case.home.path().join(".postgresql")).unwrap();
        let modes = [
            "",
            "disable",
            "allow",
            "prefer",
            "require",
            "require",
            "verify-ca",
            "verify-full",
            "verify-full",
        ];
        let mode = pick(random, &modes);
        case.set("sslmode", mode);
        match random.u8(..10) {
            0 | 1 => {}
            2 => case.set("sslrootcert", "/none.crt"),
            3 if version >= 16 => case.set("sslrootcert", "system"),
            _ => {
                let root = pick(random, &["root.crt", "root.crt", "root.crt", "other.crt", "middle.crt"]);
                case.give("sslrootcert", &servers.file(root), "root.crt", random);
            }
        }
        match random.u8(..10) {
            0 | 1 => case.give("sslcrl", &servers.file("root.crl"), "root.crl", random),
            2 => case.set("sslcrldir", servers.file("lists").to_str().unwrap()),
            3 => case.set("sslcrl", "/none.crl"),
            _ => {}
        }
        if random.u8(..4) == 0 && mode != "disable" {
            let key = pick(random, &[case.user, case.user, case.user, "other"]);
            case.give("sslcert", &servers.file(&format!("{}.crt", case.user)), "postgresql.crt", random);
            case.give("sslkey", &servers.file(&format!("{key}.key")), "postgresql.key", random);
        }
        if random.u8(..4) == 0 {
            case.set("channel_binding", pick(random, &["disable", "require", "require"]));
        }
        if version >= 16 && random.u8(..4) == 0 {
            case.set("require_auth", pick(random, &["scram-sha-256", "!password", "!password,!md5", "none"]));
        }
        case.in_variables = case.settings.keys().copied().filter(|_| random.u8(..5) == 0).collect();
        case
    }

    fn set(&mut self, name: &'static str, value: &str) {
        if !value.is_empty() {
            self.settings.insert(name, value.to_owned());
        }
    }

    /// Copies a file to where libpq looks by default, or to another place that the settings name.
    fn give(&mut self, parameter: &'static str, file: &Path, usual: &str, random: &mut Rng) {
        let mut copy = self.home.path().join(".postgresql").join(usual);
        if random.bool() {
            copy = self.home.path().join(parameter);
            self.set(parameter, copy.to_str().unwrap());
        }
        fs::copy(file, &copy).unwrap();
        fs::set_permissions(copy, fs::Permissions::from_mode(0o600)).unwrap();
    }

    fn variables(&self) -> [(&str, String); 2] {
        let text = |path: &Path| path.to_str().unwrap().to_owned();
        [("HOME", text(self.home.path())), ("SSL_CERT_FILE", text(&self.servers.file("root.crt")))]
    }

    fn access(&self) -> Access {
        let mut superuser = json!({"username": self.user, "password": password_of(self.user)});
        let mut variables = self.variables().to_vec();
        for (name, value) in &self.settings {
            if self.in_variables.contains(name) {
                variables.push((variable_of(name).unwrap(), value.clone()));
            } else {
                superuser[name] = json!(value);
            }
        }
        let config = json!({"postgresql": {"authentication": {"superuser": superuser}}});
        let variables: Vec<_> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
        Access::beside(&Patroni::sample(&config.to_string(), &variables), &self.cluster(), Vec::new())
    }

    fn cluster(&self) -> Inventory {
        Inventory::new("main", Timings::DEFAULT, vec![self.node.clone()])
    }

    /// Returns the connection string with the user's login for a host.
    fn text(&self, host: &str, mut settings: BTreeMap<&'static str, String>) -> String {
        settings.insert("host", host.to_owned());
        settings.insert("hostaddr", self.node.address.to_string());
        settings.insert("port", self.node.postgres_port.to_string());
        settings.insert("user", self.user.to_owned());
        settings.insert("password", password_of(self.user));
        settings.insert("dbname", "postgres".to_owned());
        as_pairs(&settings)
    }

    /// Returns the attempt that has come furthest, with any of these hosts.
    fn psql(&self, hosts: &[&str], settings: &BTreeMap<&'static str, String>) -> Seen {
        let attempts = hosts.iter().map(|host| {
            let mut psql = Command::new(self.servers.programs.join("psql"));
            psql.env_clear().envs(self.variables());
            run_psql(self.servers, psql, &self.text(host, settings.clone()))
        });
        attempts.max_by_key(|(who, logins)| (who.is_ok(), logins.passwords)).unwrap()
    }

    /// A client does not take a mode that begins without TLS. With `disable`, Patroni has no authority.
    fn settings_of_client(&self) -> BTreeMap<&'static str, String> {
        let mut settings = self.settings.clone();
        let mode = settings.get("sslmode").cloned().unwrap_or_default();
        if mode == "disable" {
            settings.insert("sslrootcert", "/none.crt".to_owned());
        }
        if ["disable", "allow"].contains(&&*mode) {
            settings.insert("sslmode", "prefer".to_owned());
        }
        settings
    }

    fn netsplit(&self, to: Result<Destination, String>) -> Seen {
        let ask = async {
            let mut to = to?;
            to.wanted = SessionKind::Any;
            to.patience = Some(Patience::NEVER);
            let session = PostgresSession::open_to(&to).await?;
            Ok(session.run(WHO).await?[0].get(0).unwrap().to_owned())
        };
        self.servers.logins_during(|| block_on(ask).unwrap())
    }

    pub(super) fn check(&self, counts: &mut OwnCounts) -> Result<(), String> {
        let (access, node) = (self.access(), &self.node);
        let address = node.address.to_string();
        let hosts = [address.as_str(), &node.name];
        let of_psql = self.psql(&hosts, &self.settings);
        let of_client = self.psql(&hosts, &self.settings_of_client());
        let default_client = || access.client(&self.cluster().written_to()).map(|(to, _)| to);
        let at_node = |to: Destination| Destination::of_node(to.login_elsewhere(), node);
        // netsplit does not go on without TLS if it cannot use the files.
        let is_refused = access.own.refusal.is_some();
        for (what, expected, to) in [
            ("an observer", &of_psql, Ok(Destination::of_node(access.of_observer(), node))),
            ("the default client", &of_client, default_client()),
            ("the check of its rows", &of_client, default_client().map(at_node)),
        ] {
            self.compare(what, expected, &self.netsplit(to), is_refused)?;
        }

        let is_strict = self.settings.get("sslmode").is_some_and(|mode| mode == "verify-full");
        let has_plain_root = self
            .settings
            .get("sslrootcert")
            .is_some_and(|file| fs::read(file).ok() == fs::read(self.servers.file("root.crt")).ok());
        if is_strict && has_plain_root && !is_refused {
            let operator = Operator::sample(self.home.path(), &[]);
            let text = self.text(self.host_of_string, self.settings.clone());
            let to = client(&text, &access.own, &operator).map(|(to, _)| at_node(to));
            let of_psql = self.psql(&[self.host_of_string, &node.name], &self.settings);
            self.compare("the check of an application's rows", &of_psql, &self.netsplit(to), false)?;
        }

        let has_password = of_psql.1.passwords != [0; 5];
        let mut with_defaults = Command::new(self.servers.programs.join("psql"));
        with_defaults.env_clear().env("HOME", "/none");
        let with_defaults = run_psql(self.servers, with_defaults, &self.text(&node.name, BTreeMap::new()));
        counts.cases += 1;
        counts.with_password += usize::from(has_password);
        counts.withheld += usize::from(!has_password && with_defaults.1.passwords != [0; 5]);
        Ok(())
    }

    fn compare(
        &self,
        what: &str,
        of_psql: &Seen,
        of_netsplit: &Seen,
        is_refused: bool,
    ) -> Result<(), String> {
        let (who, passwords) =
            if is_refused { (None, [0; 5]) } else { (of_psql.0.as_ref().ok(), of_psql.1.passwords) };
        let may_go_without_tls =
            self.settings.get("sslmode").is_none_or(|mode| ["disable", "allow", "prefer"].contains(&&**mode));
        let is_needless = is_refused && of_psql.0.is_ok() && !may_go_without_tls;
        if of_netsplit.0.as_ref().ok() == who && of_netsplit.1.passwords == passwords && !is_needless {
            return Ok(());
        }
        let at_home: Vec<_> = fs::read_dir(self.home.path().join(".postgresql")).unwrap().flatten().collect();
        Err(format!(
            "{what}, as {} at {} ({}): {:?}, with {at_home:?}\npsql: {of_psql:?}\nnetsplit: {of_netsplit:?}\n",
            self.user, self.node.name, self.node.address, self.settings
        ))
    }
}
