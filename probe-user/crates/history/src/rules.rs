//! The rules of a cut on one node in a few words.

use netsplit_spec::{
    document::in_a_row,
    policy::{PlannedRule, Protocol, rule_in_words},
};

/// The most single hosts that the words name. The table of cuts has all.
const MOST_PEERS: usize = 4;

/// Returns the words for each rule. An exception makes several parts of a rule for all protocols, and these are said as one.
pub fn rules_in_words(rules: &[PlannedRule]) -> Vec<String> {
    let mut words = Vec::new();
    for parts in rules.chunk_by(are_parts_of_one_rule) {
        match as_one(parts) {
            Some(whole) => words.push(whole),
            None => words.extend(parts.iter().map(|part| shortened(part, &[]))),
        }
    }
    words
}

fn are_parts_of_one_rule(rule: &PlannedRule, next: &PlannedRule) -> bool {
    (rule.origin, rule.direction, &rule.peers) == (next.origin, next.direction, &next.peers)
        && rule.protocol != next.protocol
}

/// Returns the words for all parts of a rule together. That needs a single part for TCP, which names its peers, and no ports in the others.
fn as_one(parts: &[PlannedRule]) -> Option<String> {
    let (of_tcp, others): (Vec<_>, Vec<_>) = parts.iter().partition(|part| part.protocol == Protocol::Tcp);
    let [tcp] = of_tcp[..] else { return None };
    if tcp.peers.is_empty() || others.iter().any(|part| !part.ports.is_empty() || !part.peer_ports.is_empty())
    {
        return None;
    }
    let protocols: Vec<_> = others.iter().map(|part| part.protocol).collect();
    Some(shortened(tcp, &protocols))
}

fn shortened(rule: &PlannedRule, also: &[Protocol]) -> String {
    let mut short = rule.clone();
    if rule.peers.iter().all(|peer| peer.prefix_len() == peer.max_prefix_len()) {
        short.peers.truncate(MOST_PEERS);
    }
    let more = Some(rule.peers.len() - short.peers.len())
        .filter(|more| *more > 0)
        .map(|more| format!("{more} more peers"));
    let names = also.iter().map(|protocol| {
        if *protocol == Protocol::Other { "other protocols".to_owned() } else { protocol.to_string() }
    });
    let notes: Vec<_> = more.into_iter().chain(names).collect();
    let words = rule_in_words(&short);
    if notes.is_empty() { words } else { format!("{words} (also {})", in_a_row(notes, "and")) }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[test]
    fn the_parts_of_a_rule_are_said_once() {
        let peers = (1..=6).map(|last| IpAddr::from([10, 0, 0, last]).into()).collect();
        let tcp = PlannedRule { peers, loopback: false, ..PlannedRule::sample() };
        let udp = PlannedRule { protocol: Protocol::Udp, ports: Vec::new(), ..tcp.clone() };
        let said = "drop tcp to 5432, peers 10.0.0.1/32,10.0.0.2/32,10.0.0.3/32,10.0.0.4/32 (also 2 more peers and udp)";
        assert_eq!(rules_in_words(&[udp, tcp]), [said]);
    }
}
