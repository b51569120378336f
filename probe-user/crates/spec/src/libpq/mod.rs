//! Connection strings in libpq's format. `settings` has their syntax, and `table` decides what each parameter means to netsplit.
//!
//! **Invariant: no message repeats a value.** After a missing quote, any value may be a password.

mod parameters;
mod settings;
mod table;
#[cfg(test)]
mod tests;

use crate::clients::Does;
pub(crate) use parameters::check_client;
pub use parameters::{
    AuthMethod, CertificateMode, ChannelBinding, Host, Mistake, Parameters, SessionKind, Ssl, SslMode, Tcp,
    TlsVersion,
};
pub use settings::{Settings, is_name};

/// Checks a client's connection string, as far as that is possible without the files of its host.
pub fn check(text: &str, does: Does) -> Result<(), Mistake> {
    check_client(text, does == Does::Write)
}
