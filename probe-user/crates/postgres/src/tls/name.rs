//! Compares the name of a host with the names in its certificate, as libpq does with `sslmode=verify-full`.

use std::net::IpAddr;

use rustls::{CertificateError, pki_types::ServerName};
use x509_cert::{
    TbsCertificate,
    der::oid::db::rfc4519::COMMON_NAME,
    ext::pkix::{SubjectAltName, name::GeneralName},
};

/// Checks that the certificate is for this host. The Common Name counts only if no alternative name is of the host's kind: a name, or an
/// address.
pub(crate) fn check(
    certificate: &TbsCertificate,
    host: &ServerName<'_>,
    reads_common_name: bool,
) -> Result<(), CertificateError> {
    let alternatives =
        certificate.get_extension::<SubjectAltName>().map_err(|_| CertificateError::BadEncoding)?;
    let (mut names, mut addresses) = (Vec::new(), Vec::new());
    for alternative in alternatives.into_iter().flat_map(|(_, all)| all.0) {
        match alternative {
            GeneralName::DnsName(name) => names.push(name.to_string()),
            GeneralName::IpAddress(bytes) => addresses.extend(address(bytes.as_bytes())),
            _ => {}
        }
    }
    let of_its_kind = if matches!(host, ServerName::IpAddress(_)) { &addresses } else { &names };
    if reads_common_name && of_its_kind.is_empty() {
        let common = certificate.subject().iter().find(|attribute| attribute.oid == COMMON_NAME);
        names.extend(common.map(|common| String::from_utf8_lossy(common.value.value()).into_owned()));
    }
    let mut presented = [names, addresses].concat();
    presented.dedup();
    if presented.iter().any(|name| stands_for(name, &host.to_str())) {
        return Ok(());
    }
    Err(CertificateError::NotValidForNameContext { expected: host.to_owned(), presented })
}

fn address(bytes: &[u8]) -> Option<String> {
    let short = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let any = short.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    any.ok().map(|address| address.to_string())
}

/// Returns whether a name of a certificate means this host. `*.` at its beginning stands for one label.
fn stands_for(name: &str, host: &str) -> bool {
    match (name.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => !domain.is_empty() && domain.eq_ignore_ascii_case(rest),
        _ => name.eq_ignore_ascii_case(host),
    }
}
