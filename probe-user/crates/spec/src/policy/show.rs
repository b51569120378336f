//! Rules in words, and a plan as JSON: the dry run.

use std::fmt::{self, Display};

use ipnet::IpNet;
use schemars::JsonSchema;
use serde::Serialize;

use super::{Direction, Flows, Peer, Plan, PlannedRule, Protocol, except::other_addresses, narrow::Cable};

const SCHEMA: &str = "netsplit/plan/1";

/// The plan of a policy: the exact rules that netsplit would enforce on each node.
#[derive(JsonSchema, Serialize)]
pub struct PrintedPlan<'p> {
    /// The version of this format.
    schema: &'static str,
    #[serde(flatten)]
    plan: &'p Plan,
}

impl Plan {
    /// Returns the plan as one versioned JSON object: `schema`, and the plan's own fields.
    pub fn to_json(&self) -> serde_json::Result<String> {
        serde_json::to_string_pretty(&PrintedPlan { schema: SCHEMA, plan: self })
    }
}

/// The most peers that a line names; [`Plan::to_json`] has all.
const MOST_PEERS: usize = 16;

/// One line, such as `in tcp 5432 from everyone: drop, also on lo`.
impl Display for PlannedRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Without `..`, so that no term is forgotten.
        let Self {
            origin: _,
            surroundings: _,
            direction,
            protocol,
            ports,
            peer_ports,
            peers,
            flows,
            narrowing,
            action,
            delay,
            close_sockets,
            loopback,
            interfaces,
            addresses,
            reject_with,
            spared_interfaces,
            // A plan has no exceptions.
            except: _,
        } = self;
        let with_ports = !ports.is_empty() || !peer_ports.is_empty();
        let protocol = match protocol {
            Protocol::Tcp => "tcp",
            Protocol::Udp => "udp",
            Protocol::Icmp => "icmp",
            Protocol::Other => other_protocols(self),
            Protocol::Any if with_ports => "tcp and udp",
            Protocol::Any => "any protocol",
        };
        write!(f, "{direction} {protocol}")?;
        if !ports.is_empty() {
            write!(f, " {}", joined(ports))?;
        }
        f.write_str(match direction {
            Direction::In => " from ",
            Direction::Out => " to ",
            Direction::Both => " with ",
        })?;
        f.write_str(&prefixes_in_words(peers))?;
        if !peer_ports.is_empty() {
            write!(f, " port {}", joined(peer_ports))?;
        }
        if !addresses.is_empty() {
            write!(f, ", own address {}", prefixes_in_words(addresses))?;
        }
        match flows {
            Flows::All => {}
            Flows::New => f.write_str(", new connections")?,
            Flows::Established => f.write_str(", established connections")?,
        }
        write!(f, "{}: {action}", narrowing.of_own_packets())?;
        if let Some(kind) = reject_with {
            write!(f, " with {kind}")?;
        }
        if let Some(delay) = delay {
            delay.fmt(f)?;
        }
        match interfaces.as_slice() {
            [] if *loopback => f.write_str(", also on lo")?,
            [] => {}
            named => write!(f, ", only on {}", joined(named))?,
        }
        if !spared_interfaces.is_empty() {
            write!(f, ", not on {}", joined(&spared_interfaces.0))?;
        }
        if narrowing.spares_forwarded() && *interfaces != ["lo"] {
            f.write_str(", not if forwarded")?;
        }
        if *close_sockets {
            f.write_str(", open sockets closed")?;
        }
        Ok(())
    }
}

/// Returns a rule in one line, such as `drop tcp to 5432, lo too`.
pub fn rule_in_words(rule: &PlannedRule) -> String {
    let protocol = match rule.protocol {
        Protocol::Tcp => "tcp",
        Protocol::Udp => "udp",
        Protocol::Icmp => "icmp",
        Protocol::Other => other_protocols(rule),
        Protocol::Any => "everything",
    };
    let direction = match rule.direction {
        Direction::In => "to",
        Direction::Out => "from",
        Direction::Both => "to and from",
    };
    let ports = if rule.ports.is_empty() { "every port".to_owned() } else { joined(&rule.ports) };
    let own_end = if rule.narrowing.pulls_cable() { "the node" } else { &ports };
    let mut words = format!("{} {protocol} {direction} {own_end}", rule.action);
    if !rule.peer_ports.is_empty() {
        words.extend([", peer ports ", &joined(&rule.peer_ports)]);
    }
    if !rule.peers.is_empty() {
        let peers = all_but(&rule.peers).unwrap_or_else(|| joined(&rule.peers));
        words.extend([", peers ", &peers]);
    }
    if !rule.addresses.is_empty() {
        words.extend([", own address ", &prefixes_in_words(&rule.addresses)]);
    }
    if let Some(kind) = rule.reject_with {
        words.extend([", with ", &kind.to_string()]);
    }
    match rule.flows {
        Flows::All => {}
        Flows::New => words += ", new connections",
        Flows::Established => words += ", open connections",
    }
    words += &rule.narrowing.of_own_packets().to_string();
    if let Some(delay) = rule.delay {
        words.extend([",", &delay.to_string()]);
    }
    match rule.interfaces.as_slice() {
        [] if rule.loopback => words += ", lo too",
        [] => {}
        named => words.extend([", only on ", &joined(named)]),
    }
    if !rule.spared_interfaces.is_empty() {
        words.extend([", not on ", &joined(&rule.spared_interfaces.0)]);
    }
    words
}

fn other_protocols(rule: &PlannedRule) -> &'static str {
    match rule.narrowing.pull_cable {
        Some(Cable::Pulled | Cable::PulledForVirtualAddress) => "ARP and neighbour discovery",
        Some(Cable::PulledForNewAddresses) => "ARP and neighbour discovery for new addresses",
        _ => "other protocols",
    }
}

fn prefixes_in_words(prefixes: &[IpNet]) -> String {
    if prefixes.is_empty() {
        return "everyone".to_owned();
    }
    all_but(prefixes).unwrap_or_else(|| first_of(prefixes))
}

fn first_of(prefixes: &[IpNet]) -> String {
    let shown: Vec<_> = prefixes.iter().take(MOST_PEERS).map(|peer| Peer::Prefix(*peer)).collect();
    match prefixes.len() - shown.len() {
        0 => joined(&shown),
        more => format!("{} and {more} more", joined(&shown)),
    }
}

/// Names the addresses that are left out, if that is shorter. An exception of one address leaves dozens of prefixes.
fn all_but(prefixes: &[IpNet]) -> Option<String> {
    // What an exception leaves has at least a quarter of a family in one prefix, unless it excepts very much.
    if prefixes.len() < 4 || prefixes.iter().all(|prefix| prefix.prefix_len() > 2) {
        return None;
    }
    let mut others = other_addresses(prefixes);
    let missing = others.iter().position(|prefix| prefix.prefix_len() == 0).map(|place| others.remove(place));
    let all = match missing {
        None => "everyone",
        Some(IpNet::V4(_)) => "all of IPv6",
        Some(IpNet::V6(_)) => "all of IPv4",
    };
    (1..prefixes.len()).contains(&others.len()).then(|| format!("{all} but {}", first_of(&others)))
}

fn joined(entries: &[impl Display]) -> String {
    entries.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::{
        super::{Action, Delay, NodePlan, PortRange, narrow::Probability},
        *,
    };
    use crate::{cluster::Target, policy::narrow::Narrowing};

    fn narrow() -> PlannedRule {
        PlannedRule {
            origin: 1,
            direction: Direction::Both,
            protocol: Protocol::Any,
            ports: vec![PortRange { first: 5432, last: 5432 }, PortRange { first: 6000, last: 6010 }],
            peer_ports: vec![PortRange { first: 1024, last: 65535 }],
            peers: vec!["10.88.0.12/32".parse().expect("a prefix"), "fd00::/64".parse().expect("a prefix")],
            flows: Flows::All,
            narrowing: Narrowing::default(),
            action: Action::Reject,
            delay: None,
            close_sockets: true,
            loopback: false,
            interfaces: vec!["eth0".into(), "eth1".into()],
            ..PlannedRule::sample()
        }
    }

    fn plan() -> Plan {
        let node = |node: &str, rules| NodePlan {
            node: node.into(),
            target: Target::Netns(format!("lab-{node}")),
            rules,
        };
        Plan {
            description: "two nodes".into(),
            nodes: vec![node("pg1", vec![PlannedRule::sample(), narrow()]), node("pg2", vec![narrow()])],
        }
    }

    #[test]
    fn a_rule_is_one_line() {
        let out = PlannedRule {
            direction: Direction::Out,
            protocol: Protocol::Any,
            ports: vec![],
            loopback: false,
            ..PlannedRule::sample()
        };
        let many = PlannedRule {
            peers: (0..=40).map(|at| format!("10.0.0.{at}/32").parse().expect("a prefix")).collect(),
            ..PlannedRule::sample()
        };
        let new = PlannedRule { flows: Flows::New, action: Action::Reset, ..PlannedRule::sample() };
        let lines = [PlannedRule::sample(), narrow(), out, new, many].map(|rule| rule.to_string()).join("\n");
        insta::assert_snapshot!(lines, @"
        in tcp 5432 from everyone: drop, also on lo
        both tcp and udp 5432,6000-6010 with 10.88.0.12,fd00::/64 port 1024-65535: reject, only on eth0,eth1, open sockets closed
        out any protocol to everyone: drop
        in tcp 5432 from everyone, new connections: reset, also on lo
        in tcp 5432 from 10.0.0.0,10.0.0.1,10.0.0.2,10.0.0.3,10.0.0.4,10.0.0.5,10.0.0.6,10.0.0.7,10.0.0.8,10.0.0.9,10.0.0.10,10.0.0.11,10.0.0.12,10.0.0.13,10.0.0.14,10.0.0.15 and 25 more: drop, also on lo
        ");
    }

    #[test]
    fn a_plan_is_versioned_json_that_reads_back() {
        let json = plan().to_json().expect("JSON");
        assert_eq!(serde_json::from_str::<Plan>(&json).expect("a plan"), plan());
        insta::assert_snapshot!(json);
    }

    #[test]
    fn a_rule_is_described_in_words() {
        let late = PlannedRule {
            action: Action::Delay,
            delay: Some(Delay::new(40_000_000, 10_000_000, false)),
            narrowing: Narrowing::with(|it| it.probability = Probability::new(0.3)),
            loopback: false,
            ..PlannedRule::sample()
        };
        let only_on = |names: &[&str]| PlannedRule {
            loopback: names.contains(&"lo"),
            interfaces: names.iter().map(|name| (*name).to_owned()).collect(),
            ..PlannedRule::sample()
        };
        for (rule, words) in [
            (PlannedRule::sample(), "drop tcp to 5432, lo too"),
            (only_on(&[]), "drop tcp to 5432"),
            (only_on(&["lo"]), "drop tcp to 5432, only on lo"),
            (only_on(&["eth0"]), "drop tcp to 5432, only on eth0"),
            (only_on(&["eth0", "lo"]), "drop tcp to 5432, only on eth0,lo"),
        ] {
            assert_eq!(rule_in_words(&rule), words);
        }
        assert_eq!(
            rule_in_words(&late),
            "delay tcp to 5432, with probability 0.3, by 40ms, 10ms more or less"
        );
    }
}
