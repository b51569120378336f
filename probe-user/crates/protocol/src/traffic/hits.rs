//! The hits of a rule by peer and port, and the share of netsplit's own packets in them.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr},
};

use probe_ebpf::{
    decode::protocol::{TCP, UDP},
    traffic::TrafficKey,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::events::Payload;
use netsplit_spec::proof::{EdgeProbe, PlannedEdge, ProbeKind, ProbeMet, RuleId};

/// The packets that a rule has hit on a node so far, by peer and port.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct RuleTraffic {
    /// The cut's id.
    pub cut: String,
    /// The node that the rule is enforced on.
    pub node: String,
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    /// An entry for each peer and port, the one with the most real packets first.
    pub peers: Vec<PeerHits>,
    /// The number of packets that are in no entry, because the kernel's table was full. If there are any, the numbers of the entries are lower
    /// bounds, and those of other peers and ports are unknown.
    pub unlisted: u64,
}

/// The packets of one peer at one port.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct PeerHits {
    /// The peer's address.
    pub peer: IpAddr,
    /// The IP protocol number, such as 6 for TCP. 255 stands for ARP and neighbour discovery.
    pub protocol: u8,
    /// The node's port, if the rule names the node's ports, or names no ports and this looks like the server's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The same for the peer's port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_port: Option<u16>,
    /// The number of packets, those of netsplit included.
    pub packets: u64,
    /// The number of these packets that have a port of netsplit's observers.
    pub of_observers: u64,
    /// The highest number of the others that can come from netsplit's probes. It is 0 in an event.
    pub of_probes: u64,
}

impl PeerHits {
    /// Returns the number of packets that cannot be netsplit's own.
    pub fn real(&self) -> u64 {
        self.packets.saturating_sub(self.of_observers + self.of_probes)
    }

    fn can_have(&self, probe: &SentProbe) -> bool {
        let has_port = match (self.port, self.peer_port) {
            (None, None) => true,
            (own, peer) => own == Some(probe.port) || peer == Some(probe.port),
        };
        self.protocol == probe.protocol && has_port && self.real() > 0
    }
}

impl RuleTraffic {
    /// A table with up to this many entries is reported within a second of the first packets of each.
    pub const MOST_PROMPT: usize = 200;

    /// Adds entries of the kernel's table, each with its packets. Without `counts_observers`, the observers' ports mean nothing.
    pub fn add(&mut self, entries: &[(TrafficKey, u64)], counts_observers: bool) {
        let mut merged = BTreeMap::new();
        for hits in self.peers.drain(..) {
            merged.insert((hits.peer, hits.protocol, hits.port, hits.peer_port), hits);
        }
        for (key, packets) in entries {
            let (peer, protocol) = (Ipv6Addr::from(key.peer).to_canonical(), key.protocol);
            let port = (key.own_port != 0).then_some(key.own_port);
            let peer_port = (key.peer_port != 0).then_some(key.peer_port);
            let new = PeerHits { peer, protocol, port, peer_port, packets: 0, of_observers: 0, of_probes: 0 };
            let hits = merged.entry((peer, protocol, port, peer_port)).or_insert(new);
            hits.packets += packets;
            if counts_observers && key.is_observer != 0 {
                hits.of_observers += packets;
            }
        }
        self.peers.extend(merged.into_values());
        self.sort();
    }

    /// Sets `of_probes`, from the probes of any cut and node.
    pub fn set_apart(&mut self, probes: &[SentProbe]) {
        for probe in probes.iter().filter(|probe| probe.cut == self.cut) {
            let is_first_rule = probe.by.node == self.node && probe.by.rule == self.rule;
            let is_between_ends = |hits: &PeerHits| probe.ends.contains(&hits.peer);
            // The sender's kernel may have chosen another of its addresses.
            let candidates = self.peers.iter_mut().filter(|hits| {
                hits.can_have(probe) && (is_first_rule || probe.goes_on && is_between_ends(hits))
            });
            if let Some(hits) = candidates.min_by_key(|hits| (!is_between_ends(hits), hits.real())) {
                hits.of_probes += probe.most_hits.min(hits.real());
            }
        }
        self.sort();
    }

    fn sort(&mut self) {
        self.peers.sort_by_key(|hits| Reverse((hits.real(), hits.packets)));
    }
}

impl Payload for RuleTraffic {
    fn in_words(&self) -> String {
        format!("rule {}: {} peers and ports", self.rule + 1, self.peers.len())
    }
}

/// A probe of netsplit's, as the kernel's table sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentProbe {
    cut: String,
    /// The first rule on its way.
    by: RuleId,
    /// The addresses of its two ends, as far as they are known.
    ends: Vec<IpAddr>,
    protocol: u8,
    /// The port that it went to.
    port: u16,
    /// Whether it is only delayed, so that further rules can hit it.
    goes_on: bool,
    /// The highest number of its packets that one rule can hit.
    most_hits: u64,
}

impl SentProbe {
    /// Returns those of a cut's probes that were made on one of these edges.
    pub fn all<'p>(probes: impl IntoIterator<Item = &'p EdgeProbe>, edges: &[PlannedEdge]) -> Vec<Self> {
        let mut sent = Vec::new();
        for probe in probes {
            let Some(edge) = edges.iter().find(|edge| probe.is_on(edge)) else { continue };
            let Ok(planned) = &edge.probe else { continue };
            sent.push(Self {
                cut: probe.cut.clone(),
                by: planned.by.clone(),
                ends: edge.probe_source.into_iter().chain([probe.to.ip()]).collect(),
                protocol: if planned.kind == ProbeKind::Datagram { UDP } else { TCP },
                port: probe.to.port(),
                goes_on: matches!(planned.expect, ProbeMet::Late { .. }),
                most_hits: probe.own_hits,
            });
        }
        sent
    }
}

/// The tables of cuts in force, and their probes. The two can be stored on different hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CutTraffic {
    pub rules: Vec<RuleTraffic>,
    pub probes: Vec<SentProbe>,
}

impl CutTraffic {
    pub fn append(&mut self, other: Self) {
        self.rules.extend(other.rules);
        self.probes.extend(other.probes);
    }

    /// Returns the tables, with the probes set apart.
    pub fn into_rules(mut self) -> Vec<RuleTraffic> {
        for rule in &mut self.rules {
            rule.set_apart(&self.probes);
        }
        self.rules
    }
}
