//! What starts a cluster's servers: systemd, a container engine, or the kubelet.

mod containers;
mod kubelet;
mod manager;
mod systemd;

pub use containers::manager_of;
pub use kubelet::Kubelet;
pub use manager::ServiceManager;
pub use systemd::{Systemd, reboot_soon};
