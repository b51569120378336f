//! Finds the rules that decide no packet, because other cuts stop all their packets first.
//!
//! A packet meets the cuts of its sender, and then those of its receiver. In one network namespace:
//!
//! | Packets | First | Then |
//! |---|---|---|
//! | that leave | the cuts by nft | those by eBPF |
//! | that arrive | the cuts by eBPF | those by nft |
//!
//! Among the cuts by nft, and among those by eBPF, the earlier one comes first.

use std::collections::BTreeSet;

use ipnet::IpNet;

use super::{Backend, CutId, CutStatus, HookStatus, Lapse, RuleStatus};
use netsplit_spec::{
    document::in_a_row,
    policy::{
        Direction, Obstacle, PlannedRule, SparedInterfaces, addresses_without, narrow::Narrowing,
        stopping_cuts,
    },
    proof::EdgeVerdict,
};

/// A network namespace with its cuts.
#[derive(Clone, Debug)]
pub struct CutPlace {
    /// Those of one backend are in the order in which they were applied.
    pub cuts: Vec<CutStatus>,
    /// Its addresses, without those of loopback. Empty if they are unknown.
    pub addresses: Vec<IpNet>,
    /// Whether it may pass on the packets of other hosts.
    pub may_forward: bool,
    /// Whether it is a machine of the inventory at hand.
    pub is_of_cluster: bool,
}

impl CutPlace {
    /// Sorts cuts into places. Cuts with the same key are in one network namespace.
    pub fn group<K: PartialEq>(cuts: Vec<CutStatus>, key: impl Fn(&CutStatus) -> K) -> Vec<Self> {
        let mut keys = Vec::new();
        let mut places: Vec<Self> = Vec::new();
        for cut in cuts {
            let own_key = key(&cut);
            if let Some(index) = keys.iter().position(|known| *known == own_key) {
                places[index].cuts.push(cut);
            } else {
                keys.push(own_key);
                places.push(Self::with(vec![cut]));
            }
        }
        places
    }

    /// Returns a place of which only the cuts are known.
    pub fn with(cuts: Vec<CutStatus>) -> Self {
        Self { cuts, addresses: Vec::new(), may_forward: true, is_of_cluster: false }
    }

    /// Returns whether the addresses of one place mean the same hosts at the other. Two labs can have the same addresses.
    fn shares_network(&self, other: &Self) -> bool {
        let shares_cut = self.cuts.iter().any(|cut| other.cuts.iter().any(|theirs| theirs.id == cut.id));
        let are_known = !self.addresses.is_empty() && !other.addresses.is_empty();
        are_known && (shares_cut || self.is_of_cluster && other.is_of_cluster)
    }

    /// Returns the cuts in the order in which packets of this direction meet them.
    fn in_order(&self, direction: Direction) -> Vec<&CutStatus> {
        let mut cuts: Vec<_> = self.cuts.iter().filter(|cut| !cut.expired).collect();
        cuts.sort_by_key(|cut| cut.is_by_nft() == (direction == Direction::In));
        cuts
    }
}

/// Sets `hidden_by` of each hidden rule, and takes back the proof of its edges.
pub fn mark_hidden(places: &mut [CutPlace]) {
    let mut found = Vec::new();
    for (place_index, place) in places.iter().enumerate() {
        for (cut_index, cut) in place.cuts.iter().enumerate().filter(|(_, cut)| !cut.expired) {
            let mut others = places.iter().flat_map(|place| &place.cuts);
            if !others.any(|other| other.id != cut.id && !other.expired) {
                continue;
            }
            for (rule_index, status) in cut.rules.iter().enumerate() {
                let rule = RuleInPlace { places, place_index, cut, status };
                if status.hidden_by.is_empty()
                    && let Some(hidden_by) = rule.hidden_by()
                {
                    found.push(((place_index, cut_index, rule_index), hidden_by));
                }
            }
        }
    }
    for ((place, cut, rule), hidden_by) in found {
        places[place].cuts[cut].rules[rule].hidden_by = hidden_by;
    }
    for cut in places.iter_mut().flat_map(|place| &mut place.cuts) {
        cut.withdraw_proof_of_hidden_rules();
    }
}

/// Returns the cuts that decide some packets of this cut first, with another action. Those packets meet another fault than it says.
pub fn overriding_cuts(places: &[CutPlace], id: &CutId) -> BTreeSet<CutId> {
    let mut all = BTreeSet::new();
    for (place_index, place) in places.iter().enumerate() {
        for cut in place.cuts.iter().filter(|cut| cut.id == *id && !cut.expired) {
            for status in cut.rules.iter().filter(|status| status.hidden_by.is_empty() && cut.holds(status)) {
                all.extend(RuleInPlace { places, place_index, cut, status }.overridden_by());
            }
        }
    }
    all
}

/// Says which cuts hide something, as in `hidden by the cut c3f9a1, which decides all its packets first`.
pub fn hidden_in_words(hidden_by: &[CutId]) -> String {
    let ids: Vec<_> = hidden_by.iter().map(CutId::to_string).collect();
    let (cuts, decide) = if ids.len() == 1 { ("cut", "decides") } else { ("cuts", "decide") };
    let ids = in_a_row(ids.iter().map(String::as_str), "and");
    format!("hidden by the {cuts} {ids}, which {decide} all its packets first")
}

/// Returns the cuts that hide these rules, if each of them is hidden. Otherwise the list is empty.
pub fn hiding_all<'r>(rules: impl IntoIterator<Item = &'r RuleStatus>) -> Vec<CutId> {
    let mut all = Vec::new();
    for rule in rules {
        if rule.hidden_by.is_empty() {
            return Vec::new();
        }
        for id in &rule.hidden_by {
            if !all.contains(id) {
                all.push(id.clone());
            }
        }
    }
    all
}

impl CutStatus {
    /// Returns the policy's rules of which each part is hidden on this node: the place in the policy, and the cuts that hide it.
    pub fn hidden_rules(&self) -> Vec<(usize, Vec<CutId>)> {
        let mut origins: Vec<_> = self.rules.iter().map(|status| status.rule.origin).collect();
        origins.sort_unstable();
        origins.dedup();
        let mut hidden = Vec::new();
        for origin in origins {
            let hidden_by = hiding_all(self.rules.iter().filter(|status| status.rule.origin == origin));
            if !hidden_by.is_empty() {
                hidden.push((origin, hidden_by));
            }
        }
        hidden
    }

    /// Returns whether nft enforces the cut on this node.
    pub fn is_by_nft(&self) -> bool {
        self.rules.iter().any(|status| status.backend == Backend::Nft)
    }

    fn withdraw_proof_of_hidden_rules(&mut self) {
        for (origin, hidden_by) in self.hidden_rules() {
            for edge in &mut self.edges {
                if edge.rule == origin && edge.verdict != EdgeVerdict::Leaked {
                    edge.verdict = EdgeVerdict::NoTraffic;
                    edge.why = format!("the rule is {}", hidden_in_words(&hidden_by));
                }
            }
        }
    }

    /// Returns whether the kernel enforces a rule now, wherever it should.
    fn holds(&self, status: &RuleStatus) -> bool {
        let hooks: Vec<_> = self.hooks.iter().filter(|hook| hook.enforces(status)).collect();
        let mut lapses = hooks.iter().copied().filter_map(HookStatus::lapse);
        !hooks.is_empty() && lapses.all(|lapse| matches!(lapse, Lapse::Interrupted | Lapse::Outdated))
    }
}

/// A rule that may be hidden.
struct RuleInPlace<'a> {
    places: &'a [CutPlace],
    place_index: usize,
    cut: &'a CutStatus,
    status: &'a RuleStatus,
}

/// The cuts that a packet meets before a rule, in this order.
#[derive(Default)]
struct Way<'a> {
    ids: Vec<&'a CutId>,
    rules: Vec<Vec<Obstacle>>,
}

impl<'a> Way<'a> {
    fn add(&mut self, cut: &'a CutStatus, rules: impl IntoIterator<Item = Obstacle>) {
        self.ids.push(&cut.id);
        self.rules.push(rules.into_iter().collect());
    }
}

impl<'a> RuleInPlace<'a> {
    fn place(&self) -> &'a CutPlace {
        &self.places[self.place_index]
    }

    fn hidden_by(&self) -> Option<Vec<CutId>> {
        if !self.cut.holds(self.status) {
            return None;
        }
        if let Some(hidden_by) = self.stopped_by(false) {
            return Some(hidden_by);
        }
        let hidden_by = self.stopped_by(true)?;
        (!self.hits_forwarded_packets(&hidden_by)).then_some(hidden_by)
    }

    /// Returns whether the node can be a router, and the rule was still hit after these cuts had begun to hit. They stop only the
    /// packets for the node's own addresses.
    fn hits_forwarded_packets(&self, hidden_by: &[CutId]) -> bool {
        let interfaces = self.cut.hooks.iter().map(|hook| &hook.interface).filter(|name| *name != "lo");
        if interfaces.collect::<BTreeSet<_>>().len() < 2 {
            return false;
        }
        let cuts = self.places.iter().flat_map(|place| &place.cuts);
        let rules = cuts.filter(|cut| hidden_by.contains(&cut.id)).flat_map(|cut| &cut.rules);
        let all_began = rules.filter_map(|rule| rule.first).max();
        self.status.last.zip(all_began).is_some_and(|(last, began)| last > began)
    }

    /// Returns the cuts that stop all packets of the rule. Only `with_senders` do those of other places count.
    fn stopped_by(&self, with_senders: bool) -> Option<Vec<CutId>> {
        if with_senders && self.place().addresses.is_empty() {
            return None;
        }
        let mut hidden_by = Vec::new();
        for direction in self.directions() {
            let sees_forwarded = self.place().may_forward && !spares_forwarded(self.status, direction);
            let (rule, way) = self.way(direction, with_senders, sees_forwarded)?;
            let stopped = stopping_cuts(&rule, &way.rules).filter(|stopped| stopped.is_complete)?;
            for (index, _) in stopped.by {
                if !hidden_by.contains(way.ids[index]) {
                    hidden_by.push(way.ids[index].clone());
                }
            }
        }
        Some(hidden_by)
    }

    /// Returns the cuts that stop some of the node's own packets before the rule, with another action than the rule's.
    fn overridden_by(&self) -> Vec<CutId> {
        let mut all = Vec::new();
        for direction in self.directions() {
            let Some((rule, way)) = self.way(direction, !self.place().addresses.is_empty(), false) else {
                continue;
            };
            let Some(stopped) = stopping_cuts(&rule, &way.rules) else { continue };
            let others = stopped.by.into_iter().filter(|(_, action)| *action != rule.action);
            all.extend(others.map(|(index, _)| way.ids[index].clone()));
        }
        all
    }

    fn directions(&self) -> impl Iterator<Item = Direction> {
        [Direction::In, Direction::Out]
            .into_iter()
            .filter(|direction| has_direction(&self.status.rule, *direction))
    }

    /// Returns the rule for one direction, and the cuts that its packets meet before it.
    fn way(
        &self,
        direction: Direction,
        with_senders: bool,
        sees_forwarded: bool,
    ) -> Option<(PlannedRule, Way<'a>)> {
        let mut rule = PlannedRule { direction, ..self.on_present_interfaces() };
        let mut way = Way::default();
        if direction == Direction::In {
            self.add_own_departures(&mut way);
            if with_senders && !rule.loopback && !rule.narrowing.pulls_cable() {
                rule.addresses = common(&rule.addresses, &self.place().addresses)?;
                self.add_senders(&mut way);
            }
        }
        self.add_earlier(&mut way, direction, sees_forwarded);
        Some((rule, way))
    }

    /// Returns the rule with the names of the interfaces on which the kernel enforces it.
    fn on_present_interfaces(&self) -> PlannedRule {
        let hooks = self.cut.hooks.iter().filter(|hook| hook.enforces(self.status));
        let interfaces: Vec<_> = hooks.map(|hook| hook.interface.clone()).collect();
        let loopback = interfaces.iter().any(|name| name == "lo");
        PlannedRule { loopback, interfaces, ..self.status.rule.clone() }
    }

    /// Adds the cuts of its own place that come before the rule's cut.
    fn add_earlier(&self, way: &mut Way<'a>, direction: Direction, sees_forwarded: bool) {
        for cut in self.place().in_order(direction).into_iter().take_while(|cut| cut.id != self.cut.id) {
            way.add(cut, self.obstacles(cut, direction, sees_forwarded));
        }
    }

    /// Adds the cuts that a packet on `lo` has met when it left.
    fn add_own_departures(&self, way: &mut Way<'a>) {
        for cut in self.place().in_order(Direction::Out).into_iter().filter(|cut| cut.id != self.cut.id) {
            let mut on_lo = Vec::new();
            for Obstacle { rule, stops_all } in self.obstacles(cut, Direction::Out, false) {
                if rule.interfaces.iter().any(|name| name == "lo")
                    || rule.interfaces.is_empty() && rule.loopback
                {
                    let rule = PlannedRule { interfaces: vec!["lo".to_owned()], ..as_it_arrives(rule) };
                    on_lo.push(Obstacle { rule, stops_all });
                }
            }
            way.add(cut, on_lo);
        }
    }

    /// Adds the cuts that a packet has met on the host that sent it.
    fn add_senders(&self, way: &mut Way<'a>) {
        for (index, sender) in self.places.iter().enumerate() {
            if index == self.place_index || !sender.shares_network(self.place()) {
                continue;
            }
            for cut in sender.in_order(Direction::Out).into_iter().filter(|cut| cut.id != self.cut.id) {
                let mut rules = Vec::new();
                for Obstacle { rule, stops_all } in self.obstacles(cut, Direction::Out, false) {
                    // It is unknown by which interface the packet leaves.
                    let stops_all =
                        stops_all && rule.interfaces.is_empty() && rule.spared_interfaces.is_empty();
                    if let Some(addresses) = common(&rule.addresses, &sender.addresses) {
                        rules.push(Obstacle {
                            rule: as_it_arrives(PlannedRule { addresses, ..rule }),
                            stops_all,
                        });
                    }
                }
                way.add(cut, rules);
            }
        }
    }

    /// Returns the rules of a cut for one direction. With `of_forwarded`, the packets include those that the node only passes on.
    fn obstacles(&self, cut: &CutStatus, direction: Direction, of_forwarded: bool) -> Vec<Obstacle> {
        let mut all = Vec::new();
        for status in &cut.rules {
            let rule = &status.rule;
            // A part of a pulled cable matches ARP and neighbour discovery, and no other rule does.
            let has_same_packets = rule.narrowing.pulls_cable() == self.status.rule.narrowing.pulls_cable();
            if !has_direction(rule, direction) || !has_same_packets {
                continue;
            }
            let stops_all = rule.action.stops()
                && hits_all_that_it_matches(&rule.narrowing)
                && cut.holds(status)
                && !(of_forwarded && spares_forwarded(status, direction));
            // If a rule that stops packets misses one, the next rule of its cut is tried.
            if stops_all || !rule.action.stops() {
                all.push(Obstacle { rule: PlannedRule { direction, ..rule.clone() }, stops_all });
            }
        }
        all
    }
}

fn has_direction(rule: &PlannedRule, direction: Direction) -> bool {
    rule.direction == direction || rule.direction == Direction::Both
}

/// Returns whether the packet alone decides a hit, as its length and its control bits do.
fn hits_all_that_it_matches(narrowing: &Narrowing) -> bool {
    let mut others = narrowing.clone();
    (others.longer_than, others.shorter_than, others.tcp_flags) = (None, None, None);
    others.is_open()
}

/// Returns whether a rule misses the packets that its node only passes on. nft answers a departure at the output hook.
fn spares_forwarded(status: &RuleStatus, direction: Direction) -> bool {
    status.rule.narrowing.spares_forwarded()
        || status.backend == Backend::Nft && direction == Direction::Out && status.rule.action.answers()
}

/// Turns a rule for departures into one for the same packets at their receiver, on any interface.
fn as_it_arrives(rule: PlannedRule) -> PlannedRule {
    PlannedRule {
        direction: Direction::In,
        ports: rule.peer_ports,
        peer_ports: rule.ports,
        peers: rule.addresses,
        addresses: rule.peers,
        interfaces: Vec::new(),
        spared_interfaces: SparedInterfaces::default(),
        ..rule
    }
}

/// Returns those of a place's addresses that a rule names, if there are any. As in a rule, an empty list names all.
fn common(named: &[IpNet], of_place: &[IpNet]) -> Option<Vec<IpNet>> {
    let unnamed = if named.is_empty() { Vec::new() } else { addresses_without(&[], named) };
    let both = addresses_without(of_place, &unnamed);
    (!both.is_empty()).then_some(both)
}

#[cfg(test)]
mod tests;
