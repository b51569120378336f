//! Holds packets back, for rules that delay.
//!
//! The kernel can delay packets only in qdiscs. The one for this (netem) is a module that many hosts lack, and it would
//! replace the interface's own qdisc. So `netsplit apply` leaves a process running, the holder. The TC program sends it
//! the packets of a rule over a TAP device, and the holder sends them back when they are due. Frames are not changed,
//! except for a VLAN tag that says where they came from (`probe_ebpf::abi::delay`).
//!
//! **Invariant: a lost holder is no black hole.** The holder reports every tenth of a second that it is running. One
//! second after the last report, the program lets packets pass at once, and counts them. The holder's device, and the filter on it,
//! disappear when the holder ends. The holder ends by itself when the lease ends, or when the rules or the pins are
//! gone. It outlives the SSH session in which it was started.

mod device;
mod holder;
mod links;
mod queue;
mod segments;
mod serve;
mod streams;

pub(super) use device::{end, sweep};
pub(super) use holder::{DelayOrder, Holder, clear, delay_orders, routes_of, take, works};
pub(super) use links::check_links;

pub use device::Device;
pub use serve::serve;

/// The prefix of the holders' devices. The holder's process id follows.
const DEVICE: &str = "nsplit-";

/// Returns whether an interface is a holder's device. Rules never apply to those.
pub(crate) fn is_device(name: &str) -> bool {
    name.strip_prefix(DEVICE).is_some_and(|rest| !rest.is_empty() && rest.bytes().all(|b| b.is_ascii_digit()))
}

/// The holder's answer when it is ready.
const READY: &str = "ready";

/// The devices of holders that must end, by index.
pub(super) type Ending = std::collections::BTreeSet<u32>;

/// The program on the holder's device.
pub(super) const RETURN: &str = "tc_held";

#[derive(Debug, thiserror::Error)]
pub enum HoldError {
    #[error(
        "the TAP device for delayed packets could not be created; it needs /dev/net/tun and CONFIG_TUN \
         (`modprobe tun`)"
    )]
    Device(#[source] std::io::Error),
    #[error("the holder's device could not be brought into the node's network namespace")]
    Namespace(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("the process that holds delayed packets could not be started")]
    Start(#[source] std::io::Error),
    #[error("delayed packets cannot be held: {0}")]
    Failed(String),
    #[error(
        "a namespace can hold {limit} delayed rules, counted for each interface and direction; name only \
         the `interfaces` that you need"
    )]
    TooMany { limit: u32 },
}

impl HoldError {
    fn namespace(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Self::Namespace(error.into())
    }
}
