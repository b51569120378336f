//! Makes the tables of a cut's rules from what a backend has counted by peer and port.

use std::collections::BTreeMap;

use probe_ebpf::traffic::TrafficKey;

use super::datapath::CutRecord;
use netsplit_protocol::traffic::{CutTraffic, RuleTraffic, SentProbe};

/// What the kernel has counted of one planned rule.
pub(super) struct CountedRule {
    /// Its own counter. It is read before the entries, and counts a packet after them. So it is higher only if the table has missed packets.
    pub(super) packets: u64,
    pub(super) entries: Vec<(TrafficKey, u64)>,
}

/// Returns one table for each rule of the policy. `counted` is in the order of the cut's rules, which can be parts of those.
pub(super) fn by_origin(cut: &CutRecord, counted: Vec<CountedRule>) -> Vec<RuleTraffic> {
    let mut tables = BTreeMap::new();
    for (record, CountedRule { packets, mut entries }) in cut.rules.iter().zip(counted) {
        if packets == 0 {
            continue;
        }
        let table = tables.entry(record.rule.origin).or_insert_with(|| RuleTraffic {
            cut: cut.id.to_string(),
            node: cut.node.clone(),
            rule: record.rule.origin,
            ..RuleTraffic::default()
        });
        table.unlisted += packets.saturating_sub(entries.iter().map(|(_, packets)| packets).sum());
        entries.retain(|(_, packets)| *packets > 0);
        table.add(&entries, record.rule.counts_observers());
    }
    tables.into_values().collect()
}

/// Returns a cut's tables on one node, with the probes that are stored there.
pub(super) fn with_probes(cut: &CutRecord, rules: Vec<RuleTraffic>) -> CutTraffic {
    CutTraffic { rules, probes: SentProbe::all(&cut.probes, &cut.edges) }
}
