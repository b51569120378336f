//! The table in which the programs count each rule's hits by peer and port.

use aya::maps::MapError;
use probe_ebpf::traffic::TrafficKey;

use super::{
    CutList, CutRecord, DatapathError, Pins,
    banks::{self, hash, read, written},
};
use crate::backend::traffic::{CountedRule, by_origin};
use netsplit_model::traffic::RuleTraffic;

pub(super) const TRAFFIC: &str = "TRAFFIC";

/// Returns the tables of a cut's rules.
pub(super) fn of_cut(pins: &Pins, cut: &CutRecord) -> Result<Vec<RuleTraffic>, DatapathError> {
    let mut rules = Vec::new();
    for rule in &cut.rules {
        rules.push(CountedRule { packets: banks::counter(pins, rule.counter)?.packets, entries: Vec::new() });
    }
    for entry in &hash::<TrafficKey, u64>(pins, TRAFFIC)? {
        let (key, packets) = match entry {
            Ok(entry) => entry,
            // Another command has removed the entry of an ended cut.
            Err(MapError::KeyNotFound) => continue,
            Err(error) => return Err(read(TRAFFIC)(error)),
        };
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
    let keys: Vec<_> = table.keys().collect::<Result<_, _>>().map_err(read(TRAFFIC))?;
    for key in keys.iter().filter(|key| free.contains(&key.counter.into())) {
        table.remove(key).map_err(written(TRAFFIC))?;
    }
    Ok(())
}
