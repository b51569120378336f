//! The results of a cut's probes, stored in the kernel beside its rules.

use super::{CutError, revert::busy};
use netsplit_model::{cut::CutId, events::EdgeProbe};

/// Stores the probes' results with the cut, for `netsplit status`. If the cut has ended meanwhile, there is nothing to
/// store.
pub fn remember(id: &CutId, probes: &[EdgeProbe]) -> Result<(), CutError> {
    if probes.is_empty() {
        return Ok(());
    }
    let mut failed = None;
    for enforcer in busy() {
        let lock = enforcer.lock(&[])?;
        let mut here = false;
        for mut namespace in lock.namespaces()? {
            match namespace.note(id, probes) {
                Ok(found) => here |= found,
                // Another version of netsplit may have cut there. So it is unknown whether this cut is there.
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        // A cut is in one enforcer only.
        if here {
            break;
        }
    }
    failed.map_or(Ok(()), Err)
}
