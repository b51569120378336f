//! The table in which the programs count each rule's hits by peer and port.

use std::collections::BTreeMap;

use aya::maps::MapError;
use probe_ebpf::traffic::TrafficKey;

use super::{
    CutList, CutRecord, DatapathError, Pins,
    banks::{self, hash, read, written},
};
use crate::backend::traffic::{CountedRule, by_origin};
use netsplit_protocol::traffic::RuleTraffic;

pub(super) const TRAFFIC: &str = "TRAFFIC";

/// Returns the tables of a cut's rules.
pub(super) fn of_cut(pins: &Pins, cut: &CutRecord) -> Result<Vec<RuleTraffic>, DatapathError> {
    let mut rules = Vec::new();
    for rule in &cut.rules {
        rules.push(CountedRule { packets: banks::counter(pins, rule.counter)?.packets, entries: Vec::new() });
    }
    for (key, packets) in each_once(&hash::<TrafficKey, u64>(pins, TRAFFIC)?).map_err(read(TRAFFIC))? {
        if let Some(index) = cut.rules.iter().position(|rule| rule.counter == u32::from(key.counter)) {
            rules[index].entries.push((key, packets));
        }
    }
    Ok(by_origin(cut, rules))
}

/// Removes the entries of all rules that are not in this list.
pub(super) fn keep_only(pins: &Pins, in_force: &CutList) -> Result<(), DatapathError> {
    let mut table = hash::<TrafficKey, u64>(pins, TRAFFIC)?;
    let free: Vec<_> = in_force.free_counters().collect();
    let entries = each_once(&table).map_err(read(TRAFFIC))?;
    for key in entries.keys().filter(|key| free.contains(&key.counter.into())) {
        table.remove(key).map_err(written(TRAFFIC))?;
    }
    Ok(())
}

/// Returns the last value that an iteration gave for each key. If another command removes the key at which an iteration stands, the kernel
/// begins again at the first key.
fn each_once<K: Ord>(
    entries: impl IntoIterator<Item = Result<(K, u64), MapError>>,
) -> Result<BTreeMap<K, u64>, MapError> {
    entries.into_iter().filter(|entry| !matches!(entry, Err(MapError::KeyNotFound))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_iteration_that_begins_again_counts_no_packet_twice() {
        let entries = [Ok(('a', 1)), Err(MapError::KeyNotFound), Ok(('a', 2)), Ok(('c', 1))];
        assert_eq!(each_once(entries).unwrap(), BTreeMap::from([('a', 2), ('c', 1)]));
    }
}
