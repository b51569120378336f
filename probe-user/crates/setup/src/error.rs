//! Errors of set-up.

use std::{io, path::Path};

#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    /// `todo` says what is missing, and which commands install it.
    #[error("set-up needs root\n{todo}")]
    NotRoot { todo: String },
    #[error("set-up installs packages only by apt, and this system is not Debian or Ubuntu\n{todo}")]
    NoApt { todo: String },
    #[error("the hosts are a Debian 12 that runs this machine's Patroni, so they need Debian 12 here, too")]
    NotBookworm,
    #[error("{what}")]
    Io { what: String, source: io::Error },
    /// A program failed. `said` is its output, unless that went to the terminal.
    #[error("{program} ended with {code}{}", after_a_colon(.said))]
    Ended { program: String, code: u8, said: String },
    #[error("interrupted")]
    Interrupted,
}

impl SetupError {
    /// Returns a function that adds `what` to an I/O error, for `map_err`.
    pub(crate) fn io(what: String) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io { what, source }
    }

    pub(crate) fn cannot_make(path: &Path) -> impl FnOnce(io::Error) -> Self {
        Self::io(format!("cannot make {}", path.display()))
    }
}

fn after_a_colon(said: &str) -> String {
    if said.trim().is_empty() { String::new() } else { format!(":\n{}", said.trim_end()) }
}
