//! The terms of a rule, defined once for rules, topologies, drafts and plans.
//!
//! A term's type implements [`Term`], which reads and describes it. `show` puts the term into words, and
//! `tables::compile` translates it for the kernel.

use ipnet::IpNet;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Action, Delay, Direction, Exceptions, Flows, Peer, Port, PortRange, Protocol, RejectWith, Role,
    RuleSurroundings, SparedInterfaces,
    parse::{ReadValue, Term, set_defaults},
};
use crate::{
    document::{Reported, Table},
    policy::narrow::Narrowing,
    schema::Key,
};

/// `$about` describes a key in a policy's file.
macro_rules! terms {
    ($($(#[$meta:meta])* $name:ident: $type:ty, $about:literal;)+) => {
        /// What a rule says. Its peers are [`Peer`](super::Peer)s in a policy, and prefixes in a plan; its ports are
        /// [`Port`](super::Port)s in a policy, and numbers in a plan.
        #[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
        #[schemars(rename = "PlannedRule", description = "A rule with addresses and port numbers instead of names and roles.", bound = "")]
        pub struct Terms<Peer, Port> {
            /// The number of the policy's rule or topology that this rule comes from. The count starts at 0, with the rules
            /// first and the topologies after them.
            pub origin: usize,
            $($(#[$meta])* pub $name: $type,)+
            #[serde(flatten)]
            pub surroundings: RuleSurroundings,
        }

        /// A rule whose terms know where they were written. If one term cannot be read, the others are still checked.
        #[derive(Debug)]
        pub(super) struct Draft {
            pub(super) node: ReadValue<Role>,
            $(pub(super) $name: ReadValue<<$type as Term>::Read>,)+
        }

        impl Draft {
            pub(super) fn read(node: ReadValue<Role>, table: &Table<'_>) -> Self {
                let mut draft = Self { node, $($name: <$type as Term>::read(table, stringify!($name))),+ };
                set_defaults(&mut draft, table);
                draft
            }

            /// Returns the rule with its place in the policy, if all its terms could be read.
            pub(super) fn rule(self, origin: usize) -> Result<Rule, Reported> {
                let terms = Terms {
                    origin,
                    $($name: <$type as Term>::plain(self.$name?.value),)+
                    surroundings: RuleSurroundings::default(),
                };
                Ok(Rule::new(self.node?.value, terms))
            }
        }

        impl Terms<Peer, Port> {
            pub(super) fn keys() -> Vec<Key> {
                [$(<$type as Term>::keys(stringify!($name), $about)),+].concat()
            }

            /// Returns the rule for a plan, with these prefixes as its peers, and its own ports and the peers' ports as numbers.
            pub(super) fn planned(
                &self,
                prefixes: Vec<IpNet>,
                own: Vec<PortRange>,
                theirs: Vec<PortRange>,
            ) -> PlannedRule {
                let resolved = (prefixes, own, theirs);
                Terms {
                    origin: self.origin,
                    $($name: resolved_or!($name, resolved, self.$name.clone()),)+
                    surroundings: RuleSurroundings::default(),
                }
            }
        }
    };
}

/// Gives the resolved value of the terms `peers`, `ports` and `peer_ports`, and the old value of every other term.
macro_rules! resolved_or {
    (peers, $resolved:expr, $other:expr) => {
        $resolved.0
    };
    (ports, $resolved:expr, $other:expr) => {
        $resolved.1
    };
    (peer_ports, $resolved:expr, $other:expr) => {
        $resolved.2
    };
    ($name:ident, $resolved:expr, $other:expr) => {
        $other
    };
}

terms! {
    /// The direction of the packets, seen from the node.
    direction: Direction,
    "The direction of the packets, seen from the node: `in` for packets that arrive (the default), `out` for packets that \
     leave, or `both`.";

    /// The transport protocol of the packets.
    protocol: Protocol,
    "The transport protocol of the packets. The default is `tcp` in a rule. In a topology it is `any`, unless ports, the action or another \
     key mean TCP.";

    /// The node's own ports. An empty list means every port.
    #[schemars(with = "Vec<PortRange>")]
    ports: Vec<Port>,
    "The node's own ports: 1 to 65535, or a server: `postgres`, `pgbouncer` and `patroni` for the ports that the inventory names, and `store` \
     for the usual ports of the configuration store, or a name from `ports` in `[system]`. The default is every port.";

    /// The peer's ports. An empty list means every port.
    #[schemars(with = "Vec<PortRange>")]
    peer_ports: Vec<Port>,
    "The peer's ports. The default is every port.";

    /// The addresses of the peers, as prefixes. An empty list means every address.
    #[schemars(with = "Vec<String>")]
    peers: Vec<Peer>,
    "The peers that the node is cut from: node names, roles, IPv4 and IPv6 addresses or prefixes, host names, `container:NAME`, \
     `service:[NAMESPACE/]NAME`, `@kubelet`, or `*` for every address. The default is `*`.";

    /// The node's own addresses, as prefixes. An empty list means every address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    addresses: Vec<IpNet>,
    "The node's own addresses, such as a virtual address: IPv4 and IPv6 addresses or prefixes. The default is every address.";

    /// The packets of a flow that the rule matches.
    flows: Flows,
    "The packets of a flow that the rule matches: `all` (the default), `new` (SYN without ACK) or `established` (every other \
     TCP segment).";

    /// The conditions that limit the rule to some of these packets.
    #[serde(flatten)]
    narrowing: Narrowing,
    "";

    /// The packets that the rule leaves alone. A plan has none: it has plain rules for the packets that remain.
    #[serde(skip)]
    except: Exceptions,
    "The packets that the rule leaves alone: a table with keys of a rule, or a list of such tables.";

    /// What happens to a packet that meets all conditions of the rule.
    action: Action,
    "What happens to a packet. `drop` discards it without an answer. `reject` discards it and sends an ICMP error to \
     its sender. `reset` discards it and sends a TCP RST to its sender. `duplicate` passes it on twice. `corrupt` passes it \
     on with changed data. `delay` passes it on later. `throttle` passes it on at a `rate`, from a queue.";

    /// The answer of the action `reject`. Missing for the default, port unreachable, and for other actions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reject_with: Option<RejectWith>,
    "The answer of the action `reject`, as `--reject-with` of iptables names it. The default is `port-unreachable`.";

    /// How the action `delay` or `throttle` holds packets back. Other actions have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    delay: Option<Delay>,
    "The time by which the action `delay` or `throttle` delays packets, above 0 and at most 10 minutes.";

    /// Whether netsplit also closes the node's TCP sockets whose packets the rule stops, when the rule comes into force.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    close_sockets: bool,
    "Whether netsplit also closes the node's open TCP connections whose packets the rule stops.";

    /// Whether the rule also matches packets that the node sends to itself through `lo`.
    loopback: bool,
    "Whether the rule also matches packets that the node sends to itself through `lo`.";

    /// The interfaces on which the rule applies. An empty list means every interface that is up, but `lo` only if `loopback`
    /// is `true`.
    interfaces: Vec<String>,
    "The interfaces on which the rule applies. The default is every interface that is up, but `lo` only if `loopback` is \
     `true`. `*` means every interface, `lo` included.";

    /// The interfaces on which a rule without `interfaces` does not apply.
    #[serde(default, skip_serializing_if = "SparedInterfaces::is_empty")]
    spared_interfaces: SparedInterfaces,
    "";
}

/// One line of a policy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub node: Role,
    /// The rule's terms. No peers means everyone, `"*"` in the file.
    pub terms: Terms<Peer, Port>,
    /// Whether it says `must_hit = false`: a run is valid although the rule, or one of its ports, meets no traffic.
    pub may_be_idle: bool,
    /// Whether it says `all_addresses = false`: its author means to leave the further addresses of its peers open.
    pub spares_further_addresses: bool,
}

impl Rule {
    /// Returns a rule that says neither `must_hit` nor `all_addresses`.
    pub(super) fn new(node: Role, terms: Terms<Peer, Port>) -> Self {
        Self { node, terms, may_be_idle: false, spares_further_addresses: false }
    }

    /// Returns the number of tables that these rules come from. A table with lines of iptables can make several rules.
    pub(super) fn tables(rules: &[Self]) -> usize {
        rules.last().map_or(0, |rule| rule.terms.origin + 1)
    }
}

/// One rule with everything resolved.
pub type PlannedRule = Terms<IpNet, PortRange>;
