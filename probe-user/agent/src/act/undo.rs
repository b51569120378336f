//! Undoes actions at the end of a run.

use std::sync::Mutex;

use super::notes::Note;
use netsplit_model::{events::LeftBehind, lock};

/// The result of undoing something: what was done, `None` if there was nothing to do, or what could not be undone.
pub(super) type Undone = Result<Option<String>, LeftBehind>;

/// Undoes one action.
pub(super) struct Undo(Box<dyn FnOnce() -> Undone + Send>);

/// What must be undone at the end of a run. Dropping it undoes everything, the last action first.
#[derive(Default)]
pub(crate) struct UntilEnd(Mutex<Vec<Undo>>);

impl Undo {
    /// Creates an entry for the end of the run.
    pub(super) fn new(undo: impl FnOnce() -> Undone + Send + 'static) -> Self {
        Self(Box::new(undo))
    }

    /// Creates an entry for a change that is noted on this host. The note stays if the change cannot be undone.
    pub(super) fn noted(note: Option<Note>, undo: impl FnOnce() -> Undone + Send + 'static) -> Self {
        Self::new(move || {
            let undone = undo();
            if let Some(note) = note {
                note.close(undone.is_ok());
            }
            undone
        })
    }
}

impl UntilEnd {
    /// Adds an entry.
    pub(super) fn push(&self, undo: Undo) {
        lock(&self.0).push(undo);
    }

    /// Undoes everything, and returns what was done and what failed.
    pub(crate) fn undo(&self) -> (Vec<String>, Vec<LeftBehind>) {
        let (mut done, mut failed) = (Vec::new(), Vec::new());
        loop {
            let last = lock(&self.0).pop();
            let Some(Undo(undo)) = last else { return (done, failed) };
            match undo() {
                Ok(words) => done.extend(words),
                Err(left) => failed.push(left),
            }
        }
    }
}

impl Drop for UntilEnd {
    fn drop(&mut self) {
        for left in self.undo().1 {
            tracing::error!(%left, "an action of the scenario cannot be undone");
        }
    }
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
            until_end.push(Undo::new(move || {
                order.lock().expect("no panic").push(name);
                result
            }));
        }
        assert_eq!(until_end.undo(), (vec!["one".to_owned()], vec![left]));
        drop(until_end);
        assert_eq!(*order.lock().expect("no panic"), ["three", "two", "one"]);
    }
}
