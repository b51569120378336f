//! Why a policy cannot be resolved against the cluster as it is now.

use std::net::IpAddr;

use miette::Diagnostic;

use super::{
    super::{Policy, Port, Role},
    Lookup,
};
use crate::{
    cluster::Target,
    document::{did_you_mean, list_of},
    system::Word,
};

/// Why a policy could not be resolved: which rule, why, and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Diagnostic)]
#[error("{part} cannot be resolved: {why}")]
#[diagnostic(help("{}", why.fix()))]
pub struct ResolveError {
    /// The rule or the topology, counted as [`Policy::part`] does.
    pub origin: usize,
    part: String,
    pub(super) why: Why,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(in crate::policy) enum Why {
    #[error("it names `{named}`, but no cluster is given")]
    NoCluster { named: String },
    #[error("it names `{role}`, but the cluster has no known leader")]
    NoLeader { role: Role },
    #[error("the leader is `{leader}`, which is not in the inventory")]
    ForeignLeader { leader: String },
    #[error("the inventory has no node `{name}`")]
    UnknownNode { name: String, known: Vec<String> },
    #[error("{on} has not been asked yet")]
    Unasked { on: Box<Target>, lookup: Lookup },
    #[error("`{peer}` has no address on {on}: {why}")]
    NotFound { peer: Role, on: Box<Target>, why: String },
    #[error("its `process` is unknown on {on}: {why}")]
    NoProcess { on: Box<Target>, why: String },
    #[error("no node is `{role}`")]
    NoNode { role: Role },
    #[error("the inventory has no host for `{role}` that is not a node")]
    NoHost { role: Role },
    #[error("`{role}` is {address}, and the inventory does not say how to enter this host")]
    NoWayIn { role: Role, address: IpAddr },
    #[error("it would cut `{node}` only from itself")]
    OnlyItself { node: Role },
    #[error(
        "{node} and {other} share a host, and a packet does not show which of them has opened its connection"
    )]
    NeedsSender { node: String, other: String },
    #[error("{other} reaches {node} over `lo`, because they share a host, and the rule leaves `lo` out")]
    SharedLoopback { node: String, other: String },
    #[error("port {port} is not known as a port of {node}, and {other} has the same address")]
    PortOfOther { port: Port, node: String, other: String },
    #[error("its exceptions leave no packet to match")]
    AllExcepted,
    #[error("it includes `lo` on {node}, but none of its peers can send there")]
    NothingOnLoopback { node: String, address: IpAddr },
    #[error("the inventory's endpoint `{endpoint}` is not an IP address, and packets carry only addresses")]
    NamedEndpoint { endpoint: String },
    #[error("it names `@dcs`, but the inventory does not say where the configuration store runs")]
    UnknownStore,
    #[error(
        "`@dcs` and `store` mean the API server of Kubernetes, but the inventory does not have its addresses"
    )]
    UnknownApi,
    #[error("`@dcs` is the API server of Kubernetes, and netsplit changes nothing there")]
    OnApiServer,
    #[error("it names the port `{name}`, but the cluster has no port with this name")]
    UnknownPort { name: String, known: Vec<String> },
    #[error("it names `@source`, but the standby cluster replays only an archive")]
    OnlyArchive,
    #[error("`{who}` is on two sides: in {first} and in {second}")]
    TwoSides { who: String, first: String, second: String },
    #[error("no node is in {side}")]
    EmptySide { side: String },
    #[error("`{named}` is {found}, but the shape takes only one there")]
    NotOne { named: String, found: String },
    #[error("`{who}` is in no group")]
    LeftOut { who: String, has_bridge: bool },
    #[error("{minority} of {nodes} nodes are not a minority")]
    NoMinority { minority: usize, nodes: usize },
    #[error("the ring has {found}, but a ring needs at least three")]
    SmallRing { found: usize },
    #[error(
        "neither `{one}` nor `{other}` is a node of the inventory, so nothing can be enforced between them"
    )]
    BothOutside { one: String, other: String },
    #[error("it names `{role}`, but the cluster has no sites")]
    NoSites { role: Role },
    #[error("the inventory has no site `{name}`")]
    UnknownSite { name: Word, known: Vec<String> },
    #[error("it names `@leader-site`, but the leader {leader} is in no site")]
    LeaderInNoSite { leader: String },
    #[error("it names `@other-site`, but the cluster has only the leader's site")]
    OneSite,
    #[error("`{role}` is a site, but a ring has single machines")]
    SiteInRing { role: Role },
    #[error("it cuts no node off")]
    CutsNoNode { is_ring: bool },
}

impl ResolveError {
    pub fn why(&self) -> String {
        self.why.to_string()
    }

    pub fn fix(&self) -> String {
        self.why.fix()
    }

    /// Returns whether it is about a name for which a host has no address, or was not asked.
    pub fn needs_a_host(&self) -> bool {
        matches!(self.why, Why::NotFound { .. } | Why::Unasked { .. } | Why::NoProcess { .. })
    }
}

impl Why {
    pub(super) fn in_part(self, policy: &Policy, origin: usize) -> ResolveError {
        ResolveError { origin, part: policy.part(origin), why: self }
    }

    pub(super) fn fix(&self) -> String {
        match self {
            Self::NoCluster { .. } => {
                "give the cluster's inventory with --cluster FILE; `netsplit discover --plain ssh:a ssh:b` writes one for any hosts. \
                 Or write a rule with node = \"local\" and addresses as peers, and say with --on which host or namespace `local` is"
            }
            Self::NoLeader { .. } => {
                "wait until the cluster has a leader (`patronictl list`), or name the node"
            }
            Self::ForeignLeader { .. } => "add it to the inventory as a [[node]]",
            Self::NoSites { .. } | Self::OneSite => "add a table [site.NAME] for each site to the inventory, or make the lab with `--sites 3`",
            Self::UnknownSite { known, .. } => return format!("it has {}", list_of(known.iter().map(String::as_str), "and")),
            Self::LeaderInNoSite { .. } => "add it to `machines` of its site",
            Self::SiteInRing { .. } => "write an edge for each pair of sites that cannot reach each other",
            Self::NotFound { peer: Role::ClientOf(_), .. } => "correct `from` of the site, or leave it out",
            Self::UnknownNode { name, known } => {
                let known = || known.iter().map(String::as_str);
                return did_you_mean(name, known()).unwrap_or_else(|| format!("it has {}", list_of(known(), "and")));
            }
            Self::NotFound { peer: Role::Name(_), .. } => {
                "write its address, or a name that `getent ahosts` finds there; for a node's name, give the inventory with --cluster FILE"
            }
            Self::NotFound { peer: Role::Service(_), .. } => "`kubectl get services` lists them; write `service:NAMESPACE/NAME` for another namespace",
            Self::NotFound { .. } | Self::Unasked { .. } => "write its address instead",
            Self::NoProcess { .. } => "`ps -eo user,unit,cgroup,comm` shows the names of the programs there",
            Self::NoNode { role: Role::StoreLeader } => "[etcd] needs the endpoint of each member, and the machines of those that are no nodes; if etcd does not serve /metrics there, its `login` may need the role `root`",
            Self::NoNode { role: Role::Sync } => "turn synchronous_mode on in Patroni, or name another role",
            Self::NoNode { .. } => "name another role, or a node",
            Self::NoHost { role: Role::Dcs } => {
                "etcd runs on the nodes, and `@dcs` never means nodes: name them; a rule with direction = \"out\", \
                 peer_ports = [\"store\"] and loopback = true, without `peers`, cuts a node from etcd wherever it runs"
            }
            Self::NoHost { role: Role::Haproxy } => {
                "add [haproxy] to the inventory; if HAProxy runs on nodes, name them, because `@haproxy` never means nodes"
            }
            Self::NoHost { role: Role::Dns } => {
                "make the lab with `--set cluster.names=true`; on your own cluster, cut on the nodes with peers = [\"@dns\"]"
            }
            Self::NoHost { role: Role::Kubelet } => "only pods have a kubelet: name other peers",
            Self::NoHost { .. } => "only a standby cluster has a source: write the addresses of the hosts",
            Self::NoWayIn { .. } => {
                "add its machine to the inventory, in [[etcd.on]], [[store.on]] or [[haproxy.on]], or cut on the nodes and name it in `peers`"
            }
            Self::OnlyItself { .. } => "name other peers; for what a node sends to itself, set loopback = true",
            Self::NeedsSender { .. } => {
                "start the nodes in `netsplit sandbox`, which gives each a network of its own. Or cut a node's own ports from everyone: a rule with \
                 `ports` and loopback = true, without `peers`. For its outgoing connections, name all nodes of the host in `node`, and write \
                 `process` with a unit or cgroup that only it has"
            }
            Self::SharedLoopback { .. } => "set loopback = true and leave `peers` out; the rule then also hits the node's connections to itself",
            Self::PortOfOther { .. } => "write \"postgres\" or \"patroni\", which mean each node's own port, or name all nodes of the host in `node` for a port of the host",
            Self::AllExcepted => "make an exception narrower, or leave the rule out",
            Self::NothingOnLoopback { address, .. } => {
                return format!("add \"{address}\" or \"127.0.0.0/8\" to the peers, or write a separate rule without loopback; for nodes that share a host, leave `peers` out instead");
            }
            Self::NamedEndpoint { .. } => {
                "write the endpoint's address in the inventory, or the addresses here instead of \"@dcs\""
            }
            Self::UnknownPort { known, .. } if !known.is_empty() => {
                return format!("write a number, or a name from `ports` in [system]: {}", known.join(", "));
            }
            Self::UnknownPort { .. } => "write its number, or give the port its name in `ports` of [system]",
            Self::UnknownStore => {
                "run `netsplit discover --force`, or add [store] with endpoints = [\"ADDRESS:PORT\"]"
            }
            Self::UnknownApi => {
                "add `api = [\"ADDRESS\"]` to [kubernetes], with the value of KUBERNETES_SERVICE_HOST in a pod, or run \
                 `netsplit discover` again"
            }
            Self::OnApiServer => "cut the pods off from it: name them in `node`, and `@dcs` in `peers`",
            Self::OnlyArchive => "write the addresses of the archive's hosts instead of \"@source\"",
            Self::TwoSides { .. } => {
                "a node can have several roles: name the nodes, or roles that exclude each other, such as \
                 @leader and @replica"
            }
            Self::EmptySide { .. } => {
                "name a node there that the cluster has now; `@dcs` and `@haproxy` never mean nodes, so if etcd runs on \
                 the nodes, cut one off from it by a rule with peer_ports = [\"store\"] and loopback = true"
            }
            Self::NotOne { .. } => "name one node, or a role that means one, such as @leader or @any-replica",
            Self::LeftOut { has_bridge: true, .. } => {
                "put every node but the bridge into one of the two groups, or cut a single pair by an `edge`"
            }
            Self::LeftOut { .. } => {
                "put every node into a group; if one node must hear both sides, use a `bridge`"
            }
            Self::NoMinority { .. } => {
                "name fewer than half of the nodes; for halves, write kind = \"split\" with their groups"
            }
            Self::SmallRing { .. } => "name three or more, the inventory's nodes or others, such as \"@dcs\"",
            Self::BothOutside { .. } => {
                "put the two on the same side, or name the machine of one in the inventory, as a [[node]], in [[etcd.on]] or in \
                 [[haproxy.on]]"
            }
            Self::CutsNoNode { is_ring: true } => {
                "in a ring of three, each node is a neighbour of all others: name a fourth member, such as \"@dcs\" if etcd runs on \
                 a host of its own"
            }
            Self::CutsNoNode { .. } => "name a node to be cut from",
        }
        .to_owned()
    }
}
