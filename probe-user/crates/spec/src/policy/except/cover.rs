//! Finds out whether other rules together stop every packet of a rule.

use super::{Exception, Exceptions, NoNames, Region, told_apart};
use crate::policy::{Action, Peer, PlannedRule, Port, PortRange};

/// The most pieces into which a rule's packets are divided. With more, netsplit does not claim that all are stopped.
const MOST_PIECES: usize = 4096;

/// A rule that a packet meets on its way.
#[derive(Clone, Debug)]
pub struct Obstacle {
    pub rule: PlannedRule,
    /// Whether it stops every packet that it matches. Otherwise it can keep a packet from the later rules of its cut.
    pub stops_all: bool,
}

/// What stops the packets of a rule before they reach it.
pub struct Stopped {
    /// The index of each cut that stops some, with its action.
    pub by: Vec<(usize, Action)>,
    /// Whether no packet gets past all of them.
    pub is_complete: bool,
}

/// Returns what stops the packets of a rule, or `None` if that is too hard to say. A packet meets `cuts` in their order.
pub fn stopping_cuts(rule: &PlannedRule, cuts: &[Vec<Obstacle>]) -> Option<Stopped> {
    let all_rules = cuts.iter().flatten().map(|obstacle| &obstacle.rule).chain([rule]);
    let interfaces =
        told_apart(all_rules.flat_map(|rule| rule.interfaces.iter().chain(&rule.spared_interfaces.0)));
    let mut left = regions(rule, &interfaces);
    let mut stopping = Vec::new();
    for (index, cut) in cuts.iter().enumerate() {
        let mut passed = Vec::new();
        for obstacle in cut {
            let matched = regions(&obstacle.rule, &interfaces);
            if !obstacle.stops_all {
                passed.extend(matched);
                continue;
            }
            let stopped = subtract(matched, &passed)?;
            if !left.iter().any(|piece| stopped.iter().any(|hole| piece.overlaps(hole))) {
                continue;
            }
            left = subtract(left, &stopped)?;
            // A piece has no packet if its two addresses are of different families.
            left.retain(|piece| !piece.rules(rule, &interfaces).is_empty());
            stopping.push((index, obstacle.rule.action));
            if left.is_empty() {
                return Some(Stopped { by: stopping, is_complete: true });
            }
        }
    }
    Some(Stopped { by: stopping, is_complete: false })
}

/// Returns `None` if there are too many pieces.
fn subtract(regions: Vec<Region>, holes: &[Region]) -> Option<Vec<Region>> {
    let pieces = regions.into_iter().flat_map(|region| region.without(holes.to_vec()));
    let pieces: Vec<_> = pieces.take(MOST_PIECES + 1).collect();
    (pieces.len() <= MOST_PIECES).then_some(pieces)
}

/// Returns the packets that a rule matches.
fn regions(rule: &PlannedRule, interfaces: &[String]) -> Vec<Region> {
    let ports = |ranges: &[PortRange]| ranges.iter().copied().map(Port::Range).collect();
    let peers = rule.peers.iter().copied().map(Peer::Prefix).collect();
    let mut packets = rule.packets(peers, ports(&rule.ports), ports(&rule.peer_ports));
    if !rule.spared_interfaces.is_empty() {
        let spared = Exception { interfaces: rule.spared_interfaces.0.clone(), ..Exception::default() };
        packets.except = Exceptions([packets.except.0, vec![spared]].concat());
    }
    // A planned rule has no names, so this cannot fail.
    packets.regions(interfaces, &NoNames).unwrap_or_default()
}
