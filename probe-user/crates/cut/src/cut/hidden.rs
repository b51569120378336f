//! Marks the rules that other cuts of the same network namespace hide.

use crate::backend::{ENFORCERS, forwards_packets};
use netsplit_host::{namespace_of, within};
use netsplit_protocol::cut::{CutId, CutPlace, CutStatus, mark_hidden};
use netsplit_spec::cluster::Target;

/// Marks the hidden rules among all cuts of this machine.
pub(super) fn with_hidden_rules(cuts: Vec<CutStatus>) -> Vec<CutStatus> {
    if cuts.len() < 2 {
        return cuts;
    }
    // A namespace can have several names.
    let places = CutPlace::group(cuts, |cut| namespace_of(&cut.target).ok_or_else(|| cut.target.clone()));
    places.into_iter().flat_map(|place| marked(&place.cuts[0].target.clone(), place.cuts)).collect()
}

/// Returns a node's part of a cut that has just come into force. `of_enforcer` has all cuts that its enforcer has on that node.
pub(super) fn new_part(id: &CutId, target: &Target, of_enforcer: Vec<CutStatus>) -> Option<CutStatus> {
    let by_nft = of_enforcer.iter().any(CutStatus::is_by_nft);
    let [ebpf, nft] = ENFORCERS;
    let other_enforcer = if by_nft { ebpf } else { nft };
    let mut cuts = of_enforcer;
    match within(target, || other_enforcer.cuts_here()).unwrap_or_else(|error| Err(error.into())) {
        Ok(others) => cuts.extend(others),
        Err(error) => tracing::warn!(%error, "it is unknown whether other cuts on {target} hide this one"),
    }
    marked(target, cuts).into_iter().find(|part| part.id == *id)
}

fn marked(target: &Target, cuts: Vec<CutStatus>) -> Vec<CutStatus> {
    if cuts.len() < 2 {
        return cuts;
    }
    let may_forward = within(target, forwards_packets).unwrap_or(true);
    let mut places = [CutPlace { may_forward, ..CutPlace::with(cuts) }];
    mark_hidden(&mut places);
    let [place] = places;
    place.cuts
}
