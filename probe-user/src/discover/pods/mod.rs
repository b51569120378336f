//! Searches for the nodes of a cluster among pods.

mod list;
mod login;
mod named;
mod objects;
mod secrets;
mod services;
mod table;
#[cfg(test)]
mod tests;

use miette::miette;

use super::{Context, Notify, search::DiscoveredCluster};
use crate::{
    agents::{discover, refused},
    words::listed,
};
use list::Around;
pub(super) use list::nodes_in_pods;
pub(crate) use named::Named;
use netsplit_base::{errors::in_a_line, threads::at_once};
use netsplit_fleet::kubernetes::PodObject;
use netsplit_protocol::agent::{Discovered, PatroniChoice, RefusalReason, Refused};
use netsplit_spec::cluster::{Inventory, Kubernetes, Node, Timings};
use objects::{
    address_of, database_of, has_same_owner, is_alike, target_of, why_no_database, why_not_running,
};
pub(super) use table::keep_old_keys;

type Answer = Result<Discovered, Refused>;

/// The pods that the operator has named, and what they and their siblings have said.
#[derive(Default)]
pub(super) struct PodSearch {
    named: Vec<PodObject>,
    /// Whether the operator has named a single pod. A selector says by itself which pods are meant.
    finds_siblings: bool,
    /// The operator's word for the Patroni of one of several clusters.
    wanted: Option<String>,
    /// All pods of their namespaces.
    all: Vec<PodObject>,
    around: Around,
    /// What is known of `[kubernetes]` before any pod is asked.
    table: Kubernetes,
    answers: Vec<(PodObject, Answer)>,
}

impl PodSearch {
    /// Asks the named pods, and then those to which their answers lead.
    pub(super) fn ask(&mut self, context: &Context<'_>) -> miette::Result<()> {
        let choice = PatroniChoice { required: None, preferred: self.wanted.iter().cloned().collect() };
        self.ask_by(|search, pod| {
            let target = target_of(pod);
            context.notify(&format!("asking {target}"));
            let (container, image) = (search.unusual_container(pod), search.table.image.clone());
            // The fleet reads these two keys from an inventory.
            let node = address_of(pod).map(|address| Node::new(&pod.metadata.name, target.clone(), address));
            let alone = node.filter(|_| container.is_some() || image.is_some()).map(|node| Inventory {
                kubernetes: Some(Kubernetes { container, image, ..Kubernetes::default() }),
                ..Inventory::new("", Timings::none(), vec![node])
            });
            discover(&*context.hosts.known(&target, alone.as_ref())?, &target, &choice)
        })
    }

    fn ask_by(&mut self, enter: impl Fn(&Self, &PodObject) -> Answer + Sync) -> miette::Result<()> {
        let mut next = self.named.clone();
        while !next.is_empty() {
            let answers = at_once(&next, |pod| {
                let container = database_of(pod, self.table.container.as_deref());
                match container.and_then(|container| why_not_running(pod, &container.name)) {
                    Some(why) => Err(Refused::of(RefusalReason::Host, why)),
                    None => enter(self, pod),
                }
            });
            self.answers.extend(next.into_iter().zip(answers));
            self.check_one_cluster()?;
            next = self.unasked().filter(|pod| self.may_be_node(pod)).cloned().collect();
        }
        Ok(())
    }

    /// Returns the pods of the namespaces that have not been asked.
    fn unasked(&self) -> impl Iterator<Item = &PodObject> {
        self.all
            .iter()
            .filter(|pod| !self.answers.iter().any(|(asked, _)| target_of(asked) == target_of(pod)))
    }

    /// Returns the database's container, if the operator has named it, or the fleet would take another one.
    fn unusual_container(&self, pod: &PodObject) -> Option<String> {
        let named = self.table.container.as_deref();
        let container = database_of(pod, named)?;
        (named.is_some() || pod.database(None) != Some(container)).then(|| container.name.clone())
    }

    /// Returns the answers of the pods in which Patroni or PostgreSQL runs.
    fn databases(&self) -> impl Iterator<Item = (&PodObject, &Discovered)> {
        let answered = self.answers.iter().filter_map(|(pod, answer)| Some((pod, answer.as_ref().ok()?)));
        answered.filter(|(_, seen)| !seen.cluster.nodes.is_empty())
    }

    /// Returns the answer that says which cluster is meant: that of the wanted Patroni, or else the first of a Patroni, or else the first.
    fn first(&self) -> Option<(&PodObject, &Discovered)> {
        let is_wanted = |seen: &Discovered| {
            self.wanted
                .as_ref()
                .is_none_or(|word| seen.patronis.iter().any(|patroni| patroni.is_called(word)))
        };
        self.databases()
            .filter(|(_, seen)| is_wanted(seen))
            .min_by_key(|(_, seen)| seen.cluster.system.is_some())
    }

    /// Returns the answers of that cluster's nodes.
    fn nodes(&self) -> impl Iterator<Item = (&PodObject, &Discovered)> {
        let first = self.first().map(|(_, first)| first);
        self.databases().filter(move |(_, seen)| {
            first.is_some_and(|first| {
                is_same_cluster(first, seen) && first.cluster.kind() == seen.cluster.kind()
            })
        })
    }

    fn check_one_cluster(&self) -> miette::Result<()> {
        let Some((one, first)) = self.first().filter(|_| self.wanted.is_none()) else { return Ok(()) };
        let is_foreign = |(pod, seen): &(&PodObject, &Discovered)| {
            self.named.contains(pod) && !is_same_cluster(first, seen)
        };
        let Some((other, seen)) = self.databases().find(is_foreign) else { return Ok(()) };
        let (one, other) = (target_of(one), target_of(other));
        Err(miette!(
            help = format!(
                "each cluster has an inventory of its own: add a label to the selector, or name only {one} or {other}"
            ),
            "these pods belong to several clusters: {one} to {}, and {other} to {}",
            cluster_in_words(first),
            cluster_in_words(seen)
        ))
    }

    /// Returns whether Patroni lists a pod, or it is a sibling of a named one.
    fn may_be_node(&self, pod: &PodObject) -> bool {
        let is_listed =
            self.nodes().flat_map(|(_, seen)| &seen.cluster.nodes).any(|member| is_pod_of(member, pod));
        let is_sibling =
            || self.named.iter().any(|named| has_same_owner(named, pod)) || self.replicates_with(pod);
        is_listed || (self.finds_siblings && is_sibling() && why_no_database(pod, &self.named).is_none())
    }

    /// Returns whether a node replicates with a pod like itself, directly or through a Service.
    fn replicates_with(&self, pod: &PodObject) -> bool {
        let services = self.around.services.iter().filter(|service| service.selects(pod));
        let addresses: Vec<_> =
            services.filter_map(services::Service::address).chain(address_of(pod)).collect();
        self.nodes().any(|(own, seen)| {
            let image = |pod| database_of(pod, None).map(|container| &container.image);
            image(own) == image(pod) && seen.peers.iter().any(|peer| addresses.contains(peer))
        })
    }

    /// Adds the answers of the nodes, and of pods that have only `HAProxy` or etcd. Fails if no pod is a node.
    pub(super) fn add_to(&self, found: &mut DiscoveredCluster) -> miette::Result<()> {
        for (_, seen) in self.nodes() {
            found.add(seen.clone())?;
        }
        for (pod, answer) in &self.answers {
            if let Some(seen) = answer.as_ref().ok().filter(|seen| seen.cluster.nodes.is_empty()) {
                found.others.push(target_of(pod));
                found.add(seen.clone())?;
            }
        }
        if found.cluster.is_some() {
            return Ok(());
        }
        let mut refusals =
            self.answers.iter().filter_map(|(pod, answer)| Some((pod, answer.as_ref().err()?)));
        if let Some((pod, refusal)) = refusals.next() {
            return Err(refused(refusal.clone().by_name(&target_of(pod).to_string())));
        }
        let patronis = self
            .answers
            .iter()
            .filter_map(|(_, answer)| answer.as_ref().ok())
            .flat_map(|seen| &seen.patronis);
        let (patronis, pods) = (listed(patronis, "; "), listed(self.named.iter().map(target_of), ", "));
        if !patronis.is_empty() {
            return Err(miette!(
                help = format!("`--patroni` chooses one of these: {patronis}"),
                "not exactly one Patroni fits in {pods}"
            ));
        }
        if self.wanted.is_some() {
            return Err(miette!(help = "leave `--patroni` out", "Patroni does not run in {pods}"));
        }
        let mut help = vec![
            "name the pods of PostgreSQL; if it runs in another container there, name that with `--container`",
            super::WITHOUT_PATRONI,
        ];
        help.extend(found.unknown.iter().map(String::as_str));
        Err(miette!(help = help.join("\n"), "neither Patroni nor PostgreSQL runs in {pods}"))
    }

    /// Gives each node its pod, and says which pods and members are left out.
    pub(super) fn complete(&self, found: &mut DiscoveredCluster, notify: Notify<'_>) {
        let Some(mut cluster) = found.cluster.take() else { return };
        // `members` are those that Patroni lists, and that have not answered themselves.
        let (mut nodes, mut members): (Vec<_>, Vec<_>) =
            std::mem::take(&mut cluster.nodes).into_iter().partition(|node| found.asked.contains(&node.name));
        let first = self.first().map(|(_, first)| first);
        let mut missing = Vec::new();
        for (pod, answer) in &self.answers {
            let target = target_of(pod);
            if let Some(node) = nodes.iter_mut().find(|node| node.transport == target)
                && let Ok(seen) = answer
            {
                // Peers may know the node by the address of a Service.
                *node = seen.cluster.nodes.first().unwrap_or(node).clone();
                continue;
            }
            let member = take_member_in(pod, &mut members);
            let (why, is_foreign) = why_no_node(answer, first);
            if member.is_none() && (is_foreign || !self.is_like_a_node(pod)) {
                notify(&format!("leaving out {target}: {why}"));
            } else if let Some(node) = assumed_node(pod, member.as_ref(), nodes.first()) {
                note_assumed_node(found, &node.name, &why);
                nodes.push(node);
            } else {
                missing.push(format!("the node in {target}, which has no address ({why})"));
            }
        }
        missing.extend(self.not_asked_in_words(&members));
        for what in missing {
            note_missing(found, &what);
        }
        nodes.sort_by(|left, right| left.name.cmp(&right.name));
        cluster.nodes = nodes;
        found.cluster = Some(cluster);
    }

    fn is_like_a_node(&self, pod: &PodObject) -> bool {
        self.nodes().any(|(node, _)| is_alike(node, pod))
    }

    /// Describes the members whose pod was not found, and then the pods that were not asked although they replicate with a node.
    fn not_asked_in_words(&self, members_without_pod: &[Node]) -> Vec<String> {
        let mut missing = Vec::new();
        for member in members_without_pod {
            missing.push(format!("the pod of the member {} at {}", member.name, member.address));
        }
        for pod in self.unasked().filter(|pod| self.replicates_with(pod)) {
            missing.push(format!(
                "whether {} is a node: it replicates with one, and is not selected",
                target_of(pod)
            ));
        }
        missing
    }
}

/// Removes the member that runs in a pod from the list, and returns it.
fn take_member_in(pod: &PodObject, members: &mut Vec<Node>) -> Option<Node> {
    let index = members.iter().position(|member| is_pod_of(member, pod))?;
    Some(members.remove(index))
}

/// Makes the node of a pod that has not described itself. Returns `None` if the pod has no address.
///
/// The node gets the name and the ports of Patroni's member. Without a member, it gets the pod's name and the ports of another node.
fn assumed_node(pod: &PodObject, member: Option<&Node>, other_node: Option<&Node>) -> Option<Node> {
    let name = member.map_or(&pod.metadata.name, |member| &member.name);
    let mut node = Node::new(name, target_of(pod), address_of(pod)?);
    if let Some(model) = member.or(other_node) {
        node.postgres_port = model.postgres_port;
        node.rest_port = model.rest_port;
    }
    Some(node)
}

/// Tells the operator, also in the inventory, that a node could not be asked.
fn note_assumed_node(found: &mut DiscoveredCluster, name: &str, why: &str) {
    found.unknown.push(format!("what only {name} itself can say, such as its `socket_dir`: {why}"));
    let comment = format!(
        "netsplit could not ask this node ({why}). Run `netsplit discover` again with `--force` when it is up."
    );
    found.notes.push((name.to_owned(), comment));
}

/// Tells the operator, also in the inventory, that the inventory may lack a node.
fn note_missing(found: &mut DiscoveredCluster, what: &str) {
    let unknown = format!("{what}. The inventory lacks it: name it, too, when it is up, and add `--force`");
    found.notes.push(("[[node]]".to_owned(), format!("Not found out: {unknown}.")));
    found.unknown.push(unknown);
}

/// Returns whether a member that Patroni lists runs in a pod. Its name need not be the pod's.
fn is_pod_of(member: &Node, pod: &PodObject) -> bool {
    member.name == pod.metadata.name || (!pod.spec.host_network && address_of(pod) == Some(member.address))
}

/// Returns whether two nodes have the same scope, or, without Patroni, the same data.
fn is_same_cluster(one: &Discovered, other: &Discovered) -> bool {
    if one.cluster.system.is_none() && other.cluster.system.is_none() {
        return one.cluster.scope_and_group() == other.cluster.scope_and_group();
    }
    one.pod.identifier.zip(other.pod.identifier).is_none_or(|(one, other)| one == other)
}

fn cluster_in_words(seen: &Discovered) -> String {
    match (&seen.cluster.system, seen.pod.identifier) {
        (Some(_), Some(identifier)) => format!("the one with the system identifier {identifier}"),
        _ => format!("`{}`", seen.cluster.scope_and_group()),
    }
}

/// Returns why a pod has not described a node of the first one's cluster, and whether it certainly is none.
fn why_no_node(answer: &Answer, first: Option<&Discovered>) -> (String, bool) {
    match answer {
        Err(refusal) => (in_a_line(refusal), false),
        Ok(seen) if seen.cluster.nodes.is_empty() && seen.patronis.is_empty() => {
            ("neither Patroni nor PostgreSQL runs there".to_owned(), !seen.haproxies.is_empty())
        }
        Ok(seen) if seen.cluster.nodes.is_empty() => {
            (format!("it runs {}", listed(&seen.patronis, " and ")), true)
        }
        Ok(seen) if first.is_some_and(|first| is_same_cluster(first, seen)) => {
            ("Patroni does not run there".to_owned(), false)
        }
        Ok(seen) => (format!("it belongs to another cluster, {}", cluster_in_words(seen)), true),
    }
}
