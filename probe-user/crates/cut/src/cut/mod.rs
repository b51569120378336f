//! Applies, reads and reverts cuts.

mod apply;
mod exception;
mod hidden;
mod names;
mod own_address;
mod protect;
mod ready;
mod rehearsal;
mod revert;
mod sockets;
mod ssh;
mod ssh_client;
mod ssh_session;
mod start;
mod status;
mod tunnel;
mod unenforced;

pub use apply::{apply_in_sandbox, check_way_in, plan_enforcement};
pub use exception::{addresses_of_nodes, refusal_with_exception};
pub use names::with_names_checked;
pub use ready::{Ready, apply};
pub use rehearsal::{check_way_to_host, rehearse};
pub use revert::{Guard, revert, revert_all, revert_on, revert_targets};
pub use ssh::Connections;
pub use ssh::own_connections;
pub use status::traffic;
pub use status::{other_hosts, parts_of, remember, status};
pub(crate) use unenforced::try_watch_enforcement;
pub use unenforced::watch_enforcement;
