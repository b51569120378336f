//! The embedded cluster: three Patroni nodes, etcd, `HAProxy` and an observer in network namespaces.
//!
//! [`Lab::up`] makes everything and returns when the cluster is healthy; [`Lab::down`] leaves no trace.
//! Each machine of the cluster is a [`LabMachine`]: a network namespace with one interface on a common bridge.
//! Nothing appears in the caller's own network namespace.
//!
//! [`hosts`] are the other kind of cluster: complete servers that are reached by SSH. [`setup`] installs what both kinds need.

mod create;
mod daemon;
mod error;
mod etcd;
mod haproxy;
mod heal;
mod health;
pub mod hosts;
mod layout;
mod lifecycle;
mod network;
mod options;
mod patroni;
mod remove;
mod servers;
mod services;
mod settings;
mod watchdog;

pub use error::LabError;
pub use haproxy::ProxyServer;
pub use health::{HostStatus, LabStatus, LabView, MemberView};
pub use layout::{LabMachine, LabName, Layout};
pub use lifecycle::{Lab, Occupied, Pids, choose, list};
pub use netsplit_setup as setup;
pub use options::{EtcdMembers, LabProgress, Options, StartupStage};
pub use services::LabServices;
pub use settings::{Setting, Settings};

/// Returns the programs that a lab needs and this machine lacks.
pub fn missing_servers() -> Vec<String> {
    match servers::Servers::locate(Options::PATRONI) {
        Err(LabError::Missing { what, .. }) => what,
        _ => Vec::new(),
    }
}
