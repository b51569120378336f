//! The scripts that killed agents have noted.

use std::{iter, path::Path};

use super::due::{DueScript, Listener, run_before};
use crate::act::{
    notes::{OF_SCRIPT, notes_folder, orphans_named, place_of},
    undo::summary,
};
use netsplit_base::shell;
use netsplit_protocol::{
    agent::{PutBack, UndoScript},
    events::LeftBehind,
};
use netsplit_spec::cluster::Target;

/// Dropping it removes the notes of the scripts.
#[derive(Default)]
pub(crate) struct Orphans {
    /// The oldest comes first.
    pub(crate) due: Vec<DueScript>,
    pub(crate) unreadable: Vec<LeftBehind>,
}

impl Orphans {
    /// Finds those for some places, or for all.
    pub(crate) fn in_folder(folder: &Path, places: Option<&[Target]>) -> Self {
        let is_meant = |name: &str| {
            let Some((_, noted)) = name.strip_prefix(OF_SCRIPT).and_then(|rest| rest.split_once('-')) else {
                return false;
            };
            places.is_none_or(|places| places.iter().any(|place| place_of(place).to_string() == noted))
        };
        let mut all = Self::default();
        for orphan in orphans_named(folder, is_meant) {
            match orphan {
                Ok((note, noted)) => match note.untrusted_path().map(untrusted) {
                    Some(left) => {
                        note.leave();
                        all.unreadable.push(left);
                    }
                    None => all.due.push(DueScript { noted, note }),
                },
                Err(left) => all.unreadable.push(left),
            }
        }
        all.due.sort_by_key(|script| script.noted.since);
        all
    }

    /// Takes the last such script, and leaves the others.
    pub(super) fn take(mut self, wanted: &UndoScript) -> Option<DueScript> {
        let index = self.due.iter().rposition(|script| script.is(wanted));
        let taken = index.map(|index| self.due.remove(index));
        self.leave();
        taken
    }

    /// Leaves the notes for a later command, and says what is left.
    pub(crate) fn leave(self) -> Vec<LeftBehind> {
        self.due.into_iter().rev().map(DueScript::leave).chain(self.unreadable).collect()
    }
}

/// A note names the user of its script, so its writer could become anyone.
fn untrusted(note: &Path) -> LeftBehind {
    let path = note.display().to_string();
    LeftBehind {
        what: format!(
            "{path} has the `undo` of a step, which netsplit does not run, because another user can write this note. Undo the step, then \
             delete the note"
        ),
        node: None,
        command: shell::line(["rm", &path]),
    }
}

/// Finds the scripts that killed runs have left at these places. With `undo`, runs them.
pub fn scripts_left(places: &[Target], undo: bool) -> PutBack {
    let orphans = Orphans::in_folder(notes_folder(), Some(places));
    if !undo {
        return PutBack { failed: orphans.leave(), ..PutBack::default() };
    }
    let undone = run_before(orphans.due, iter::empty(), Listener::Operator);
    summary(undone.into_iter().chain(orphans.unreadable.into_iter().map(Err)))
}

/// Removes the notes of these scripts, because their machines are removed.
pub fn forget_scripts(places: &[Target]) {
    drop(Orphans::in_folder(notes_folder(), Some(places)));
}
