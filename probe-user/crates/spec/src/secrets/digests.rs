//! Lets the controller mask a password that only an agent knows. The controller reads the logs of pods itself.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Secrets;

/// The lengths of some secrets, each with their short hashes. They stay in the memory of the controller.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretDigests(Vec<(usize, u32)>);

impl SecretDigests {
    pub(super) fn of<'s>(secrets: impl Iterator<Item = &'s str>) -> Self {
        Self(secrets.map(|secret| (secret.len(), hash(secret))).collect())
    }

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Returns the secrets that a text has.
    pub fn found_in(&self, text: &str) -> Secrets {
        let mut by_length = BTreeMap::<usize, BTreeSet<u32>>::new();
        for &(length, hash) in &self.0 {
            by_length.entry(length).or_default().insert(hash);
        }
        let mut found = Secrets::default();
        for (length, hashes) in by_length {
            for part in (0..text.len()).filter_map(|start| text.get(start..start.checked_add(length)?)) {
                if hashes.contains(&hash(part)) {
                    found.add(part);
                }
            }
        }
        found
    }
}

/// FNV-1a. The hash of the standard library can differ between the compilers of a controller and its agent.
fn hash(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
