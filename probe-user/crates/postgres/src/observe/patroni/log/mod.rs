//! Follows Patroni's log on each node.
//!
//! Four times a second the observer reads what was appended; entries from before the watch are ignored. It also follows
//! a log that is rotated or truncated, or does not exist yet. Patroni's default format
//! (`2026-01-26 14:02:35,835 WARNING: text`) and its JSON are parsed; other lines are reported as they are. An entry is reported when the next
//! one begins or a read returns nothing more, so an event's time is within 0.5 s of the log's.
//!
//! No reader drops a line. What it cannot read, or reads late, it reports.

mod entries;
mod file;
mod follow;
mod journal;
mod programs;
mod rate_limit;
mod servers;
mod source;

pub use entries::Entries as LogEntries;
pub(crate) use follow::{NodeLog, follow, read_to_the_end};
pub(crate) use journal::journal_has;
pub(crate) use programs::{OUTPUT, container_of};
pub use servers::ServerLogs;
