//! What a closed path costs although clients can write. These causes name the path, and have no other advice.

mod left_behind;
mod switchover;

pub(crate) use left_behind::cannot_follow;
pub(crate) use switchover::switchover_refused;
