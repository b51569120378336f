//! Splits the plan of a cut by its hosts, and keeps netsplit's SSH connections out of it.

use std::{collections::BTreeMap, net::IpAddr};

use netsplit_cut::{
    backend::CutError,
    cut::{Connections, addresses_of_nodes, check_way_to_host, refusal_with_exception},
};
use netsplit_host::namespace_of;
use netsplit_protocol::agent::Refused;
use netsplit_spec::{
    cluster::{Protected, Target},
    policy::Plan,
};

use crate::members::{Ends, FleetMembers};

/// What one host has of a plan.
pub(super) struct HostPart {
    /// The host's place among the members.
    pub(super) place: usize,
    pub(super) plan: Plan,
    /// What the operator protects, and the servers to which the host connects for netsplit. A new connection to these has another port, and
    /// can need ARP or a tunnel, so the host protects them as addresses.
    pub(super) protect: Vec<Protected>,
}

/// netsplit's SSH connections that end or begin on a host.
struct HostSsh {
    incoming: Vec<Ends>,
    outgoing: Vec<Ends>,
}

/// Splits a plan. Unless `cut_own_session` is set, refuses a plan that would cut one of netsplit's SSH connections.
///
/// Also refuses a cut of a protected address on a host over SSH, because only the controller can suggest one exception for all hosts. The
/// agents of this machine and of a pod know more of their own part, so they check it themselves.
pub(super) fn split(
    members: &FleetMembers,
    whole: &Plan,
    protect: &[Protected],
    cut_own_session: bool,
) -> Result<Vec<HostPart>, Refused> {
    let mut parts = by_host(members, whole, protect)?;
    let mut ssh = Vec::new();
    if !cut_own_session {
        let mut open = Connections::default();
        for part in &mut parts {
            let of_host = HostSsh::of(members, part, &mut open);
            for (_, server) in &of_host.outgoing {
                part.protect.push(Protected { addresses: server.ip().into(), port: Some(server.port()) });
            }
            ssh.push(of_host);
        }
    }
    let refusal = |part: &HostPart, error| {
        let all: Vec<Ends> =
            ssh.iter().flat_map(|it| it.incoming.iter().chain(&it.outgoing)).copied().collect();
        let own: Vec<IpAddr> = parts.iter().flat_map(|part| part.addresses(members)).collect();
        let refused = refusal_with_exception(error, &all, &part.protect, &own);
        // `by_name` would find a host that is named by its address in the packet.
        Refused { said: format!("{}: {}", members.0[part.place].name(), refused.said), ..refused }
    };
    // The connections come first, because their exception spares the protected addresses, too.
    for (part, of_host) in parts.iter().zip(&ssh) {
        of_host.check(&part.plan).map_err(|error| refusal(part, error))?;
    }
    for part in parts.iter().filter(|part| matches!(members.0[part.place].host, Some(Target::Ssh(_)))) {
        check_way_to_host(&part.plan, &[], &part.protect).map_err(|error| refusal(part, error))?;
    }
    Ok(parts)
}

fn by_host(members: &FleetMembers, whole: &Plan, protect: &[Protected]) -> Result<Vec<HostPart>, Refused> {
    let mut plans: BTreeMap<usize, Plan> = BTreeMap::new();
    for node in &whole.nodes {
        let empty = || Plan { description: whole.description.clone(), nodes: Vec::new() };
        plans.entry(members.place_of(&node.target)?).or_insert_with(empty).nodes.push(node.clone());
    }
    Ok(plans.into_iter().map(|(place, plan)| HostPart { place, plan, protect: protect.to_vec() }).collect())
}

impl HostPart {
    /// Returns the addresses of its host, or of its nodes on this machine.
    fn addresses(&self, members: &FleetMembers) -> Vec<IpAddr> {
        let member = &members.0[self.place];
        if member.host.is_some() { member.agent.addresses() } else { addresses_of_nodes(&self.plan) }
    }
}

impl HostSsh {
    fn of(members: &FleetMembers, part: &HostPart, open: &mut Connections) -> Self {
        let member = &members.0[part.place];
        let outgoing = match member.host {
            Some(_) => members.behind(member, open).into_iter().map(|(_, ends)| ends).collect(),
            None => of_controller(members, &part.plan, open),
        };
        Self { incoming: member.agent.way_in(), outgoing }
    }

    fn check(&self, plan: &Plan) -> Result<(), CutError> {
        // The check takes the host's own end last.
        let mut connections = self.incoming.clone();
        connections.extend(self.outgoing.iter().map(|&(client, server)| (server, client)));
        if connections.is_empty() {
            return Ok(());
        }
        check_way_to_host(plan, &connections, &[])
    }
}

/// Returns the connections that begin on this machine, if the plan has a rule for their network namespace.
fn of_controller(members: &FleetMembers, plan: &Plan, open: &mut Connections) -> Vec<Ends> {
    let clients: Vec<u32> = members.0.iter().filter_map(|member| member.agent.client_process()).collect();
    let own_network = namespace_of(&Target::Local);
    if clients.is_empty() || plan.nodes.iter().all(|node| namespace_of(&node.target) != own_network) {
        return Vec::new();
    }
    let mut connections = open.first_hops(&clients);
    // NAT or a relay on this machine can lie behind the first hop, as for a container's published port. Only the host sees that connection.
    for (client, server) in members.0.iter().flat_map(|member| member.agent.way_in()) {
        if open.begins_here(client) && !server.ip().is_loopback() && !connections.contains(&(client, server))
        {
            connections.push((client, server));
        }
    }
    connections
}

#[cfg(test)]
mod tests {
    use std::{
        net::{SocketAddr, TcpListener, TcpStream},
        process,
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering},
        },
    };

    use super::*;
    use crate::{Fleet, fleet::host_over_ssh::Host, members::FleetMember};
    use netsplit_protocol::events::EventSink;
    use netsplit_spec::policy::{NodePlan, PlannedRule};

    /// Returns a host that also has the address 127.0.0.1, as the controller does.
    fn host(client: SocketAddr, server: &str) -> Host {
        let (way_in, addresses) =
            (vec![(client, server.parse().unwrap())], vec![IpAddr::from([127, 0, 0, 1])]);
        Host { way_in, addresses, ..Host::default() }
    }

    fn db(number: usize) -> Target {
        Target::Ssh(format!("db{number}").parse().unwrap())
    }

    /// Returns the controller, and the hosts as db1, db2 and so on.
    fn members<const N: usize>(hosts: [Host; N]) -> Vec<FleetMember> {
        let mut all = vec![FleetMember::here(Host::default())];
        for (number, host) in (1..).zip(hosts) {
            all.push(FleetMember { host: Some(db(number)), agent: Arc::new(host), has_machines: true });
        }
        all
    }

    /// Returns a server on this machine, and a connection to it.
    fn connected() -> (TcpListener, TcpStream) {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        (server, client)
    }

    /// Splits a plan that drops all TCP between a target and a peer. Returns what is protected.
    fn cut(members: &FleetMembers, target: Target, peer: &str) -> Result<Vec<String>, String> {
        let peers = vec![peer.parse().unwrap()];
        let rules = vec![PlannedRule { ports: Vec::new(), peers, loopback: true, ..PlannedRule::sample() }];
        let nodes = vec![NodePlan { node: "node".to_owned(), target, rules }];
        let parts =
            split(members, &Plan { description: String::new(), nodes }, &[], false).map_err(|it| it.said)?;
        Ok(parts[0].protect.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_rule_for_the_controller_spares_the_connections_that_begin_there() {
        let (server, client) = connected();
        let (server, client) = (server.local_addr().unwrap(), client.local_addr().unwrap());
        // This process stands for the `ssh` to db1. db2 is behind db1, and a relay on this machine leads to db3.
        let members = FleetMembers(members([
            Host { ssh: Some(process::id()), ..host(client, &server.to_string()) },
            host("10.0.0.1:50000".parse().unwrap(), "10.0.0.2:22"),
            host(client, "10.0.0.3:2200"),
        ]));
        for (peer, server) in [("127.0.0.1/32", "127.0.0.1:"), ("10.0.0.3/32", "10.0.0.3:2200")] {
            let refusal = cut(&members, Target::Local, peer).unwrap_err();
            assert!(refusal.starts_with("this machine: rule 1 would cut the SSH session"), "{refusal}");
            assert!(refusal.contains(&format!("`tcp {server}")), "{refusal}");
            assert_eq!(cut(&members, Target::Netns("other".into()), peer), Ok(Vec::new()));
        }
        let protected = cut(&members, Target::Local, "10.0.0.2/32").unwrap();
        for (server, expected) in
            [(&*server.to_string(), true), ("10.0.0.3:2200", true), ("10.0.0.2:22", false)]
        {
            assert_eq!(protected.iter().any(|it| it == server), expected, "{server}: {protected:?}");
        }
    }

    #[test]
    fn a_host_that_shares_an_address_with_the_controller_is_no_jump_host() {
        let (_server, client) = connected();
        let from_here = client.local_addr().unwrap();
        let from_db1 = SocketAddr::new(from_here.ip(), 1);
        // In the last case, the controller runs on db1.
        for (client, boot, is_refused) in [
            (from_here, String::new(), false),
            (from_db1, String::new(), true),
            (from_here, netsplit_agent::boot(), true),
        ] {
            let db1 = Host { boot, ..host("192.0.2.9:50000".parse().unwrap(), "10.0.0.1:22") };
            let members = FleetMembers(members([db1, host(client, "10.0.0.2:22")]));
            assert_eq!(cut(&members, db(1), "10.0.0.2/32").is_err(), is_refused, "{client}");
        }
    }

    #[test]
    fn only_a_fleet_of_several_hosts_asks_for_their_addresses() {
        let asked = Arc::new(AtomicUsize::new(0));
        let host =
            |server| Host { asked: Arc::clone(&asked), ..host("192.0.2.9:50000".parse().unwrap(), server) };
        let alone = Fleet::new(members([host("10.0.0.1:22")]), None, EventSink::discard());
        cut(&alone.members, db(1), "10.0.0.2/32").unwrap();
        assert_eq!(asked.load(Ordering::Relaxed), 0);
        Fleet::new(members([host("10.0.0.1:22"), host("10.0.0.2:22")]), None, EventSink::discard());
        assert_eq!(asked.load(Ordering::Relaxed), 2);
    }
}
