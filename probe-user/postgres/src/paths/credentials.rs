//! Finds the certificates with which a program of the cluster would connect.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio_postgres::Config;

use super::urllib3;
use crate::{
    access::{Connector, Operator, SYSTEM_AUTHORITIES, of_program, rest_certificates, rest_password},
    discover::setup::{is_unreadable, store_of},
    store_timeouts::Start,
};
use netsplit_host::{PatroniConfig, Process, environment_of, file_of, path_on};
use netsplit_model::{
    causes::in_a_line,
    cluster::{Certificates, Node, Server, Store},
    libpq::Settings,
    paths::{Credentials, HbaLogin, Outcome},
};
use netsplit_tls::Tls;

/// The parameters of libpq that Patroni takes for each of its logins.
const LIBPQ_WORDS: [&str; 5] = ["sslmode", "sslpassword", "sslnegotiation", "channel_binding", "gssencmode"];
const LIBPQ_FILES: [&str; 5] = ["sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir"];

#[derive(Default)]
pub(super) struct TlsFiles {
    files: Certificates,
    key_password: Option<String>,
    /// The process that has to read the files.
    reader: Option<u32>,
    name_check: NameCheck,
}

/// Where a program looks for the host's name in a server's certificate.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum NameCheck {
    #[default]
    AllNames,
    AlternativeNames,
    Nowhere,
}

impl TlsFiles {
    #[cfg(test)]
    pub(super) fn has_authority(&self) -> bool {
        self.files.cacert.is_some()
    }

    /// Reads the files. The server's certificate must have the name `host`, unless the program checks no name.
    pub(super) fn tls(&self, host: Option<&str>) -> Result<Tls, Outcome> {
        let Certificates { cacert, cert, key } = &self.files;
        for file in [cacert, cert, key].into_iter().flatten() {
            if self.reader.is_some_and(|pid| is_unreadable(pid, file)) {
                return Err(Outcome::Denied(format!("the client cannot read its file {}", file.display())));
            }
        }
        let host = host.filter(|_| self.name_check != NameCheck::Nowhere);
        let names = host.and_then(|host| ServerName::try_from(host.to_owned()).ok());
        let tls = Tls::with(&self.files, self.key_password.as_deref(), Vec::from_iter(names))
            .map_err(|error| Outcome::Unknown(in_a_line(&error)))?;
        Ok(if self.name_check == NameCheck::AlternativeNames { tls.ignoring_common_name() } else { tls })
    }
}

/// The configuration of the programs on one machine. It is read when the first attempt needs it.
pub(super) struct Programs<'m> {
    machine: &'m Node,
    patroni: OnceLock<Result<PatroniConfig, String>>,
    patroni_pid: OnceLock<Option<u32>>,
}

impl<'m> Programs<'m> {
    pub(super) fn on(machine: &'m Node) -> Self {
        Self { machine, patroni: OnceLock::new(), patroni_pid: OnceLock::new() }
    }

    fn patroni(&self) -> Result<&PatroniConfig, String> {
        let read = || PatroniConfig::of(self.machine).map_err(|error| in_a_line(&error));
        self.patroni.get_or_init(read).as_ref().map_err(Clone::clone)
    }

    pub(super) fn for_http(&self, credentials: &Credentials) -> Result<TlsFiles, String> {
        let files = match credentials {
            Credentials::Anonymous => Certificates::default(),
            Credentials::PatroniToPatroni => return Ok(self.for_other_patroni(self.patroni()?)),
            Credentials::PatroniToStore => {
                let (reader, name_check) = (self.patroni_pid(), self.name_check_of_patroni());
                return Ok(TlsFiles { reader, name_check, ..for_store(self.patroni()?) });
            }
            Credentials::EtcdPeer => return self.for_etcd_peers(),
            Credentials::File(file) => {
                let cert = path_on(&self.machine.transport, file).map_err(|error| in_a_line(&error))?;
                // `HAProxy` also looks for the key beside the certificate.
                let key = Some(cert.with_added_extension("key")).filter(|key| key.exists());
                Certificates { cacert: None, cert: Some(cert), key }
            }
        };
        Ok(TlsFiles { files, ..TlsFiles::default() })
    }

    /// With a certificate of its own, `ctl.insecure` lets Patroni skip only the check of the name.
    fn for_other_patroni(&self, config: &PatroniConfig) -> TlsFiles {
        let is_insecure = config.flag("ctl.insecure");
        let mut files = rest_certificates(config);
        if !is_insecure || config.has("ctl.certfile") {
            let named = config.file("ctl.cacert").or_else(|| config.file("restapi.cafile"));
            files.cacert = named.or_else(|| self.system_authorities());
        }
        TlsFiles {
            files,
            key_password: rest_password(config),
            reader: self.patroni_pid(),
            name_check: if is_insecure { NameCheck::Nowhere } else { self.name_check_of_patroni() },
        }
    }

    fn name_check_of_patroni(&self) -> NameCheck {
        if urllib3::reads_common_name(&self.machine.transport, self.patroni_pid()) {
            NameCheck::AllNames
        } else {
            NameCheck::AlternativeNames
        }
    }

    /// Patroni gives libpq the settings of the login's section.
    pub(super) fn for_login(&self, login: &HbaLogin, host: &str) -> Result<(Config, Connector), String> {
        let config = self.patroni()?;
        let section = match login.database {
            None => "replication",
            Some(_) if config.has("postgresql.authentication.rewind.username") => "rewind",
            Some(_) => "superuser",
        };
        let key = |name: &str| format!("postgresql.authentication.{section}.{name}");
        let mut settings = Settings::default();
        settings.add("host", host);
        settings.add("user", &login.user);
        settings.add("dbname", login.database.as_deref().unwrap_or("replication"));
        for name in LIBPQ_WORDS {
            settings.add(name, &config.text(&key(name)).unwrap_or_default());
        }
        if config.text(&key("sslrootcert")).as_deref() == Some("system") {
            settings.add("sslrootcert", "system");
        }
        for name in LIBPQ_FILES {
            settings.add(name, &config.file(&key(name)).unwrap_or_default().to_string_lossy());
        }
        let home = self.path_in_variable("HOME");
        of_program(&settings, &Operator::of_program(self.patroni_pid(), home, self.system_authorities()))
    }

    fn patroni_pid(&self) -> Option<u32> {
        *self.patroni_pid.get_or_init(|| Some(Process::of(Server::Patroni, self.machine).ok()?.pid()))
    }

    fn path_in_variable(&self, wanted: &str) -> Option<PathBuf> {
        let pid = self.patroni_pid()?;
        let (_, path) = environment_of(pid).ok()?.into_iter().find(|(name, _)| name == wanted)?;
        Some(file_of(pid, Path::new(&path)))
    }

    /// Returns the authorities that Patroni trusts if it names none.
    fn system_authorities(&self) -> Option<PathBuf> {
        let usual =
            SYSTEM_AUTHORITIES.iter().flat_map(|file| path_on(&self.machine.transport, Path::new(file)));
        self.path_in_variable("SSL_CERT_FILE").into_iter().chain(usual).find(|file| file.exists())
    }

    fn for_etcd_peers(&self) -> Result<TlsFiles, String> {
        let pid = Process::of(Server::Etcd, self.machine).map_err(|error| in_a_line(&error))?.pid();
        let start = Start::of(pid).ok_or("the options of etcd cannot be read")?;
        let mut config: Option<Value> = None;
        if let Some(file) = start.option("config-file") {
            let text = fs::read_to_string(file_of(pid, Path::new(file)))
                .map_err(|error| format!("{file}: {error}"))?;
            config = Some(serde_saphyr::from_str(&text).map_err(|_| format!("{file} is not YAML"))?);
        }
        let file = |name: &str| {
            let path = match &config {
                Some(config) => {
                    config["peer-transport-security"][name].as_str().filter(|path| !path.is_empty())
                }
                None => start.option(&format!("peer-{name}")),
            };
            Some(file_of(pid, Path::new(path?)))
        };
        let files = Certificates {
            cacert: file("trusted-ca-file"),
            cert: file("client-cert-file").or_else(|| file("cert-file")),
            key: file("client-key-file").or_else(|| file("key-file")),
        };
        Ok(TlsFiles { files, reader: Some(pid), ..TlsFiles::default() })
    }
}

pub(super) fn for_store(config: &PatroniConfig) -> TlsFiles {
    let Some((section, kind)) = store_of(config) else { return TlsFiles::default() };
    let key = |name: &str| format!("{section}.{name}");
    let is_unverified =
        kind == Store::Kubernetes || config.has(&key("verify")) && !config.flag(&key("verify"));
    let cacert = if is_unverified { None } else { config.file(&key("cacert")) };
    let files = Certificates { cacert, cert: config.file(&key("cert")), key: config.file(&key("key")) };
    TlsFiles { files, key_password: config.text(&key("key_password")), ..TlsFiles::default() }
}
