//! Finds the certificates with which a program of the cluster would connect.

use std::{fs, path::Path, sync::OnceLock};

use serde_json::Value;

use super::passwords::section_of;
use crate::{
    access::{Patroni, PostgresLogin, of_program, rest_certificates, rest_password},
    discover::setup::{is_unreadable, store_of},
    store_timeouts::Start,
    tls::{Tls, TlsPaths},
};
use netsplit_base::errors::in_a_line;
use netsplit_host::{PatroniConfig, Process, file_of, path_on};
use netsplit_protocol::paths::{Credentials, HbaLogin, Outcome, PatroniUser};
use netsplit_spec::cluster::{Node, Server, Store};

#[derive(Default)]
pub(super) struct TlsFiles {
    files: TlsPaths,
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

    #[cfg(test)]
    pub(super) fn compares_names(&self) -> bool {
        self.name_check != NameCheck::Nowhere
    }

    /// Reads the files. The server's certificate must have the name `host`, unless the program checks no name.
    pub(super) fn tls(&self, host: Option<&str>) -> Result<Tls, Outcome> {
        let TlsPaths { cacert, cert, key } = &self.files;
        for file in [cacert, cert, key].into_iter().flatten() {
            if self.reader.is_some_and(|pid| is_unreadable(pid, file)) {
                return Err(Outcome::Denied(format!("the client cannot read its file {}", file.display())));
            }
        }
        let mut tls = Tls::new(&self.files, self.key_password.as_deref())
            .map_err(|error| Outcome::Unknown(in_a_line(&error)))?;
        if host.is_some() && self.name_check != NameCheck::Nowhere {
            tls = tls.comparing_names(&[]);
        }
        Ok(if self.name_check == NameCheck::AlternativeNames { tls.ignoring_common_name() } else { tls })
    }
}

/// The configuration of the programs on one machine. It is read when the first attempt needs it.
pub(super) struct Programs<'m> {
    machine: &'m Node,
    patroni: OnceLock<Result<Patroni, String>>,
}

impl<'m> Programs<'m> {
    pub(super) fn on(machine: &'m Node) -> Self {
        Self { machine, patroni: OnceLock::new() }
    }

    fn patroni(&self) -> Result<&Patroni, String> {
        let read = || Patroni::of(self.machine).map_err(|error| in_a_line(&error));
        self.patroni.get_or_init(read).as_ref().map_err(Clone::clone)
    }

    pub(super) fn for_http(&self, credentials: &Credentials) -> Result<TlsFiles, String> {
        let files = match credentials {
            Credentials::Anonymous => TlsPaths::default(),
            Credentials::PatroniToPatroni => return Ok(for_other_patroni(self.patroni()?)),
            Credentials::PatroniToStore => {
                let patroni = self.patroni()?;
                let (reader, name_check) = (patroni.pid, name_check_of(patroni));
                return Ok(TlsFiles { reader, name_check, ..for_store(&patroni.config) });
            }
            Credentials::EtcdPeer => return self.for_etcd_peers(),
            Credentials::File(file) => {
                let cert = path_on(&self.machine.transport, file).map_err(|error| in_a_line(&error))?;
                // `HAProxy` also looks for the key beside the certificate.
                let key = Some(cert.with_added_extension("key")).filter(|key| key.exists());
                TlsPaths { cacert: None, cert: Some(cert), key }
            }
        };
        Ok(TlsFiles { files, ..TlsFiles::default() })
    }

    /// Patroni gives libpq the settings of the login's section. The login has no password.
    pub(super) fn for_login(&self, login: &HbaLogin, host: &str) -> Result<PostgresLogin, String> {
        let patroni = self.patroni()?;
        let section = section_of(PatroniUser::making(login), &patroni.config);
        let mut settings = patroni.libpq_settings(section);
        settings.add("host", host);
        settings.add("user", &login.user);
        settings.add("dbname", login.database.as_deref().unwrap_or("replication"));
        of_program(&settings, &patroni.operator())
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
        let files = TlsPaths {
            cacert: file("trusted-ca-file"),
            cert: file("client-cert-file").or_else(|| file("cert-file")),
            key: file("client-key-file").or_else(|| file("key-file")),
        };
        Ok(TlsFiles { files, reader: Some(pid), ..TlsFiles::default() })
    }
}

/// Patroni's `__main__.py` makes each request to another member as if `ctl.insecure` were on. So a member never compares names, and it
/// verifies the authority only if it shows a certificate itself.
fn for_other_patroni(patroni: &Patroni) -> TlsFiles {
    let config = &patroni.config;
    let mut files = rest_certificates(config);
    if !patroni.has_rest_certificate() {
        files.cacert = None;
    } else if files.cacert.is_none() {
        files.cacert = patroni.system_authorities();
    }
    TlsFiles {
        files,
        key_password: rest_password(config),
        reader: patroni.pid,
        name_check: NameCheck::Nowhere,
    }
}

fn name_check_of(patroni: &Patroni) -> NameCheck {
    if patroni.reads_common_name() { NameCheck::AllNames } else { NameCheck::AlternativeNames }
}

pub(super) fn for_store(config: &PatroniConfig) -> TlsFiles {
    let Some((section, kind)) = store_of(config) else { return TlsFiles::default() };
    let key = |name: &str| format!("{section}.{name}");
    // etcd has no `verify`.
    let is_off = !kind.is_etcd() && config.has(&key("verify")) && !config.flag(&key("verify"));
    let is_unverified = kind == Store::Kubernetes || is_off;
    let cacert = if is_unverified { None } else { config.file(&key("cacert")) };
    let files = TlsPaths { cacert, cert: config.file(&key("cert")), key: config.file(&key("key")) };
    TlsFiles { files, key_password: config.text(&key("key_password")), ..TlsFiles::default() }
}
