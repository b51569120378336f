//! What a pod's object says before netsplit enters the pod. An ephemeral container cannot be removed, so no pod should get one in vain.

use std::net::IpAddr;

use netsplit_fleet::kubernetes::{ContainerPort, ContainerSpec, ContainerStatus, PodObject};
use netsplit_spec::cluster::{Pod, Target};

/// Programs that run beside a database. Poolers often have PostgreSQL's port.
const COMPANIONS: [&str; 11] = [
    "pgbouncer",
    "pooler",
    "pgpool",
    "pgcat",
    "odyssey",
    "haproxy",
    "pgbackrest",
    "barman",
    "pgadmin",
    "exporter",
    "etcd",
];

/// Returns a pod's target, always with its namespace.
pub(super) fn target_of(pod: &PodObject) -> Target {
    Target::Pod(Pod { namespace: Some(pod.metadata.namespace.clone()), name: pod.metadata.name.clone() })
}

/// Returns a pod's address. A pod that has ended may show one that another pod has by now.
pub(super) fn address_of(pod: &PodObject) -> Option<IpAddr> {
    pod.status.pod_ip.filter(|_| !["Succeeded", "Failed"].contains(&pod.status.phase.as_str()))
}

fn is_companion(container: &ContainerSpec) -> bool {
    let image = container.image.rsplit('/').next().and_then(|name| name.split([':', '@']).next());
    COMPANIONS.iter().any(|word| container.name.contains(word) || image == Some(word))
}

fn has_postgres_port(container: &ContainerSpec) -> bool {
    let is_postgres = |port: &ContainerPort| port.container_port == 5432 || port.name.contains("postgres");
    !is_companion(container) && container.ports.iter().any(is_postgres)
}

/// Returns the container in which the database most likely runs, unless the pod has the one that the operator has named.
pub(super) fn database_of<'p>(pod: &'p PodObject, named: Option<&str>) -> Option<&'p ContainerSpec> {
    let all = || pod.spec.containers.iter();
    let usual = pod.database(named);
    all()
        .find(|one| Some(one.name.as_str()) == named)
        .or_else(|| all().find(|one| has_postgres_port(one)))
        .or_else(|| {
            all().find(|one| ["postgres", "postgresql", "patroni", "database"].contains(&one.name.as_str()))
        })
        .or(usual.filter(|one| !is_companion(one)))
        .or_else(|| all().find(|one| !is_companion(one)))
        .or(usual)
}

/// Returns whether the databases of two pods have the same container.
pub(super) fn is_alike(one: &PodObject, other: &PodObject) -> bool {
    let container = |pod| database_of(pod, None).map(|container| (&container.name, &container.image));
    has_same_owner(one, other) || container(one) == container(other)
}

pub(super) fn has_same_owner(one: &PodObject, other: &PodObject) -> bool {
    let others = &other.metadata.owner_references;
    one.metadata.owner_references.iter().any(|owner| others.iter().any(|other| other["uid"] == owner["uid"]))
}

/// Returns why a pod has no database, if its object shows that. `others` are the pods beside it.
pub(super) fn why_no_database(pod: &PodObject, others: &[PodObject]) -> Option<String> {
    let containers = &pod.spec.containers;
    if pod.metadata.owner_references.iter().any(|owner| owner["kind"] == "Job") {
        return Some("it belongs to a Job".to_owned());
    }
    if let Some(first) = containers.first().filter(|_| containers.iter().all(is_companion)) {
        return Some(format!("it runs {}, and no database", first.name));
    }
    let has_port = |pod: &&PodObject| pod.spec.containers.iter().any(has_postgres_port);
    let databases: Vec<_> = others.iter().filter(has_port).collect();
    let differs = !has_port(&pod) && !databases.is_empty() && !databases.iter().any(|one| is_alike(one, pod));
    differs.then(|| "it has neither PostgreSQL's port nor the container of the other pods".to_owned())
}

/// Returns why netsplit cannot enter the database's container now.
pub(super) fn why_not_running(pod: &PodObject, container: &str) -> Option<String> {
    let status = pod.status_of(container);
    if pod.is_terminating() {
        return Some("the pod is being deleted".to_owned());
    }
    if status.is_some_and(ContainerStatus::is_running) {
        return None;
    }
    let reason = status.and_then(|status| {
        ["waiting", "terminated"].iter().find_map(|state| status.state[state]["reason"].as_str())
    });
    Some(format!("the container {container} does not run: {}", reason.unwrap_or(&pod.status.phase)))
}

/// Returns the label that names a pod's cluster, such as `cluster-name` or `cnpg.io/cluster`, and its value.
pub(super) fn cluster_label(pod: &PodObject) -> Option<(&String, &String)> {
    let names_cluster = |key: &str| matches!(key.rsplit('/').next(), Some("cluster" | "cluster-name"));
    pod.metadata.labels.iter().find(|(key, _)| names_cluster(key))
}

/// Returns whether a pod has a label, written as `KEY=VALUE`.
pub(super) fn has_label(pod: &PodObject, label: &str) -> bool {
    label
        .split_once('=')
        .is_some_and(|(key, value)| pod.metadata.labels.get(key).is_some_and(|own| own == value))
}
