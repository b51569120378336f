//! Extra conditions, so that a rule hits only some of the packets that its ports, peers and flows match.
//!
//! Each condition has its own file: how it is written, read and shown, and its values for the kernel. `probe_ebpf::narrow` has
//! the same files, with the check that the kernel makes for each packet.

mod cable;
mod connection;
mod flap;
mod forwarded;
mod length;
mod nth;
mod pace;
mod position;
mod probability;
mod process;
mod seed;
mod shorter;
mod tcp_flags;

use std::fmt;

pub use cable::Cable;
pub use connection::{Idle, OnlyOpen, Share};
pub use flap::Flap;
pub use forwarded::Forwarded;
pub use length::LongerThan;
pub use nth::Nth;
pub use pace::AboveRate;
pub use position::{FromByte, FromPacket};
pub use probability::Probability;
use probe_ebpf::narrow::Sieve;
pub use process::{Process, ProcessBy};
use schemars::JsonSchema;
pub use seed::Seed;
use serde::{Deserialize, Serialize};
pub use shorter::ShorterThan;
pub use tcp_flags::TcpFlags;

use crate::document::{Reported, Table, Value};

/// A condition that narrows a rule.
trait Narrow: Sized {
    const KEY: &'static str;

    /// Whether the condition applies to TCP only.
    const TCP_ONLY: bool = false;

    fn read(value: &Value<'_>) -> Result<Self, Reported>;

    /// Returns `false` for a value that means the same as a missing key.
    fn is_set(&self) -> bool {
        true
    }

    /// Returns the JSON schema of the key's value.
    fn schema() -> serde_json::Value;

    /// Describes the condition for people; continues "in tcp 5432 from everyone, ".
    fn phrase(&self) -> String;

    fn fill(&self, sieve: &mut Sieve);
}

macro_rules! narrowing {
    ($($(#[$doc:meta])* $field:ident: $kind:ident),+ $(,)?) => {
        /// The conditions that limit a rule to some packets. A packet must meet all of them. There are none by default.
        #[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
        #[serde(default)]
        pub struct Narrowing {
            $($(#[$doc])* #[serde(skip_serializing_if = "Option::is_none")] pub $field: Option<$kind>,)+
        }

        impl Narrowing {
            /// The keys of all conditions.
            pub const KEYS: &'static [&'static str] = &[$($kind::KEY),+];

            /// Returns the JSON schema of each key's value.
            pub fn schemas() -> Vec<(&'static str, serde_json::Value)> {
                vec![$(($kind::KEY, $kind::schema())),+]
            }

            /// Reads the keys that are there.
            pub fn read(table: &Table<'_>) -> Result<Self, Reported> {
                // Read all keys before returning the first error, so that every problem is reported.
                $(let $field = table.optional($kind::KEY).map(|value| $kind::read(&value)).transpose();)+
                Ok(Self { $($field: $field?.filter(Narrow::is_set),)+ })
            }

            pub fn given(&self) -> Vec<&'static str> {
                [$(self.$field.as_ref().map(|_| $kind::KEY)),+].into_iter().flatten().collect()
            }

            /// Returns the first given key that applies to TCP only.
            pub fn tcp_only(&self) -> Option<&'static str> {
                [$(self.$field.as_ref().filter(|_| $kind::TCP_ONLY).map(|_| $kind::KEY)),+]
                    .into_iter()
                    .flatten()
                    .next()
            }

            /// Returns the values for the kernel, without the time when the rule came into force.
            pub fn sieve(&self) -> Sieve {
                let mut sieve = Sieve::OPEN;
                $(if let Some(kind) = &self.$field {
                    kind.fill(&mut sieve);
                })+
                sieve
            }

            /// Returns each extra condition in words.
            pub fn phrases(&self) -> Vec<String> {
                [$(self.$field.as_ref().map(Narrow::phrase)),+].into_iter().flatten().collect()
            }
        }

        /// The phrases, each after a comma; nothing for a rule that is not narrowed.
        impl fmt::Display for Narrowing {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.phrases().iter().try_for_each(|phrase| write!(f, ", {phrase}"))
            }
        }
    };
}

narrowing! {
    /// The programs whose packets match.
    process: Process,
    /// Whether only the connections match that were open when the cut began.
    only_open: OnlyOpen,
    /// How long a connection must have been idle before it matches.
    idle: Idle,
    /// The share of the connections that match.
    share: Share,
    /// The number of bytes that an IP packet must exceed to match.
    longer_than: LongerThan,
    /// The number of bytes that an IP packet must stay below to match.
    shorter_than: ShorterThan,
    /// The control bits that must be set, or not set, in a TCP segment.
    tcp_flags: TcpFlags,
    /// The periods in which the rule is on and off, measured by the kernel's clock.
    flap: Flap,
    /// The number of the first packet in a flow that matches. All later packets match, too.
    from_packet: FromPacket,
    /// The number of a byte in a flow. The packet with this byte matches, and all later packets match, too.
    from_byte: FromByte,
    /// The rate limit. Only packets that exceed it match.
    above_rate: AboveRate,
    /// The one packet of every so many that the rule hits.
    nth: Nth,
    /// The share of the packets that the rule hits, chosen at random.
    probability: Probability,
    /// The seed of the rule's random choices.
    seed: Seed,
    /// Whether the packets that the node only passes on match, too. They do if this is missing.
    forwarded: Forwarded,
    /// Marks the part of a pulled cable that matches ARP and IPv6 neighbour discovery, and nothing else.
    pull_cable: Cable,
}

impl Narrowing {
    /// Returns no conditions, except those that `set` sets.
    pub fn with(set: impl FnOnce(&mut Self)) -> Self {
        let mut narrowing = Self::default();
        set(&mut narrowing);
        narrowing
    }

    /// Returns whether the rule hits every packet that it matches.
    pub fn is_open(&self) -> bool {
        // A seed alone narrows nothing.
        Self { seed: None, ..self.of_own_packets() } == Self::default()
    }

    /// Returns the conditions that matter for a packet that the node itself sends or receives.
    #[must_use]
    pub fn of_own_packets(&self) -> Self {
        Self { forwarded: None, pull_cable: None, ..self.clone() }
    }

    /// Returns whether the rule matches only the packets that the node itself sends or receives.
    pub fn spares_forwarded(&self) -> bool {
        self.forwarded == Some(Forwarded::SPARED)
    }

    /// Returns whether the rule stops ARP and IPv6 neighbour discovery.
    pub fn pulls_cable(&self) -> bool {
        self.pull_cable.is_some_and(|cable| cable != Cable::Plugged)
    }

    /// Returns whether the rule depends on a connection's earlier packets, in both directions.
    pub fn tracks_connections(&self) -> bool {
        self.only_open.is_some() || self.idle.is_some()
    }

    /// Sets a seed if random choices need one and none is given, so that a run can be repeated. `more` says whether the rule
    /// makes other random choices than which packets to hit.
    pub(crate) fn settle_seed(&mut self, more: bool, seed: impl FnOnce() -> u64) {
        if (more || self.probability.is_some()) && self.seed.is_none() {
            self.seed = Some(Seed(seed()));
        }
    }
}

#[cfg(test)]
mod tests;
