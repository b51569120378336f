//! The settings of a connection string that are about TLS: whom the client trusts, and which certificate it shows.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use super::operator::Operator;
use crate::tls::{Revoked, Tls, TlsPaths};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::paths::Trust;
use netsplit_spec::libpq::{CertificateMode, Parameters, Ssl, SslMode};

/// The files with the authorities that the system trusts, on Debian, Red Hat, SUSE and Alpine.
pub(crate) const SYSTEM_AUTHORITIES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// What libpq reads on the client's host for TLS.
#[derive(Default)]
pub(super) struct SslFiles {
    /// `None` if the client accepts every server.
    pub(super) trust: Option<Trust>,
    pub(super) cert: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
    pub(super) key_password: Option<String>,
}

impl SslFiles {
    /// Returns whether a client looks in `~/.postgresql`. The operator's own files must not break the connection strings that netsplit
    /// makes itself. These have none of the three settings.
    pub(super) fn are_at_home(read: &Parameters) -> bool {
        read.user.is_some()
            || read.ssl.mode >= Some(SslMode::Require)
            || read.ssl.certificate_mode == CertificateMode::Require
    }

    pub(super) fn find(read: &Parameters, uses_home: bool, operator: &Operator) -> Result<Self, String> {
        let ssl = &read.ssl;
        let in_home =
            |name: &str| if uses_home { operator.in_home(&format!(".postgresql/{name}")) } else { None };
        let trust = read_trust(ssl, operator, &in_home)?;
        let cert = ssl.cert.clone().or_else(|| in_home("postgresql.crt"));
        let cert = cert.filter(|file| ssl.certificate_mode != CertificateMode::Disable && file.exists());
        let key = ssl.key.clone().or_else(|| in_home("postgresql.key").filter(|key| key.exists()));
        if cert.is_some() {
            cert.iter().chain(&key).try_for_each(|file| operator.check_readable(file))?;
        }
        Ok(Self { trust, cert, key, key_password: ssl.password.clone() })
    }

    /// Loads the files, unless libpq would refuse them.
    pub(super) fn load_as_libpq(&self, read: &Parameters) -> Result<Tls, String> {
        self.check_key()?;
        Ok(self.load(read.ssl.certificate_mode)?.needing_roots())
    }

    /// Refuses a key as libpq does. A key of root may be open to its group.
    fn check_key(&self) -> Result<(), String> {
        let Some(cert) = &self.cert else { return Ok(()) };
        let Some(key) = &self.key else { return Err(format!("libpq finds no key for {}", cert.display())) };
        let Ok(about) = fs::metadata(key) else { return Ok(()) };
        let rights_of_others = if about.uid() == 0 { 0o037 } else { 0o077 };
        if about.mode() & rights_of_others != 0 {
            return Err(format!("libpq refuses the key {}, to which others have rights", key.display()));
        }
        Ok(())
    }

    /// Loads the certificate and its key.
    pub(super) fn load(&self, mode: CertificateMode) -> Result<Tls, String> {
        if mode == CertificateMode::Require && self.cert.is_none() {
            let fix = "`sslcert` must name a file on the host where the client runs";
            return Err(format!("`sslcertmode=require` needs the client's certificate; {fix}"));
        }
        let unusable = |error| {
            let fix =
                "netsplit reads `sslrootcert`, `sslcert` and `sslkey` on the host where the client runs";
            format!("{}; {fix}", in_a_line(&error))
        };
        let own = TlsPaths { cacert: None, cert: self.cert.clone(), key: self.key.clone() };
        let tls = Tls::new(&own, self.key_password.as_deref()).map_err(unusable)?;
        let Some(Trust { authorities, revocations }) = &self.trust else { return Ok(tls) };
        Ok(tls.trusting(authorities).map_err(unusable)?.refusing(Revoked::in_pem(revocations.as_deref())))
    }
}

/// libpq verifies a server in each `sslmode` if the file of the authorities exists.
fn read_trust(
    ssl: &Ssl,
    operator: &Operator,
    in_home: &dyn Fn(&str) -> Option<PathBuf>,
) -> Result<Option<Trust>, String> {
    let root = authority_file(ssl, operator, in_home);
    let file = match root {
        Some(file) if file.exists() => file,
        _ if ssl.mode >= Some(SslMode::VerifyCa) => return Err(no_authority(root.as_deref())),
        _ => return Ok(None),
    };
    operator.check_readable(&file)?;
    let content = fs::read(&file).map_err(|error| format!("{} cannot be read: {error}", file.display()))?;
    let list = list_file(ssl, in_home);
    Ok(Some(Trust {
        authorities: only_certificates(&String::from_utf8_lossy(&content)),
        revocations: Revoked::pem_of_files(list.as_deref(), ssl.crl_folder.as_deref(), Some(&file)),
    }))
}

/// Returns where libpq looks for the authorities.
pub(super) fn authority_file(
    ssl: &Ssl,
    operator: &Operator,
    in_home: &dyn Fn(&str) -> Option<PathBuf>,
) -> Option<PathBuf> {
    if ssl.trusts_system {
        operator.system_authorities()
    } else {
        ssl.root.clone().or_else(|| in_home("root.crt"))
    }
}

/// Returns where libpq looks for a revocation list. The usual one counts only if the settings name neither a file nor a folder.
pub(super) fn list_file(ssl: &Ssl, in_home: &dyn Fn(&str) -> Option<PathBuf>) -> Option<PathBuf> {
    if ssl.crl.is_none() && ssl.crl_folder.is_none() { in_home("root.crl") } else { ssl.crl.clone() }
}

/// Says that the file of the authorities is missing, and what to do.
fn no_authority(root: Option<&Path>) -> String {
    let missing = match root {
        Some(root) => format!("{} does not exist", root.display()),
        None => "there is none".to_owned(),
    };
    format!(
        "this `sslmode` needs the certificate of an authority, and {missing}; `sslrootcert` must name a file on the host where \
         the client runs, or write `sslmode=require`"
    )
}

/// A file of authorities can have a key, too.
pub(super) fn only_certificates(pem: &str) -> String {
    let sections = pem.split_inclusive("-----END CERTIFICATE-----");
    let certificates =
        sections.filter_map(|section| section.get(section.rfind("-----BEGIN CERTIFICATE-----")?..));
    certificates.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_key_stays_on_its_host() {
    let section = |kind: &str| format!("-----BEGIN {kind}-----\nAA==\n-----END {kind}-----");
    let (key, certificate) = (section("PRIVATE KEY"), section("CERTIFICATE"));
    assert_eq!(only_certificates(&format!("{key}\n{certificate}\n{key}\n")), certificate);
}
