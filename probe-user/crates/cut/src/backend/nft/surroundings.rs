//! What a namespace has when a cut begins, as far as it decides where the cut judges packets.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::{
    firewall::{filters_output, has_nat},
    hook::Hook,
    netlink::has_flowtable,
};
use crate::backend::{
    InterfaceError,
    links::{Branch, Links, addresses, needs_once},
};
use netsplit_spec::policy::PlannedRule;

/// The journal keeps only what the shared chains depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Surroundings {
    /// Whether [`Hook::Tracked`] judges the arrivals for the node's own addresses.
    pub(super) is_tracked: bool,
    /// Whether the ingress hook keeps later rules from the packets that the input hook will judge.
    pub(super) reserves_input: bool,
    /// Whether a rule answers departures, and NAT may have given them another route.
    #[serde(skip)]
    pub(super) is_rerouted: bool,
    #[serde(skip)]
    pub(super) branches: Vec<Branch>,
    /// The node's addresses, each with the name of its interface.
    #[serde(skip)]
    pub(super) addresses: Vec<(String, IpAddr)>,
}

impl Surroundings {
    /// Reads what a cut with these rules needs to know of the calling thread's namespace.
    pub(super) fn read(rules: &[PlannedRule], links: &Links) -> Result<Self, InterfaceError> {
        let at = |hook| rules.iter().filter(move |rule| Hook::of(rule).contains(&hook));
        let answers = at(Hook::Arriving).any(|rule| rule.action.answers());
        let spares = at(Hook::Delivering).any(|rule| rule.narrowing.spares_forwarded());
        let is_mixed = rules.iter().any(|rule| mixes_layers(rule, links));
        // The kernel sends no ICMP error for a frame that a lower interface takes for another host's.
        let is_tracked =
            answers && !is_mixed && (links.has_upper_address() || filters_output()) && !has_flowtable();
        // After NAT, a reserved packet might miss its rule, and would have escaped the later ones.
        let reserves_input = spares && !is_mixed && !has_nat();
        Ok(Self {
            is_tracked,
            reserves_input,
            is_rerouted: at(Hook::Sending).any(|rule| rule.action.answers()) && has_nat(),
            branches: if needs_once(rules.iter()) { links.branches() } else { Vec::new() },
            addresses: if is_tracked || reserves_input { named_addresses(links)? } else { Vec::new() },
        })
    }
}

/// Returns whether a rule names a lower interface beside others. The IP layer cannot tell the packets that came by it.
fn mixes_layers(rule: &PlannedRule, links: &Links) -> bool {
    rule.interfaces.len() > 1
        && links.iter().any(|link| rule.interfaces.contains(&link.name) && links.is_lower(link))
}

fn named_addresses(links: &Links) -> Result<Vec<(String, IpAddr)>, InterfaceError> {
    let named =
        |(index, address)| Some((links.iter().find(|link| link.index == index)?.name.clone(), address));
    Ok(addresses()?.into_iter().filter_map(named).collect())
}
