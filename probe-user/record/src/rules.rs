//! The rules of a cut on one node in a few words.

use netsplit_model::{
    document::in_a_row,
    policy::{PlannedRule, Protocol, rule_in_words},
};

/// The most single hosts that the words name. The table of cuts has all.
const MOST_PEERS: usize = 4;

/// Returns the words for each rule. An exception makes several parts of a rule for all protocols, and these are said as one.
pub fn rules_in_words(rules: &[PlannedRule]) -> Vec<String> {
    let are_parts = |one: &PlannedRule, next: &PlannedRule| {
        (one.origin, one.direction, &one.peers) == (next.origin, next.direction, &next.peers)
            && one.protocol != next.protocol
    };
    rules
        .chunk_by(are_parts)
        .flat_map(|parts| {
            let of_tcp = parts.iter().filter(|part| part.protocol == Protocol::Tcp);
            let others = parts.iter().filter(|part| part.protocol != Protocol::Tcp);
            let is_whole = others.clone().all(|part| part.ports.is_empty() && part.peer_ports.is_empty());
            match of_tcp.collect::<Vec<_>>()[..] {
                [tcp] if is_whole && !tcp.peers.is_empty() => {
                    vec![shortened(tcp, &others.map(|part| part.protocol).collect::<Vec<_>>())]
                }
                _ => parts.iter().map(|part| shortened(part, &[])).collect(),
            }
        })
        .collect()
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
