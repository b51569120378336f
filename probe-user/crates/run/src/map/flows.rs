//! From the connections that machines saw to the kinds of connections that a cluster has.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Layout;
use netsplit_protocol::agent::{Connection, Side, Transport};
use netsplit_spec::cluster::{Inventory, Server};

/// Linux gives ports from here on to clients. A server with such a port may have another one after each start.
pub(super) const FIRST_EPHEMERAL: u16 = 32768;

/// A kind of connection: who opens it, and to whose port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
pub struct Flow {
    /// Who has the port.
    pub to: End,
    /// The port. It is 0 for VRRP.
    pub port: u16,
    /// The protocol.
    pub protocol: Transport,
    /// Who opens the connection. If that is the same machine as `to`, the connection goes through `lo`.
    pub from: End,
}

/// One end of a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum End {
    /// The machine in this place of `machines`, from 0. It stands for all that are interchangeable with it.
    Machine(usize),
    /// All hosts that are no machines of the cluster.
    Client,
    /// A server that the inventory does not name.
    Outside(IpAddr),
    /// All hosts, and the machine itself.
    Everyone,
}

/// A flow, and how netsplit saw it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts, and fields of JSON")]
pub struct SeenFlow {
    /// The kind of connection.
    #[serde(flatten)]
    pub flow: Flow,
    /// Whether the cluster had it only during or after a failover.
    pub only_in_a_failover: bool,
    /// Whether it goes to an address such as 127.0.0.1.
    pub to_localhost: bool,
    /// Whether it goes to another address of the machine.
    pub to_other_address: bool,
    /// Whether the roles do not decide who opens it: of two interchangeable machines, only one had connected to the other's port.
    #[serde(default)]
    pub can_turn: bool,
}

impl Flow {
    pub fn is_on_lo(self) -> bool {
        self.from == self.to
    }

    pub(super) fn is_between_machines(self) -> bool {
        matches!((self.from, self.to), (End::Machine(one), End::Machine(other)) if one != other)
    }

    /// Returns the flow between the first machines of the same classes.
    pub(super) fn representative(self, layout: &Layout) -> Self {
        let first = |end| if let End::Machine(index) = end { End::Machine(layout.class(index)) } else { end };
        let (from, mut to) = (first(self.from), first(self.to));
        if let End::Machine(index) = to
            && from == to
            && !self.is_on_lo()
        {
            to = End::Machine(index + 1);
        }
        Self { to, from, ..self }
    }

    /// Returns the flow if two machines swap their indices.
    fn swapped(self, (one, other): (usize, usize)) -> Self {
        let swap = |end| match end {
            End::Machine(index) if index == one => End::Machine(other),
            End::Machine(index) if index == other => End::Machine(one),
            end => end,
        };
        Self { to: swap(self.to), from: swap(self.from), ..self }
    }
}

/// A time in which netsplit watched the machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// netsplit sent nothing.
    Quiet,
    /// netsplit's clients worked, from here on.
    Writing,
    /// The leader was cut off.
    Failover,
    /// The cut was over.
    Healed,
}

/// Collects the flows of a cluster.
pub(super) struct Flows<'f> {
    cluster: &'f Inventory,
    layout: &'f Layout,
    /// The addresses that the inventory has, each with the index of its machine.
    addresses: Vec<(IpAddr, usize)>,
    /// The indices of the first leader and of its successor, if there was a failover.
    successors: Option<(usize, usize)>,
    seen: Vec<SeenFlow>,
}

impl<'f> Flows<'f> {
    pub(super) fn new(cluster: &'f Inventory, layout: &'f Layout, new_leader: Option<&str>) -> Self {
        let each = layout.0.iter().enumerate();
        let addresses = each
            .flat_map(|(index, machine)| machine.addresses(cluster).into_iter().map(move |own| (own, index)));
        let old = layout.leader().and_then(|leader| layout.index_of(&leader.name));
        let successors = old.zip(new_leader.and_then(|name| layout.index_of(name)));
        Self { cluster, layout, addresses: addresses.collect(), successors, seen: Vec::new() }
    }

    /// Adds what the machines saw in a phase. The phases must come in their order.
    pub(super) fn add(&mut self, phase: Phase, connections: &[Connection]) {
        let flows =
            self.of_the_cluster(phase, connections).map(|(flow, it)| (flow, it.to.ip().is_loopback()));
        for (flow, to_localhost) in flows.collect::<BTreeSet<_>>() {
            let before = flow.representative(self.layout);
            let after = self.successors.map_or(before, |pair| flow.swapped(pair).representative(self.layout));
            // Under the cut, it is unknown when the roles changed. A known flow explains a connection with either roles.
            let candidates = match phase {
                Phase::Quiet | Phase::Writing => [before, before],
                Phase::Failover => [before, after],
                Phase::Healed => [after, before],
            };
            let known = candidates.iter().find_map(|kind| {
                self.seen.iter().position(|it| it.flow.representative(self.layout) == *kind)
            });
            if let Some(known) = known {
                self.seen[known].to_localhost |= to_localhost;
                self.seen[known].to_other_address |= !to_localhost;
            } else {
                let only_in_a_failover = matches!(phase, Phase::Failover | Phase::Healed);
                // Of two machines that are alike, only one may open the connection. So a cut takes the pair that was seen.
                let flow = if only_in_a_failover { candidates[0] } else { flow };
                self.seen.push(SeenFlow {
                    flow,
                    only_in_a_failover,
                    to_localhost,
                    to_other_address: !to_localhost,
                    can_turn: false,
                });
            }
        }
        if phase == Phase::Quiet {
            self.mark_those_that_can_turn(&self.open(connections));
        }
    }

    /// Returns the flows of connections that were seen while netsplit sent nothing, each between its own machines.
    pub(super) fn open(&self, connections: &[Connection]) -> BTreeSet<Flow> {
        self.of_the_cluster(Phase::Quiet, connections).map(|(flow, _)| flow).collect()
    }

    fn mark_those_that_can_turn(&mut self, open: &BTreeSet<Flow>) {
        for flow in open.iter().filter(|flow| flow.protocol == Transport::Tcp) {
            let back = Flow { from: flow.to, to: flow.from, ..*flow };
            if open.contains(&back) || back.representative(self.layout) != flow.representative(self.layout) {
                continue;
            }
            for seen in self.seen.iter_mut().filter(|seen| seen.flow.is_between_machines()) {
                seen.can_turn |= (seen.flow.port, seen.flow.protocol) == (flow.port, flow.protocol);
            }
        }
    }

    /// Returns a tag for each port that a machine used in these calm phases, and that another one of its class did not. Such machines
    /// are not interchangeable, whatever the inventory says.
    pub(super) fn differences(&self, phases: &[(Phase, Vec<Connection>)]) -> BTreeMap<String, Vec<String>> {
        let mut ports = vec![BTreeSet::new(); self.layout.0.len()];
        for (phase, connections) in phases {
            for flow in self.of_the_cluster(*phase, connections).map(|(flow, _)| flow) {
                if let (End::Machine(from), End::Machine(to)) = (flow.from, flow.to)
                    && flow.port < FIRST_EPHEMERAL
                {
                    ports[from].insert(flow.port);
                    ports[to].insert(flow.port);
                }
            }
        }
        let mut tags = BTreeMap::<_, Vec<_>>::new();
        for (index, machine) in self.layout.0.iter().enumerate() {
            let alike = || (0..ports.len()).filter(|other| self.layout.0[*other].is_like(machine));
            for port in ports[index].iter().filter(|port| alike().any(|other| !ports[other].contains(port))) {
                tags.entry(machine.name.clone()).or_default().push(format!("uses {port}"));
            }
        }
        tags
    }

    /// Returns the connections that are neither netsplit's own nor the way in, each with its flow.
    fn of_the_cluster<'c>(
        &'c self,
        phase: Phase,
        connections: &'c [Connection],
    ) -> impl Iterator<Item = (Flow, &'c Connection)> {
        let each = connections
            .iter()
            .filter_map(|connection| Some((self.flow(connection, connections)?, connection)));
        let ssh = self.cluster.ssh_ports();
        each.filter(move |(flow, _)| {
            !ssh.contains(&flow.port) && (phase == Phase::Quiet || !self.may_be_of_netsplit(*flow))
        })
    }

    pub(super) fn into_sorted(mut self) -> Vec<SeenFlow> {
        self.seen.sort_by_key(|seen| seen.flow.representative(self.layout));
        self.seen
    }

    fn flow(&self, connection: &Connection, all: &[Connection]) -> Option<Flow> {
        let own = End::Machine(self.layout.index_of(&connection.machine)?);
        if connection.transport == Transport::Vrrp {
            return self.vrrp_flow(connection, all);
        }
        let (from, to) = match connection.side {
            Side::Both => (own, own),
            Side::Client => {
                let address = connection.to.ip();
                (own, self.machine_at(address, all).unwrap_or(End::Outside(address)))
            }
            Side::Server => (self.machine_at(connection.from, all).unwrap_or(End::Client), own),
        };
        // An address that moves was on both ends at different times.
        if from == to && connection.side != Side::Both {
            return None;
        }
        Some(Flow { to, port: connection.to.port(), protocol: connection.transport, from })
    }

    /// No role decides which machine advertises, so each has one flow for both directions. Every machine of a network hears the routers'
    /// advertisements, too. So the sender must be a machine of the cluster, and the receiver of its kind.
    fn vrrp_flow(&self, connection: &Connection, all: &[Connection]) -> Option<Flow> {
        let own = self.layout.index_of(&connection.machine)?;
        let End::Machine(sender) = self.machine_at(connection.from, all)? else { return None };
        let (own_role, of_sender) = (self.layout.0[own].role, self.layout.0[sender].role);
        let is_of_its_kind = own_role == of_sender || own_role.is_node() && of_sender.is_node();
        is_of_its_kind.then_some(Flow {
            to: End::Machine(own),
            port: 0,
            protocol: Transport::Vrrp,
            from: End::Everyone,
        })
    }

    /// Returns the machine that has an address: by the inventory, or because it has reported the address as its own.
    fn machine_at(&self, address: IpAddr, all: &[Connection]) -> Option<End> {
        let is_own = |other: &&Connection| match other.side {
            Side::Client | Side::Both => other.from == address,
            Side::Server => other.to.ip() == address,
        };
        let named = self.addresses.iter().find(|(own, _)| *own == address).map(|(_, index)| *index);
        named.or_else(|| self.layout.index_of(&all.iter().find(is_own)?.machine)).map(End::Machine)
    }

    /// Returns whether netsplit's observers can have made a flow while its clients worked. Those of a system with commands do not run then.
    fn may_be_of_netsplit(&self, flow: Flow) -> bool {
        let cluster = self.cluster;
        if flow.protocol == Transport::Vrrp {
            return false;
        }
        let has_observers = cluster.profile().knows(Server::Postgres);
        if let End::Machine(index) = flow.from {
            let machine = cluster.machine(&self.layout.0[index].name).map(|machine| &machine.transport);
            return machine == Some(cluster.written_from())
                || has_observers && (flow.is_on_lo() || machine == Some(cluster.observed_from()));
        }
        // Without a load balancer, the clients share only the ports of PostgreSQL and of a pooler with the observers.
        let is_on_a_node = matches!(flow.to, End::Machine(index) if self.layout.0[index].role.is_node());
        let is_of_store = |endpoint: &String| endpoint.contains(&format!(":{}", flow.port));
        let is_watched = cluster.haproxy.is_some()
            || cluster.nodes.iter().any(|node| node.rest_port == flow.port)
            || cluster.etcd_urls().iter().any(is_of_store);
        !is_on_a_node || has_observers && is_watched
    }
}
