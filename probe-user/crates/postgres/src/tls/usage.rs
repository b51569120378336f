//! The uses that a certificate allows for its key. OpenSSL checks them, and rustls does not.

use rustls::CertificateError;
use x509_cert::{
    TbsCertificate,
    der::{Decode, asn1::BitStringRef, oid::ObjectIdentifier},
    ext::pkix::KeyUsage,
};

/// The extension `nsCertType`, and its bit for a server.
const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");
const SERVER: u8 = 0x40;

pub(crate) fn check_server(own: &TbsCertificate) -> Result<(), CertificateError> {
    let allows_tls = usage_of(own)
        .is_none_or(|usage| usage.digital_signature() || usage.key_encipherment() || usage.key_agreement());
    let netscape =
        own.extensions().into_iter().flatten().find(|extension| extension.extn_id == NETSCAPE_TYPE);
    let bits = netscape.and_then(|extension| BitStringRef::from_der(extension.extn_value.as_bytes()).ok());
    let is_for_server =
        bits.is_none_or(|bits| bits.raw_bytes().first().is_some_and(|first| first & SERVER != 0));
    if allows_tls && is_for_server { Ok(()) } else { Err(CertificateError::InvalidPurpose) }
}

pub(crate) fn may_sign_certificates(authority: &TbsCertificate) -> bool {
    usage_of(authority).is_none_or(|usage| usage.key_cert_sign())
}

fn usage_of(certificate: &TbsCertificate) -> Option<KeyUsage> {
    Some(certificate.get_extension::<KeyUsage>().ok()??.1)
}
