//! Verifies certificates of X.509 version 1 as OpenSSL does. rustls refuses them, but `openssl x509 -req` makes them up to OpenSSL 3.1.
//!
//! Such a certificate has no extensions. So only its dates, its signature and the rights of its issuers decide.

use std::slice;

use rustls::{
    CertificateError,
    pki_types::{CertificateDer, SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime},
};
use x509_cert::{
    Certificate, TbsCertificate, Version,
    der::{
        AnyRef, Decode, Encode, Reader, SliceReader,
        oid::{
            AssociatedOid,
            db::rfc5280::{ID_CE_CERTIFICATE_POLICIES, ID_KP_SERVER_AUTH},
        },
    },
    ext::{
        Extension,
        pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName},
    },
    spki::AlgorithmIdentifierOwned,
};

type Algorithm = &'static dyn SignatureVerificationAlgorithm;

/// The most certificates of a server that are tried as issuers. It limits the time of the search.
const MOST_ISSUERS: usize = 6;

/// A certificate of version 1.
pub(crate) struct Version1(Signed);

impl Version1 {
    /// Returns `None` for any other certificate.
    pub(crate) fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let is_version_1 =
            |fields: &TbsCertificate| fields.version() == Version::V1 && fields.extensions().is_none();
        Signed::read(der).filter(|signed| is_version_1(signed.fields())).map(Self)
    }

    pub(crate) fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'static>> {
        self.0.fields().subject_public_key_info().to_der().ok().map(Into::into)
    }

    /// Returns whether the certificate's key has made a signature, by one of these algorithms.
    pub(crate) fn has_signed(&self, message: &[u8], signature: &[u8], algorithms: &[Algorithm]) -> bool {
        self.0.has_signed(message, signature, algorithms)
    }

    /// Checks that valid signatures lead from this certificate to a trusted one. `sent` are the other certificates of the server.
    pub(crate) fn verify(
        &self,
        sent: &[CertificateDer<'_>],
        trusted: &[CertificateDer<'_>],
        now: UnixTime,
        algorithms: &[Algorithm],
    ) -> Result<(), CertificateError> {
        check_dates(self.0.fields(), now)?;
        let sent: Vec<_> = sent.iter().take(MOST_ISSUERS).filter_map(Signed::read).collect();
        let trusted: Vec<_> = trusted.iter().filter_map(Signed::read).collect();
        Search { trusted: &trusted, now, algorithms }.above(&self.0, &sent.iter().collect::<Vec<_>>(), 0)
    }
}

/// Checks that a certificate of any version is valid at this moment.
pub(crate) fn check_dates(certificate: &TbsCertificate, now: UnixTime) -> Result<(), CertificateError> {
    let [not_before, not_after] = [certificate.validity().not_before, certificate.validity().not_after]
        .map(|time| UnixTime::since_unix_epoch(time.to_unix_duration()));
    if now < not_before {
        return Err(CertificateError::NotValidYetContext { time: now, not_before });
    }
    if now > not_after {
        return Err(CertificateError::ExpiredContext { time: now, not_after });
    }
    Ok(())
}

/// The search for a way to a trusted certificate.
struct Search<'a> {
    trusted: &'a [Signed],
    now: UnixTime,
    algorithms: &'a [Algorithm],
}

impl Search<'_> {
    /// Tries each issuer of `child`. `below` authorities are between that issuer and the server. An authority that was renewed has several
    /// certificates with one name.
    fn above(&self, child: &Signed, unused: &[&Signed], below: usize) -> Result<(), CertificateError> {
        let trusted = self.trusted.iter().map(|issuer| (issuer, None));
        let sent = unused.iter().enumerate().map(|(place, issuer)| (*issuer, Some(place)));
        let mut outcome = Err(CertificateError::UnknownIssuer);
        for (issuer, place) in trusted.chain(sent) {
            if issuer.fields().subject() != child.fields().issuer() {
                continue;
            }
            let tried = self.check(child, issuer, place.is_none(), below).and_then(|()| match place {
                None => Ok(()),
                Some(place) => {
                    self.above(issuer, &[&unused[..place], &unused[place + 1..]].concat(), below + 1)
                }
            });
            if tried.is_ok() {
                return tried;
            }
            if outcome == Err(CertificateError::UnknownIssuer) {
                outcome = tried;
            }
        }
        outcome
    }

    fn check(
        &self,
        child: &Signed,
        issuer: &Signed,
        is_trusted: bool,
        below: usize,
    ) -> Result<(), CertificateError> {
        let signature_algorithm = child.certificate.signature_algorithm();
        let is_named = |algorithm: &&Algorithm| is(signature_algorithm, &algorithm.signature_alg_id());
        let mut named = self.algorithms.iter().filter(is_named);
        // A signature consists of whole bytes. Nothing signs the count of its unused bits.
        let signature = child.certificate.signature().as_bytes().ok_or(CertificateError::BadSignature)?;
        let verifies = |one| issuer.has_signed(&child.content, signature, slice::from_ref(one));
        if child.fields().signature() != signature_algorithm || !named.any(verifies) {
            return Err(CertificateError::BadSignature);
        }
        check_dates(issuer.fields(), self.now)?;
        // netsplit does not evaluate name constraints, so it cannot accept an issuer that has some.
        let known = [BasicConstraints::OID, KeyUsage::OID, ExtendedKeyUsage::OID, SubjectAltName::OID];
        let is_unhandled = |extension: &Extension| {
            let is_known =
                known.contains(&extension.extn_id) || extension.extn_id == ID_CE_CERTIFICATE_POLICIES;
            extension.extn_id == NameConstraints::OID || (extension.critical && !is_known)
        };
        if issuer.fields().extensions().into_iter().flatten().any(is_unhandled) {
            return Err(CertificateError::UnhandledCriticalExtension);
        }
        match may_sign(issuer.fields(), is_trusted, below) {
            Ok(true) => Ok(()),
            Ok(false) => Err(CertificateError::InvalidPurpose),
            Err(_) => Err(CertificateError::BadEncoding),
        }
    }
}

/// Returns whether a certificate is that of an authority for servers. A root needs no basic constraints if it is of version 1, or if
/// its key usage allows it to sign certificates.
fn may_sign(issuer: &TbsCertificate, is_trusted: bool, below: usize) -> x509_cert::der::Result<bool> {
    let usage = issuer.get_extension::<KeyUsage>()?;
    let is_authority = match issuer.get_extension::<BasicConstraints>()? {
        Some((_, limits)) => limits.ca && limits.path_len_constraint.is_none_or(|most| below <= most.into()),
        None => {
            is_trusted
                && issuer.subject() == issuer.issuer()
                && (issuer.version() == Version::V1 || usage.is_some())
        }
    };
    Ok(is_authority
        && usage.is_none_or(|(_, usage)| usage.key_cert_sign())
        && issuer
            .get_extension::<ExtendedKeyUsage>()?
            .is_none_or(|(_, usage)| usage.0.contains(&ID_KP_SERVER_AUTH)))
}

/// A certificate of any version, and the bytes that its issuer has signed.
struct Signed {
    certificate: Certificate,
    content: Vec<u8>,
}

impl Signed {
    fn read(der: &CertificateDer<'_>) -> Option<Self> {
        let mut parts = SliceReader::new(AnyRef::from_der(der).ok()?.value()).ok()?;
        Some(Self {
            certificate: Certificate::from_der(der).ok()?,
            content: parts.tlv_bytes().ok()?.to_vec(),
        })
    }

    fn fields(&self) -> &TbsCertificate {
        self.certificate.tbs_certificate()
    }

    fn has_signed(&self, message: &[u8], signature: &[u8], algorithms: &[Algorithm]) -> bool {
        let key = self.fields().subject_public_key_info();
        let Some(bytes) = key.subject_public_key.as_bytes() else { return false };
        algorithms.iter().any(|algorithm| {
            is(&key.algorithm, &algorithm.public_key_alg_id())
                && algorithm.verify_signature(bytes, message, signature).is_ok()
        })
    }
}

/// Returns whether a certificate names the algorithm that rustls knows by this identifier, which lacks the header of its sequence.
fn is(named: &AlgorithmIdentifierOwned, identifier: &[u8]) -> bool {
    named.to_der().is_ok_and(|der| AnyRef::from_der(&der).is_ok_and(|any| any.value() == identifier))
}
