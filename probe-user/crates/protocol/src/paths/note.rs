//! The note of a failed login, which keeps later calls from repeating it. An extension such as credcheck bans a user after some failures,
//! and `paths` runs from timers.

use std::{collections::BTreeMap, path::PathBuf};

use serde::{Deserialize, Serialize};

/// A login, and the files of its servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LoginKey {
    /// Who logs in where, and how. It has at most the fingerprint of a password.
    pub login: String,
    /// A hash of each thing by which the servers decide, such as a node's `pg_hba.conf`. It is `None` while a change waits for a reload,
    /// and missing if netsplit could not read it.
    pub rules: BTreeMap<String, Option<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedLogin {
    pub key: LoginKey,
    /// What the server said.
    pub words: String,
    /// The file of the note, on the machine that made the login.
    pub file: PathBuf,
}

impl FailedLogin {
    /// Returns whether this login has failed, and no rule is known to have changed since.
    pub fn forbids(&self, key: &LoginKey) -> bool {
        let has_changed = |(name, hash): (&String, &Option<String>)| {
            hash.is_some() && self.key.rules.get(name).is_some_and(|noted| noted != hash)
        };
        self.key.login == key.login && !key.rules.iter().any(has_changed)
    }
}

/// Sixteen bits of a hash. That tells two logins apart, and is too little to find a password.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fingerprint(pub u16);

impl Fingerprint {
    /// The hash is FNV-1a, which each build of netsplit computes alike.
    pub fn of_text(text: &str) -> Self {
        let mut hash: u32 = 0x811c_9dc5;
        for byte in text.bytes() {
            hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        }
        let [a, b, c, d] = hash.to_be_bytes();
        Self(u16::from_be_bytes([a ^ c, b ^ d]))
    }
}
