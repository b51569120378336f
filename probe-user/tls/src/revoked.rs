//! Reads revocation lists. A list can only make the client refuse a server, so its signature and its dates are not checked.

use std::{fs, path::Path};

use x509_cert::{
    TbsCertificate,
    der::{AnyRef, Decode, Tag, Tagged},
    name::Name,
    serial_number::SerialNumber,
};

/// The issuers and numbers of revoked certificates.
#[derive(Clone, Debug, Default)]
pub struct Revoked(Vec<(Name, SerialNumber)>);

impl Revoked {
    /// Adds the lists of a file in PEM. As libpq does, it passes over a file that is missing or has none.
    pub fn add(&mut self, file: &Path) {
        let sections =
            fs::read(file).ok().and_then(|content| pem::parse_many(content).ok()).unwrap_or_default();
        let lists = sections.iter().filter(|section| section.tag() == "X509 CRL");
        self.0.extend(lists.filter_map(|list| entries(list.contents())).flatten());
    }

    pub(crate) fn has(&self, certificate: &TbsCertificate) -> bool {
        self.0
            .iter()
            .any(|(issuer, number)| *issuer == certificate.issuer && *number == certificate.serial_number)
    }
}

/// Reads a list (RFC 5280, 5.1). The library's type cannot read version 1, which `openssl ca` makes by default.
fn entries(list: &[u8]) -> Option<Vec<(Name, SerialNumber)>> {
    let signed = parts(*parts(AnyRef::from_der(list).ok()?)?.first()?)?;
    // The sequences are the algorithm, the issuer and the entries. A list without entries lacks the third.
    let mut sequences = signed.into_iter().filter(|part| part.tag() == Tag::Sequence);
    let issuer: Name = sequences.nth(1)?.decode_as().ok()?;
    let entry = |entry| Some((issuer.clone(), parts(entry)?.first()?.decode_as().ok()?));
    parts(sequences.next()?)?.into_iter().map(entry).collect()
}

fn parts(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}
