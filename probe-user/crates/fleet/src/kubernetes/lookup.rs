//! Answers the questions of a policy that only the API server can answer.

use std::net::IpAddr;

use serde_json::Value;

use super::{
    Kubectl,
    objects::{entries, probed_ports, served_endpoints},
};
use netsplit_protocol::agent::Refused;
use netsplit_spec::{
    cluster::{Pod, Target},
    policy::{Found, Lookup},
};

/// Returns `None` if the question is one for the target's own agent.
pub fn look_up(on: &Target, lookup: &Lookup) -> Option<Result<Vec<Found>, Refused>> {
    let pod = on.pod()?;
    match lookup {
        Lookup::Services(namespace) => {
            let kubectl = Kubectl { namespace: namespace.clone().or(pod.namespace.clone()) };
            Some(kubectl.list("services,endpointslices", "").map(|objects| services(&objects)))
        }
        Lookup::Kubelet => {
            Some(Kubectl::of(pod).get(&["pod", &pod.name]).map(|it| it.iter().map(kubelet).collect()))
        }
        _ => None,
    }
}

/// Returns the addresses that Kubernetes has given to a pod. It does not know those that the pod has added itself.
pub fn addresses_of_pod(pod: &Pod) -> Result<Vec<Found>, Refused> {
    let object: Option<Value> = Kubectl::of(pod).get(&["pod", &pod.name])?;
    let given = |pod: &Value| Found::at(addresses(entries(&pod["status"]["podIPs"]).map(|it| &it["ip"])));
    Ok(object.iter().map(given).collect())
}

fn addresses<'v>(texts: impl Iterator<Item = &'v Value>) -> Vec<IpAddr> {
    texts.filter_map(|text| text.as_str()?.parse().ok()).collect()
}

fn services(objects: &[Value]) -> Vec<Found> {
    let service = |service: &Value| {
        let name = &service["metadata"]["name"];
        let slices = objects.iter().filter(|it| {
            it["kind"] == "EndpointSlice" && it["metadata"]["labels"]["kubernetes.io/service-name"] == *name
        });
        let mut found = Found::at(addresses(entries(&service["spec"]["clusterIPs"])));
        name.as_str().unwrap_or_default().clone_into(&mut found.name);
        // The slices of both IP families have the same pods, and an inventory knows each pod by its first address.
        let is_first = |slice: &&Value| slice["addressType"] == service["spec"]["ipFamilies"][0];
        found.leads_to =
            addresses(served_endpoints(slices.filter(is_first)).into_iter().map(|it| &it["addresses"][0]));
        found
    };
    objects.iter().filter(|it| it["kind"] == "Service").map(service).collect()
}

fn kubelet(pod: &Value) -> Found {
    let hosts = entries(&pod["status"]["hostIPs"]).map(|it| &it["ip"]).chain([&pod["status"]["hostIP"]]);
    let mut found = Found::at(addresses(hosts));
    let containers = entries(&pod["spec"]["containers"]).chain(entries(&pod["spec"]["initContainers"]));
    found.ports = containers.flat_map(probed_ports).collect();
    found
}
