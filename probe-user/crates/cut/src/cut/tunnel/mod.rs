//! Ways in that lead through a tunnel. A rule that spares an address still cuts it off if it hits the tunnel's outer packets.
//!
//! `network` finds the tunnels on the way to an address, and `outer` their outer packets. This file compares those with rules.

mod network;
mod outer;

use std::net::IpAddr;

use ipnet::IpNet;

use crate::backend::{CutError, warnings::warn_once};
use netsplit_host::within;
use netsplit_spec::{
    cluster::Protected,
    policy::{Direction, NodePlan, PlannedRule, PortRange, Protocol, narrow::Narrowing},
    proof::DoubtKind,
};
use network::{Network, Tunnel};
use outer::Outer;

/// Whether a rule hits some packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Hits {
    Never,
    Maybe,
    Surely,
}

impl Hits {
    fn known(hits: bool) -> Self {
        if hits { Self::Surely } else { Self::Never }
    }

    /// Sums up alternatives, if it is unknown which of them is true.
    fn one_of(all: impl Iterator<Item = Self>) -> Self {
        all.reduce(|one, other| if one == other { one } else { Self::Maybe }).unwrap_or(Self::Never)
    }
}

/// Refuses a rule that surely hits a tunnel to these addresses, and warns of one that may. `what` names them. `refusal` gets the rule's
/// number, the tunnel's other end, and the packets in words.
pub(super) fn check(
    node: &NodePlan,
    addresses: IpNet,
    what: &str,
    refusal: fn(usize, Protected, String) -> CutError,
) -> Result<(), CutError> {
    // If the namespace is out of reach, the backend reports that.
    let Ok(tunnels) = within(&node.target, || Network::read().map(|it| it.tunnels_to(addresses))) else {
        return Ok(());
    };
    let tunnels = tunnels.unwrap_or_else(|error| {
        warn_once(&DoubtKind::CutsAccess.saying(format!(
            "the routes of {} cannot be read ({error}), so a rule may cut a tunnel to {what}",
            node.node
        )));
        Vec::new()
    });
    for tunnel in &tunnels {
        let judged = node.rules.iter().map(|rule| (tunnel.is_hit_by(rule), rule.origin + 1));
        let words = format!("the tunnel {} to {what}", tunnel.name);
        match judged.rev().max_by_key(|(hits, _)| *hits) {
            Some((Hits::Surely, rule))
                if let Some(end) = tunnel.ways.first().and_then(|(outer, _)| outer.other_end()) =>
            {
                return Err(refusal(rule, end, format!("outer packets of {words}")));
            }
            Some((Hits::Surely | Hits::Maybe, rule)) => warn_once(&DoubtKind::CutsAccess.saying(format!(
                "rule {rule} on {} may cut {words}; leave the tunnel's outer packets out with `except`",
                node.node
            ))),
            _ => {}
        }
    }
    Ok(())
}

impl Tunnel {
    fn is_hit_by(&self, rule: &PlannedRule) -> Hits {
        let Narrowing { process, longer_than, shorter_than, .. } = &rule.narrowing;
        let is_sure = self.is_certain && process.is_none() && longer_than.is_none() && shorter_than.is_none();
        let each = self.ways.iter().map(|(outer, interfaces)| {
            Hits::one_of(interfaces.iter().map(|name| Hits::known(rule.is_on(Some(name)))))
                .min(Hits::known([Protocol::Any, outer.protocol].contains(&rule.protocol)))
                .min(self.has_end_in(&rule.peers, outer.remote))
                .min(self.has_end_in(&rule.addresses, None))
                .min(has_ports_of(rule, outer))
        });
        Hits::one_of(each).min(if is_sure { Hits::Surely } else { Hits::Maybe })
    }

    /// Compares an end of the tunnel with a rule's prefixes. An unknown end is anywhere but inside the tunnel.
    fn has_end_in(&self, prefixes: &[IpNet], end: Option<IpAddr>) -> Hits {
        let is_inside =
            |prefix: &IpNet| prefix.addr().is_loopback() || self.inside.iter().any(|it| it.contains(prefix));
        let is_everything = || {
            let all = IpNet::aggregate(&[prefixes, &self.inside].concat());
            all.iter().filter(|prefix| prefix.prefix_len() == 0).count() == 2
        };
        match end {
            _ if prefixes.is_empty() => Hits::Surely,
            Some(end) => Hits::known(prefixes.iter().any(|prefix| prefix.contains(&end))),
            None if prefixes.iter().all(is_inside) => Hits::Never,
            None if is_everything() => Hits::Surely,
            None => Hits::Maybe,
        }
    }
}

fn has_ports_of(rule: &PlannedRule, outer: &Outer) -> Hits {
    if outer.protocol == Protocol::Other {
        return Hits::known(rule.ports.is_empty() && rule.peer_ports.is_empty());
    }
    let among = |named: &[PortRange], ports: PortRange| {
        if named.is_empty() || named.iter().any(|it| it.first <= ports.first && ports.last <= it.last) {
            return Hits::Surely;
        }
        Hits::known(named.iter().any(|it| it.first <= ports.last && ports.first <= it.last)).min(Hits::Maybe)
    };
    let unless = |other, [own, peer]: [PortRange; 2]| {
        Hits::known(rule.direction != other).min(among(&rule.ports, own)).min(among(&rule.peer_ports, peer))
    };
    unless(Direction::Out, outer.arriving).max(unless(Direction::In, outer.leaving))
}
