//! Checks the decryption of keys: a file gives the key that was encrypted or none, and only for the right password.
//!
//! Each encrypted input of the corpus has the key `ec.key` from the samples of `netsplit_postgres::tls`, with the password `secret`.

use std::sync::LazyLock;

use netsplit_postgres::tls::fuzz::public_key;

/// OpenSSL's default. The product allows seconds of work, which would stall the search.
const HIGHEST_COST: u64 = 2048;

static ORIGINAL: LazyLock<Vec<u8>> = LazyLock::new(|| {
    public_key(include_bytes!("../../../crates/postgres/src/tls/samples/ec.key"), None, HIGHEST_COST).unwrap()
});

/// The input is the content of a key's file.
pub fn check(input: &[u8]) {
    let [plain, wrong, right] =
        [None, Some("guess"), Some("secret")].map(|password| public_key(input, password, HIGHEST_COST));
    assert_eq!(wrong, plain, "a wrong password makes a difference");
    if plain.is_some() {
        assert_eq!(right, plain, "a password changes a key that is not encrypted");
    } else {
        assert!(right.is_none_or(|key| key == *ORIGINAL), "a changed file gives another key");
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_corpus_has_keys_that_the_password_opens() {
        let files = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/corpus/keys")).unwrap();
        let inputs = files.map(|file| fs::read(file.unwrap().path()).unwrap());
        let opens = |input: &[u8], password| public_key(input, password, HIGHEST_COST).is_some();
        assert!(inputs.filter(|input| opens(input, Some("secret")) && !opens(input, None)).count() >= 10);
    }
}
