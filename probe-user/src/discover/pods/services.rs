//! Finds the label of the primary's pod, and the Services that lead to the primary and to the standbys.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use serde::Deserialize;
use serde_json::Value;

use super::objects::{address_of, has_label};
use netsplit_fleet::kubernetes::{Metadata, PodObject};

/// The label by which an `EndpointSlice` names its Service.
pub(super) const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// The words for the primary in a label.
const PRIMARY: [&str; 3] = ["primary", "master", "leader"];

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Service {
    pub(super) metadata: Metadata,
    spec: ServiceSpec,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct ServiceSpec {
    /// It is empty if another program writes the endpoints, as Patroni does with `use_endpoints`.
    selector: BTreeMap<String, String>,
    /// An address, or `None` in words for a headless Service.
    #[serde(rename = "clusterIP")]
    cluster_ip: String,
    ports: Vec<ServicePort>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ServicePort {
    port: u16,
    /// The number or the name of the pod's port.
    target_port: Value,
}

/// An `EndpointSlice`. The API server writes `null` for an empty list.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Slice {
    metadata: Metadata,
    endpoints: Option<Vec<Value>>,
    ports: Option<Vec<Value>>,
}

impl Slice {
    fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        let addresses =
            self.endpoints.iter().flatten().filter_map(|endpoint| endpoint["addresses"].as_array());
        addresses.flatten().filter_map(|address| address.as_str()?.parse().ok())
    }

    /// Returns each address with each port.
    pub(super) fn servers(&self) -> impl Iterator<Item = SocketAddr> {
        let ports = self.ports.iter().flatten().filter_map(|port| u16::try_from(port["port"].as_u64()?).ok());
        ports.flat_map(|port| self.addresses().map(move |address| SocketAddr::new(address, port)))
    }
}

impl Service {
    pub(super) fn address(&self) -> Option<IpAddr> {
        self.spec.cluster_ip.parse().ok()
    }

    pub(super) fn selects(&self, pod: &PodObject) -> bool {
        !self.spec.selector.is_empty() && self.selects_but_for(pod, "")
    }

    /// Returns whether a pod has all labels of the selector, except the one with this key.
    fn selects_but_for(&self, pod: &PodObject, ignored: &str) -> bool {
        let has =
            |(key, value): (&String, &String)| key == ignored || pod.metadata.labels.get(key) == Some(value);
        self.metadata.namespace == pod.metadata.namespace && self.spec.selector.iter().all(has)
    }

    /// Returns whether the Service belongs to one pod, whichever role it has.
    fn is_for(&self, pod: &PodObject) -> bool {
        self.spec
            .selector
            .iter()
            .any(|(key, value)| *value == pod.metadata.name || key.ends_with("/pod-index"))
    }

    /// Returns whether the Service leads to the endpoints with this name, which another program writes.
    fn uses_endpoints(&self, name: &str) -> bool {
        self.spec.selector.is_empty() && self.metadata.name == name
    }

    fn has_in_selector(&self, label: &str) -> bool {
        self.spec.selector.iter().any(|(key, value)| label.split_once('=') == Some((key, value)))
    }
}

/// A way to PostgreSQL through a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Route {
    pub(super) service: String,
    pub(super) connect: String,
}

/// The pods of a cluster, and the Services of their namespace.
pub(super) struct Routes<'s> {
    /// Each node's pod, and the port of its PostgreSQL.
    pub(super) nodes: Vec<(&'s PodObject, u16)>,
    /// `None` unless exactly one node is the primary.
    pub(super) primary: Option<&'s PodObject>,
    pub(super) services: &'s [Service],
    pub(super) slices: &'s [Slice],
}

impl Routes<'_> {
    fn standbys(&self) -> impl Iterator<Item = &PodObject> {
        self.nodes.iter().map(|(pod, _)| *pod).filter(|pod| Some(*pod) != self.primary)
    }

    /// Returns whether the primary has a label, and no standby has it.
    pub(super) fn marks_primary(&self, label: &str) -> bool {
        self.primary.is_some_and(|pod| has_label(pod, label))
            && !self.standbys().any(|pod| has_label(pod, label))
    }

    /// Returns a label of only the primary that says so. Of several, it is one by which a Service selects.
    pub(super) fn primary_label(&self) -> Option<String> {
        let says_so = |(key, value): &(&String, &String)| {
            PRIMARY.iter().any(|word| value == word || (*value == "true" && key.contains(word)))
        };
        let labels =
            self.primary?.metadata.labels.iter().filter(says_so).map(|(key, value)| format!("{key}={value}"));
        let is_unused = |label: &String| !self.services.iter().any(|service| service.has_in_selector(label));
        labels.filter(|label| self.marks_primary(label)).min_by_key(is_unused)
    }

    /// Returns the routes to the primary, the best one first. `of_patroni` is the name of the endpoints that Patroni may write.
    pub(super) fn to_primary(&self, label: Option<&str>, of_patroni: Option<&str>) -> Vec<Route> {
        let certain = self.routes(|service| {
            label.is_some_and(|label| self.selects_by_label(service, label))
                || of_patroni.is_some_and(|endpoints| service.uses_endpoints(endpoints))
        });
        if !certain.is_empty() {
            return certain;
        }
        self.routes(|service| self.leads_only_to_primary(service))
    }

    /// Returns whether a Service selects by a label, and would select one of the nodes if that node had the label.
    fn selects_by_label(&self, service: &Service, label: &str) -> bool {
        let Some((key, _)) = label.split_once('=') else { return false };
        service.has_in_selector(label) && self.nodes.iter().any(|(pod, _)| service.selects_but_for(pod, key))
    }

    fn leads_only_to_primary(&self, service: &Service) -> bool {
        self.primary.is_some_and(|pod| self.leads_to(service, pod))
            && !self.standbys().any(|pod| self.leads_to(service, pod))
    }

    /// Returns the routes to the standbys, the best one first.
    pub(super) fn to_standbys(&self) -> Vec<Route> {
        self.routes(|service| {
            self.primary.is_some_and(|pod| !self.leads_to(service, pod))
                && self.standbys().any(|pod| self.leads_to(service, pod))
        })
    }

    fn leads_to(&self, service: &Service, pod: &PodObject) -> bool {
        if !service.spec.selector.is_empty() {
            return service.selects(pod) && !service.is_for(pod);
        }
        let own = self
            .slices
            .iter()
            .filter(|slice| slice.metadata.labels.get(SERVICE_NAME) == Some(&service.metadata.name));
        own.flat_map(Slice::addresses).any(|address| Some(address) == address_of(pod))
    }

    /// Returns the routes through the Services that fit and have a port for PostgreSQL. Those with an address come first, because they
    /// need no name server.
    fn routes(&self, fits: impl Fn(&Service) -> bool) -> Vec<Route> {
        let mut services: Vec<_> = self.services.iter().filter(|service| fits(service)).collect();
        services.sort_by_key(|service| (service.address().is_none(), &service.metadata.name));
        services.into_iter().filter_map(|service| self.route(service)).collect()
    }

    fn route(&self, service: &Service) -> Option<Route> {
        let Metadata { name, namespace, .. } = &service.metadata;
        let leads_there = |port: &ServicePort, pod: &PodObject, postgres: u16| match &port.target_port {
            Value::String(name) => {
                let mut ports = pod.spec.containers.iter().flat_map(|container| &container.ports);
                ports.any(|port| port.name == *name && port.container_port == postgres)
            }
            number => number.as_u64().unwrap_or(port.port.into()) == u64::from(postgres),
        };
        let (port, postgres) = self.nodes.iter().find_map(|&(pod, postgres)| {
            let port = service.spec.ports.iter().find(|port| leads_there(port, pod, postgres))?;
            Some((port.port, postgres))
        })?;
        // The name of a headless Service has the addresses of its pods, so nothing translates the port.
        let connect = match service.address() {
            Some(address) => format!("host={address} port={port}"),
            None => format!("host={name}.{namespace}.svc port={postgres}"),
        };
        Some(Route { service: name.clone(), connect })
    }
}
