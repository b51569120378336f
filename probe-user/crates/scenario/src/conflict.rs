//! Finds the steps that do not fit the steps before them, such as a revert without a cut.

use crate::{Expression, Step, StepKind, When};

/// Why a step cannot follow the earlier ones.
pub(crate) struct Conflict {
    pub(crate) message: String,
    /// The words at the step's place in the file.
    pub(crate) label: &'static str,
    pub(crate) help: &'static str,
}

impl Conflict {
    fn same_name(message: String) -> Self {
        Self { message, label: "the second", help: "give one of them another name with `as`" }
    }
}

/// The name of a cut or a step, and the clusters that its step is for.
struct Name<'s> {
    text: &'s str,
    when: &'s When,
}

/// What the steps so far have named and done.
#[derive(Default)]
pub(crate) struct EarlierSteps<'s> {
    cuts: Vec<Name<'s>>,
    steps: Vec<Name<'s>>,
    has_reverted_a_cut: bool,
}

impl<'s> EarlierSteps<'s> {
    pub(crate) fn push(&mut self, step: &'s Step) {
        if let Some(name) = &step.name {
            self.steps.push(Name { text: name, when: &step.when });
        }
        match &step.kind {
            StepKind::Apply(apply) => self.cuts.push(Name { text: &apply.name, when: &step.when }),
            StepKind::Revert(_) if !self.cuts.is_empty() => self.has_reverted_a_cut = true,
            _ => {}
        }
    }

    /// Returns the first reason why this step cannot be the next one.
    pub(crate) fn conflict_with(&self, step: &Step) -> Option<Conflict> {
        match (&step.kind, &step.name) {
            (StepKind::Apply(apply), _) if has_name(&self.cuts, &apply.name, &step.when) => {
                Some(Conflict::same_name(format!("two cuts are called `{}`", apply.name)))
            }
            (_, Some(name)) if has_name(&self.steps, name, &step.when) => {
                Some(Conflict::same_name(format!("two steps are called `{name}`")))
            }
            (StepKind::Revert(Some(name)), _) if !has_name(&self.cuts, name, &step.when) => Some(Conflict {
                message: format!("no step before this one applies `{name}`"),
                label: "nothing to revert",
                help: "write revert = true for all cuts, or the `as` of an apply step",
            }),
            (StepKind::Revert(None), _) if self.cuts.is_empty() => Some(Conflict {
                message: "nothing was applied before this step".to_owned(),
                label: "nothing to revert",
                help: "put the apply step before it",
            }),
            _ if !self.has_reverted_a_cut && step.bound().is_some_and(Expression::needs_cut) => {
                Some(Conflict {
                    message: "`cut` is how long the cut lasted, but no step before this one reverts it"
                        .to_owned(),
                    label: "not known yet",
                    help: "use it after the revert, or write a time span",
                })
            }
            _ => None,
        }
    }
}

/// Returns whether the name is in use on one of the clusters that `when` selects. Steps for different clusters never run together.
fn has_name(names: &[Name<'_>], text: &str, when: &When) -> bool {
    names.iter().any(|name| name.text == text && name.when.overlaps(when))
}
