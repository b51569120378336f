//! The observers and clients of PostgreSQL under any manager, and of the proxies in front of it.

mod cancelled_waits;
pub(super) mod clients;
pub(super) mod haproxy;
pub(super) mod inside;
pub(super) mod members;
pub(super) mod open_session;
mod own_errors;
pub(super) mod peers;
pub(super) mod pgbouncer;
pub(super) mod port;
pub(super) mod session;
