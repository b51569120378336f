//! Why a server that runs does not let netsplit in.

use std::{error::Error, io};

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
        match error.downcast_ref() {
            Some(rustls::Error::AlertReceived(_)) => Some(Self::OwnCertificate),
            Some(rustls::Error::InvalidCertificate(_)) => Some(Self::ServersCertificate),
            // The `source` of an `io::Error` skips the error that it wraps.
            _ => match error.downcast_ref().and_then(io::Error::get_ref) {
                Some(inner) => Self::of(inner),
                None => Self::of(error.source()?),
            },
        }
    }
}
