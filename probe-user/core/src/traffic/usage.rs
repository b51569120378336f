//! Holds the ports and peers that a policy names against the packets that its rules have hit.

use std::{collections::BTreeMap, net::IpAddr};

use super::{EntryKey, PeerHits, RuleTraffic, WrittenEntry, WrittenRule};

/// What a port or a peer of a rule has met, on all the rule's nodes together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryUse {
    /// It met real traffic, or none was to be expected.
    Fine,
    /// It met no real traffic.
    Unused { hit_monitoring: bool },
    /// The kernel did not count all packets of the rule by peer and port.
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
            } else if tables.is_whole {
                EntryUse::Unused { hit_monitoring: met.of_observers > 0 }
            } else {
                EntryUse::Uncounted
            };
            uses.push((entry, entry_use));
        }
        uses
    }

    /// Returns whether a rule names ports, and each of them met real traffic at its other end.
    pub fn is_other_end(self, rule: &WrittenRule) -> bool {
        let mut ports = rule.entries.iter().filter(|entry| entry.key != EntryKey::Peers).peekable();
        ports.peek().is_some() && ports.all(|entry| self.is_used_at_other_end(rule, entry))
    }

    /// To cut a port for both its server and its clients, a policy names it in `ports` of one rule and in `peer_ports` of another. A node that
    /// is only one of the two leaves one entry without traffic.
    fn is_used_at_other_end(self, rule: &WrittenRule, entry: &WrittenEntry) -> bool {
        let other_key = match entry.key {
            EntryKey::Ports => EntryKey::PeerPorts,
            EntryKey::PeerPorts => EntryKey::Ports,
            EntryKey::Peers => return false,
        };
        for other in self.rules.iter().filter(|other| other.nodes == rule.nodes) {
            let twin =
                other.entries.iter().find(|twin| twin.key == other_key && twin.written == entry.written);
            if twin.is_some_and(|twin| Tables::of(other, self.traffic).met_by(twin).real > 0) {
                return true;
            }
        }
        false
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
                EntryKey::PeerPorts | EntryKey::Peers => is_peers,
            };
            if is_met {
                sums.add(hits);
            }
        }
        sums
    }
}
