//! Tells the interfaces of a host's own containers and virtual machines from those that have a cable.

use std::net::IpAddr;

use probe_ebpf::abi::LOOPBACK_IFINDEX;

use super::{Kind, Link, Links};
use crate::backend::routes::Route;
use netsplit_spec::policy::PlannedRule;

/// In a container, a veth whose name begins like this stands for the network card.
const CARDS: [&str; 3] = ["eth", "net", "host"];
/// How the names of guests' interfaces begin, if the host routes to them without a bridge.
const ROUTED_GUESTS: [&str; 6] = ["veth", "ve-", "cali", "lxc", "tap", "vnet"];

fn is_named(link: &Link, beginnings: &[&str]) -> bool {
    beginnings.iter().any(|beginning| link.name.starts_with(beginning))
}

fn has_gateway(link: &Link, routes: &[Route]) -> bool {
    routes.iter().any(|route| route.interface == Some(link.index) && !route.gateways.is_empty())
}

/// Returns whether an interface leads to more than a single guest's address.
fn has_network(link: &Link, routes: &[Route]) -> bool {
    let is_on_each_link =
        |to: IpAddr| matches!(to, IpAddr::V6(to) if to.is_unicast_link_local() || to.is_multicast());
    let mut own = routes.iter().filter(|route| route.interface == Some(link.index));
    own.any(|route| route.to.prefix_len() < route.to.max_prefix_len() && !is_on_each_link(route.to.addr()))
}

impl Links {
    /// Keeps a rule from the interfaces of guests, and returns their names.
    pub(in crate::backend) fn spare_guests(&self, rule: &mut PlannedRule, routes: &[Route]) -> Vec<String> {
        let is_guest = |link: &&Link| self.is_guest(link, routes);
        let is_their_bridge =
            |link: &&Link| link.kind == Kind::Switch && self.below(link).iter().any(is_guest);
        let up = self.iter().filter(|link| link.is_up && link.index != LOOPBACK_IFINDEX);
        let (inner, outer): (Vec<_>, Vec<_>) = up.partition(|link| is_guest(link) || is_their_bridge(link));
        let outer: Vec<_> = outer.into_iter().filter(|link| self.meant(rule).contains(&link.index)).collect();
        if outer.iter().all(|link| link.kind == Kind::Switch) {
            return Vec::new();
        }
        let names = |links: &[&Link]| links.iter().map(|link| link.name.clone()).collect::<Vec<_>>();
        if outer.iter().any(|link| inner.iter().any(|bridge| link.master == Some(bridge.index))) {
            // A spared bridge would spare the card among its ports.
            rule.interfaces = names(&outer);
            if rule.loopback {
                rule.interfaces.push("lo".to_owned());
            }
        } else {
            rule.spared_interfaces.0.extend(names(&inner));
        }
        names(&inner)
    }

    /// Takes the interfaces of new guests from those that a pulled cable leaves open, and adds those of old ones that lead out by now.
    pub(in crate::backend) fn correct_open<'l>(
        &'l self,
        open: &mut Vec<&'l Link>,
        rule: &PlannedRule,
        routes: &[Route],
    ) {
        open.retain(|link| !self.is_guest(link, routes));
        let was_guest = |link: &&Link| {
            link.is_up && link.kind == Kind::Virtual && rule.surroundings.guests.contains(&link.name)
        };
        let leads_out = |link: &&Link| {
            !self.is_guest(link, routes) && has_gateway(self.get(link.master).unwrap_or(link), routes)
        };
        open.extend(self.iter().filter(was_guest).filter(leads_out));
    }

    fn is_guest(&self, link: &Link, routes: &[Route]) -> bool {
        let may_be =
            |link: &Link| link.kind == Kind::Virtual && !is_named(link, &CARDS) && !has_gateway(link, routes);
        let Some(master) = self.get(link.master) else {
            return may_be(link) && is_named(link, &ROUTED_GUESTS) && !has_network(link, routes);
        };
        // If a gateway is behind the bridge, one of its ports is the way out.
        let may_lead_out = has_gateway(master, routes) && self.below(master).into_iter().all(may_be);
        may_be(link) && master.kind == Kind::Switch && !may_lead_out
    }
}
