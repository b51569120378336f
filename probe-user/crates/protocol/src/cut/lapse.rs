//! The reasons why a cut does not hold on an interface, each with its words and its fix.

use probe_ebpf::abi::MAX_CONNECTIONS;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why a cut is not in force on an interface, or was not.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lapse {
    /// A program of the cut is gone, or the interface was created again.
    Detached,
    /// Another program has changed netsplit's table of nft.
    Changed,
    /// The process that holds delayed packets does not work, or has missed some.
    Unheld,
    /// The interface has another name, and nft knows it by the old one.
    Renamed,
    /// The node has a new network namespace, as after the restart of a container.
    Replaced,
    /// The cgroup of a rule was created again, as after the restart of a service.
    Restarted,
    /// The table of connections had no room for one, so packets pass.
    Full,
    /// A peer of a rule has a new address, or a user a new id.
    Outdated,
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
    const WORDS: [(Self, &str); 11] = [
        (Self::Changed, "changed"),
        (Self::Unheld, "unheld"),
        (Self::Renamed, "renamed"),
        (Self::Replaced, "replaced"),
        (Self::Restarted, "restarted"),
        (Self::Full, "full"),
        (Self::Outdated, "outdated"),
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
        matches!(
            self,
            Self::Detached
                | Self::Changed
                | Self::Unheld
                | Self::Renamed
                | Self::Replaced
                | Self::Restarted
                | Self::Full
        )
    }

    /// Returns whether it is the same on all interfaces of a node.
    pub(super) const fn is_of_node(self) -> bool {
        matches!(self, Self::Replaced | Self::Restarted | Self::Full | Self::Outdated)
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
            Self::Replaced => "the node has a new network namespace, which the cut is not in".to_owned(),
            Self::Restarted => {
                "the cgroup of a rule was created again, as by a restart, and the rule knows only the old one"
                    .to_owned()
            }
            Self::Full => format!(
                "the node had more than {MAX_CONNECTIONS} connections to track, so forgotten ones pass"
            ),
            Self::Outdated => {
                "a peer has a new address, or a user a new id, and the rule knows only the old one".to_owned()
            }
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
            Self::Restarted => {
                "apply the cut after the restart, or name the program's `user`, or a cgroup above its own"
            }
            Self::Full => "name fewer `ports` or `peers`",
            Self::Outdated => "apply the cut again, or write a prefix that has all addresses of the peer",
            Self::Open => "apply the cut when the interface is up, or name the others in `interfaces`",
            Self::Behind | Self::Changed | Self::Renamed => "revert the node's cuts, and apply the cut again",
            Self::Detached | Self::Unheld | Self::Replaced | Self::Interrupted | Self::Unread => {
                "apply the cut again"
            }
        }
    }
}
