//! What a fault can do to a cluster and its clients.

/// The kinds of harm, the worst first. All verbs have this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// The stored writes are not those that clients were told, or the reader of a slot misses some.
    WrongData,
    NoRecovery,
    SplitBrain,
    Outage,
    PartialOutage,
    /// Clients could write, but a crash would have lost their writes.
    Unreplicated,
    /// Reads had no answer, or an old one.
    StaleReads,
}
