//! Checks the verification of certificates: a client accepts only chains that its authorities have signed, byte for byte.
//!
//! The authorities are those of the samples of `netsplit_postgres::tls`. A fuzzer cannot sign, so all valid chains are known.

use std::{sync::LazyLock, time::Duration};

use netsplit_postgres::tls::fuzz::accepts;

macro_rules! samples {
    ($($name:literal),+) => {
        vec![$(pem::parse(include_bytes!(concat!("../../../crates/postgres/src/tls/samples/", $name, ".crt"))).unwrap().into_contents()),+]
    };
}

/// Certificates in DER.
type Certificates = Vec<Vec<u8>>;

static TRUSTED: LazyLock<Certificates> = LazyLock::new(|| samples!("root", "v1-root"));

/// The valid chains: a server's certificate, and the others that it must send.
static VALID: LazyLock<Vec<Certificates>> = LazyLock::new(|| {
    let signed = samples!("v1", "v1-rsa", "named", "addressed");
    let alone = signed.iter().chain(&*TRUSTED).map(|own| vec![own.clone()]);
    alone.chain([samples!("below-last", "last")]).collect()
});

/// The input is what a server sends: certificates in DER, one after the other.
pub fn check(input: &[u8]) {
    let sent = split(input);
    let trusted: Vec<_> = TRUSTED.iter().map(Vec::as_slice).collect();
    // Without authorities, the names of any certificate are read.
    accepts(&sent, None, Some("a.db.example"), year(2030));
    if !accepts(&sent, Some(&trusted), None, year(2030)) {
        assert!(!VALID.iter().any(|valid| *valid == sent), "a valid chain is refused");
        return;
    }
    let is_sent =
        |valid: &Certificates| valid[0] == sent[0] && valid.iter().all(|der| sent.contains(&&der[..]));
    assert!(VALID.iter().any(is_sent), "a chain is accepted that no authority has signed");
    assert!(!accepts(&sent, Some(&trusted), Some("other.example"), year(2030)), "a wrong name is accepted");
    for outside in [2010, 2210] {
        assert!(!accepts(&sent, Some(&trusted), None, year(outside)), "the chain is accepted in {outside}");
    }
}

fn year(year: u64) -> Duration {
    Duration::from_hours((year - 1970) * 8766)
}

/// Cuts the input into certificates. Each has its length in its third and fourth byte, as DER has from 256 bytes on.
fn split(mut input: &[u8]) -> Vec<&[u8]> {
    let mut all = Vec::new();
    while let [_, _, high, low, ..] = *input {
        let length = 4 + usize::from(u16::from_be_bytes([high, low]));
        let (first, rest) = input.split_at(length.min(input.len()));
        all.push(first);
        input = rest;
    }
    all
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// The corpus needs new copies when the samples are made again.
    #[test]
    fn the_corpus_has_each_valid_chain() {
        let files = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/corpus/chains")).unwrap();
        let inputs: Vec<_> = files.map(|file| fs::read(file.unwrap().path()).unwrap()).collect();
        for (place, valid) in VALID.iter().enumerate() {
            assert!(inputs.iter().any(|input| *valid == split(input)), "chain {place}");
        }
    }
}
