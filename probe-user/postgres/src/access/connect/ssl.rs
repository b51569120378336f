//! The settings of a connection string that are about TLS: whom the client trusts, and which certificate it shows.

use std::path::{Path, PathBuf};

use rustls::pki_types::ServerName;

use super::operator::Operator;
use netsplit_model::{
    causes::in_a_line,
    cluster::Certificates,
    libpq::{CertificateMode, Host, Ssl, SslMode},
};
use netsplit_tls::{Revoked, Tls};

/// The files with the authorities that the system trusts, on Debian, Red Hat, SUSE and Alpine.
pub(crate) const SYSTEM_AUTHORITIES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The operator's own files must not break the connection strings that netsplit makes itself. These never require TLS.
fn usual_file(name: &str, ssl: &Ssl, operator: &Operator) -> Option<PathBuf> {
    let uses_home = ssl.mode >= Some(SslMode::Require) || ssl.certificate_mode == CertificateMode::Require;
    uses_home.then(|| operator.in_home(&format!(".postgresql/{name}")))?
}

/// Returns the file of the authorities. It need not exist.
pub(super) fn root(ssl: &Ssl, operator: &Operator) -> Option<PathBuf> {
    if ssl.trusts_system {
        SYSTEM_AUTHORITIES.iter().map(PathBuf::from).find(|file| file.exists())
    } else {
        ssl.root.clone().or_else(|| usual_file("root.crt", ssl, operator))
    }
}

/// If the file is missing, the client connects without a certificate.
pub(super) fn own_certificate(ssl: &Ssl, operator: &Operator) -> Option<PathBuf> {
    let file = ssl.cert.clone().or_else(|| usual_file("postgresql.crt", ssl, operator))?;
    (ssl.certificate_mode != CertificateMode::Disable && file.exists()).then_some(file)
}

/// Reads the files that libpq would use with these settings. If it would use none, the client has `of_login`, the certificate of netsplit's
/// login.
pub(super) fn tls(
    ssl: &Ssl,
    hosts: &[Host],
    of_login: Option<&Tls>,
    operator: &Operator,
) -> Result<Tls, String> {
    let mode = ssl.mode.unwrap_or(SslMode::Prefer);
    let root = root(ssl, operator);
    let cacert = root.clone().filter(|root| root.exists());
    if mode >= SslMode::VerifyCa && cacert.is_none() {
        return Err(no_authority(root.as_deref()));
    }
    let cert = own_certificate(ssl, operator);
    let has_no_files = cacert.is_none() && cert.is_none();
    if let Some(of_login) = of_login
        && has_no_files
        && ssl.certificate_mode != CertificateMode::Disable
    {
        return Ok(of_login.clone());
    }
    if ssl.certificate_mode == CertificateMode::Require && cert.is_none() {
        let fix = "`sslcert` must name a file on the host where the client runs";
        return Err(format!("`sslcertmode=require` needs the client's certificate; {fix}"));
    }
    let files = Certificates { cacert, cert, key: own_key(ssl, operator) };
    let names = if mode == SslMode::VerifyFull { server_names(hosts) } else { Vec::new() };
    let tls = Tls::with(&files, ssl.password.as_deref(), names).map_err(|error| {
        let fix = "netsplit reads `sslrootcert`, `sslcert` and `sslkey` on the host where the client runs";
        format!("{}; {fix}", in_a_line(&error))
    })?;
    let list = revocation_list(ssl, operator);
    Ok(tls.refusing(Revoked::read(list.as_deref(), ssl.crl_folder.as_deref(), root.as_deref())))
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

/// Returns the file of `sslkey`, or else the usual one if it exists.
fn own_key(ssl: &Ssl, operator: &Operator) -> Option<PathBuf> {
    ssl.key.clone().or_else(|| usual_file("postgresql.key", ssl, operator).filter(|key| key.exists()))
}

/// Returns the file of revoked certificates. The usual one counts only if the settings name neither a file nor a folder.
fn revocation_list(ssl: &Ssl, operator: &Operator) -> Option<PathBuf> {
    if ssl.crl.is_none() && ssl.crl_folder.is_none() {
        return usual_file("root.crl", ssl, operator);
    }
    ssl.crl.clone()
}

/// Returns the names that a server's certificate may have. Folders of Unix sockets are no names.
fn server_names(hosts: &[Host]) -> Vec<ServerName<'static>> {
    hosts.iter().filter_map(|host| ServerName::try_from(host.name.clone()).ok()).collect()
}
