//! The agent's part of `netsplit paths`: reads a machine, and makes new connections from there.
//!
//! **Invariant: it changes nothing in the cluster, and only a login of `--login` gets a password.** `docs/reference/details/paths.md` lists all that it reads and sends.

mod attempt;
mod checks;
mod credentials;
mod handshake;
mod login;
mod machine;
mod names;
mod notes;
mod passwords;
mod patroni;
mod pooler;
mod server;
pub(crate) mod store;
#[cfg(test)]
mod tests;

#[cfg(test)]
#[cfg(feature = "psql-tests")]
pub(crate) use attempt::try_as;
pub use attempt::try_paths;
pub use machine::read_machine;
