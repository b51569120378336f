//! Clusters in network namespaces: Patroni nodes with etcd and `HAProxy`, or the nodes of any `[system]`. Each has an observer.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! [`Lab::up`] makes everything and returns when the cluster is healthy; [`Lab::down`] leaves no trace.
//! Each machine of the cluster is a network namespace with one interface on a common bridge.
//! Nothing appears in the caller's own network namespace.
//!
//! [`hosts`] are the other kind of cluster: complete servers that are reached by SSH. `netsplit-setup` installs what both kinds need.

mod create;
mod distance;
mod error;
mod files;
mod heal;
pub mod hosts;
mod layout;
mod lifecycle;
mod network;
mod options;
mod patroni;
mod postgres;
mod processes;
mod remove;
mod services;
mod sites;
mod status;
mod system;

pub use error::LabError;
pub use layout::{LabName, Layout, Machine};
pub use lifecycle::{Lab, Occupied, choose, list};
pub use options::{EtcdMembers, LabProgress, Options, StartupStage};
pub(crate) use patroni::LabView;
pub use patroni::{Pids, ProxyServer, Setting, Settings};
pub use services::LabServices;
pub use status::{HostStatus, LabStatus};
pub use system::SystemOptions;

/// Returns the programs that a lab needs and this machine lacks.
pub fn missing_servers() -> Vec<String> {
    match patroni::servers::Servers::locate(Options::PATRONI, None) {
        Err(LabError::Missing { what, .. }) => what,
        _ => Vec::new(),
    }
}
