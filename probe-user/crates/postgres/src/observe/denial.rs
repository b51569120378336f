//! Why a server that runs does not let netsplit in.

use std::error::Error;

use netsplit_node::observe::tls_error;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Denial {
    /// The server has sent an alert of TLS, as it does for a certificate that it does not trust.
    OwnCertificate,
    ServersCertificate,
    NoLogin,
    NoPermission,
}

impl Denial {
    /// Looks for an error of TLS among the causes.
    pub(crate) fn of(error: &(dyn Error + 'static)) -> Option<Self> {
        match tls_error(error)? {
            rustls::Error::AlertReceived(_) => Some(Self::OwnCertificate),
            rustls::Error::InvalidCertificate(_) => Some(Self::ServersCertificate),
            _ => None,
        }
    }
}
