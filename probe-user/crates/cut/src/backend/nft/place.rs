//! Decides which of a rule's packets each hook judges, so that the rule judges each packet once.

use std::{collections::BTreeSet, net::IpAddr};

use probe_ebpf::abi::LOOPBACK_IFINDEX;

use super::{
    clause::list,
    hook::{Hook, is_of_sockets},
    process::is_of_cgroup,
    record::NftCutRecord,
};
use crate::backend::{
    datapath::RuleRecord,
    links::{Branch, OwnAddress},
};
use netsplit_spec::policy::{Action, Direction, PlannedRule};

/// A part of the packets at a hook.
#[derive(Clone, Debug, Default)]
pub(super) struct Place {
    /// The condition for their interface.
    pub(super) interface: String,
    /// The node's end has one of these addresses.
    pub(super) only: Option<BTreeSet<IpAddr>>,
    /// The node's end has none of these addresses.
    pub(super) except: BTreeSet<IpAddr>,
    /// Whether a later hook enforces the rule. This hook accepts the packets, so that no later rule takes them.
    pub(super) reserves: bool,
}

impl Place {
    /// Returns the places of a rule at a hook.
    pub(super) fn all(cut: &NftCutRecord, record: &RuleRecord, hook: Hook) -> Vec<Self> {
        let rule = &record.rule;
        let needs = |hook| Hook::of(rule).contains(&hook);
        let is_of_ip = cut.layout.is_of_ip_layer(hook);
        let interface = if is_of_ip { by_name(rule, hook) } else { by_index(record, hook) };
        let whole = Self { interface, ..Self::default() };
        let is_named = |name| rule.interfaces.is_empty() || rule.interfaces.contains(name);
        let own: BTreeSet<_> =
            cut.surroundings.addresses.iter().filter(|it| is_named(&it.0)).map(|it| it.1).collect();
        // Two random choices can differ, and the ingress hook knows no cgroup.
        let can_reserve =
            rule.narrowing.nth.is_none() && rule.narrowing.probability.is_none() && !is_of_cgroup(rule);
        let reserved = can_reserve.then(|| Self {
            interface: if rule.spared_interfaces.is_empty() {
                by_name(rule, hook)
            } else {
                whole.interface.clone()
            },
            only: Some(own.clone()),
            reserves: true,
            ..Self::default()
        });
        match hook {
            Hook::Arriving if needs(hook) => {
                let mut places = if is_of_ip {
                    vec![whole]
                } else {
                    whole.without(&cut.surroundings.branches, &record.bound_to)
                };
                if cut.surroundings.is_tracked {
                    for place in &mut places {
                        place.except.extend(&own);
                    }
                    places.extend(reserved);
                }
                places
            }
            Hook::Arriving | Hook::Tracked if cut.surroundings.reserves_input && needs(Hook::Delivering) => {
                reserved.into_iter().collect()
            }
            Hook::Tracked if cut.surroundings.is_tracked && needs(Hook::Arriving) => {
                vec![Self { only: Some(own), ..whole }]
            }
            // The output hook of a rule for arrivals only learns the flows of a user.
            Hook::Sending if rule.direction != Direction::In => {
                let mut place =
                    Self { reserves: rule.action == Action::Drop && !is_of_sockets(rule), ..whole };
                // This hook sees the interface of the route before NAT, as iptables does.
                if cut.surroundings.is_rerouted && !rule.narrowing.spares_forwarded() {
                    place.interface = place.interface.replace(&not_on_lo(hook), "fib daddr type != local");
                }
                vec![place]
            }
            Hook::Delivering if needs(hook) => vec![whole],
            Hook::Leaving if needs(hook) && !is_of_sockets(rule) => vec![whole],
            _ => Vec::new(),
        }
    }

    /// Leaves out the arrivals on lower interfaces that the rule meets again on a macvlan or an ipvlan.
    fn without(self, branches: &[Branch], bound_to: &[u32]) -> Vec<Self> {
        let from =
            |lower: u32| branches.iter().filter(move |it| it.lower == lower && bound_to.contains(&it.upper));
        let (lowers, others): (Vec<u32>, Vec<u32>) =
            bound_to.iter().partition(|index| from(**index).next().is_some());
        if lowers.is_empty() {
            return vec![self];
        }
        let of_lower = |lower| {
            let (mut conditions, mut except) = (vec![format!("iif {lower}")], BTreeSet::new());
            for branch in from(lower) {
                match branch.address {
                    OwnAddress::Mac(mac) => {
                        conditions
                            .push(format!("ether daddr != {}", mac.map(|it| format!("{it:02x}")).join(":")));
                    }
                    OwnAddress::Ip(address) => except.extend([address]),
                }
            }
            Self { interface: conditions.join(" "), except, ..Self::default() }
        };
        let rest = Self { interface: format!("iif {}", list(&others)), ..self };
        lowers.into_iter().map(of_lower).chain([rest]).collect()
    }
}

/// Returns the condition at a hook of the interfaces.
fn by_index(record: &RuleRecord, hook: Hook) -> String {
    match record.bound_to.as_slice() {
        [] => by_name(&record.rule, hook),
        bound => format!("{} {}", hook.interface(), list(bound)),
    }
}

/// Returns the condition at a hook of the IP layer, which sees each packet once, on the upper interface.
fn by_name(rule: &PlannedRule, hook: Hook) -> String {
    let key = hook.interface();
    // nft's language cannot write a name with a quotation mark.
    let quoted = |names: &[String]| -> BTreeSet<_> {
        names.iter().filter(|name| !name.contains('"')).map(|name| format!("\"{name}\"")).collect()
    };
    let mut conditions: Vec<_> =
        quoted(&rule.spared_interfaces.0).iter().map(|name| format!("{key}name != {name}")).collect();
    if !rule.interfaces.is_empty() {
        conditions.push(format!("{key}name {}", list(&Vec::from_iter(quoted(&rule.interfaces)))));
    } else if !rule.loopback {
        conditions.push(not_on_lo(hook));
    }
    conditions.join(" ")
}

fn not_on_lo(hook: Hook) -> String {
    format!("{} != {LOOPBACK_IFINDEX}", hook.interface())
}
