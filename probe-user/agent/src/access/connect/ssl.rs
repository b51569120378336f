//! The settings of a connection string that are about TLS: whom the client trusts, and which certificate it shows.

use std::path::PathBuf;

use rustls::pki_types::ServerName;

use super::{super::Tls, operator::Operator, settings::Settings};
use netsplit_model::{causes::in_a_line, cluster::Certificates};

/// The files with the authorities that the system trusts, on Debian, Red Hat, SUSE and Alpine.
const SYSTEM: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// Reads the files that libpq would use with these settings. Returns `None` if it would use none.
pub(super) fn tls(settings: &Settings, operator: &Operator) -> Result<Option<Tls>, String> {
    let mode = settings.get("sslmode").unwrap_or("prefer");
    let verifies = mode.starts_with("verify-");
    // The operator's own files must not break the connection strings that netsplit makes itself. These never require TLS.
    let usual =
        |name| (verifies || mode == "require").then(|| operator.in_home(&format!(".postgresql/{name}")))?;
    let file = |setting, name| settings.file(setting).or_else(|| usual(name));
    let root = match settings.get("sslrootcert") {
        Some("system") => SYSTEM.iter().map(PathBuf::from).find(|file| file.exists()),
        _ => file("sslrootcert", "root.crt"),
    };
    let cacert = root.clone().filter(|root| root.exists());
    if verifies && cacert.is_none() {
        let root = root
            .map_or_else(|| "there is none".to_owned(), |root| format!("{} does not exist", root.display()));
        return Err(format!(
            "`sslmode={mode}` needs the certificate of an authority, and {root}; `sslrootcert` must name a file on the host where \
             the client runs, or write `sslmode=require`"
        ));
    }
    // If the file is missing, the client connects without a certificate.
    let cert = file("sslcert", "postgresql.crt").filter(|cert| cert.exists());
    let cert = cert.filter(|_| settings.get("sslcertmode") != Some("disable"));
    if cacert.is_none() && cert.is_none() {
        return Ok(None);
    }
    let key = settings.file("sslkey").or_else(|| usual("postgresql.key").filter(|key| key.exists()));
    let hosts = match settings.get("host") {
        _ if mode != "verify-full" => Vec::new(),
        // Folders of Unix sockets are no names.
        Some(hosts) => {
            hosts.split(',').filter_map(|host| ServerName::try_from(host.to_owned()).ok()).collect()
        }
        None => {
            return Err("`sslmode=verify-full` needs `host`, the name in the server's certificate".to_owned());
        }
    };
    Tls::with(&Certificates { cacert, cert, key }, settings.get("sslpassword"), hosts).map(Some).map_err(
        |error| {
            format!(
                "{}; netsplit reads `sslrootcert`, `sslcert` and `sslkey` on the host where the client runs",
                in_a_line(&error)
            )
        },
    )
}
