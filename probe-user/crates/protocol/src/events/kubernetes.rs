//! What Kubernetes says of the cluster's pods and Services.

use std::{collections::BTreeSet, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Event;
use super::{LaneState, Payload, State};
use netsplit_spec::cluster::PodAddresses;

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
    /// Whether a readiness or liveness probe of the kubelet asks the port of Patroni's REST API.
    #[serde(default)]
    pub probed: bool,
    /// The probe whose failure has caused the last restart: `liveness` or `startup`. Missing if netsplit has seen none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restarted_by: Option<String>,
}

impl PodState {
    /// Returns a pod of which only the address is known.
    pub fn at(address: Option<IpAddr>) -> Self {
        Self { address, ..Self::default() }
    }

    /// Returns `ready`, `not ready` or `being deleted`.
    pub fn condition(&self) -> &'static str {
        match (self.terminating, self.ready) {
            (true, _) => "being deleted",
            (false, true) => "ready",
            (false, false) => "not ready",
        }
    }
}

impl Payload for Option<PodState> {
    const LANE: Option<&'static str> = Some("pod");

    fn shown(&self) -> Option<LaneState> {
        let state = match self {
            None => State::Gone,
            Some(pod) if pod.terminating || !pod.ready => State::Bad,
            Some(pod) if pod.primary == Some(true) => State::Lead,
            Some(_) => State::Well,
        };
        Some(LaneState::new(state, self.in_words()))
    }

    fn in_words(&self) -> String {
        let Some(pod) = self else { return "no pod".to_owned() };
        let label = (pod.primary == Some(true)).then(|| "primary's label".to_owned());
        let address = pod.address.map(|address| address.to_string());
        let restarts = (pod.restarts > 0).then(|| format!("restarts: {}", pod.restarts));
        let parts = [Some(pod.condition().to_owned()), label, address, restarts];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// The nodes to which a Service leads.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ServiceState {
    /// The Service's name.
    pub service: String,
    /// Whether it is the Service for writes: `service` in `[kubernetes]`.
    pub writes: bool,
    /// The nodes that get its new connections: its ready endpoints, or else those that are being deleted and still serve. An endpoint that
    /// is no node has the name of its pod, or its address.
    pub nodes: BTreeSet<String>,
}

impl ServiceState {
    /// Returns the nodes in words, or `no pod`.
    pub fn leads_to(&self) -> String {
        if self.nodes.is_empty() {
            return "no pod".to_owned();
        }
        self.nodes.iter().map(String::as_str).collect::<Vec<_>>().join(" and ")
    }
}

impl Payload for ServiceState {
    fn in_words(&self) -> String {
        format!("{} leads to {}", self.service, self.leads_to())
    }
}

/// The API server does not say the state of a pod or of a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct KubernetesUnseen {
    /// The Service's name. `null` if the event is about the pod of `node`.
    pub service: Option<String>,
    /// Whether that is the Service for writes.
    pub writes: bool,
    /// The reason, in the words of `kubectl`.
    pub why: String,
}

impl Payload for KubernetesUnseen {
    fn in_words(&self) -> String {
        format!("{} is unknown: {}", self.service.as_deref().unwrap_or("the pod"), self.why)
    }
}

impl Event {
    /// Notes what the event says of a pod's address. Returns whether it is about a pod.
    pub fn note_pod_address(&self, addresses: &mut PodAddresses) -> bool {
        let Some((machine, pod)) = self.node.as_ref().zip(self.after::<Option<PodState>>()) else {
            return false;
        };
        let (address, is_terminating) =
            pod.as_ref().map_or((None, false), |pod| (pod.address, pod.terminating));
        addresses.set(machine, address, is_terminating);
        true
    }
}
