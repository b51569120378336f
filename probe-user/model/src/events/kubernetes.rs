//! What Kubernetes says of the cluster's pods and Services.

use std::{collections::BTreeSet, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Payload;

/// A node's pod, as the API server describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PodState {
    /// The pod's `uid`. A pod that replaces another one has the same name, and another `uid`.
    pub uid: String,
    /// Its address. `null` until it has one.
    pub address: Option<IpAddr>,
    /// Whether it is ready.
    pub ready: bool,
    /// Whether it has the primary's label. `null` if the inventory names no such label.
    pub primary: Option<bool>,
    /// Whether it is being deleted.
    pub terminating: bool,
    /// How often the kubelet has restarted the database's container.
    pub restarts: u32,
}

impl Payload for Option<PodState> {}

/// The nodes to which a Service leads.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ServiceState {
    /// The Service's name.
    pub service: String,
    /// The nodes that are its ready endpoints.
    pub nodes: BTreeSet<String>,
}

impl Payload for ServiceState {}
