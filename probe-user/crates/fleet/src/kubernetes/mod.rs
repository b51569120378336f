//! Pods as hosts, through the user's own `kubectl`.
//!
//! `container` finds or makes an ephemeral container, `programs` says what has to be brought there, and `start` starts an agent in it. `agents`
//! makes one agent of the two that a pod has.

mod addresses;
mod agents;
mod container;
mod delete;
mod kubectl;
mod log;
mod lookup;
mod objects;
mod options;
mod programs;
mod start;
mod view;

pub(crate) use addresses::Announcer;
pub use addresses::{SeenAddresses, addresses_today, check_server, locate};
pub(crate) use agents::PodAgents;
pub(crate) use container::Duty;
pub use container::{lacks_ebpf, lacks_watcher};
pub use kubectl::Kubectl;
pub use log::PodLogs;
pub(crate) use log::inspect_logs;
pub use lookup::{addresses_of_pod, look_up};
pub use objects::{ContainerPort, ContainerSpec, ContainerStatus, Metadata, PodObject, PodSpec, PodStatus};
pub use options::PodOptions;
pub(crate) use start::{is_same_pod, start};
pub use view::ApiWatch;
