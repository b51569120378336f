//! Chooses what would have brought a node back.

use super::{AbsentNode, FailedRewind, Rewind};
use crate::{
    causes::{ClosedPaths, Run, fatal::Fatal},
    patroni::command::as_flag,
};

pub(super) const SLOTS: &str = "postgresql.use_slots";

/// What an operator can do about a node that stays away.
#[derive(Clone, Copy)]
pub(super) enum Remedy<'n> {
    /// Open the paths that `pg_rewind` needs.
    OpenPaths(&'n ClosedPaths),
    /// Let Patroni copy the new primary after a failed rewind.
    CopyAfterFailedRewind,
    UsePgRewind,
    /// Allow a login in `pg_hba.conf`.
    AllowLogin {
        /// The address from which the node logged in to itself. `None` if it logged in to another node.
        local_address: Option<&'n str>,
    },
    /// Keep the WAL for an absent standby in a replication slot.
    UseSlots,
    /// Keep more WAL for a standby that has no slot.
    KeepMoreWal,
}

impl AbsentNode<'_> {
    pub(super) fn remedy(&self, run: &Run<'_>) -> Option<Remedy<'_>> {
        match &self.rewind {
            Some(Rewind::Failed(FailedRewind { closed_paths: Some(paths), .. })) => {
                Some(Remedy::OpenPaths(paths))
            }
            Some(Rewind::Failed(_)) => Some(Remedy::CopyAfterFailedRewind),
            Some(Rewind::NeverRan(_)) => Some(Remedy::UsePgRewind),
            None => remedy_for_error(run, self.error?),
        }
    }
}

/// Knows two errors: a refused login, and WAL that the primary has removed although the standby needs it.
fn remedy_for_error<'r>(run: &Run<'_>, error: Fatal<'r>) -> Option<Remedy<'r>> {
    if error.words.contains("pg_hba.conf") {
        return Some(Remedy::AllowLogin { local_address: local_address_in(error.words) });
    }
    if !error.words.contains("has already been removed") {
        return None;
    }
    if run.setting(SLOTS).and_then(as_flag) == Some(false) {
        Some(Remedy::UseSlots)
    } else {
        Some(Remedy::KeepMoreWal)
    }
}

fn local_address_in(error: &str) -> Option<&str> {
    let mut words = error.split(|c: char| c.is_whitespace() || "\"«»,".contains(c));
    words.find(|word| ["127.0.0.1", "::1", "[local]"].contains(word))
}
