//! Lets TCP and UDP that no rule concerns pass after a look-up in a set, however many rules there are.

use std::net::IpAddr;

use ipnet::IpNet;
use probe_ebpf::decode::protocol::{TCP, UDP};

use super::{
    clause::{apart, list},
    hook::Hook,
    process::receiving_user,
};
use netsplit_model::policy::{PlannedRule, PortRange, Protocol};

/// Returns nft's rules that accept packets which match none of these rules.
pub(super) fn gates(rules: &[&PlannedRule], hook: Hook) -> Vec<String> {
    let mut gates = Vec::new();
    // The output hook learns all flows of such a user.
    if hook == Hook::Sending && rules.iter().any(|rule| receiving_user(rule).is_some()) {
        return gates;
    }
    for (protocol, number) in [(Protocol::Tcp, TCP), (Protocol::Udp, UDP)] {
        let rules = rules.iter().copied().filter(|rule| [protocol, Protocol::Any].contains(&rule.protocol));
        let mut keys: Vec<_> =
            [true, false].into_iter().filter_map(|ports| Keys::of(rules.clone(), ports)).collect();
        keys.dedup();
        let conditions = keys.iter().flat_map(|keys| keys.missed(hook));
        gates.extend(conditions.map(|condition| format!("meta l4proto {number} {condition}accept")));
    }
    gates
}

/// Ports and addresses of the node's end and of the peer's. A packet that matches a rule has at least one of them.
#[derive(Default, PartialEq)]
struct Keys {
    ports: [Vec<PortRange>; 2],
    addresses: [Vec<IpNet>; 2],
}

impl Keys {
    /// Takes one term of each rule. Returns `None` if a rule names neither a port nor an address.
    fn of<'a>(rules: impl Iterator<Item = &'a PlannedRule>, prefers_ports: bool) -> Option<Self> {
        let mut keys = Self::default();
        for rule in rules {
            let ports = [&rule.ports, &rule.peer_ports].into_iter().enumerate().find(|it| !it.1.is_empty());
            let addresses =
                [&rule.addresses, &rule.peers].into_iter().enumerate().rfind(|it| !it.1.is_empty());
            if let Some((end, ports)) = ports.filter(|_| prefers_ports || addresses.is_none()) {
                keys.ports[end].extend(ports);
            } else {
                let (end, addresses) = addresses?;
                keys.addresses[end].extend(addresses);
            }
        }
        // nft 1.0.6 joins `sport != { a } dport != { b }` into one comparison, which is true if either differs. More keys prevent that.
        if keys.ports.iter().all(|end| !end.is_empty()) {
            keys.ports[0].extend([0, 2].map(|port| PortRange { first: port, last: port }));
        }
        if keys.addresses.iter().all(|end| !end.is_empty()) {
            let more =
                [0_u8, 254].map(|byte| [IpAddr::from([byte; 4]), IpAddr::from([byte; 16])].map(IpNet::from));
            keys.addresses[0].extend(more.as_flattened());
        }
        Some(keys)
    }

    /// Returns the conditions under which a packet has none of the keys. Each one ends with a space, or is empty.
    fn missed(&self, hook: Hook) -> Vec<String> {
        let ends = if hook.is_arriving() { ['d', 's'] } else { ['s', 'd'] };
        let named = ends.iter().zip(&self.ports).filter(|(_, ports)| !ports.is_empty());
        let ports: Vec<_> =
            named.map(|(end, ports)| format!("th {end}port != {} ", list(&apart(ports)))).collect();
        if self.addresses.iter().all(Vec::is_empty) {
            return vec![ports.concat()];
        }
        let of_family = |family| {
            let mut conditions = vec![format!("meta protocol {family} ")];
            for (end, prefixes) in ends.iter().zip(&self.addresses) {
                let mut prefixes = IpNet::aggregate(prefixes);
                prefixes.retain(|prefix| prefix.addr().is_ipv4() == (family == "ip"));
                match prefixes.first().map(IpNet::prefix_len) {
                    Some(0) => return None,
                    Some(_) => conditions.push(format!("{family} {end}addr != {} ", list(&prefixes))),
                    None => {}
                }
            }
            Some(conditions.concat() + &ports.concat())
        };
        ["ip", "ip6"].into_iter().filter_map(of_family).collect()
    }
}
