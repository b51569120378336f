//! Pods as hosts, through the user's own `kubectl`.

mod addresses;
mod kubectl;
mod log;
mod objects;

pub(crate) use addresses::Announcer;
pub use addresses::{SeenAddresses, addresses_today, check_server, locate};
pub use kubectl::Kubectl;
pub use log::PodLogs;
pub(crate) use log::inspect_logs;
pub use objects::{ContainerPort, ContainerSpec, ContainerStatus, Metadata, PodObject, PodSpec, PodStatus};
