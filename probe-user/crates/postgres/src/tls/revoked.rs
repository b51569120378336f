//! Checks certificates against revocation lists, as libpq lets OpenSSL do. The signature of a list is not checked.

use std::{fs, path::Path};

use rustls::{CertificateError, pki_types::UnixTime};
use x509_cert::{
    TbsCertificate,
    der::{AnyRef, Decode, Encode, Tag, Tagged},
    name::Name,
    serial_number::SerialNumber,
    time::Time,
};

/// The lists against which a client checks a server. `None` turns the check off.
#[derive(Clone, Debug, Default)]
pub(crate) struct Revoked(Option<Vec<List>>);

/// The certificates that one authority has revoked.
#[derive(Clone, Debug)]
struct List {
    issuer: Name,
    this_update: UnixTime,
    next_update: Option<UnixTime>,
    numbers: Vec<SerialNumber>,
}

impl Revoked {
    /// Returns the lists in the files of `sslcrl`, `sslcrldir` and `sslrootcert`, or `None` if the check is off. libpq checks nothing if
    /// the first is named, and has no list.
    pub(crate) fn pem_of_files(
        file: Option<&Path>,
        folder: Option<&Path>,
        authorities: Option<&Path>,
    ) -> Option<String> {
        let mut lists = file.map_or_default(lists_in);
        if lists.is_empty() && (file.is_some() || folder.is_none()) {
            return None;
        }
        for entry in folder.into_iter().flat_map(fs::read_dir).flatten().flatten() {
            if has_hashed_name(&entry.path()) {
                lists.extend(lists_in(&entry.path()));
            }
        }
        lists.extend(authorities.into_iter().flat_map(lists_in));
        Some(pem::encode_many(&lists))
    }

    /// Reads the result of [`Self::pem_of_files`], also on another host.
    pub(crate) fn in_pem(lists: Option<&str>) -> Self {
        let Some(lists) = lists else { return Self(None) };
        let sections = pem::parse_many(lists).unwrap_or_default();
        Self(Some(sections.iter().filter_map(|section| List::read(section.contents())).collect()))
    }

    pub(crate) fn is_on(&self) -> bool {
        self.0.is_some()
    }

    /// Each certificate from the server's own up to the root needs a current list of its issuer. `others` has their issuers.
    pub(crate) fn check(
        &self,
        own: &TbsCertificate,
        others: &[TbsCertificate],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let Some(lists) = &self.0 else { return Ok(()) };
        let mut certificate = own;
        // Authorities can sign each other in a circle.
        for _ in 0..=others.len() {
            check_one(certificate, lists, now)?;
            match others.iter().find(|other| other.subject() == certificate.issuer()) {
                Some(issuer) if certificate.subject() != certificate.issuer() => certificate = issuer,
                _ => break,
            }
        }
        Ok(())
    }
}

fn check_one(certificate: &TbsCertificate, lists: &[List], now: UnixTime) -> Result<(), CertificateError> {
    let of_issuer: Vec<_> =
        lists.iter().filter(|list| list.issuer == *certificate.issuer() && list.this_update <= now).collect();
    if of_issuer.iter().any(|list| list.numbers.contains(certificate.serial_number())) {
        return Err(CertificateError::Revoked);
    }
    let mut newest = None;
    for list in of_issuer {
        match list.next_update {
            Some(end) if end < now => newest = newest.max(Some(end)),
            _ => return Ok(()),
        }
    }
    match newest {
        Some(next_update) => Err(CertificateError::ExpiredRevocationListContext { time: now, next_update }),
        None => Err(CertificateError::UnknownRevocationStatus),
    }
}

/// OpenSSL finds a list in a folder only under the name that `openssl rehash` gives it, such as `5ed36f99.r0`.
fn has_hashed_name(file: &Path) -> bool {
    let number = file.extension().and_then(|extension| extension.to_str()?.strip_prefix('r'));
    number.is_some_and(|number| number.parse::<u32>().is_ok())
}

fn lists_in(file: &Path) -> Vec<pem::Pem> {
    let sections = fs::read(file).ok().and_then(|content| pem::parse_many(content).ok()).unwrap_or_default();
    let is_list =
        |section: &pem::Pem| section.tag() == "X509 CRL" && List::read(section.contents()).is_some();
    sections.into_iter().filter(is_list).collect()
}

impl List {
    /// Reads a list (RFC 5280, 5.1). The library's type cannot read version 1, which `openssl ca` makes by default.
    fn read(der: &[u8]) -> Option<Self> {
        let signed = parts(*parts(AnyRef::from_der(der).ok()?)?.first()?)?;
        // The sequences are the algorithm, the issuer and the entries. A list without entries lacks the third.
        let mut sequences = signed.iter().filter(|part| part.tag() == Tag::Sequence);
        let issuer = sequences.nth(1)?.decode_as().ok()?;
        let entries = match sequences.next() {
            Some(entries) => parts(*entries)?,
            None => Vec::new(),
        };
        let mut numbers = Vec::new();
        for entry in entries {
            numbers.push(parts(entry)?.first()?.decode_as().ok()?);
        }
        // The times are those of this update and of the next one.
        let times = signed.iter().filter_map(|part| Time::from_der(&part.to_der().ok()?).ok());
        let mut times = times.map(|time| UnixTime::since_unix_epoch(time.to_unix_duration()));
        Some(Self { issuer, this_update: times.next()?, next_update: times.next(), numbers })
    }
}

fn parts(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}
