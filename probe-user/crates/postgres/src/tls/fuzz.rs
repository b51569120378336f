//! The entry points of `netsplit-fuzz`. They take bytes instead of files and connections, and are not part of the stable interface.

use std::time::Duration;

use rustls::{
    client::danger::ServerCertVerifier,
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use crate::tls::{Revoked, crypto_provider, key, verifier::Verifier};

/// Returns whether a client accepts a server that sends these certificates in DER, at a time since 1970. The name matters if a host is given.
pub fn accepts(sent: &[&[u8]], trusted: Option<&[&[u8]]>, host: Option<&'static str>, now: Duration) -> bool {
    let owned =
        |all: &[&[u8]]| -> Vec<_> { all.iter().map(|der| CertificateDer::from(der.to_vec())).collect() };
    let name = ServerName::try_from(host.unwrap_or("any")).expect("the caller gives a valid name");
    let verifier = Verifier {
        reads_common_name: true,
        checks_usage: true,
        trusted: trusted.map(owned),
        revoked: Revoked::default(),
        other_names: host.map(|_| Vec::new()),
        algorithms: crypto_provider().signature_verification_algorithms,
    };
    let now = UnixTime::since_unix_epoch(now);
    owned(sent)
        .split_first()
        .is_some_and(|(own, others)| verifier.verify_server_cert(own, others, &name, &[], now).is_ok())
}

/// Returns the public part of the key in a file's content, if a client can use the key. `highest_cost` is in rounds of PBKDF2.
pub fn public_key(content: &[u8], password: Option<&str>, highest_cost: u64) -> Option<Vec<u8>> {
    let secret = key::read_within(content, password, highest_cost).ok()?;
    Some(crypto_provider().key_provider.load_private_key(secret).ok()?.public_key()?.to_vec())
}
