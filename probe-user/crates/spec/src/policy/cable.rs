//! Plans a pulled cable: plain drops, and behind them the parts that drop only ARP and neighbour discovery.

use std::net::IpAddr;

use ipnet::IpNet;

use super::{
    Action, Direction, Exception, Exceptions, Plan, PlannedRule, Protocol, except::Names, narrow::Cable,
};
use crate::cluster::Inventory;

impl PlannedRule {
    /// Returns the rules of a plan for this one.
    pub(super) fn parts<N: Names>(mut self, names: &N) -> Result<Vec<Self>, N::Error> {
        let neighbours = if self.narrowing.pulls_cable() { self.of_neighbours(names)? } else { Vec::new() };
        self.narrowing.pull_cable = None;
        Ok([self.plain(names)?, neighbours].concat())
    }

    /// Two ends must find each other if an exception spares any packet between them.
    fn of_neighbours<N: Names>(&self, names: &N) -> Result<Vec<Self>, N::Error> {
        let mut rule = Self { except: Exceptions::default(), close_sockets: false, ..self.clone() };
        for Exception { peers, addresses, interfaces, .. } in self.except.0.iter().cloned() {
            let ends = Exception { peers, addresses, interfaces, ..Exception::default() };
            if ends == Exception::default() {
                rule.narrowing.pull_cable = Some(Cable::PulledForNewAddresses);
            } else {
                rule.except.0.push(ends);
            }
        }
        Ok(rule.plain(names)?.into_iter().map(|part| Self { protocol: Protocol::Other, ..part }).collect())
    }

    /// Returns a further part for the virtual address, if a node may have to let ARP pass for this one.
    pub(super) fn part_for_virtual(&self, address: IpAddr) -> Option<Self> {
        if !self.hides(address)
            || address.is_ipv6()
            || self.peers.iter().all(|peer| peer.prefix_len() == peer.max_prefix_len())
        {
            return None;
        }
        let mut part = Self { addresses: vec![address.into()], ..self.clone() };
        part.narrowing.pull_cable = Some(Cable::PulledForVirtualAddress);
        Some(part)
    }

    /// Returns whether the rule stops a protocol such as VRRP, or all TCP, from its peers.
    fn isolates(&self) -> bool {
        self.action == Action::Drop
            && self.narrowing.is_open()
            && self.ports.is_empty()
            && self.peer_ports.is_empty()
    }

    /// Returns whether the rule keeps its node from announcing an address, and from answering for it.
    fn hides(&self, address: IpAddr) -> bool {
        let has = |prefixes: &[IpNet]| prefixes.is_empty() || prefixes.iter().any(|it| it.contains(&address));
        self.narrowing.pull_cable == Some(Cable::Pulled)
            && self.direction != Direction::In
            && has(&self.peers)
            && has(&self.addresses)
    }
}

impl Inventory {
    /// Returns the virtual address, if a node that is cut off may claim it. A cluster that fences moves it only when that node is down.
    pub fn claimable_address(&self) -> Option<IpAddr> {
        self.virtual_address.filter(|_| !self.is_fencing())
    }
}

impl Plan {
    /// Returns a warning if the plan isolates a node that can still claim a virtual address.
    pub fn lets_claim(&self, address: IpAddr) -> Option<String> {
        let mut rules = self.nodes.iter().flat_map(|node| &node.rules);
        // A cut of VRRP or of UDP alone isolates no node.
        let spares_tcp = rules.clone().all(|rule| matches!(rule.protocol, Protocol::Other | Protocol::Udp));
        if spares_tcp || !rules.clone().any(PlannedRule::isolates) || rules.any(|rule| rule.hides(address)) {
            return None;
        }
        Some(format!(
            "the cut lets ARP and neighbour discovery for the virtual address {address} pass, so a node that is cut off can take it \
             from a healthy one; for a dead port of a switch, write a rule with `pull_cable = true` and without `peers`, and give its \
             exceptions `peers`"
        ))
    }
}

#[cfg(test)]
mod tests {
    use crate::{
        cluster::Target,
        policy::{Plan, Roles, Targets, parse, resolve},
    };

    fn plan(keys: &str) -> Result<Plan, String> {
        let policy = parse("cut.toml", &format!("rule = [{{ node = 'local', {keys} }}]"))
            .map_err(|rejected| netsplit_fakes::drawn(&rejected))?;
        Ok(resolve(&policy, &Targets { cluster: None, local: Target::Local }, &Roles::default()).unwrap())
    }

    #[test]
    fn neighbours_find_each_other_if_any_packet_between_them_is_spared() {
        for (more, last_part, can_claim) in [
            ("false, protocol = 'any'", "in any protocol from everyone: drop", true),
            ("false, protocol = 'other'", "in other protocols from everyone: drop", false),
            ("false, protocol = 'udp'", "in udp from everyone: drop", false),
            ("false, ports = [5432]", "in tcp 5432 from everyone: drop", false),
            ("true", "both ARP and neighbour discovery with everyone: drop", false),
            ("true, direction = 'in'", "in ARP and neighbour discovery from everyone: drop", true),
            ("true, peers = ['10.0.0.2']", "both ARP and neighbour discovery with 10.0.0.2: drop", true),
            (
                "true, except = { ports = [22], peers = ['10.0.0.2'] }",
                "both ARP and neighbour discovery with everyone but 10.0.0.2: drop",
                false,
            ),
            (
                "true, except = { ports = [22] }",
                "both ARP and neighbour discovery for new addresses with everyone: drop",
                true,
            ),
        ] {
            let plan = plan(&format!("action = 'drop', pull_cable = {more}")).unwrap();
            assert_eq!(plan.nodes[0].rules.last().unwrap().to_string(), last_part);
            assert_eq!(plan.lets_claim([10, 0, 0, 100].into()).is_some(), can_claim, "{more}");
        }
    }

    #[test]
    fn a_cable_cannot_select_packets() {
        for keys in
            ["'reject'", "'drop', ports = [1]", "'drop', protocol = 'tcp'", "'drop', probability = 0.5"]
        {
            let problem = plan(&format!("pull_cable = true, action = {keys}")).unwrap_err();
            assert!(problem.contains("a pulled cable drops every packet"), "{problem}");
        }
    }
}
