//! Connection strings in libpq's format.

use crate::clients::Does;
use netsplit_text::libpq::check_client;
pub use netsplit_text::libpq::{
    AuthMethod, CertificateMode, ChannelBinding, Host, Mistake, Parameters, SessionKind, Settings, Ssl,
    SslMode, Tcp, TlsVersion, is_name,
};

/// Checks a client's connection string, as far as that is possible without the files of its host.
pub fn check(text: &str, does: Does) -> Result<(), Mistake> {
    check_client(text, does == Does::Write)
}
