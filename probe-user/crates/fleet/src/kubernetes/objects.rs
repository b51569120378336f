//! The parts of a pod that netsplit reads, as the API server writes them.

use std::{collections::BTreeMap, net::IpAddr};

use serde::Deserialize;
use serde_json::Value;

/// The annotation that names the container which `kubectl exec` takes.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct PodObject {
    pub metadata: Metadata,
    pub spec: PodSpec,
    pub status: PodStatus,
}

/// What every object has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Metadata {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
    /// The objects that have made this one, each with `kind`, `name` and `uid`.
    pub owner_references: Vec<Value>,
    /// Set while the object is being deleted.
    pub deletion_timestamp: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodSpec {
    pub containers: Vec<ContainerSpec>,
    pub ephemeral_containers: Vec<ContainerSpec>,
    pub host_network: bool,
    #[serde(rename = "hostPID")]
    pub host_pid: bool,
    pub share_process_namespace: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerSpec {
    pub name: String,
    pub image: String,
    pub ports: Vec<ContainerPort>,
    pub security_context: Value,
    pub env: Vec<Value>,
    pub env_from: Vec<Value>,
    /// Only of an ephemeral container: the container whose processes it sees.
    pub target_container_name: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerPort {
    pub name: String,
    pub container_port: u16,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodStatus {
    pub phase: String,
    #[serde(rename = "podIP")]
    pub pod_ip: Option<IpAddr>,
    pub conditions: Vec<Value>,
    pub container_statuses: Vec<ContainerStatus>,
    pub ephemeral_container_statuses: Vec<ContainerStatus>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerStatus {
    pub name: String,
    /// The runtime and its id, such as `containerd://0f3a…`. A container that is restarted gets another one.
    #[serde(rename = "containerID")]
    pub container_id: String,
    pub restart_count: u32,
    /// One of the keys `waiting`, `running` and `terminated`, with the details.
    pub state: Value,
    /// The same for the container before this one.
    pub last_state: Value,
}

impl ContainerStatus {
    pub fn is_running(&self) -> bool {
        self.state.get("running").is_some()
    }
}

impl PodObject {
    /// Returns the container in which the database runs: the named one if the pod has it, or else the one with PostgreSQL's port, or else the
    /// one that `kubectl exec` takes.
    pub fn database(&self, named: Option<&str>) -> Option<&ContainerSpec> {
        let all = &self.spec.containers;
        let called = |name: &str| all.iter().find(|one| one.name == name);
        let is_postgres = |port: &ContainerPort| {
            port.container_port == 5432 || ["postgres", "postgresql"].contains(&port.name.as_str())
        };
        named
            .and_then(called)
            .or_else(|| all.iter().find(|one| one.ports.iter().any(is_postgres)))
            .or_else(|| called(self.metadata.annotations.get(DEFAULT_CONTAINER)?))
            .or(all.first())
    }

    /// Returns the status of a container, ephemeral or not.
    pub fn status_of(&self, container: &str) -> Option<&ContainerStatus> {
        let PodStatus { container_statuses, ephemeral_container_statuses, .. } = &self.status;
        container_statuses.iter().chain(ephemeral_container_statuses).find(|one| one.name == container)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.status.conditions.iter().any(|one| one["type"] == "Ready" && one["status"] == "True")
    }

    pub fn is_terminating(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }
}

pub(super) fn entries(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns the ports to which the kubelet connects for a container's probes.
pub(super) fn probed_ports(container: &Value) -> impl Iterator<Item = u16> {
    let probes =
        ["startupProbe", "readinessProbe", "livenessProbe"].into_iter().map(|probe| &container[probe]);
    let asked = probes.flat_map(|probe| ["httpGet", "tcpSocket", "grpc"].map(|how| &probe[how]["port"]));
    asked.filter_map(|port| {
        let named = entries(&container["ports"]).find(|known| port.is_string() && known["name"] == *port);
        named.map_or(port, |known| &known["containerPort"]).as_u64()?.try_into().ok()
    })
}

/// Returns the endpoints to which kube-proxy sends new connections: the ready ones, or else those that are being deleted and still serve.
pub(super) fn served_endpoints<'v>(slices: impl Iterator<Item = &'v Value>) -> Vec<&'v Value> {
    // `ready` and `serving` are true if they are missing.
    let (ready, mut others): (Vec<_>, Vec<_>) = slices
        .flat_map(|slice| entries(&slice["endpoints"]))
        .partition(|it| it["conditions"]["ready"] != false);
    others.retain(|it| it["conditions"]["serving"] != false && it["conditions"]["terminating"] == true);
    if ready.is_empty() { others } else { ready }
}
