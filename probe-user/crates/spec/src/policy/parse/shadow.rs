//! Finds rules that never decide a packet, because an earlier rule matches all their packets.

use std::{
    collections::{BTreeMap, HashSet},
    iter::successors,
};

use ipnet::IpNet;

use crate::{
    document::{Problem, Problems, Span},
    policy::{Direction, Flows, Peer, Port, Protocol, Role, Rule},
};

/// Reports every rule that a single earlier one covers; rules come with their places.
pub(super) fn check(rules: &[(Span, Rule)], problems: &Problems) {
    if matches!(rules, [(_, only)] if only.terms.except.0.is_empty()) {
        return;
    }
    let peers: Vec<_> = rules.iter().map(|(_, rule)| Peers::of(rule)).collect();
    for (index, (span, rule)) in rules.iter().enumerate() {
        if !rule.terms.except.0.is_empty() && rule.terms.matches_nothing() {
            problems.report(
                Problem::new("a rule that can never match")
                    .at(*span, "its exceptions match all its packets")
                    .help("make an exception narrower, or leave it out"),
            );
        }
        // The lines of iptables in one table were compared when they were read.
        let table = rules[..index].partition_point(|(_, earlier)| earlier.terms.origin < rule.terms.origin);
        let mut before = rules.iter().zip(&peers).take(table);
        let Some(((earlier, _), _)) = before.find(|((_, earlier), peers)| covers(earlier, peers, rule))
        else {
            continue;
        };
        problems.report(
            Problem::new("a rule that can never match")
                .at(*span, "an earlier rule already matches all its packets")
                .at(*earlier, "this one")
                .help("put the narrower rule first, or leave it out"),
        );
    }
}

/// Returns the rules that [`check`] would not report.
pub(in crate::policy) fn without_covered(rules: Vec<Rule>) -> Vec<Rule> {
    let peers: Vec<_> = rules.iter().map(Peers::of).collect();
    // The places of the rules so far, by each of their prefixes. `None` has those with other peers, or with none.
    let mut kept = BTreeMap::<Option<IpNet>, Vec<usize>>::new();
    let mut is_kept = Vec::new();
    for (place, rule) in rules.iter().enumerate() {
        let own = &peers[place];
        let around =
            successors(own.prefixes.first().map(IpNet::trunc), IpNet::supernet).map(Some).chain([None]);
        let mut earlier = around.filter_map(|prefix| kept.get(&prefix)).flatten();
        let is_new = !earlier.any(|&earlier| covers(&rules[earlier], &peers[earlier], rule));
        is_kept.push(is_new);
        if !is_new || !hits_all(rule) {
            continue;
        }
        if own.everyone || !own.nodes.is_empty() {
            kept.entry(None).or_default().push(place);
        }
        for prefix in &own.prefixes {
            kept.entry(Some(prefix.trunc())).or_default().push(place);
        }
    }
    rules.into_iter().zip(is_kept).filter_map(|(rule, is_kept)| is_kept.then_some(rule)).collect()
}

/// Returns whether a rule leaves none of its packets to later rules.
fn hits_all(rule: &Rule) -> bool {
    rule.terms.narrowing.is_open() && rule.terms.except.0.is_empty()
}

/// Returns whether `earlier` matches every packet that `rule` matches, whatever the cluster's roles are.
fn covers(earlier: &Rule, peers: &Peers<'_>, rule: &Rule) -> bool {
    // Peers and ports differ most often.
    if !peers.cover(&rule.terms.peers) || !ports_cover(&earlier.terms.ports, &rule.terms.ports) {
        return false;
    }
    let on_all_its_nodes = role_covers(&earlier.node, &rule.node);
    let (whole, earlier, rule) = (earlier, &earlier.terms, &rule.terms);
    on_all_its_nodes
        && (!earlier.narrowing.spares_forwarded() || rule.narrowing.spares_forwarded())
        && (earlier.narrowing.pulls_cable() || !rule.narrowing.pulls_cable())
        && list_covers(&earlier.addresses, &rule.addresses, |earlier, own| earlier.contains(own))
        && (earlier.direction == Direction::Both || earlier.direction == rule.direction)
        && (earlier.protocol == Protocol::Any || earlier.protocol == rule.protocol)
        && ports_cover(&earlier.peer_ports, &rule.peer_ports)
        && (earlier.flows == Flows::All || earlier.flows == rule.flows)
        && (earlier.loopback || !rule.loopback && !rule.is_on_every_interface())
        && list_covers(&earlier.interfaces, &rule.interfaces, |earlier, interface| earlier == interface)
        && hits_all(whole)
}

/// In all these lists, empty means everything.
fn list_covers<T>(earlier: &[T], entries: &[T], covers: fn(&T, &T) -> bool) -> bool {
    earlier.is_empty()
        || !entries.is_empty()
            && entries.iter().all(|entry| earlier.iter().any(|earlier| covers(earlier, entry)))
}

fn ports_cover(earlier: &[Port], ports: &[Port]) -> bool {
    list_covers(earlier, ports, |earlier, ports| earlier.contains(*ports))
}

/// A rule's peers, stored so that one can be found without comparing all of them.
struct Peers<'r> {
    everyone: bool,
    nodes: HashSet<&'r Role>,
    /// Sorted, without those that another one contains.
    prefixes: Vec<IpNet>,
}

impl<'r> Peers<'r> {
    fn of(rule: &'r Rule) -> Self {
        let (mut nodes, mut prefixes) = (HashSet::new(), Vec::new());
        for peer in &rule.terms.peers {
            match peer {
                Peer::Node(node) => {
                    nodes.insert(node);
                }
                Peer::Prefix(prefix) => prefixes.push(*prefix),
            }
        }
        // A prefix comes right before those that it contains.
        prefixes.sort_unstable();
        prefixes.dedup_by(|prefix, wider| wider.contains(&*prefix));
        Self { everyone: rule.terms.peers.is_empty(), nodes, prefixes }
    }

    /// Returns whether each peer of a later rule is among these.
    fn cover(&self, later: &[Peer]) -> bool {
        let among = |peer: &Peer| match peer {
            Peer::Prefix(prefix) => {
                let before = self.prefixes.partition_point(|other| other <= prefix);
                before > 0 && self.prefixes[before - 1].contains(prefix)
            }
            Peer::Node(role) => {
                let groups = [Role::All, Role::Replica];
                self.nodes.contains(role)
                    || groups.iter().any(|group| self.nodes.contains(group) && role_covers(group, role))
            }
        };
        self.everyone || !later.is_empty() && later.iter().all(among)
    }
}

fn role_covers(earlier: &Role, role: &Role) -> bool {
    use Role::{All, AnyReplica, Local, OtherReplica, Replica, Sync};
    match (earlier, role) {
        // `local` may be a place outside of the inventory.
        (All, other) => ![Local, Role::FurtherAddresses].contains(other) && !other.is_site(),
        (Replica, AnyReplica | OtherReplica | Role::NthReplica(_) | Sync) => true,
        (earlier, role) => earlier == role,
    }
}
