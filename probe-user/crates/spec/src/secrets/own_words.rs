//! The sentences of netsplit that the judge looks for in events. A password that equals one of their words must not change them.

/// Why netsplit does not see a node from the start of its container until a new agent runs there.
pub const CONTAINER_STARTS: &str = "its container had started, and netsplit's agent not yet";

/// The words of `LeaderUnseen` if nothing answers. Older records have them as a `Trouble`.
pub const UNSEEN_LEADER: &str =
    "neither the configuration store nor any Patroni answers netsplit, so it is unknown who leads";

/// The first words of `LogUnread`. Older records have them as a `Trouble`.
pub const UNREAD_LOG: &str = "Patroni's log cannot be read: ";
