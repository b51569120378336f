//! Pods as hosts, through the user's own `kubectl`.

mod kubectl;
mod objects;
mod view;

pub use kubectl::Kubectl;
pub use objects::{ContainerPort, ContainerSpec, ContainerStatus, Metadata, PodObject, PodSpec, PodStatus};
pub use view::ApiWatch;
