//! Reads translations from the text of `nft list table` and of `iptables-save`. nft's JSON hides the targets of iptables. Pure.
//!
//! Only addresses, ports, the protocol and a local destination count as conditions. So a translation may apply to fewer packets than it seems.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use ipnet::IpNet;

use netsplit_spec::policy::{PortRange, Protocol};

/// The longest way through chains that netfilter allows (`NFT_JUMP_STACK_SIZE`).
const DEEPEST: usize = 16;

#[derive(Debug, Default)]
pub(in crate::backend) struct Nat {
    pub(super) translations: Vec<Translation>,
    /// Whether there may be more, such as those in a map.
    pub(in crate::backend) is_incomplete: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Translation {
    pub(super) stage: Stage,
    pub(super) protocol: Option<Protocol>,
    pub(super) from: End,
    /// Whether it applies only to connections for the node's own addresses, as for a port that Docker publishes.
    pub(super) is_for_own_address: bool,
    /// Without an address, the node's own. Without ports, the same ones.
    pub(super) to: End,
}

/// What a translation changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The destination of a connection from elsewhere.
    Arrival,
    /// The destination of the node's own connection.
    OwnClient,
    /// The source of a connection that leaves.
    Source,
}

/// One end of some connections. An empty list means all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct End {
    pub(super) addresses: Vec<IpNet>,
    pub(super) ports: Vec<PortRange>,
}

#[derive(Clone, Default)]
struct Conditions {
    protocol: Option<Protocol>,
    is_for_own_address: bool,
    source: End,
    destination: End,
}

#[derive(Default)]
struct Table {
    bases: BTreeMap<String, Stage>,
    /// The rules of each chain, each with its words.
    chains: BTreeMap<String, Vec<Vec<String>>>,
}

impl Nat {
    /// Adds the translations of one table.
    pub(in crate::backend) fn add(&mut self, text: &str) {
        let table = Table::read(text);
        let mut reached = BTreeSet::new();
        let mut rest: Vec<_> = table
            .bases
            .iter()
            .map(|(name, stage)| (name.as_str(), *stage, Conditions::default(), 0))
            .collect();
        while let Some((chain, stage, before, depth)) = rest.pop() {
            reached.insert(chain);
            for words in table.chains.get(chain).into_iter().flatten() {
                let conditions = before.with(words);
                if translates(words) {
                    let from =
                        if stage == Stage::Source { conditions.source } else { conditions.destination };
                    match target(words) {
                        Some(to) => self.translations.push(Translation {
                            stage,
                            protocol: conditions.protocol,
                            from,
                            is_for_own_address: conditions.is_for_own_address,
                            to,
                        }),
                        None => self.is_incomplete = true,
                    }
                } else if let Some(next) = after(words, &["jump", "goto", "-j", "-g"])
                    && depth < DEEPEST
                {
                    rest.push((next, stage, conditions, depth + 1));
                }
            }
        }
        let mut others = table.chains.iter().filter(|(name, _)| !reached.contains(name.as_str()));
        self.is_incomplete |= others.any(|(_, rules)| rules.iter().any(|words| translates(words)));
    }
}

impl Table {
    fn read(text: &str) -> Self {
        let (mut table, mut chain) = (Self::default(), String::new());
        for words in text.lines().map(words) {
            let hook = match words.as_slice() {
                [first, name, ..] if first == "chain" || first == "-A" => {
                    chain.clone_from(name);
                    if first == "-A" { name.to_lowercase() } else { continue }
                }
                [first, kind, _, hook, ..] if first == "type" && kind == "nat" => hook.clone(),
                _ => String::new(),
            };
            let stage = match hook.as_str() {
                "prerouting" => Some(Stage::Arrival),
                "output" => Some(Stage::OwnClient),
                "postrouting" => Some(Stage::Source),
                _ => None,
            };
            table.bases.extend(stage.map(|stage| (chain.clone(), stage)));
            table.chains.entry(chain.clone()).or_default().push(words);
        }
        table
    }
}

/// Splits a line into words. A list is one word, and so is a text in quotes.
fn words(line: &str) -> Vec<String> {
    let parts = line.split('"').enumerate();
    let line: String =
        parts.map(|(place, part)| part.replace(' ', if place % 2 == 1 { "_" } else { " " })).collect();
    let line = line.replace("{ ", "").replace(" }", "").replace(", ", ",").replace("! -", "!-");
    line.split_whitespace().map(str::to_owned).collect()
}

fn after<'w>(words: &'w [String], keys: &[&str]) -> Option<&'w str> {
    words.windows(2).find(|pair| keys.contains(&pair[0].as_str())).map(|pair| pair[1].as_str())
}

fn translates(words: &[String]) -> bool {
    let kinds = ["dnat", "snat", "redirect", "masquerade", "netmap"];
    let is_kind = |word: &String| kinds.contains(&word.trim_start_matches("xt_").to_lowercase().as_str());
    // In `ct status dnat` and `icmp type redirect`, the word is a value.
    let is_value =
        |place: usize| place > 0 && ["status", "type", "--ctstate"].contains(&words[place - 1].as_str());
    words.iter().enumerate().any(|(place, word)| is_kind(word) && !is_value(place))
}

/// Returns `None` if the text does not show where a rule leads.
fn target(words: &[String]) -> Option<End> {
    if let Some(text) = after(words, &["--to-ports"]) {
        return Some(End { addresses: Vec::new(), ports: ports(text)? });
    }
    let Some(text) = after(words, &["to", "--to-destination", "--to-source"]) else {
        let is_plain =
            words.iter().any(|word| word.to_lowercase().ends_with("masquerade") || word == "redirect");
        return is_plain.then(End::default);
    };
    if let Some(addresses) = addresses(text) {
        return Some(End { addresses, ports: Vec::new() });
    }
    let (address, port) = text.rsplit_once(':')?;
    Some(End {
        addresses: if address.is_empty() { Vec::new() } else { addresses(address)? },
        ports: ports(port)?,
    })
}

impl Conditions {
    /// Adds the conditions of a rule.
    fn with(&self, words: &[String]) -> Self {
        let end = |before: &End, of_address: &[&str], of_port: &[&str]| End {
            addresses: after(words, of_address)
                .and_then(addresses)
                .unwrap_or_else(|| before.addresses.clone()),
            ports: after(words, of_port).and_then(ports).unwrap_or_else(|| before.ports.clone()),
        };
        let protocol = words.iter().find_map(|word| match word.as_str() {
            "tcp" => Some(Protocol::Tcp),
            "udp" => Some(Protocol::Udp),
            _ => None,
        });
        Self {
            protocol: protocol.or(self.protocol),
            is_for_own_address: self.is_for_own_address
                || after(words, &["--dst-type"]) == Some("LOCAL")
                || words.windows(3).any(|three| three == ["daddr", "type", "local"]),
            source: end(&self.source, &["saddr", "-s"], &["sport", "--sport", "--sports"]),
            destination: end(&self.destination, &["daddr", "-d"], &["dport", "--dport", "--dports"]),
        }
    }
}

fn addresses(list: &str) -> Option<Vec<IpNet>> {
    let prefix = |text: &str| text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    list.split(',').map(|text| prefix(text.trim_matches(['[', ']']))).collect()
}

fn ports(ranges: &str) -> Option<Vec<PortRange>> {
    let range = |text: &str| {
        let (first, last) = text.split_once(['-', ':']).unwrap_or((text, text));
        Some(PortRange { first: first.parse().ok()?, last: last.parse().ok()? })
    };
    ranges.split(',').map(range).collect()
}
