//! The settings and files with which a Patroni on this machine logs in to other servers.

use std::{
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
};

use super::{Operator, Owner, SYSTEM_AUTHORITIES, connect::variable_of, python};
use netsplit_host::{ConfigError, PatroniConfig, Process, User, environment_of, path_on, status_of};
use netsplit_spec::{
    cluster::{Node, Server, Target},
    endpoint::HttpEndpoint,
    libpq::Settings,
};

/// The parameters of libpq that decide how a login is protected.
const LIBPQ_WORDS: [&str; 8] = [
    "sslmode",
    "sslpassword",
    "sslnegotiation",
    "ssl_min_protocol_version",
    "ssl_max_protocol_version",
    "channel_binding",
    "require_auth",
    "gssencmode",
];
const LIBPQ_FILES: [&str; 5] = ["sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir"];

/// A Patroni as a client: its configuration, and what libpq and OpenSSL take from its process.
pub(crate) struct Patroni {
    pub(crate) config: PatroniConfig,
    /// `None` if it does not run.
    pub(crate) pid: Option<u32>,
    place: Target,
    variables: Vec<(OsString, OsString)>,
}

impl Patroni {
    pub(crate) fn of(node: &Node) -> Result<Self, ConfigError> {
        let config = PatroniConfig::of(node)?;
        let pid = Process::of(Server::Patroni, node).ok().map(|process| process.pid());
        let variables = pid.and_then(|pid| environment_of(pid).ok()).unwrap_or_default();
        Ok(Self { config, pid, place: node.transport.clone(), variables })
    }

    /// Returns a Patroni of this host that does not run.
    pub(super) fn configured(config: PatroniConfig) -> Self {
        Self { config, pid: None, place: Target::Local, variables: Vec::new() }
    }

    #[cfg(test)]
    pub(super) fn sample(config: &str, variables: &[(&str, &str)]) -> Self {
        let variables = variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables, ..Self::configured(PatroniConfig::parsed(config, &[])) }
    }

    /// Returns what libpq gets for a section of `postgresql.authentication`, except the user and the password. libpq takes from the
    /// variables of the process what the section does not say. Files have their paths of this machine.
    pub(crate) fn libpq_settings(&self, section: &str) -> Settings {
        let key = |name: &str| format!("postgresql.authentication.{section}.{name}");
        let text = |name: &str| self.config.text(&key(name)).or_else(|| self.variable(variable_of(name)?));
        let mut settings = Settings::default();
        for name in LIBPQ_WORDS {
            if let Some(value) = text(name) {
                settings.add(name, &value);
            }
        }
        if text("sslrootcert").as_deref() == Some("system") {
            settings.add("sslrootcert", "system");
        }
        for name in LIBPQ_FILES {
            if let Some(file) =
                self.config.file(&key(name)).or_else(|| self.path_in_variable(variable_of(name)?))
            {
                settings.add(name, &file.to_string_lossy());
            }
        }
        settings
    }

    /// Returns its user, in whose home libpq looks for the files that the settings do not name.
    pub(crate) fn operator(&self) -> Operator {
        let home = self.variable("HOME").map(PathBuf::from).or_else(|| self.home_of_user());
        Operator::of_program(self.pid, &self.place, home, self.system_authorities())
    }

    /// Returns the authorities that Patroni trusts if it names none.
    pub(crate) fn system_authorities(&self) -> Option<PathBuf> {
        let usual = SYSTEM_AUTHORITIES.iter().flat_map(|file| path_on(&self.place, Path::new(file)));
        self.path_in_variable("SSL_CERT_FILE").or_else(|| usual.into_iter().find(|file| file.exists()))
    }

    /// Returns whether its HTTP requests accept a host's name in the Common Name of a certificate.
    pub(crate) fn reads_common_name(&self) -> bool {
        python::version_of("urllib3", &self.place, self.pid).is_some_and(|version| version.starts_with("1."))
    }

    /// Returns whether the requests of `patronictl` verify the authority. With a certificate of its own, `ctl.insecure` lets it skip only
    /// the check of the name.
    pub(crate) fn verifies_rest_authority(&self) -> bool {
        !self.config.flag("ctl.insecure") || self.has_rest_certificate()
    }

    /// Returns whether it shows a certificate to a REST API. Before version 3.1, Patroni takes the server's certificate for its own.
    pub(crate) fn has_rest_certificate(&self) -> bool {
        if self.config.has("ctl.certfile") {
            return true;
        }
        let is_old = |version: String| ["1.", "2.", "3.0."].iter().any(|old| version.starts_with(old));
        self.config.has("restapi.certfile")
            && python::version_of("patroni", &self.place, self.pid).is_some_and(is_old)
    }

    /// Returns the host by which the other members reach a server of this one. `section` is `restapi` or `postgresql`.
    pub(super) fn published_host(&self, section: &str) -> Option<String> {
        self.config.text(&format!("{section}.connect_address")).as_deref().map(host_in)
    }

    fn variable(&self, wanted: &str) -> Option<String> {
        let (_, value) = self.variables.iter().find(|(name, value)| name == wanted && !value.is_empty())?;
        Some(value.to_string_lossy().into_owned())
    }

    /// The path stays valid when Patroni ends, because an application can get it.
    fn path_in_variable(&self, wanted: &str) -> Option<PathBuf> {
        let folder = self.pid.and_then(|pid| fs::read_link(format!("/proc/{pid}/cwd")).ok());
        path_on(&self.place, &folder.unwrap_or_default().join(self.variable(wanted)?)).ok()
    }

    /// A Patroni that does not run will run as the owner of its data.
    fn home_of_user(&self) -> Option<PathBuf> {
        let id = match self.pid {
            Some(pid) => status_of(pid).ok()?.euid,
            None => Owner::of_file(&self.config.file("postgresql.data_dir")?).ok()?.user.as_raw(),
        };
        let users = User::all_in(&path_on(&self.place, Path::new("/etc/passwd")).ok()?);
        Some(users.into_iter().find(|user| user.uid == id)?.home)
    }
}

/// Returns the name or the address in a URL, or in `HOST:PORT`.
pub(super) fn host_in(endpoint: &str) -> String {
    HttpEndpoint::parse_configured(endpoint).host.trim_matches(['[', ']']).to_owned()
}
