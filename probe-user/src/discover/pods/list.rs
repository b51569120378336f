//! Asks the API server for the pods that the operator has named, and for what is around them.

use std::{collections::BTreeSet, net::SocketAddr};

use miette::miette;

use super::{
    Named, PodSearch,
    objects::{address_of, cluster_label, target_of, why_no_database},
    services::{SERVICE_NAME, Service, Slice},
};
use crate::{
    agents::refused,
    discover::{Notify, Query},
    words::listed,
};
use netsplit_fleet::kubernetes::{Kubectl, PodObject, PodOptions};
use netsplit_spec::cluster::{Inventory, Kubernetes, Node, Target};

/// The Services of the pods' namespace, and the API servers, as far as the user may read them.
#[derive(Default)]
pub(super) struct Around {
    pub(super) services: Vec<Service>,
    pub(super) slices: Vec<Slice>,
    /// Why the Services or their endpoints cannot be read.
    pub(super) refusal: Option<String>,
    pub(super) api: Vec<SocketAddr>,
}

impl Around {
    fn read(kubectl: &Kubectl) -> Self {
        let (services, slices) = (kubectl.list("services", ""), kubectl.list("endpointslices", ""));
        let refusal = services.as_ref().err().or(slices.as_ref().err()).map(|refused| refused.said.clone());
        // Most users may not read this namespace. Then the pods say where they reach the API server.
        let of_api = Kubectl { namespace: Some("default".to_owned()) };
        let api: Vec<Slice> =
            of_api.list("endpointslices", &format!("{SERVICE_NAME}=kubernetes")).unwrap_or_default();
        Self {
            services: services.unwrap_or_default(),
            slices: slices.unwrap_or_default(),
            refusal,
            api: api.iter().flat_map(Slice::servers).collect(),
        }
    }
}

impl PodSearch {
    /// Lists the named pods, and enters none. Returns `None` if the operator has named no pod.
    pub(in crate::discover) fn of(
        query: &Query,
        old: Option<&Inventory>,
        notify: Notify<'_>,
    ) -> miette::Result<Option<Self>> {
        let mut search = Self { wanted: query.patroni.clone(), ..Self::default() };
        for named in &query.targets {
            search.finds_siblings |= matches!(named, Named::Target(Target::Pod(_)));
            for pod in pods_of(named, query.patroni.is_some(), notify)? {
                if !search.named.iter().any(|known| target_of(known) == target_of(&pod)) {
                    search.named.push(pod);
                }
            }
        }
        let Some(first) = search.named.first() else {
            return match query.container {
                Some(_) => {
                    Err(miette!(help = "name pods, or leave it out", "`--container` is only for pods"))
                }
                None => Ok(None),
            };
        };
        let has = |name: &String| first.spec.containers.iter().any(|container| container.name == *name);
        if let Some(name) = query.container.as_ref().filter(|name| !has(name)) {
            let names = listed(first.spec.containers.iter().map(|container| &container.name), ", ");
            return Err(miette!(
                help = format!("it has {names}"),
                "{} has no container `{name}`",
                target_of(first)
            ));
        }
        let namespaces: BTreeSet<_> = search.named.iter().map(|pod| pod.metadata.namespace.clone()).collect();
        for namespace in namespaces {
            search.all.extend(
                Kubectl { namespace: Some(namespace) }.list::<PodObject>("pods", "").map_err(refused)?,
            );
        }
        let kubectl = Kubectl { namespace: Some(first.metadata.namespace.clone()) };
        search.around = Around::read(&kubectl);
        let is_named = |target: &Target| search.named.iter().any(|pod| target_of(pod) == *target);
        let old = old.filter(|old| old.nodes.iter().any(|node| is_named(&node.transport)));
        let old = old.and_then(|old| old.kubernetes.clone()).unwrap_or_default();
        search.table = Kubernetes {
            server: Some(kubectl.server()).filter(|server| !server.is_empty()),
            container: query.container.clone().or(old.container),
            image: PodOptions::get().image.clone().or(old.image),
            ..old
        };
        Ok(Some(search))
    }
}

/// Returns the pods that one word names. If `is_chosen`, the operator has said which of several clusters is meant.
fn pods_of(named: &Named, is_chosen: bool, notify: Notify<'_>) -> miette::Result<Vec<PodObject>> {
    let pods = all_pods_of(named)?;
    if matches!(named, Named::Pods { .. }) {
        databases_among(&pods, named, is_chosen, notify)
    } else {
        Ok(pods)
    }
}

/// Returns the nodes of a system that a file describes: each pod that these words name. It enters none.
pub(in crate::discover) fn nodes_in_pods(
    query: &Query,
    unknown: &mut Vec<String>,
    notify: Notify<'_>,
) -> miette::Result<(Vec<Node>, Option<Kubernetes>)> {
    let (mut nodes, mut table) = (Vec::new(), None);
    for named in &query.targets {
        for pod in all_pods_of(named)? {
            let (target, containers) = (target_of(&pod), &pod.spec.containers);
            if let Some(name) =
                query.container.as_ref().filter(|name| containers.iter().all(|it| it.name != **name))
            {
                notify(&format!("leaving out {target}: it has no container `{name}`"));
                continue;
            }
            let Some(address) = address_of(&pod) else {
                unknown.push(format!(
                    "the node in {target}, which has no address: run this again with `--force` when it is up"
                ));
                continue;
            };
            nodes.push(Node::new(&pod.metadata.name, target, address));
            table.get_or_insert_with(|| Kubernetes {
                server: Some(Kubectl { namespace: Some(pod.metadata.namespace.clone()) }.server())
                    .filter(|it| !it.is_empty()),
                container: query.container.clone(),
                image: PodOptions::get().image.clone(),
                ..Kubernetes::default()
            });
        }
    }
    Ok((nodes, table))
}

fn all_pods_of(named: &Named) -> miette::Result<Vec<PodObject>> {
    let (namespace, pods) = match named {
        Named::Target(Target::Pod(pod)) => {
            (&pod.namespace, Kubectl::of(pod).pod(&pod.name).map(|pod| pod.into_iter().collect()))
        }
        Named::Pods { namespace, selector } => {
            (namespace, Kubectl { namespace: namespace.clone() }.list("pods", selector))
        }
        Named::Target(_) | Named::Compose(_) => return Ok(Vec::new()),
    };
    let pods: Vec<PodObject> = pods.map_err(|refusal| {
        if refusal.said.contains("(BadRequest)") {
            miette!(
                help = "write the selector as `KEY=VALUE`, with commas between several labels",
                "{refusal}"
            )
        } else {
            refused(refusal)
        }
    })?;
    if pods.is_empty() {
        let help = match namespace {
            Some(namespace) => format!("`kubectl get pods --namespace {namespace} --show-labels` lists the pods and their labels"),
            None => "netsplit has looked in the namespace of your context: write `NAMESPACE/` after the colon for another one; \
                     `kubectl get pods --show-labels` lists the pods and their labels"
                .to_owned(),
        };
        return Err(miette!(help = help, "no pod fits {named}"));
    }
    Ok(pods)
}

/// Returns those pods of a selector that may have a database. Fails if there are none, or if their labels name several clusters.
pub(super) fn databases_among(
    pods: &[PodObject],
    named: &Named,
    is_chosen: bool,
    notify: Notify<'_>,
) -> miette::Result<Vec<PodObject>> {
    let mut databases = Vec::new();
    for pod in pods {
        match why_no_database(pod, pods) {
            Some(why) => notify(&format!("leaving out {}: {why}", target_of(pod))),
            None => databases.push(pod.clone()),
        }
    }
    if databases.is_empty() {
        let help = "select the pods of PostgreSQL, or name one as `pod:NAMESPACE/NAME`: netsplit enters that in any case; for another system, add `--system FILE`";
        return Err(miette!(help = help, "no pod of {named} has a database"));
    }
    let clusters: BTreeSet<_> = databases.iter().filter_map(cluster_label).collect();
    if clusters.len() > 1 && !is_chosen {
        let narrowed = clusters.iter().map(|(key, name)| format!("`{named},{key}={name}`"));
        return Err(miette!(
            help = format!("each cluster has an inventory of its own: write {}", listed(narrowed, " or ")),
            "{named} selects the pods of several clusters: {}",
            listed(clusters.iter().map(|(_, name)| name), ", ")
        ));
    }
    Ok(databases)
}
