//! Keeps passwords out of all that netsplit stores or prints.
//!
//! A password can also be an ordinary word, such as `postgres`. Masking each such word would damage names, and the words by which a run is
//! judged. So `text` decides by the look of a secret where it is masked, and `data` decides which fields have free text.

mod command;
mod data;
mod digests;
mod encoded;
mod find;
mod own_words;
#[cfg(test)]
mod tests;
mod text;

use std::{
    collections::BTreeSet,
    fmt,
    sync::{Arc, Mutex},
};

use netsplit_base::threads::lock;

use crate::document::MASK;
pub use command::{outline, outline_of_arguments};
pub use digests::SecretDigests;
use find::names_a_secret;
pub use own_words::{CONTAINER_STARTS, UNREAD_LOG, UNSEEN_LEADER};

/// The secrets of each inventory and each system that this process has read from a file, and of the scenarios that it has run.
pub static KNOWN: KnownSecrets = KnownSecrets::new();

/// Passwords, and the texts that masking must not damage.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secrets {
    /// Each secret, in each form in which a program may repeat it.
    forms: BTreeSet<String>,
    /// The parts of Base64 by which a secret shows in a longer text.
    encoded: BTreeSet<String>,
    /// Names of nodes, users and the like. A secret that equals one stands in many texts by chance.
    names: BTreeSet<String>,
    /// The texts that a scenario looks for in logs and in the output of commands.
    wanted: BTreeSet<String>,
}

impl Secrets {
    /// Adds a secret. Each line of it counts by itself, because a message quotes only one line.
    pub fn add(&mut self, secret: &str) {
        for line in secret.lines().map(str::trim).filter(|line| !line.is_empty() && *line != MASK) {
            self.forms.extend(text::forms(line));
            self.encoded.extend(encoded::cores(line));
        }
    }

    /// Adds the name of a node, a user or the like.
    pub fn add_name(&mut self, name: &str) {
        self.names.insert(name.to_owned());
    }

    pub fn extend(&mut self, other: &Self) {
        self.forms.extend(other.forms.iter().cloned());
        self.encoded.extend(other.encoded.iter().cloned());
        self.names.extend(other.names.iter().cloned());
        self.wanted.extend(other.wanted.iter().cloned());
    }

    pub fn is_empty(&self) -> bool {
        self.forms.is_empty()
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// Secrets that a process learns while it runs, for all its threads.
#[derive(Debug, Default)]
pub struct KnownSecrets(Mutex<Option<Arc<Secrets>>>);

impl KnownSecrets {
    pub const fn new() -> Self {
        Self(Mutex::new(None))
    }

    pub fn learn(&self, add: impl FnOnce(&mut Secrets)) {
        add(Arc::make_mut(lock(&self.0).get_or_insert_default()));
    }

    pub fn now(&self) -> Arc<Secrets> {
        Arc::clone(lock(&self.0).get_or_insert_default())
    }
}
