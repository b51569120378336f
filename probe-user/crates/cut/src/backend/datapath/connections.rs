//! The table of the connections that rules with `only_open` or `idle` track.

use probe_ebpf::abi::{FlowKey, RuleState};
use probe_ebpf::narrow::Connection;

use super::{
    CutList, DatapathError, Pins,
    banks::{STATES, array, hash, read},
};

pub(super) const CONNECTIONS: &str = "CONNECTIONS";

/// Returns whether the table had no room for a connection of the rule with this counter.
pub(super) fn has_overflowed(pins: &Pins, counter: u32) -> Result<bool, DatapathError> {
    Ok(array::<RuleState>(pins, STATES)?.get(&counter, 0).map_err(read(STATES))?.has_overflowed != 0)
}

/// Frees the entries of the cuts that are not in the journal.
pub(super) fn free_ended(pins: &Pins, journal: &CutList) -> Result<(), DatapathError> {
    if !pins.path(CONNECTIONS).exists() {
        return Ok(());
    }
    let mut table = hash::<FlowKey, Connection>(pins, CONNECTIONS)?;
    let has_ended = |key: &FlowKey| journal.cuts.iter().all(|cut| cut.since.ns != key.since_ns);
    let ended: Vec<_> = table.keys().map_while(Result::ok).filter(has_ended).collect();
    for key in ended {
        // A key can be listed twice while packets change the table.
        let _ = table.remove(&key);
    }
    Ok(())
}
