//! The moments that the runner marks in a record.

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    Checkpoint, EndedBy, Event, FaultEnded, OfKind, Recording, Reverted, StepEffect, StepEffects, StepMark,
};

/// Returns when the last cut was reverted, or the last action done or undone.
pub fn put_back(ordered: &[&Event]) -> Option<BootInstant> {
    let changes = |event: &&&Event| {
        event.after::<Reverted>().is_some()
            || event.after::<FaultEnded>().is_some_and(|end| end.by == EndedBy::Other)
            || event.after::<StepMark>().is_some_and(|mark| mark.action.is_some())
    };
    ordered.iter().rfind(changes).map(|event| event.boot_ns)
}

/// Returns the last mark of the steps, and of the watch after them. While steps go on, that is their last mark so far.
pub fn end_of_steps<'e>(ordered: &[&'e Event]) -> Option<(BootInstant, &'e StepMark)> {
    let before = ordered.iter().take_while(|event| event.after() != Some(&Checkpoint::PutBack));
    let marks = before.filter_map(|event| Some((event.boot_ns, event.after::<StepMark>()?)));
    marks.take_while(|(_, mark)| !mark.is_undo() && !mark.is_end_of_run()).last()
}

/// Returns when the steps ended, if a fault was still in force then, and netsplit's clean-up has ended it.
pub(crate) fn clean_up(ordered: &[&Event]) -> Option<BootInstant> {
    let (end, last) = end_of_steps(ordered).filter(|(_, last)| !last.begins())?;
    let undoes =
        |mark: &StepMark| mark.is_undo() && mark.action.as_ref().is_some_and(|it| it.outcome.is_some());
    // By the error of its host's clock, the end of a cut can follow the step that has reverted it.
    let has_reverted_all = last.effect(step_effects(ordered)) == StepEffect::RevertAll;
    let reverts = |cut: &Reverted| cut.why == Reverted::REVERT && !has_reverted_all;
    let mut later = ordered.iter().rev().take_while(|event| event.boot_ns >= end);
    later.any(|event| event.after().is_some_and(undoes) || event.after().is_some_and(reverts)).then_some(end)
}

/// Returns the settings of the recording, if the record is one.
pub fn recording<'e>(ordered: &[&'e Event]) -> Option<&'e Recording> {
    before_the_steps(ordered)
}

/// Returns what the steps do.
pub(crate) fn step_effects<'e>(ordered: &[&'e Event]) -> &'e [StepEffect] {
    before_the_steps::<StepEffects>(ordered).map_or_default(|effects| &effects.steps[..])
}

fn before_the_steps<'e, T: OfKind>(ordered: &[&'e Event]) -> Option<&'e T> {
    ordered.iter().take_while(|event| event.after::<StepMark>().is_none()).find_map(|event| event.after())
}

/// Returns when the run has checked something.
pub fn checkpoint(ordered: &[&Event], which: Checkpoint) -> Option<BootInstant> {
    ordered.iter().find(|event| event.after() == Some(&which)).map(|event| event.boot_ns)
}
