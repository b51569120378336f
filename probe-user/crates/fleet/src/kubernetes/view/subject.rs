//! Turns the objects of one watch into events. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

use crate::kubernetes::{
    Kubectl, PodObject,
    objects::{entries, probed_ports, served_endpoints},
};
use netsplit_protocol::events::{Event, KubernetesUnseen, PodState, ServiceState, Source, Trouble};
use netsplit_spec::cluster::{Inventory, Kubernetes, Node};

/// What one kubectl watches: the pods of a namespace, or the endpoints of a Service.
pub(super) struct Subject {
    pub(super) kubectl: Kubectl,
    pub(super) resource: &'static str,
    /// The option that selects the objects.
    pub(super) selector: String,
    settings: Kubernetes,
    /// The machines in the namespace, by the names of their pods.
    nodes: BTreeMap<String, Node>,
    /// The objects, by their names.
    objects: BTreeMap<String, Value>,
    sent: Sent,
    is_lost: bool,
}

/// A key that netsplit adds to its copy of a pod.
const RESTARTED_BY: &str = "netsplitRestartedBy";

/// What the last events said.
enum Sent {
    /// The state of each node's pod.
    Pods(BTreeMap<String, Option<PodState>>),
    Service {
        name: String,
        writes: bool,
        last: Option<ServiceState>,
    },
}

impl Subject {
    /// Returns all that is watched of a cluster. The Services are in the namespace of the first pod.
    pub(super) fn all(cluster: &Inventory) -> Vec<Self> {
        let (pods, settings) = (cluster.pods(), cluster.kubernetes.clone().unwrap_or_default());
        let subject = |namespace: &Option<String>, resource, selector: &str, sent| {
            let there = pods.iter().filter(|(_, pod)| pod.namespace == *namespace);
            Self {
                kubectl: Kubectl { namespace: namespace.clone() },
                resource,
                selector: format!("--selector={selector}"),
                settings: settings.clone(),
                nodes: there.map(|(node, pod)| (pod.name.clone(), (*node).clone())).collect(),
                objects: BTreeMap::new(),
                sent,
                is_lost: false,
            }
        };
        let namespaces: BTreeSet<_> = pods.iter().map(|(_, pod)| &pod.namespace).collect();
        let of_pods = namespaces.into_iter().map(|it| subject(it, "pods", "", Sent::Pods(BTreeMap::new())));
        let services = [(&settings.service, true), (&settings.replica_service, false)];
        let of_services = services.into_iter().filter_map(|(name, writes)| {
            let (name, (_, first)) = name.clone().zip(pods.first())?;
            let selector = format!("kubernetes.io/service-name={name}");
            Some(subject(
                &first.namespace,
                "endpointslices",
                &selector,
                Sent::Service { name, writes, last: None },
            ))
        });
        of_pods.chain(of_services).collect()
    }

    /// Returns the name of the Service, if it is one.
    pub(super) fn service(&self) -> Option<&str> {
        if let Sent::Service { name, .. } = &self.sent { Some(name) } else { None }
    }

    /// Takes a list of all objects, and returns the changes. After [`Self::lose`], it returns every state.
    pub(super) fn replace(&mut self, objects: Vec<Value>) -> Vec<Event> {
        self.objects = objects.into_iter().map(|object| (name_of(&object), object)).collect();
        self.is_lost = false;
        self.changes()
    }

    /// Adds the probe that has caused the last restart to a pod. `killings` lists the kubelet's events about a pod; it is called after a restart.
    pub(super) fn explain_restart(&self, object: &mut Value, killings: impl FnOnce(&str) -> Vec<Value>) {
        let name = name_of(object);
        let Some(before) = self.objects.get(&name).filter(|_| self.nodes.contains_key(&name)) else { return };
        let status = |object| {
            let pod = PodObject::deserialize(object).ok()?;
            pod.status_of(&pod.database(self.settings.container.as_deref())?.name).cloned()
        };
        let Some((was, is)) = status(before).zip(status(&*object)) else { return };
        object[RESTARTED_BY] = if was.restart_count < is.restart_count {
            let events = killings(object["metadata"]["uid"].as_str().unwrap_or_default());
            // Times of the same form are in the order of their texts.
            let began = is.last_state["terminated"]["startedAt"].as_str();
            let recent =
                events.iter().filter(|event| began.is_some() && event["lastTimestamp"].as_str() >= began);
            let mut words = recent.filter_map(|event| event["message"].as_str());
            let start = format!("Container {} failed ", is.name);
            words.find_map(|words| Some(words.strip_prefix(&start)?.split_once(" probe")?.0)).into()
        } else {
            before[RESTARTED_BY].clone()
        };
    }

    /// Takes the change of one object, and returns what that changes.
    pub(super) fn change(&mut self, object: Value, is_deleted: bool) -> Vec<Event> {
        let name = name_of(&object);
        if is_deleted {
            self.objects.remove(&name);
        } else {
            self.objects.insert(name, object);
        }
        self.changes()
    }

    /// Returns the events that say that the subject is unknown from now on, unless it is so already.
    pub(super) fn lose(&mut self, why: &str) -> Vec<Event> {
        if std::mem::replace(&mut self.is_lost, true) {
            return Vec::new();
        }
        let unseen = |node, service, writes| {
            Event::now(
                node,
                Source::Kubernetes,
                None,
                KubernetesUnseen { service, writes, why: why.to_owned() },
            )
        };
        let (what, mut events) = match &mut self.sent {
            Sent::Pods(last) => {
                last.clear();
                let each = self.nodes.values().map(|node| unseen(Some(node.name.as_str()), None, false));
                ("the pods and their labels".to_owned(), each.collect())
            }
            Sent::Service { name, writes, last } => {
                *last = None;
                (format!("where the Service {name} leads"), vec![unseen(None, Some(name.clone()), *writes)])
            }
        };
        events.push(Event::now(
            None,
            Source::Kubernetes,
            None,
            Trouble(format!("netsplit does not see {what}: {why}")),
        ));
        events
    }

    fn changes(&mut self) -> Vec<Event> {
        let mut events = Vec::new();
        match &mut self.sent {
            Sent::Pods(last) => {
                let state =
                    |pod: &String, node: &Node| pod_state(self.objects.get(pod)?, node, &self.settings);
                let mut now: Vec<_> =
                    self.nodes.iter().map(|(pod, node)| (&node.name, state(pod, node))).collect();
                // If one list shows that the label has moved, two pods must not seem to have had it.
                now.sort_by_key(|(_, pod)| pod.as_ref().and_then(|pod| pod.primary));
                for (node, pod) in now {
                    let before = last.insert(node.clone(), pod.clone());
                    if before.as_ref() != Some(&pod) {
                        events.push(Event::now(Some(node), Source::Kubernetes, before, pod));
                    }
                }
            }
            Sent::Service { name, writes, last } => {
                let nodes = served(&self.objects, &self.nodes);
                let now = ServiceState { service: name.clone(), writes: *writes, nodes };
                let before = last.replace(now.clone());
                if before.as_ref() != Some(&now) {
                    events.push(Event::now(None, Source::Kubernetes, before, now));
                }
            }
        }
        events
    }
}

fn name_of(object: &Value) -> String {
    object["metadata"]["name"].as_str().unwrap_or_default().to_owned()
}

fn pod_state(object: &Value, node: &Node, settings: &Kubernetes) -> Option<PodState> {
    let pod = PodObject::deserialize(object).ok()?;
    let has = |label: &str| {
        label
            .split_once('=')
            .is_some_and(|(key, value)| pod.metadata.labels.get(key).is_some_and(|it| it == value))
    };
    let database = pod.database(settings.container.as_deref()).and_then(|it| pod.status_of(&it.name));
    let mut state = PodState::at(pod.status.pod_ip);
    (state.ready, state.terminating) = (pod.is_ready(), pod.is_terminating());
    state.primary = settings.primary_label.as_deref().map(has);
    state.restarts = database.map_or(0, |status| status.restart_count);
    state.probed = entries(&object["spec"]["containers"]).any(|container| probes(container, node.rest_port));
    state.restarted_by = object[RESTARTED_BY].as_str().map(str::to_owned);
    state.uid = pod.metadata.uid;
    Some(state)
}

/// The probes of Percona's operator. They ask Patroni at `localhost:8008`, by curl.
const OF_PERCONA: [&str; 2] = ["postgres-liveness-check.sh", "postgres-readiness-check.sh"];

/// Returns whether the kubelet asks this port whether a container is ready or alive.
fn probes(container: &Value, port: u16) -> bool {
    let names_it = |word: &str| {
        let is_address = word
            .split(':')
            .skip(1)
            .any(|rest| rest.split(|it: char| !it.is_ascii_digit()).next() == Some(&port.to_string()));
        is_address || port == 8008 && OF_PERCONA.iter().any(|script| word.contains(script))
    };
    let runs = |probe: &Value| entries(&probe["exec"]["command"]).filter_map(Value::as_str).any(names_it);
    probed_ports(container).any(|probed| probed == port)
        || runs(&container["readinessProbe"])
        || runs(&container["livenessProbe"])
}

/// Returns the names of the endpoints that get new connections.
fn served(slices: &BTreeMap<String, Value>, nodes: &BTreeMap<String, Node>) -> BTreeSet<String> {
    let name = |endpoint: &Value| {
        let (pod, address) = (endpoint["targetRef"]["name"].as_str(), endpoint["addresses"][0].as_str()?);
        let node = match pod {
            Some(pod) => nodes.get(pod),
            None => nodes.values().find(|node| address.parse() == Ok(node.address)),
        };
        Some(node.map_or(pod.unwrap_or(address), |node| &node.name).to_owned())
    };
    served_endpoints(slices.values()).into_iter().filter_map(name).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use netsplit_spec::cluster::Timings;

    fn subjects() -> Vec<Subject> {
        let node = |n: u8| {
            Node::new(&format!("n{n}"), format!("pod:shop/db-{n}").parse().unwrap(), [10, 0, 0, n].into())
        };
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node(0), node(1)]);
        let (primary_label, service) = (Some("role=primary".to_owned()), Some("db".to_owned()));
        cluster.kubernetes = Some(Kubernetes { primary_label, service, ..Kubernetes::default() });
        Subject::all(&cluster)
    }

    fn words(events: &[Event]) -> Vec<String> {
        let words = |event: &Event| {
            let [_, after] = event.observation.in_words();
            format!("{} {after}", event.node.as_deref().unwrap_or("-"))
        };
        events.iter().map(words).collect()
    }

    #[test]
    fn a_pod_is_reported_when_it_changes_and_after_a_gap() {
        let pod = |name, role| json!({"metadata": {"name": name, "labels": {"role": role}}});
        let mut pods = subjects().remove(0);
        let listed = || vec![pod("db-0", "primary"), pod("other", "primary")];
        let all = ["n1 no pod", "n0 not ready, primary's label"];
        assert_eq!(words(&pods.replace(listed())), all);
        assert_eq!(pods.replace(listed()), []);
        assert_eq!(words(&pods.change(pod("db-1", "replica"), false)), ["n1 not ready"]);
        assert_eq!(words(&pods.change(pod("db-1", "replica"), true)), ["n1 no pod"]);
        assert_eq!(
            words(&pods.lose("down"))[..2],
            ["n0 the pod is unknown: down", "n1 the pod is unknown: down"]
        );
        assert_eq!(pods.lose("still down"), []);
        assert_eq!(words(&pods.replace(listed())), all);
    }

    #[test]
    fn a_service_leads_where_kube_proxy_sends_connections() {
        let of = |pod, is| json!({"addresses": ["10.9.9.9"], "targetRef": {"name": pod}, "conditions": is});
        let leaving = || of("db-0", json!({"ready": false, "serving": true, "terminating": true}));
        for (endpoints, expected) in [
            (Value::Null, "no pod"),
            (json!([of("db-0", json!({"ready": false}))]), "no pod"),
            (json!([leaving()]), "n0"),
            (
                json!([leaving(), of("db-1", json!({})), of("pooler", json!({"ready": true}))]),
                "n1 and pooler",
            ),
            (json!([{"addresses": ["10.0.0.1"]}, {"addresses": ["10.0.0.7"]}]), "10.0.0.7 and n1"),
        ] {
            let events = subjects().remove(1).replace(vec![json!({"endpoints": endpoints})]);
            assert_eq!(words(&events), [format!("- db leads to {expected}")]);
        }
    }

    #[test]
    fn a_probe_names_its_port_by_number_or_by_name() {
        let ports = json!([{"name": "api", "containerPort": 8008}, {"containerPort": 8008}]);
        for (probe, expected) in [
            (json!({"httpGet": {"port": 8008}}), true),
            (json!({"tcpSocket": {"port": "api"}}), true),
            (json!({"httpGet": {"port": 8000}}), false),
            (json!({"exec": {"command": ["true"]}}), false),
            (json!({"exec": {"command": ["sh", "-c", "curl -k https://localhost:8008/readiness"]}}), true),
            (json!({"exec": {"command": ["curl", "localhost:80081"]}}), false),
            (
                json!({"exec": {"command": ["bash", "-c", "/opt/crunchy/bin/postgres-readiness-check.sh"]}}),
                true,
            ),
        ] {
            assert_eq!(probes(&json!({"ports": ports, "readinessProbe": probe}), 8008), expected, "{probe}");
        }
    }
}
