//! Holds the ports and peers that a policy names against the packets that its rules have hit.

use std::{collections::BTreeMap, net::IpAddr};

use super::{PeerHits, RuleTraffic};
use crate::events::{NeededPath, PathUse};
use netsplit_spec::policy::{EntryKey, WrittenEntry, WrittenRule};

/// What a port or a peer of a rule has met, on all the rule's nodes together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryUse {
    /// It met real traffic, or none was to be expected.
    Fine,
    /// It met no real traffic.
    Unused { hit_monitoring: bool },
    /// The kernel has no count for it: its table was full, or the entry is an address of the node.
    Uncounted,
}

/// The rules of one cut, and their tables with the probes set apart.
#[derive(Clone, Copy, Debug)]
pub struct CutUsage<'c> {
    pub rules: &'c [WrittenRule],
    pub traffic: &'c [RuleTraffic],
}

impl<'c> CutUsage<'c> {
    /// Returns the use of each port and peer of a rule that has hit real traffic.
    pub fn of_entries(self, rule: &'c WrittenRule) -> Vec<(&'c WrittenEntry, EntryUse)> {
        let tables = Tables::of(rule, self.traffic);
        let mut uses = Vec::new();
        for entry in &rule.entries {
            let met = tables.met_by(entry);
            let is_idle_here = entry.is_of_another_role || self.is_used_at_other_end(rule, entry);
            let entry_use = if entry.is_single || met.real > 0 || is_idle_here {
                EntryUse::Fine
            } else if tables.is_whole && entry.key != EntryKey::Addresses {
                EntryUse::Unused { hit_monitoring: met.of_observers > 0 }
            } else {
                EntryUse::Uncounted
            };
            uses.push((entry, entry_use));
        }
        uses
    }

    /// Returns the use of each port of a rule that has hit no real traffic, if another rule has hit the same connections at their other end.
    /// `None` means that the whole rule may have tested nothing.
    pub fn of_idle_rule(self, rule: &'c WrittenRule) -> Option<Vec<(&'c WrittenEntry, EntryUse)>> {
        let ports: Vec<_> = rule.entries.iter().filter(|entry| entry.is_port()).collect();
        let is_other_end = if ports.is_empty() {
            self.alike(rule)
                .any(|other| !other.entries.iter().any(WrittenEntry::is_port) && self.is_used(other.rule))
        } else {
            ports.iter().any(|entry| self.is_used_at_other_end(rule, entry))
        };
        if !is_other_end {
            return None;
        }
        let tables = Tables::of(rule, self.traffic);
        let mut uses = Vec::new();
        for entry in ports {
            if !entry.is_of_another_role && !self.is_used_at_other_end(rule, entry) {
                uses.push((
                    entry,
                    EntryUse::Unused { hit_monitoring: tables.met_by(entry).of_observers > 0 },
                ));
            }
        }
        Some(uses)
    }

    /// Returns whether a table shows real traffic of the rule at this place.
    pub fn is_used(self, rule: usize) -> bool {
        let tables = self.traffic.iter().filter(|table| table.rule == rule);
        tables.flat_map(|table| &table.peers).any(|hits| hits.real() > 0)
    }

    /// To cut a port in both directions, or for both its server and its clients, a policy names it twice. Often only one of the two meets traffic.
    fn is_used_at_other_end(self, rule: &WrittenRule, entry: &WrittenEntry) -> bool {
        if !entry.is_port() {
            return false;
        }
        for other in self.alike(rule) {
            let tables = Tables::of(other, self.traffic);
            let mut twins = other.entries.iter().filter(|twin| twin.is_port() && twin.is_same_port(entry));
            if twins.any(|twin| tables.met_by(twin).real > 0) {
                return true;
            }
        }
        false
    }

    fn alike(self, rule: &WrittenRule) -> impl Iterator<Item = &'c WrittenRule> {
        self.rules.iter().filter(|other| rule.alike.contains(&other.rule))
    }
}

/// The tables of one rule on all its nodes.
struct Tables<'c> {
    by_peer: BTreeMap<IpAddr, Vec<&'c PeerHits>>,
    /// Whether they have all its packets.
    is_whole: bool,
    is_topology: bool,
}

#[derive(Default)]
struct Sums {
    real: u64,
    of_observers: u64,
}

impl Sums {
    fn add(&mut self, hits: &PeerHits) {
        self.real += hits.real();
        self.of_observers += hits.of_observers;
    }
}

impl<'c> Tables<'c> {
    fn of(rule: &WrittenRule, traffic: &'c [RuleTraffic]) -> Self {
        let mut tables = Self { by_peer: BTreeMap::new(), is_whole: true, is_topology: rule.is_topology };
        for table in traffic.iter().filter(|table| table.rule == rule.rule) {
            tables.is_whole &= table.unlisted == 0;
            for hits in &table.peers {
                tables.by_peer.entry(hits.peer).or_default().push(hits);
            }
        }
        // The agent may have ended before it sent a table.
        tables.is_whole &= !tables.by_peer.is_empty();
        tables
    }

    fn met_by(&self, entry: &WrittenEntry) -> Sums {
        let mut sums = Sums::default();
        if entry.key == EntryKey::Peers {
            for prefix in &entry.peers {
                for hits in self.by_peer.range(prefix.network()..=prefix.broadcast()).flat_map(|(_, all)| all)
                {
                    sums.add(hits);
                }
            }
            return sums;
        }
        for hits in self.by_peer.values().flatten() {
            let is_own = hits.port.is_some_and(|port| entry.has_port(port));
            let is_peers = hits.peer_port.is_some_and(|port| entry.has_port(port));
            let is_met = match entry.key {
                _ if self.is_topology => is_own || is_peers,
                EntryKey::Ports => is_own,
                EntryKey::PeerPorts => is_peers,
                EntryKey::Peers | EntryKey::Addresses => false,
            };
            if is_met {
                sums.add(hits);
            }
        }
        sums
    }
}

/// Marks the ports that the nodes of a rule use in another role. `paths` has the connections that the cluster needs under any leader.
pub fn mark_other_roles(rule: &mut WrittenRule, paths: &[NeededPath], leader: Option<&str>) {
    let Some(leader) = leader else { return };
    let has_leader = rule.nodes.iter().any(|node| node == leader);
    for entry in &mut rule.entries {
        entry.is_of_another_role = paths.iter().filter(|path| entry.has_port(path.port)).any(|path| {
            match (entry.key, path.used_for) {
                (
                    EntryKey::Ports,
                    PathUse::Replication | PathUse::ProxyWrites | PathUse::Clients | PathUse::Peer,
                ) => !has_leader && rule.nodes.contains(&path.to),
                (EntryKey::PeerPorts, PathUse::Replication | PathUse::Peer) => rule.nodes == [leader],
                // Only a candidate in the leader race asks the others, and a leader in failsafe mode.
                (EntryKey::PeerPorts, PathUse::RestApi) => rule.nodes.contains(&path.from),
                _ => false,
            }
        });
    }
}
