//! When a cluster is healthy. Runs, labs and the live view all ask this.

use super::{
    lack::{ClusterLack, Lack, NodeLack},
    patroni::{Patroni, Postgres},
    words::in_words,
    work::Work,
};
use crate::{Coverage, View, app, put_back, writing};
use netsplit_protocol::events::{CommandResult, Event, GapCause, NodeRole};
use netsplit_spec::{clients::APP, system::SystemKind};

/// Returns what the cluster of these nodes lacks to be healthy after these events: what [its view lacks](View::lacks), and a fresh
/// acknowledged write if a client writes. Commits can wait for a standby while everything else looks well. After a fault, the standbys
/// must also have caught up, and reads must be answered. `ordered` must be in order.
pub fn lacks_now(ordered: &[&Event], nodes: &[&str]) -> Vec<String> {
    let view = View::after(ordered.iter().copied());
    let mut lacks = view.lacking(nodes);
    lacks.extend(lack_of_writes(ordered, view.kind));
    if lacks.is_empty() {
        let work = Work::since_the_last_change(ordered, &view, nodes);
        lacks.extend(work.lacks);
        lacks.extend(work.pending);
        lacks.extend(work.unseen.map(|gap| Lack::Unseen { gap }));
    }
    in_words(&lacks)
}

/// Returns what keeps these standbys from replaying their leader after these events: nothing, if they do. The error says what has yet to
/// show it.
pub fn replays(ordered: &[&Event], standbys: &[String]) -> Result<Vec<String>, Vec<String>> {
    let view = View::after(ordered.iter().copied());
    let nodes: Vec<_> = standbys.iter().map(String::as_str).collect();
    let mut lacks: Vec<_> = nodes.iter().flat_map(|node| rules(view.kind).node_lacks(&view, node)).collect();
    let mut work = match put_back(ordered) {
        Some(from) => Work::of_members_since(ordered, &nodes, from),
        None => Work::since_the_last_change(ordered, &view, &nodes),
    };
    let is_of_a_node = |lack: &Lack<'_>| matches!(lack, Lack::Node { .. });
    work.pending.retain(is_of_a_node);
    lacks.extend(work.lacks.into_iter().filter(is_of_a_node));
    if lacks.is_empty() && !work.pending.is_empty() {
        Err(in_words(&work.pending))
    } else {
        Ok(in_words(&lacks))
    }
}

/// Returns the lack of a fresh acknowledged write, if a client writes.
pub(super) fn lack_of_writes<'e>(ordered: &[&'e Event], kind: SystemKind) -> Option<Lack<'e>> {
    let last = ordered.iter().rev().find_map(|event| event.write_by(APP))?;
    let is_gone = Coverage::of(ordered)
        .gaps(&app())
        .any(|gap| gap.until.is_none() && gap.cause == GapCause::Connection);
    if is_gone || writing(ordered).is_some() {
        return None;
    }
    // The words of a system's own command show what is wrong with it.
    let error = if kind.profile().is_probed_by_writes { last.error.as_deref() } else { None };
    Some(Lack::NoAcknowledgement { error })
}

/// When a kind of system is healthy. The defaults need only the nodes' roles.
pub(super) trait Healthy {
    /// Returns what the cluster lacks that is no matter of a single node.
    fn cluster_lacks(&self, view: &View, _nodes: &[&str]) -> Vec<ClusterLack> {
        let of_roles = match view.roles.leaders()[..] {
            [] if !view.roles.is_empty() && !view.roles.iter().any(|(_, role)| role.takes_writes()) => {
                Some(ClusterLack::NoLeader)
            }
            // Without Patroni's own kind, only a pair of clusters has answers of Patroni.
            [_] if !view.rest.is_empty() && !view.rest.keys().any(|node| view.is_standby_leader(node)) => {
                Some(ClusterLack::NoStandbyLeader)
            }
            [] | [_] => None,
            ref several => Some(ClusterLack::SeveralLeaders {
                nodes: several.iter().map(|&node| node.to_owned()).collect(),
            }),
        };
        of_roles.into_iter().chain(view.lacks_of_proxy()).collect()
    }

    fn node_lacks<'a>(&self, view: &'a View, node: &'a str) -> Vec<Lack<'a>> {
        view.lacks_of_role(node)
    }

    /// Returns whether the node leads or replicates.
    fn is_well(&self, view: &View, node: &str) -> bool {
        let is_replaced = view.roles.of(node) == Some(&NodeRole::Leader) && view.roles.leader() != Some(node);
        !is_replaced && self.node_lacks(view, node).is_empty()
    }
}

struct ByRoles;

impl Healthy for ByRoles {}

fn rules(kind: SystemKind) -> &'static dyn Healthy {
    match kind {
        SystemKind::Patroni => &Patroni,
        SystemKind::Postgres => &Postgres,
        SystemKind::Commands | SystemKind::Nodes => &ByRoles,
    }
}

impl View {
    /// Returns whether the cluster of these nodes is healthy: it lacks [nothing](Self::lacks).
    pub fn healthy(&self, nodes: &[&str]) -> bool {
        self.lacking(nodes).is_empty()
    }

    /// Returns, in words, what this cluster lacks to be healthy. Conditions that are not watched are ignored.
    pub fn lacks(&self, nodes: &[&str]) -> Vec<String> {
        in_words(&self.lacking(nodes))
    }

    /// Does the same without two writable nodes, which a live view shows by itself, and without a leader key that was not read yet.
    pub fn lacks_for_a_live_view(&self, nodes: &[&str]) -> Vec<String> {
        let mut lacks = self.lacking(nodes);
        lacks.retain(|lack| {
            !matches!(lack, Lack::Cluster(ClusterLack::SeveralWritable { .. } | ClusterLack::LeaderKeyUnread))
        });
        in_words(&lacks)
    }

    pub(super) fn lacking<'a>(&'a self, nodes: &[&'a str]) -> Vec<Lack<'a>> {
        let rules = rules(self.kind);
        let of_nodes = nodes.iter().flat_map(|node| rules.node_lacks(self, node));
        let of_cluster = self.cluster_lacks(nodes).into_iter().map(Lack::Cluster);
        self.lacks_of_pods().chain(of_cluster).chain(of_nodes).collect()
    }

    /// Returns what is seen to be wrong with one node, in words without its name. Returns nothing for a node that is not seen.
    pub fn lacks_of_node(&self, node: &str) -> Vec<String> {
        let mut words = Vec::new();
        if self.unseen.contains(node) {
            return words;
        }
        for lack in rules(self.kind).node_lacks(self, node) {
            match lack {
                _ if lack.is_unseen(self) => {}
                Lack::Node { lacks, .. } => words.extend(in_words(&lacks)),
                Lack::NotUp { role, .. } => words.push(format!("it is {role}")),
                Lack::NotReady { result, .. } => words.push(format!("it is not ready: {}", result.outcome())),
                other => words.push(other.to_string()),
            }
        }
        words
    }

    /// Returns what the cluster lacks that is no matter of a single node.
    pub fn cluster_lacks(&self, nodes: &[&str]) -> Vec<ClusterLack> {
        rules(self.kind).cluster_lacks(self, nodes)
    }

    /// Returns what the pods lack. The processes of a pod that was deleted by force can still answer for a moment.
    fn lacks_of_pods(&self) -> impl Iterator<Item = Lack<'_>> {
        self.kubernetes.pods.iter().filter_map(|(node, pod)| {
            let lack = match pod {
                None => NodeLack::PodGone,
                Some(pod) if pod.terminating => NodeLack::PodTerminating,
                Some(pod) if pod.address.is_none() => NodeLack::PodWithoutAddress,
                Some(_) => return None,
            };
            Some(Lack::of_node(node, lack))
        })
    }

    pub(super) fn lacks_of_proxy(&self) -> Option<ClusterLack> {
        let leader = self.unserved_leader()?.to_owned();
        Some(ClusterLack::NoPrimaryInProxy { leader, kind: self.kind })
    }

    /// Returns whether the node serves as it does in a healthy cluster: it [takes part](Self::takes_part), and leads or replicates.
    pub fn serves(&self, node: &str) -> bool {
        rules(self.kind).is_well(self, node) && self.takes_part(node) && !self.unseen.contains(node)
    }

    /// In a healthy cluster, each node says a role, and `ready` succeeds on it.
    pub(super) fn lacks_of_role<'a>(&'a self, node: &'a str) -> Vec<Lack<'a>> {
        let mut lacks = Vec::new();
        match self.roles.of(node) {
            Some(role) if !role.is_up() => lacks.push(Lack::NotUp { node, role }),
            None if !self.roles.is_empty() => lacks.push(Lack::of_node(node, NodeLack::NotSeenYet)),
            _ => {}
        }
        let ready = self.commands.get(&(node.to_owned(), CommandResult::READY.to_owned()));
        if let Some(result) = ready
            && result.exit != Some(0)
        {
            lacks.push(Lack::NotReady { node, result });
        }
        lacks
    }
}
