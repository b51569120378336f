//! Finds a secret in Base64, such as in the header of HTTP's Basic authentication.

use std::ops::Range;

use base64::{
    Engine,
    engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD},
};

/// The length of the shortest secret that is searched, in bytes. The code of a shorter one stands in texts by chance.
const SHORTEST: usize = 5;

/// Returns the characters that only the secret decides, for each of its three positions in a group of bytes.
pub(super) fn cores(secret: &str) -> Vec<String> {
    let mut cores = Vec::new();
    if secret.len() < SHORTEST {
        return cores;
    }
    for before in 0..3 {
        let bytes = [&[0; 2][..before], secret.as_bytes()].concat();
        // A character has 6 bits.
        let own = (8 * before).div_ceil(6)..8 * bytes.len() / 6;
        for alphabet in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
            cores.push(alphabet.encode(&bytes)[own.clone()].to_owned());
        }
    }
    cores
}

/// Returns the place of each whole word of Base64 that has this core.
pub(super) fn places<'t>(text: &'t str, core: &'t str) -> impl Iterator<Item = Range<usize>> {
    let is_of_code = |c: char| c.is_ascii_alphanumeric() || "+/".contains(c);
    text.match_indices(core).map(move |(at, _)| {
        let after = text[at + core.len()..].trim_start_matches(is_of_code).trim_start_matches('=');
        text[..at].trim_end_matches(is_of_code).len()..text.len() - after.len()
    })
}
