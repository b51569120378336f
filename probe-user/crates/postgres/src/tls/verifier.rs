//! Decides whether a server's certificate is accepted.

use rustls::{
    CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
    client::{
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    crypto::{
        WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
        verify_tls13_signature_with_raw_key,
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    server::ParsedCertificate,
};
use x509_cert::{Certificate, TbsCertificate, der::Decode};

use crate::tls::{
    Revoked, name, usage,
    version1::{Version1, check_dates},
};

/// Accepts a server whose certificate an authority has signed. rustls verifies certificates of version 3, and [`Version1`] the others.
#[derive(Clone, Debug)]
pub(crate) struct Verifier {
    /// The certificates of the authorities. Without them, every server is accepted that has the key of its certificate.
    pub(crate) trusted: Option<Vec<CertificateDer<'static>>>,
    pub(crate) revoked: Revoked,
    /// The names that a certificate may have instead of the host's. `None` if names are not compared.
    pub(crate) other_names: Option<Vec<ServerName<'static>>>,
    pub(crate) reads_common_name: bool,
    /// Whether the certificates must allow this use of their keys, as for OpenSSL.
    pub(crate) checks_usage: bool,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn verify_chain(
        &self,
        own: &CertificateDer<'_>,
        sent: &[CertificateDer<'_>],
        trusted: &[CertificateDer<'static>],
        now: UnixTime,
    ) -> Result<(), Error> {
        // A server may sign for itself.
        if trusted.iter().any(|trusted| trusted == own) {
            return Ok(check_dates(&fields(own)?, now)?);
        }
        if let Some(own) = Version1::read(own) {
            return Ok(own.verify(sent, trusted, now, self.algorithms.all)?);
        }
        let own = ParsedCertificate::try_from(own)?;
        let signed_by = |authorities: Vec<CertificateDer<'static>>| {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(authorities);
            verify_server_cert_signed_by_trust_anchor(&own, &roots, sent, now, self.algorithms.all)
        };
        // rustls does not look at the dates of a root. OpenSSL does.
        let outdated = |root: &CertificateDer<'_>| check_dates(&fields(root).ok()?, now).err();
        let valid = trusted.iter().filter(|root| outdated(root).is_none()).cloned().collect();
        signed_by(valid).map_err(|error| {
            let why = |root: &CertificateDer<'static>| {
                outdated(root).filter(|_| signed_by(vec![root.clone()]).is_ok())
            };
            trusted.iter().find_map(why).map_or(error, Error::from)
        })
    }

    /// Verifies the chain again without the authorities that may not sign certificates.
    fn check_usage(
        &self,
        own: &CertificateDer<'_>,
        sent: &[CertificateDer<'_>],
        trusted: &[CertificateDer<'static>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        if let Ok(own) = fields(own) {
            usage::check_server(&own)?;
        }
        let stays = |der: &&CertificateDer<'_>| {
            der.as_ref() == own.as_ref()
                || fields(der).ok().is_none_or(|it| usage::may_sign_certificates(&it))
        };
        let sent: Vec<_> = sent.iter().filter(stays).cloned().collect();
        let trusted: Vec<_> = trusted.iter().filter(stays).cloned().collect();
        self.verify_chain(own, &sent, &trusted, now).map_err(|_| CertificateError::InvalidPurpose)
    }

    fn check_revocation(
        &self,
        own: &CertificateDer<'_>,
        sent: &[CertificateDer<'_>],
        trusted: &[CertificateDer<'static>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        if !self.revoked.is_on() {
            return Ok(());
        }
        let mut issuers: Vec<_> = trusted.iter().flat_map(fields).collect();
        issuers.extend(sent.iter().flat_map(fields));
        self.revoked.check(&fields(own)?, &issuers, now)
    }
}

/// Returns the roots among the certificates, and the authorities below these.
pub(crate) fn with_their_roots(all: &[CertificateDer<'static>]) -> Vec<CertificateDer<'static>> {
    let mut rest: Vec<_> = all.iter().filter_map(|der| Some((der, fields(der).ok()?))).collect();
    let (mut kept, mut subjects) = (Vec::new(), Vec::new());
    while let Some(next) =
        rest.iter().position(|(_, own)| own.issuer() == own.subject() || subjects.contains(own.issuer()))
    {
        let (der, own) = rest.remove(next);
        kept.push(der.clone());
        subjects.push(own.subject().clone());
    }
    kept
}

fn fields(der: &CertificateDer<'_>) -> Result<TbsCertificate, CertificateError> {
    Certificate::from_der(der)
        .map(|read| read.tbs_certificate().clone())
        .map_err(|_| CertificateError::BadEncoding)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        sent: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if let Some(trusted) = &self.trusted {
            self.verify_chain(own, sent, trusted, now)?;
            if self.checks_usage {
                self.check_usage(own, sent, trusted, now)?;
            }
            self.check_revocation(own, sent, trusted, now)?;
        }
        if let Some(others) = &self.other_names {
            let own = fields(own)?;
            let check = |name: &ServerName<'_>| name::check(&own, name, self.reads_common_name);
            if !others.iter().any(|other| check(other).is_ok()) {
                check(host)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(own) = Version1::read(cert) else {
            return verify_tls12_signature(message, cert, signed, &self.algorithms);
        };
        let mut of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        if of_scheme.any(|(_, algorithms)| own.has_signed(message, signed.signature(), algorithms)) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        Err(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match Version1::read(cert).and_then(|own| own.public_key()) {
            Some(key) => verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms),
            None => verify_tls13_signature(message, cert, signed, &self.algorithms),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
