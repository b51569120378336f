//! What the rules of other programs do in the calling thread's network namespace.

use std::fs;

use nftables::types::{NfChainType, NfHook};

use super::{
    listing, netlink,
    script::{TABLE, TRACKED},
};
use netsplit_model::causes::in_a_line;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Firewall {
    /// Whether it can drop the packets that the node sends, and so netsplit's answers.
    pub(super) filters_output: bool,
    pub(super) has_nat: bool,
}

impl Firewall {
    /// Reads the tables of nftables and of iptables-legacy. Without `nft`, it knows only the names that iptables gives them.
    pub(super) fn read() -> Self {
        let legacy =
            ["ip", "ip6"].map(|it| fs::read_to_string(format!("/proc/thread-self/net/{it}_tables_names")));
        let mut names: Vec<_> = legacy.iter().flatten().flat_map(|names| names.lines()).collect();
        let (tables, mut chains) = (netlink::foreign_tables().unwrap_or_default(), Vec::new());
        if !tables.is_empty() {
            match listing::chains() {
                Ok(all) => chains.extend(all.into_iter().filter(|chain| chain.table != TABLE)),
                Err(error) => {
                    tracing::debug!(error = in_a_line(&error), "the chains of the firewall are unknown");
                    names.extend(tables.iter().map(String::as_str));
                }
            }
        }
        let (nat, filters): (Vec<_>, Vec<_>) =
            chains.iter().partition(|it| it._type == Some(NfChainType::NAT));
        // An earlier chain cannot know that an answer is `RELATED`.
        let mut filters = filters.iter().filter(|it| it.prio >= Some(TRACKED));
        Self {
            filters_output: names.iter().any(|name| ["filter", "mangle"].contains(name))
                || filters.any(|it| matches!(it.hook, Some(NfHook::Output | NfHook::Postrouting))),
            has_nat: names.contains(&"nat") || !nat.is_empty(),
        }
    }
}

/// Returns whether NAT can turn a packet for the node's own address into one that the node forwards.
pub(in crate::backend) fn forwards_with_nat() -> bool {
    let settings =
        ["ipv4", "ipv6"].into_iter().flat_map(|it| fs::read_dir(format!("/proc/sys/net/{it}/conf")));
    let mut values =
        settings.flatten().flatten().flat_map(|it| fs::read_to_string(it.path().join("forwarding")));
    values.any(|value| value.trim() != "0") && Firewall::read().has_nat
}
