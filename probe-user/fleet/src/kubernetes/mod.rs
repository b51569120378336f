//! Pods as hosts, through the user's own `kubectl`.

mod kubectl;
mod objects;

pub use kubectl::Kubectl;
pub use objects::{ContainerPort, ContainerSpec, ContainerStatus, Metadata, PodObject, PodSpec, PodStatus};
