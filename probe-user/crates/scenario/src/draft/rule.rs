//! The rules and topologies of a draft.

use std::time::Duration;

use toml_edit::{ArrayOfTables, DocumentMut, InlineTable, Table, Value, value};

use super::{DraftSpan, explain, list, word};
use netsplit_spec::policy::{Action, Direction, Port, Protocol, ShapeKind};

const LOCALHOST: [&str; 2] = ["127.0.0.0/8", "::1"];

/// A rule or a topology.
#[derive(Clone, Debug)]
pub struct DraftRule {
    pub ends: DraftEnds,
    pub loopback: DraftLoopback,
    pub protocol: Protocol,
    pub ports: DraftPorts,
    pub action: Action,
    /// The share of the packets that the rule takes. Each run makes the same random choices.
    pub probability: Option<f64>,
    pub delay: Option<Duration>,
    /// The rule is in force in the first half of each such period.
    pub flap: Option<Duration>,
    pub except: Vec<DraftException>,
    pub all_addresses: Option<bool>,
}

/// The machines between which packets are cut. Each is a word of a policy: a role, a name or an address.
#[derive(Clone, Debug)]
pub enum DraftEnds {
    /// A rule on one node. Without `peers`, it is for all of them.
    Node {
        node: String,
        direction: Direction,
        peers: Vec<String>,
    },
    /// The topology `isolate`. Without `from`, it is from all other nodes.
    Isolate {
        node: String,
        from: Option<String>,
    },
    OneWay {
        from: String,
        to: String,
    },
    Edge([String; 2]),
}

/// What a rule does with the packets that a machine sends to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DraftLoopback {
    Spared,
    Included,
    Only,
    /// It takes only these packets, and only if they go to an address that no other machine can reach.
    OnlyLocalhost,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DraftPorts {
    All,
    /// All except 22, by which the operator and netsplit come. `resolve` also spares the inventory's other ports of SSH then.
    AllButSsh,
    Own(Port),
    OfPeers(Port),
}

/// Packets that a rule spares.
#[derive(Clone, Debug)]
pub enum DraftException {
    TcpPorts(Vec<u16>),
    TcpPortsOfPeers(Vec<u16>),
    Peers(Vec<String>),
    Localhost,
}

impl DraftEnds {
    /// Returns the ends of a rule for all packets to and from a node.
    pub fn around(node: String) -> Self {
        Self::Node { node, direction: Direction::Both, peers: Vec::new() }
    }

    pub fn is_topology(&self) -> bool {
        !matches!(self, Self::Node { .. })
    }

    fn table(&self) -> Table {
        let mut table = Table::new();
        match self {
            Self::Node { node, direction, peers } => {
                table["node"] = value(node);
                table["direction"] = word(direction);
                if !peers.is_empty() {
                    table["peers"] = list(peers);
                }
            }
            Self::Isolate { node, from } => {
                table["kind"] = word(ShapeKind::Isolate);
                table["node"] = value(node);
                if let Some(from) = from {
                    table["from"] = list([from]);
                }
            }
            Self::OneWay { from, to } => {
                table["kind"] = word(ShapeKind::OneWay);
                table["from"] = list([from]);
                table["to"] = list([to]);
            }
            Self::Edge(between) => {
                table["kind"] = word(ShapeKind::Edge);
                table["between"] = list(between);
            }
        }
        table
    }
}

impl DraftRule {
    /// Returns the rule that drops all packets between these ends.
    pub fn dropping(ends: DraftEnds) -> Self {
        Self {
            ends,
            loopback: DraftLoopback::Spared,
            protocol: Protocol::Any,
            ports: DraftPorts::All,
            action: Action::Drop,
            probability: None,
            delay: None,
            flap: None,
            except: Vec::new(),
            all_addresses: None,
        }
    }

    fn table(&self) -> Table {
        let mut table = self.ends.table();
        self.loopback.add_to(&mut table);
        table["protocol"] = word(self.protocol);
        self.ports.add_to(&mut table);
        table["action"] = word(self.action);
        if let Some(probability) = self.probability {
            table["probability"] = value(probability);
            table["seed"] = value(1);
        }
        if let Some(delay) = self.delay {
            table["delay"] = value(DraftSpan::Exact(delay));
        }
        if let Some(period) = self.flap {
            let keys = [("period", DraftSpan::Exact(period).into()), ("duty", Value::from(0.5))];
            table["flap"] = value(InlineTable::from_iter(keys));
        }
        if !self.except.is_empty() {
            table["except"] = list(self.except.iter().map(DraftException::table));
        }
        if let Some(all_addresses) = self.all_addresses {
            table["all_addresses"] = value(all_addresses);
        }
        table
    }
}

impl DraftLoopback {
    fn add_to(self, rule: &mut Table) {
        if matches!(self, Self::Only | Self::OnlyLocalhost) {
            rule["interfaces"] = list(["lo"]);
        }
        if self != Self::Spared {
            rule["loopback"] = value(true);
        }
        if self == Self::OnlyLocalhost {
            rule["addresses"] = list(LOCALHOST);
        }
    }
}

impl DraftPorts {
    fn add_to(self, rule: &mut Table) {
        match self {
            Self::All => {}
            Self::AllButSsh => {
                for key in ["ports", "peer_ports"] {
                    rule[key] = list(["1-21", "23-65535"]);
                }
                explain(rule, "ports", "All but SSH.");
            }
            Self::Own(port) => rule["ports"] = list([port_value(port)]),
            Self::OfPeers(port) => rule["peer_ports"] = list([port_value(port)]),
        }
    }
}

fn port_value(port: Port) -> Value {
    match port {
        Port::Range(range) if range.first == range.last => i64::from(range.first).into(),
        _ => port.to_string().into(),
    }
}

impl DraftException {
    fn table(&self) -> InlineTable {
        let of_tcp = |key, ports: &[u16]| {
            Table::from_iter([
                ("protocol", word(Protocol::Tcp)),
                (key, list(ports.iter().copied().map(i64::from))),
            ])
        };
        let table = match self {
            Self::TcpPorts(ports) => of_tcp("ports", ports),
            Self::TcpPortsOfPeers(ports) => of_tcp("peer_ports", ports),
            Self::Peers(peers) => Table::from_iter([("peers", list(peers))]),
            Self::Localhost => Table::from_iter([("addresses", list(LOCALHOST))]),
        };
        table.into_inline_table()
    }
}

/// Adds the tables `rule` and `topology` to a step or a policy.
pub(super) fn add_rules(parent: &mut Table, rules: &[DraftRule]) {
    let (topologies, rules): (Vec<_>, Vec<_>) = rules.iter().partition(|rule| rule.ends.is_topology());
    for (key, parts) in [("rule", rules), ("topology", topologies)] {
        if !parts.is_empty() {
            parent[key] = parts.into_iter().map(DraftRule::table).collect::<ArrayOfTables>().into();
        }
    }
}

/// Returns the text of a policy with these rules.
pub fn policy_text(rules: &[DraftRule]) -> String {
    let mut policy = DocumentMut::new();
    add_rules(&mut policy, rules);
    policy.to_string()
}
