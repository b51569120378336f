//! A time in which several nodes had what only one may have.

use netsplit_base::clock::BootInstant;

/// A time in which the same two or more nodes were writable, or held an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TwoPrimaries {
    pub nodes: Vec<String>,
    /// When the last of them became writable.
    pub begin: BootInstant,
    /// When one of them became read-only, or netsplit no longer saw it; `None` if neither happened.
    pub end: Option<BootInstant>,
    /// `end`, the beginning of a gap before it, or the last event of the run.
    pub seen_until: BootInstant,
}
