//! The scripts that still have to undo a step. Each has a note, also in a lab: no repair knows what a script has changed.

use std::{
    io,
    path::Path,
    sync::{Mutex, PoisonError, RwLock},
};

use serde::{Deserialize, Serialize};

use super::script::Script;
use crate::act::{
    Undone,
    notes::{Note, OF_SCRIPT},
};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_host::{Ended, NoResult, revert_command};
use netsplit_protocol::{agent::UndoScript, events::LeftBehind};

/// Who learns that a script has failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listener {
    Operator,
    /// The controller is gone, so the note keeps the failure for the next command on this host.
    Nobody,
}

/// The text of a script's note.
#[derive(Serialize, Deserialize)]
pub(super) struct NotedScript {
    pub(super) script: Script,
    /// When its step began, in nanoseconds since boot.
    pub(super) since: u64,
    /// What happened to the script, if it has run and failed.
    failure: Option<String>,
}

/// An `undo` with its note. Dropping it removes the note.
pub(crate) struct DueScript {
    pub(super) noted: NotedScript,
    pub(super) note: Note,
}

impl DueScript {
    pub(super) fn note(folder: &Path, script: Script) -> io::Result<Self> {
        let noted = NotedScript { script, since: BootInstant::now().ns, failure: None };
        let text = serde_json::to_vec(&noted)?;
        loop {
            let name = format!("{OF_SCRIPT}{}-{}", BootInstant::now().ns, noted.script.place);
            if let Some(note) = Note::create(folder, &name, &text)? {
                return Ok(Self { noted, note });
            }
        }
    }

    pub(super) fn is(&self, wanted: &UndoScript) -> bool {
        self.noted.script.node == wanted.node && self.noted.script.text == wanted.text
    }

    /// Runs the script, unless it has run. Gives it back if it cannot begin, because its container is stopped.
    pub(super) fn run(mut self, listener: Listener) -> Result<Undone, Box<Self>> {
        let script = &self.noted.script;
        let ended = match self.noted.failure.take() {
            Some(failure) => Err(failure),
            None => match script.run(&|| false) {
                Err(NoResult::NoPlace(_)) => return Err(Box::new(self)),
                ended => Ended::output(ended),
            },
        };
        let Err(failure) = ended else {
            return Ok(Ok(Some(format!("`{}` succeeded on {}", script.shown, script.node))));
        };
        let left = script.left_behind(&failure);
        if listener == Listener::Nobody {
            self.noted.failure = Some(script.masked(&failure));
            self.noted.script.forget_variables();
            let text = serde_json::to_vec(&self.noted).map_err(io::Error::from);
            if let Err(error) = text.and_then(|text| self.note.set_text(&text)) {
                tracing::warn!(%error, "the failure of an `undo` cannot be noted");
            }
            self.note.leave();
        }
        Ok(Err(left))
    }

    /// Leaves the note for a later command, and says what is left.
    pub(super) fn leave(self) -> LeftBehind {
        self.note.leave();
        let NotedScript { script, failure, .. } = self.noted;
        if let Some(failure) = failure {
            return script.left_behind(&format!("{failure} (`{}` removes this message)", revert_command()));
        }
        LeftBehind {
            what: format!("a run has ended without the `undo` of a step, `{}`", script.shown),
            node: Some(script.node),
            command: revert_command(),
        }
    }
}

/// Runs scripts, the last one first, and then undoes the `others`. A script in a stopped container waits for those, which start it.
pub(crate) fn run_before(
    mut scripts: Vec<DueScript>,
    others: impl Iterator<Item = Undone>,
    listener: Listener,
) -> Vec<Undone> {
    scripts.sort_by_key(|script| script.noted.since);
    let (mut all, mut waiting) = (Vec::new(), Vec::new());
    for script in scripts.into_iter().rev() {
        match script.run(listener) {
            Ok(undone) => all.push(undone),
            Err(script) => waiting.push(script),
        }
    }
    all.extend(others);
    for script in waiting {
        all.push(script.run(listener).unwrap_or_else(|script| {
            if listener == Listener::Nobody {
                return Err(script.leave());
            }
            Err(script.noted.script.left_behind("cannot run, because its machine is off or gone"))
        }));
    }
    all
}

/// The scripts that this agent has to run.
#[derive(Default)]
pub(crate) struct DueScripts {
    all: Mutex<Vec<DueScript>>,
    /// Each step holds it while it runs, so that no `undo` overtakes a step that is being interrupted.
    steps: RwLock<()>,
}

impl DueScripts {
    /// Runs a step. Its `undo` is due unless the step could not begin.
    pub(super) fn run_step(
        &self,
        script: &Script,
        undo: Option<DueScript>,
        stop: &dyn Fn() -> bool,
    ) -> Result<Ended, NoResult> {
        let _running = self.steps.read().unwrap_or_else(PoisonError::into_inner);
        let ended = script.run(stop);
        if !matches!(ended, Err(NoResult::NoPlace(_))) {
            lock(&self.all).extend(undo);
        }
        ended
    }

    pub(super) fn push(&self, script: DueScript) {
        lock(&self.all).push(script);
    }

    pub(crate) fn take_all(&self) -> Vec<DueScript> {
        let _no_step = self.steps.write().unwrap_or_else(PoisonError::into_inner);
        std::mem::take(&mut *lock(&self.all))
    }

    /// Takes the last such script.
    pub(super) fn take(&self, wanted: &UndoScript) -> Option<DueScript> {
        let _no_step = self.steps.write().unwrap_or_else(PoisonError::into_inner);
        let mut all = lock(&self.all);
        let index = all.iter().rposition(|script| script.is(wanted))?;
        Some(all.remove(index))
    }
}
