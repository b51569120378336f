//! What is wrong with a part of a policy.

use crate::document::{Problem, Problems, Reported, Span};

/// What is wrong with a word, before its place is known.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Wrong {
    pub(super) message: String,
    pub(super) label: String,
    pub(super) help: String,
}

impl Wrong {
    pub(super) fn new(message: impl Into<String>, label: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), label: label.into(), help: help.into() }
    }

    pub(super) fn report(self, span: Span, problems: &Problems) -> Reported {
        problems.report(Problem::new(self.message).at(span, self.label).help(self.help))
    }
}
