//! Undoes actions at the end of a run.

use std::{iter, sync::Mutex};

use crate::act::{
    exec::{DueScripts, Listener, run_before},
    lasting::Lasting,
    link::DownLink,
    notes::Note,
};
use netsplit_base::threads::lock;
use netsplit_protocol::{
    agent::PutBack,
    events::{EndedBy, EventSink, LeftBehind},
};

/// The result of undoing something: what was done, `None` if there was nothing to do, or what could not be undone.
pub type Undone = Result<Option<String>, LeftBehind>;

/// What one action has changed.
struct Change {
    note: Option<Note>,
    undo: Box<dyn FnOnce() -> Undone + Send>,
    is_pause: bool,
}

impl Change {
    fn undo(self) -> Undone {
        let undone = (self.undo)();
        if let Some(note) = self.note {
            note.close(undone.is_ok());
        }
        undone
    }
}

/// What must be undone at the end of a run. Dropping it undoes everything, the last action first.
#[derive(Default)]
pub struct UntilEnd {
    actions: Mutex<Vec<Change>>,
    /// The `undo` of each step `exec`. They run before servers start, because a step may have broken what a server needs.
    pub(crate) scripts: DueScripts,
    /// The links that are down. They come up first, because servers and requests need them.
    pub(crate) links: Mutex<Vec<DownLink>>,
    pub(crate) lasting: Lasting,
}

impl UntilEnd {
    /// Returns one that also watches whether faults last, and reports their ends.
    pub fn reporting(events: EventSink) -> Self {
        let mut new = Self::default();
        new.lasting.events = Mutex::new(Some(events));
        new
    }

    /// Adds something to undo, even if its action fails. `note` is the change's note on this host. It stays if the change cannot be undone.
    pub fn push(&self, note: Option<Note>, undo: impl FnOnce() -> Undone + Send + 'static) {
        lock(&self.actions).push(Change { note, undo: Box::new(undo), is_pause: false });
    }

    /// Does the same for a server that is paused.
    pub(crate) fn push_pause(&self, note: Option<Note>, undo: impl FnOnce() -> Undone + Send + 'static) {
        lock(&self.actions).push(Change { note, undo: Box::new(undo), is_pause: true });
    }

    /// Undoes everything, and returns what was done and what failed.
    pub fn undo(&self) -> PutBack {
        self.undo_for(Listener::Operator)
    }

    fn undo_for(&self, listener: Listener) -> PutBack {
        let scripts = self.scripts.take_all();
        let mut all = self.bring_links_up();
        if !scripts.is_empty() {
            all.extend(self.resume_servers());
        }
        let others = iter::from_fn(|| lock(&self.actions).pop()).map(Change::undo);
        all.extend(run_before(scripts, others, listener));
        summary(all.into_iter())
    }

    /// Begins the clean-up: no fault has to last any longer, and all that follows needs the links.
    pub(crate) fn bring_links_up(&self) -> Vec<Undone> {
        self.lasting.end_all(EndedBy::Netsplit);
        iter::from_fn(|| lock(&self.links).pop()).map(DownLink::end).collect()
    }

    /// Ends the pauses out of their turn, because a script would wait for a paused server.
    pub(crate) fn resume_servers(&self) -> Vec<Undone> {
        let pauses: Vec<_> = lock(&self.actions).extract_if(.., |change| change.is_pause).collect();
        pauses.into_iter().rev().map(Change::undo).collect()
    }

    /// Undoes everything, and logs what failed.
    pub fn end(&self) {
        self.give_up();
    }

    /// Does the same, and returns whether there was anything to undo.
    pub fn give_up(&self) -> bool {
        self.lasting.end_all(EndedBy::AgentGone);
        let PutBack { done, failed, .. } = self.undo_for(Listener::Nobody);
        for left in &failed {
            tracing::error!(%left, "an action of the scenario cannot be undone");
        }
        !done.is_empty() || !failed.is_empty()
    }
}

impl Drop for UntilEnd {
    fn drop(&mut self) {
        self.end();
    }
}

/// Separates what was done from what failed.
pub fn summary(results: impl Iterator<Item = Undone>) -> PutBack {
    let mut all = PutBack::default();
    for undone in results {
        match undone {
            Ok(done) => all.done.extend(done),
            Err(left) => all.failed.push(left),
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn changes_are_undone_once_and_in_reverse_order() {
        let order = Arc::new(Mutex::new(Vec::new()));
        let until_end = UntilEnd::default();
        let left = LeftBehind { what: "stopped".to_owned(), node: None, command: "start".to_owned() };
        for (name, result) in
            [("one", Ok(Some("one".to_owned()))), ("two", Ok(None)), ("three", Err(left.clone()))]
        {
            let order = Arc::clone(&order);
            until_end.push(None, move || {
                order.lock().expect("no panic").push(name);
                result
            });
        }
        assert_eq!(
            until_end.undo(),
            PutBack { done: vec!["one".to_owned()], failed: vec![left], unknown: None }
        );
        drop(until_end);
        assert_eq!(*order.lock().expect("no panic"), ["three", "two", "one"]);
    }
}
