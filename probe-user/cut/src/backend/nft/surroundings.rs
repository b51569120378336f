//! What a namespace has when a cut begins, as far as it decides where the cut judges packets.

use std::net::IpAddr;

use rtnetlink::{
    packet_core::NLM_F_DUMP,
    packet_route::{
        RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage},
    },
};
use serde::{Deserialize, Serialize};

use super::{firewall::Firewall, hook::Hook, netlink::has_flowtable};
use crate::backend::{
    InterfaceError,
    links::{Branch, Links, needs_once},
};
use netsplit_host::netlink::ask;
use netsplit_model::policy::PlannedRule;

/// The journal keeps only what the shared chains depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Surroundings {
    /// Whether [`Hook::Tracked`] judges the arrivals for the node's own addresses.
    pub(super) is_tracked: bool,
    /// Whether the ingress hook keeps later rules from the packets that the input hook will judge.
    pub(super) reserves_input: bool,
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
        let firewall = if answers || spares { Firewall::read() } else { Firewall::default() };
        let is_tracked = answers && firewall.filters_output && !has_flowtable();
        // After NAT, a reserved packet might miss its rule, and would have escaped the later ones.
        let reserves_input = spares && !firewall.has_nat;
        Ok(Self {
            is_tracked,
            reserves_input,
            branches: if needs_once(rules.iter()) { links.branches() } else { Vec::new() },
            addresses: if is_tracked || reserves_input { addresses(links)? } else { Vec::new() },
        })
    }
}

fn addresses(links: &Links) -> Result<Vec<(String, IpAddr)>, InterfaceError> {
    let question = RouteNetlinkMessage::GetAddress(AddressMessage::default());
    let own = |answer| {
        let RouteNetlinkMessage::NewAddress(message) = answer else { return None };
        let link = links.iter().find(|link| link.index == message.header.index)?;
        // `Address` is the peer's if there is also `Local`.
        let address = message.attributes.iter().fold(None, |found, attribute| match attribute {
            AddressAttribute::Local(address) => Some(*address),
            AddressAttribute::Address(address) => found.or(Some(*address)),
            _ => found,
        });
        Some((link.name.clone(), address?))
    };
    Ok(ask(question, NLM_F_DUMP).map_err(InterfaceError::List)?.into_iter().filter_map(own).collect())
}
