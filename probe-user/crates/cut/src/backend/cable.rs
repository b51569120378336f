//! Fits a pulled cable to its host, so that the packets which its rule spares still find their neighbour.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::{IpNet, Ipv6Net};
use probe_ebpf::{abi::LOOPBACK_IFINDEX, neighbour::UNKNOWN_SENDER};

use super::{
    CutError,
    datapath::DatapathError,
    links::{Links, addresses},
    routes::{Route, routes},
    warnings::warn_once,
};
use netsplit_host::within;
use netsplit_protocol::cut::{Backend, UnsupportedRule};
use netsplit_spec::{
    cluster::Target,
    policy::{Direction, NodePlan, Plan, PlannedRule, addresses_without, narrow::Cable},
    proof::DoubtKind,
};

const LINK_LOCAL: IpNet = IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0), 10));

/// Returns the rule that the calling thread's namespace gets. Only the parts of a pulled cable differ from the plan.
pub(super) fn fitted(node: &NodePlan, planned: &PlannedRule, links: &Links) -> Result<PlannedRule, CutError> {
    let mut rule = planned.clone();
    let parts: Vec<_> = node.rules.iter().filter(|part| part.origin == planned.origin).collect();
    if !parts.iter().any(|part| part.narrowing.pulls_cable()) {
        return Ok(rule);
    }
    let routes = routes().map_err(DatapathError::from)?;
    if rule.interfaces.is_empty() && parts.into_iter().any(is_for_everyone) {
        spare_guests(&node.node, &mut rule, links, &routes);
    }
    if !rule.narrowing.pulls_cable() {
        return Ok(rule);
    }
    let node_addresses = addresses().map_err(DatapathError::from)?;
    if rule.narrowing.pull_cable == Some(Cable::PulledForNewAddresses)
        || spares_routed_address(&rule, &node_addresses)
    {
        spare_present_addresses(&node.node, &mut rule, &node_addresses)?;
    }
    if rule.peers.is_empty() {
        return Ok(rule);
    }

    let gateways = needed_gateways(&planned.peers, &routes);
    let networks: Vec<_> = rule.peers.iter().copied().filter(is_network).collect();
    let asked_for = asked_by_routers(&rule, &networks, &gateways, &routes, &node_addresses);
    let_routers_ask(&node.node, &mut rule, &asked_for)?;
    for gateway in gateways {
        if planned.peers.iter().any(|peer| peer.contains(&gateway)) {
            spare_gateway(&node.node, &mut rule, gateway)?;
        }
    }
    if !planned.peers.iter().any(is_network) {
        fit_to_single_hosts(&node.node, &mut rule);
    }
    Ok(rule)
}

/// Keeps the rule from the interfaces of the host's containers and virtual machines.
fn spare_guests(node: &str, rule: &mut PlannedRule, links: &Links, routes: &[Route]) {
    rule.surroundings.guests = links.spare_guests(rule, routes);
    let spared = rule.surroundings.guests.join(", ");
    if !spared.is_empty() {
        let what = format!(
            "leaves the host's own containers and virtual machines alone, on {spared}; `interfaces` names the cables"
        );
        warn(DoubtKind::SparedGuests, node, rule, &what);
    }
}

/// Lets ARP pass for the addresses that the node has now, and for link-local ones.
fn spare_present_addresses(
    node: &str,
    rule: &mut PlannedRule,
    present: &[(u32, IpAddr)],
) -> Result<(), CutError> {
    let mut spared: Vec<_> = present.iter().map(|(_, address)| IpNet::from(*address)).collect();
    spared.push(LINK_LOCAL);
    rule.addresses = addresses_without(&rule.addresses, &spared);
    if rule.addresses.is_empty() {
        let why = "an exception needs ARP for all its addresses";
        return Err(refusal(rule, why, "give the exception `peers`").into());
    }
    warn(
        DoubtKind::PassingArp,
        node,
        rule,
        "lets ARP pass for the node's present addresses, because an exception is open to every peer. So the peers' other \
         connections hang; give the exception only `peers`",
    );
    Ok(())
}

/// Removes a gateway from the rule's peers, so that the node still reaches the spared addresses behind it.
fn spare_gateway(node: &str, rule: &mut PlannedRule, gateway: IpAddr) -> Result<(), CutError> {
    // A router of IPv6 asks from its link-local address.
    let spared = if gateway.is_ipv6() { vec![gateway.into(), LINK_LOCAL] } else { vec![gateway.into()] };
    rule.peers = addresses_without(&rule.peers, &spared);
    if rule.peers.is_empty() {
        let why = format!("without ARP, the node would also lose all addresses behind its gateway {gateway}");
        return Err(
            refusal(rule, &why, "leave `peers` out, and spare the other neighbours with `except`").into()
        );
    }
    warn(
        DoubtKind::PassingArp,
        node,
        rule,
        &format!("lets ARP with the gateway {gateway} pass, because it spares addresses behind it"),
    );
    Ok(())
}

/// Completes a rule whose peers are single addresses, and warns of the announcements that it does not stop.
fn fit_to_single_hosts(node: &str, rule: &mut PlannedRule) {
    if rule.direction != Direction::In {
        warn(
            DoubtKind::ClaimableAddress,
            node,
            rule,
            "lets the node announce a virtual address by ARP to all neighbours, unless that address is among its `peers`",
        );
    }
    if rule.peers.iter().any(|peer| peer.addr().is_ipv6()) {
        // A neighbour checks from its link-local address whether the node is still there.
        rule.peers.push(IpAddr::from(UNKNOWN_SENDER).into());
    }
}

/// Returns whether a prefix has more than one address.
fn is_network(prefix: &IpNet) -> bool {
    prefix.prefix_len() < prefix.max_prefix_len()
}

fn warn(kind: DoubtKind, node: &str, rule: &PlannedRule, what: &str) {
    warn_once(&kind.saying(format!("on {node}, rule {} {what}", rule.origin + 1)));
}

fn refusal(rule: &PlannedRule, why: &str, fix: &str) -> UnsupportedRule {
    UnsupportedRule {
        rule: rule.origin,
        backend: Backend::Tc,
        why: why.to_owned(),
        fix: format!("{fix}, or leave `pull_cable` out"),
    }
}

/// Returns a plan under which the routers to the `protected` addresses find each node, even if a rule names such a router.
pub(crate) fn with_routers_spared(
    plan: &Plan,
    protected: impl Fn(&Target) -> Vec<IpNet>,
) -> Result<Plan, CutError> {
    let mut plan = plan.clone();
    for NodePlan { node, target, rules } in &mut plan.nodes {
        for rule in rules.iter_mut().filter(|rule| rule.surroundings.may_name_router) {
            // A target that cannot be entered gets its error when it is prepared.
            let Ok((routes, own)) = within(target, || (routes(), addresses())) else { continue };
            let (routes, own) = (routes.map_err(DatapathError::from)?, own.map_err(DatapathError::from)?);
            let gateways: Vec<_> = protected(target).iter().flat_map(|to| gateways_to(to, &routes)).collect();
            let asked_for = asked_by_routers(rule, &rule.peers, &gateways, &routes, &own);
            let_routers_ask(node, rule, &asked_for)?;
            if gateways.iter().any(IpAddr::is_ipv6) && rule.peers.iter().any(|peer| LINK_LOCAL.contains(peer))
            {
                rule.peers = addresses_without(&rule.peers, &[LINK_LOCAL]);
                if rule.peers.is_empty() {
                    let why = "the routers to a protected address ask from their link-local addresses";
                    return Err(refusal(rule, why, "name the peers by their other addresses").into());
                }
            }
        }
    }
    Ok(plan)
}

fn gateways_to(to: &IpNet, routes: &[Route]) -> Vec<IpAddr> {
    let is_used = |route: &&Route| {
        let mut narrower = routes
            .iter()
            .filter(|other| other.table == route.table && other.to.prefix_len() > route.to.prefix_len());
        (route.to.contains(to) || to.contains(&route.to)) && !narrower.any(|other| other.to.contains(to))
    };
    routes.iter().filter(is_used).flat_map(|route| route.gateways.clone()).collect()
}

/// Lets ARP for these addresses of the node pass.
fn let_routers_ask(node: &str, rule: &mut PlannedRule, asked_for: &[IpNet]) -> Result<(), CutError> {
    const FIX: &str = "name only nodes of an inventory as `peers`";
    if asked_for.is_empty() || rule.narrowing.pull_cable == Some(Cable::PulledForVirtualAddress) {
        return Ok(());
    }
    rule.addresses = addresses_without(&rule.addresses, asked_for);
    if rule.addresses.is_empty() {
        return Err(
            refusal(rule, "the routers to the spared peers need ARP for all its addresses", FIX).into()
        );
    }
    let listed: Vec<_> = asked_for.iter().map(|own| own.addr().to_string()).collect();
    let what = format!(
        "lets ARP for {} pass, because a router to the spared peers can ask from any address, as under VRRP. \
         So the neighbours' connections hang; to stop their ARP, {FIX}",
        listed.join(", ")
    );
    warn(DoubtKind::PassingArp, node, rule, &what);
    Ok(())
}

/// Returns whether a rule for nearly all own addresses spares one on `lo`. Peers reach it through the address of another interface.
fn spares_routed_address(rule: &PlannedRule, own: &[(u32, IpAddr)]) -> bool {
    let is_cut = |address: &IpAddr| rule.addresses.iter().any(|prefix| prefix.contains(address));
    is_cut(&Ipv6Addr::LOCALHOST.into())
        && own.iter().any(|(index, address)| *index == LOOPBACK_IFINDEX && !is_cut(address))
}

/// Returns whether a rule has no peers, or only what its exceptions leave of all addresses.
fn is_for_everyone(rule: &PlannedRule) -> bool {
    rule.peers.is_empty() || rule.peers.iter().any(|peer| peer.prefix_len() <= 2)
}

/// Returns the node's IPv4 addresses for which the rule may keep a router from asking. Under VRRP and HSRP, a router asks from an address
/// of its own, which the node does not know.
fn asked_by_routers(
    rule: &PlannedRule,
    peers: &[IpNet],
    gateways: &[IpAddr],
    routes: &[Route],
    node_addresses: &[(u32, IpAddr)],
) -> Vec<IpNet> {
    let mut asked_for = Vec::new();
    for gateway in gateways {
        if !routes.iter().any(|route| route.to.addr().is_ipv4() && route.gateways.contains(gateway)) {
            continue;
        }
        let direct_route = direct_ipv4_route(gateway, routes);
        // Without an IPv4 route for its network, a router can have any address.
        let network = direct_route.map_or_else(IpNet::default, |route| route.to);
        if peers.iter().any(|peer| peer.contains(&network) || network.contains(peer)) {
            asked_for.extend(needed_but_cut(rule, addresses_on_link(direct_route, node_addresses)));
        }
    }
    asked_for.sort_unstable();
    asked_for.dedup();
    asked_for
}

/// Returns the narrowest route that leads to an IPv4 gateway without another gateway.
fn direct_ipv4_route<'r>(gateway: &IpAddr, routes: &'r [Route]) -> Option<&'r Route> {
    if !gateway.is_ipv4() {
        return None;
    }
    let direct = routes.iter().filter(|route| route.gateways.is_empty() && route.to.contains(gateway));
    direct.max_by_key(|route| route.to.prefix_len())
}

/// Returns the node's IPv4 addresses in the network of a route or on its interface, and all of them without a route.
/// Loopback addresses are left out.
fn addresses_on_link(route: Option<&Route>, node_addresses: &[(u32, IpAddr)]) -> Vec<IpNet> {
    let mut on_link = Vec::new();
    for &(interface, address) in node_addresses {
        let is_on_link =
            route.is_none_or(|route| route.to.contains(&address) || route.interface == Some(interface));
        if is_on_link && address.is_ipv4() && !address.is_loopback() {
            on_link.push(IpNet::from(address));
        }
    }
    on_link
}

/// Returns those of the node's addresses on a router's link that the rule cuts, although the router needs them.
fn needed_but_cut(rule: &PlannedRule, mut on_link: Vec<IpNet>) -> Vec<IpNet> {
    if rule.addresses.is_empty() {
        return on_link;
    }
    // If a rule names only further addresses, such as a virtual one, the router still reaches the first one.
    let further = on_link.get(1..).unwrap_or_default();
    if rule.addresses.iter().all(|named| further.contains(named)) {
        return Vec::new();
    }
    on_link.retain(|address| rule.addresses.iter().any(|named| named.contains(address)));
    on_link
}

/// Returns the gateways that lead to other addresses than peers.
fn needed_gateways(peers: &[IpNet], routes: &[Route]) -> Vec<IpAddr> {
    let mut needed = Vec::new();
    for route in routes {
        for gateway in &route.gateways {
            let is_narrower =
                |other: &&Route| other.table == route.table && other.to.prefix_len() > route.to.prefix_len();
            let leads_to_others = || {
                let elsewhere = routes.iter().filter(is_narrower).map(|other| other.to).collect();
                !addresses_without(&[route.to], &[peers.to_vec(), elsewhere].concat()).is_empty()
            };
            if !needed.contains(gateway) && leads_to_others() {
                needed.push(*gateway);
            }
        }
    }
    needed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gateway_is_needed_only_for_a_spared_address_behind_it() {
        let gateway = IpAddr::from([10, 0, 0, 1]);
        let routes = [
            Route { gateways: vec![gateway], ..Route::default() },
            Route { to: "10.0.0.0/24".parse().unwrap(), ..Route::default() },
        ];
        for (spared, needed) in
            [("10.0.0.7/32", vec![]), ("10.5.0.7/32", vec![gateway]), ("fd00::7/128", vec![])]
        {
            let peers = addresses_without(&[], &[spared.parse().unwrap()]);
            assert_eq!(needed_gateways(&peers, &routes), needed, "{spared}");
        }
    }
}
