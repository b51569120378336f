//! Decides whether a client logs in by the method that a server asks for.

use tokio_postgres::{Config, config::ChannelBinding};

use super::error::UnusableMethod;
use netsplit_spec::libpq::AuthMethod;

/// The codes of the requests for authentication.
const NOTHING: u32 = 0;
const PASSWORD: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;

const SCRAM: &[u8] = b"SCRAM-SHA-256";
const SCRAM_WITH_BINDING: &[u8] = b"SCRAM-SHA-256-PLUS";

/// A server's request for authentication.
#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) method: Result<AuthMethod, UnusableMethod>,
    offers_binding: bool,
}

impl Request {
    /// Returns `None` for another message.
    pub(super) fn read(message: &[u8]) -> Option<Self> {
        let [b'R', _, _, _, _, body @ ..] = message else { return None };
        let (code, mechanisms) = body.split_first_chunk()?;
        let offers = |wanted: &[u8]| mechanisms.split(|byte| *byte == 0).any(|name| name == wanted);
        let method = match u32::from_be_bytes(*code) {
            NOTHING => Ok(AuthMethod::None),
            PASSWORD => Ok(AuthMethod::Password),
            MD5 => Ok(AuthMethod::Md5),
            SASL if offers(SCRAM) || offers(SCRAM_WITH_BINDING) => Ok(AuthMethod::Scram),
            SASL => Err(UnusableMethod::OAuth),
            _ => Err(UnusableMethod::Gssapi),
        };
        Some(Self { method, offers_binding: method == Ok(AuthMethod::Scram) && offers(SCRAM_WITH_BINDING) })
    }

    /// Makes libpq's checks in its order. A missing password comes last, so that a login without one meets all others.
    pub(super) fn check(
        self,
        login: &Config,
        forbidden: &[AuthMethod],
        has_tls: bool,
    ) -> Result<(), UnusableMethod> {
        let method = self.method?;
        if forbidden.contains(&method) {
            return Err(UnusableMethod::Forbidden(method));
        }
        if self.offers_binding && !has_tls {
            return Err(UnusableMethod::BindingWithoutTls);
        }
        if login.get_channel_binding() == ChannelBinding::Require && !self.offers_binding {
            return Err(UnusableMethod::NoChannelBinding);
        }
        if method != AuthMethod::None && login.get_password().is_none_or(<[u8]>::is_empty) {
            return Err(UnusableMethod::NoPassword);
        }
        Ok(())
    }
}
