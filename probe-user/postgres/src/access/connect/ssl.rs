//! The settings of a connection string that are about TLS: whom the client trusts, and which certificate it shows.

use std::path::PathBuf;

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

/// Reads the files that libpq would use with these settings. If it would use none, the client has `own`, the certificate of netsplit's login.
pub(super) fn tls(ssl: &Ssl, hosts: &[Host], own: Option<&Tls>, operator: &Operator) -> Result<Tls, String> {
    let mode = ssl.mode.unwrap_or(SslMode::Prefer);
    let needs_certificate = ssl.certificate_mode == CertificateMode::Require;
    let usual = |name| usual_file(name, ssl, operator);
    let root = root(ssl, operator);
    let cacert = root.clone().filter(|root| root.exists());
    if mode >= SslMode::VerifyCa && cacert.is_none() {
        let root = root
            .map_or_else(|| "there is none".to_owned(), |root| format!("{} does not exist", root.display()));
        return Err(format!(
            "this `sslmode` needs the certificate of an authority, and {root}; `sslrootcert` must name a file on the host where \
             the client runs, or write `sslmode=require`"
        ));
    }
    let shows = ssl.certificate_mode != CertificateMode::Disable;
    let cert = own_certificate(ssl, operator);
    let own = own.filter(|_| shows && cacert.is_none() && cert.is_none());
    if let Some(own) = own {
        return Ok(own.clone());
    }
    if needs_certificate && cert.is_none() {
        let fix = "`sslcert` must name a file on the host where the client runs";
        return Err(format!("`sslcertmode=require` needs the client's certificate; {fix}"));
    }
    let key = ssl.key.clone().or_else(|| usual("postgresql.key").filter(|key| key.exists()));
    // Folders of Unix sockets are no names.
    let verified = hosts.iter().filter(|_| mode == SslMode::VerifyFull);
    let names = verified.filter_map(|host| ServerName::try_from(host.name.clone()).ok()).collect();
    let tls =
        Tls::with(&Certificates { cacert, cert, key }, ssl.password.as_deref(), names).map_err(|error| {
            let fix =
                "netsplit reads `sslrootcert`, `sslcert` and `sslkey` on the host where the client runs";
            format!("{}; {fix}", in_a_line(&error))
        })?;
    let list = ssl.crl.clone().or_else(|| usual("root.crl").filter(|_| ssl.crl_folder.is_none()));
    Ok(tls.refusing(Revoked::read(list.as_deref(), ssl.crl_folder.as_deref(), root.as_deref())))
}
