//! Connection strings in libpq's format. `settings` has their syntax, and `table` decides what each parameter means to netsplit.
//!
//! **Invariant: no message repeats a value.** After a missing quote, any value may be a password.

mod parameters;
mod settings;
mod table;
#[cfg(test)]
mod tests;

pub use parameters::{
    AuthMethod, CertificateMode, ChannelBinding, Host, Mistake, Parameters, SessionKind, Ssl, SslMode, Tcp,
    TlsVersion, check_client,
};
pub use settings::{Settings, is_name};
