//! The guard of a cut.

use crate::Error;
use netsplit_cut::{
    backend::CutError,
    cut::{self, Guard},
};
use netsplit_protocol::{
    cut::{CutId, CutRequest, CutStatus},
    events::Payload,
};

/// A policy in force. Dropping this value reverts it, also when the test panics.
#[must_use = "a dropped cut ends at once"]
#[derive(Debug)]
#[non_exhaustive]
pub struct Cut {
    id: CutId,
    guard: Guard,
}

impl Cut {
    pub(crate) fn apply(request: &CutRequest) -> Result<Self, Error> {
        let cut = cut::apply(request).map_err(|error| match error {
CutError::Privilege(_) => Error("a cut needs privileges: run the test as root, or in a network of its own, with `unshare -rn sh -c 'ip link set lo up && cargo test'`".to_owned()),
error => Error::of(&error),
})?;
        Ok(Self { id: cut.id.clone(), guard: Guard::new(cut) })
    }

    /// Returns the name by which `netsplit status` and `netsplit revert` know the cut.
    pub fn id(&self) -> String {
        self.id.to_string()
    }

    /// Returns how many packets the rules have hit so far. With 0, your code has met no fault.
    ///
    /// Fails if the cut is no longer in force everywhere: its lease is over, someone has removed or changed it, or an interface has lacked it.
    pub fn hits(&self) -> Result<u64, Error> {
        hits(cut::parts_of(&self.id))
    }

    /// Ends the cut, and returns its final number of hits. Unlike `drop`, it fails as [`Cut::hits`] does, or if the cut cannot be removed.
    pub fn revert(self) -> Result<u64, Error> {
        hits(self.guard.revert())
    }
}

fn hits(status: Result<Vec<CutStatus>, CutError>) -> Result<u64, Error> {
    let parts = cut::with_names_checked(status.map_err(|error| Error::of(&error))?);
    if parts.is_empty() || parts.iter().any(|part| part.expired) {
        return Err(Error(
            "the cut has ended early, by its time limit or by another program; `Policy::lease` sets a longer one"
                .to_owned(),
        ));
    }
    if let Some(place) = parts.iter().flat_map(CutStatus::unenforced).next() {
        return Err(Error(format!("the cut is not in force everywhere: {}", place.in_words())));
    }
    Ok(parts.iter().flat_map(|part| &part.rules).map(|rule| rule.packets).sum())
}
