//! The names of the causes that a suite groups its runs by. A result stores them, so they never change.

pub const ASYNCHRONOUS_REPLICATION: &str = "asynchronous-replication";
pub const DEMOTED_WITHOUT_STORE: &str = "demoted-without-store";
pub(crate) const FAILOVER: &str = "failover";
pub const LAG: &str = "lag";
pub const LEADER_FORGOT: &str = "leader-forgot";
pub const LEADER_KEPT_KEY: &str = "leader-kept-key";
pub const LEADER_KEY: &str = "leader-key";
pub const LOCAL_COMMIT: &str = "local-commit";
pub const NO_WATCHDOG: &str = "no-watchdog";
pub const OLD_LEADER_WROTE: &str = "old-leader-wrote";
pub const OLDER_TIMELINE: &str = "older-timeline";
pub const REWIND_FAILED: &str = "rewind-failed";
pub const SYNCHRONOUS_STANDBY: &str = "synchronous-standby";
