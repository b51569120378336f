//! What the reports of PostgreSQL have under any manager, `HAProxy` included. The frame reaches it through [`system`](crate::system).

pub(crate) mod changes;
pub(crate) mod lanes;
pub(crate) mod numbers;
pub(crate) mod screen;
mod wal;
