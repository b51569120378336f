//! Enforces cuts with netfilter, by running `nft`. It is used where eBPF cannot be, and to check the
//! eBPF backends.
//!
//! In each network namespace, the table `inet netsplit` holds everything: rules, counters, leases, and the journal of
//! cuts. The table `netdev netsplit` is needed only to drop outgoing packets, because `inet` has no egress hook. Older
//! kernels and versions of nft get other hooks (`layout`). There is no state file.
//! The chains that cuts share hold no state, and are written again with each change. A change is one
//! transaction.
//!
//! **Invariant.** Packets meet either the old rules or the new ones: a transaction of `nf_tables` takes effect as a
//! whole.
//!
//! **Invariant.** Every cut ends: its rules apply only while its lease is an element of a set, and the kernel removes
//! the element at its deadline.

mod batch;
mod clause;
mod doubts;
mod enforcer;
mod error;
mod firewall;
mod gate;
mod hook;
mod integrity;
mod layout;
mod listing;
mod lock;
mod log_group;
mod netlink;
mod place;
mod process;
mod record;
mod reload;
mod removal;
mod sandbox;
mod script;
mod shared;
mod status;
mod surroundings;
mod table;
mod traffic;
pub(super) mod untracked;

pub(super) use doubts::doubts;
pub(crate) use doubts::forwards_packets;
pub use enforcer::Nft;
pub use error::NftError;
pub(super) use firewall::{drops_input, has_nat, read_nat};
pub(crate) use listing::journals;
pub use sandbox::{PeerCut, SandboxTable};
