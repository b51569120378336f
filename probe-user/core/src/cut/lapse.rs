//! The reasons why a cut does not hold on an interface, each with its words and its fix.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why a cut is not in force on an interface, or was not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
#[doc(hidden)]
pub enum Lapse {
    /// A program of the cut is gone, or the interface was created again.
    Detached,
    /// Another program has changed netsplit's table of nft.
    Changed,
    /// The process that holds delayed packets does not work, or has missed some.
    Unheld,
    /// The interface has another name, and nft knows it by the old one.
    Renamed,
    /// The interface came up after the cut began.
    Open,
    /// Another program sees the packets first.
    Behind,
    /// The cut was missing there for a time.
    Interrupted,
    /// netsplit could not read the interface's state.
    Unread,
}

impl Lapse {
    /// The word of each in the `mode` of a hook. A detached hook keeps its own mode.
    const WORDS: [(Self, &str); 7] = [
        (Self::Changed, "changed"),
        (Self::Unheld, "unheld"),
        (Self::Renamed, "renamed"),
        (Self::Open, "open"),
        (Self::Behind, "behind"),
        (Self::Interrupted, "interrupted"),
        (Self::Unread, "unread"),
    ];

    pub fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(lapse, _)| *lapse == self).map_or("detached", |(_, word)| word)
    }

    pub(super) fn of_mode(mode: &str) -> Self {
        Self::WORDS.iter().find(|(_, word)| *word == mode).map_or(Self::Detached, |(lapse, _)| *lapse)
    }

    /// Returns whether a part of the cut is broken. Otherwise, packets may only have had a way around it.
    pub const fn breaks_cut(self) -> bool {
        matches!(self, Self::Detached | Self::Changed | Self::Unheld | Self::Renamed)
    }

    pub(crate) fn in_words(self, interface: &str) -> String {
        match self {
            Self::Detached => {
                format!("the program on {interface} was detached, or the interface was created again")
            }
            Self::Changed => format!("another program has changed netsplit's rules of nft for {interface}"),
            Self::Unheld => {
                format!(
                    "the process that delays the packets of {interface} was killed or stopped, or lost its device"
                )
            }
            Self::Renamed => format!("{interface} has a new name, which the rules of nft do not follow"),
            Self::Open => format!("the interface {interface} is open, so packets may pass there"),
            Self::Behind => {
                format!(
                    "another program of TC runs before netsplit's on {interface}, so packets may pass there"
                )
            }
            Self::Interrupted => {
                format!("the cut was missing on {interface} for a time, so packets may have passed there")
            }
            Self::Unread => format!("netsplit could not read whether the cut held on {interface}"),
        }
    }

    pub(crate) const fn fix(self) -> &'static str {
        match self {
            Self::Open => "apply the cut when the interface is up, or name the others in `interfaces`",
            Self::Behind | Self::Changed | Self::Renamed => "revert the node's cuts, and apply the cut again",
            Self::Detached | Self::Unheld | Self::Interrupted | Self::Unread => "apply the cut again",
        }
    }
}
