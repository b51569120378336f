//! What follows from waiting for a standby, and from not waiting.

mod lost_writes;
mod standby_wait;

pub(crate) use lost_writes::{COMMIT, local_commit, lost};
pub(crate) use standby_wait::wait_for_a_standby;

const SENDER: &str = "postgresql.parameters.wal_sender_timeout";
