//! The observers and clients of PostgreSQL under any manager, and of the proxies in front of it.

mod cancelled_waits;
pub(crate) mod clients;
pub(crate) mod haproxy;
pub(crate) mod inside;
pub(crate) mod members;
pub(crate) mod open_session;
pub(crate) mod own_errors;
mod paced;
pub(crate) mod peers;
pub(crate) mod pgbouncer;
pub(crate) mod port;
pub(crate) mod refused_logins;
pub(crate) mod session;
pub(crate) mod stopping;
pub(crate) mod timelines;
