//! Backends: they enforce plans in the kernel.
//!
//! The code that applies, reverts and reads cuts uses only the traits in `enforcer`. There are two backends: `datapath`
//! loads eBPF programs into a namespace, attaches them, and switches their tables; `nft` manages a netfilter table.
//! `fallback` selects the backend. `choice` selects the hook, and is pure.

mod cable;
mod capabilities;
mod cgroups;
mod choice;
pub mod datapath;
mod doubts;
mod enforcer;
mod error;
mod fallback;
pub(crate) mod history;
mod interface;
pub mod kernels;
mod links;
mod lock;
mod nat;
mod nft;
mod real_time;
mod routes;
mod traffic;
pub(crate) mod warnings;
mod whose;

pub(crate) use cable::with_routers_spared;
pub use capabilities::Capabilities;
pub use choice::Attachment;
pub(crate) use choice::{holds_on, one_mode_each};
pub use doubts::{has_had_nat, warn_of_doubts};
pub use enforcer::{
    BackendOptions, Cleared, CounterSum, CounterValues, CutNamespace, ENFORCERS, Enforcer, Held, Meter,
    NamespaceLock, PreparedNode, Stamp, enforcer, why_nft,
};
pub use error::CutError;
pub(crate) use error::{check_ebpf_privilege, check_privilege, would_cut_protected};
pub(crate) use fallback::with_enforcer;
pub(crate) use interface::link;
pub use interface::{Interface, InterfaceError, XdpMode, XdpState, bring_up, interfaces};
pub(crate) use lock::PATIENCE;
pub use lock::{Busy, lock_holder};
pub(crate) use netsplit_host::{POD_PRIVILEGE_FIX, privilege_fix};
pub use nft::{Nft, NftError, PeerCut, SandboxTable};
pub(crate) use nft::{forwards_packets, journals as nft_journals};
pub use real_time::{RealTimePriority, run_on_time};
pub use whose::{HostId, RevertScope};
