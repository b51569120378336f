//! Why a client waits longer than the cluster needs: the route by which it reaches PostgreSQL.

mod hang;
mod kept_session;
mod silent_host;

pub(crate) use kept_session::proxy_keeps_sessions;
pub(crate) use silent_host::no_connect_timeout;
