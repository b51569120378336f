//! What is wrong with a text, where, and the fix.

use std::{cell::RefCell, sync::Arc};

use miette::{Diagnostic, LabeledSpan, NamedSource};

use super::{
    QuotedText, Span,
    characters::deceptive,
    excerpt::{Excerpt, without_values},
};

/// One thing that is wrong with a text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Diagnostic)]
#[error("{message}")]
pub struct Problem {
    message: String,
    #[label(collection)]
    labels: Vec<LabeledSpan>,
    #[help]
    help: Option<String>,
    /// Known once the text is rejected.
    position: Option<TextPosition>,
}

impl Problem {
    /// Makes a problem from one sentence, without a place.
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), labels: Vec::new(), help: None, position: None }
    }

    /// Points at a place in the text and says what is there. The first place is the problem's own.
    #[must_use]
    pub fn at(mut self, span: Span, label: impl Into<String>) -> Self {
        self.labels.push(LabeledSpan::new_with_span(Some(label.into()), span));
        self
    }

    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    pub fn message(&self) -> &str {
        &self.message
    }

    pub fn fix(&self) -> Option<&str> {
        self.help.as_deref()
    }

    /// Returns the label at the problem's own place.
    pub fn label(&self) -> Option<&str> {
        self.labels.first().and_then(LabeledSpan::label)
    }

    /// Removes from its words what the excerpt hides at its places.
    fn hide_values(&mut self, excerpt: &Excerpt<'_>) {
        let places = self.labels.iter().map(|label| label.offset()..label.offset() + label.len());
        let values: Vec<_> = places.flat_map(|place| excerpt.values_at(place)).collect();
        self.message = without_values(&self.message, &values);
        self.help = self.help.as_ref().map(|help| without_values(help, &values));
        for label in &mut self.labels {
            label.set_label(label.label().map(|words| without_values(words, &values)));
        }
    }

    /// Returns the problem with its places in the text that is `shown`, and with only the beginning of a long place.
    fn placed_in(&self, excerpt: &Excerpt<'_>, shown: &QuotedText) -> Self {
        let mut placed = self.clone();
        for label in &mut placed.labels {
            let place = shown.quotable(excerpt.place_in_shown(*label.inner()));
            *label = LabeledSpan::new_with_span(label.label().map(str::to_owned), place);
        }
        placed
    }

    /// Adds to the label if the problem's own place has a character that a reader cannot tell from another.
    fn name_deceptive(&mut self, text: &str) {
        let Some(label) = self.labels.first_mut() else { return };
        if let Some(named) = text.get(label.offset()..label.offset() + label.len()).and_then(deceptive) {
            let said = format!("{}; {named}", label.label().unwrap_or_default());
            *label = LabeledSpan::new_with_span(Some(said), *label.inner());
        }
    }

    pub fn position(&self) -> Option<TextPosition> {
        self.position
    }

    /// Returns where the problem's own place begins, in bytes.
    pub fn offset(&self) -> Option<usize> {
        self.labels.first().map(LabeledSpan::offset)
    }
}

/// A place in a text. Lines and columns count from 1, and columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
pub struct TextPosition {
    /// The number of the line with the mistake, from 1.
    pub line: usize,
    /// The number of the character in the line where the mistake begins, from 1.
    pub column: usize,
}

impl TextPosition {
    /// Returns the position of a byte in the text, or the end of the text if the byte lies behind it.
    pub fn of(text: &str, offset: usize) -> Self {
        let before = text.get(..offset).unwrap_or(text);
        let line_start = before.rfind('\n').map_or(0, |newline| newline + 1);
        Self { line: before.matches('\n').count() + 1, column: before[line_start..].chars().count() + 1 }
    }
}

/// Proof that a problem was reported, so that the text will be rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reported(());

/// The most problems to report. A text with more usually repeats the same one.
const MOST: usize = 20;

#[derive(Debug, Default)]
pub struct Problems {
    found: RefCell<Vec<Problem>>,
}

impl Problems {
    pub fn report(&self, problem: Problem) -> Reported {
        self.found.borrow_mut().push(problem);
        Reported(())
    }

    /// Returns what was built from a TOML text if nothing was reported; otherwise the problems, in the order of the text. They have
    /// no value that may be a secret.
    pub fn conclude<T>(self, name: &str, text: &str, built: Result<T, Reported>) -> Result<T, Rejected> {
        self.finish(built).map_err(|problems| Rejected::new(name, &Excerpt::of_toml(text), problems))
    }

    /// Does the same for the words of a rule or of a packet, which are no TOML, and have no secret.
    pub(crate) fn conclude_words<T>(
        self,
        name: &str,
        text: &str,
        built: Result<T, Reported>,
    ) -> Result<T, Rejected> {
        self.finish(built).map_err(|problems| Rejected::new(name, &Excerpt::whole(text), problems))
    }

    fn finish<T>(self, built: Result<T, Reported>) -> Result<T, Vec<Problem>> {
        let problems = self.found.into_inner();
        match built {
            Ok(built) if problems.is_empty() => Ok(built),
            _ => Err(problems),
        }
    }
}

/// A text that cannot be used, with the problems it has.
#[derive(Clone, Debug, thiserror::Error, Diagnostic)]
#[error("{} cannot be used: {}", text.name(), count(*found))]
pub struct Rejected {
    #[source_code]
    text: Arc<NamedSource<QuotedText>>,
    found: usize,
    problems: Vec<Problem>,
    /// The same problems, with their places in `text`.
    #[related]
    placed: Vec<Problem>,
}

impl Rejected {
    /// Lists each mistake with its line and its fix, for a program that cannot draw the excerpts.
    pub fn in_lines(&self) -> String {
        let lines = self.problems().iter().map(|problem| {
            let line = problem.position().map_or_default(|at| format!(", line {}", at.line));
            let fix = problem.fix().map_or_default(|fix| format!("; {fix}"));
            format!("{}{line}: {}{fix}", self.name(), problem.message())
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    fn new(name: &str, excerpt: &Excerpt<'_>, mut problems: Vec<Problem>) -> Self {
        problems.sort_by_key(Problem::offset);
        let found = problems.len();
        problems.truncate(MOST);
        for problem in &mut problems {
            problem.position = problem.offset().map(|offset| TextPosition::of(excerpt.original(), offset));
            problem.hide_values(excerpt);
            problem.name_deceptive(excerpt.original());
        }
        let shown = QuotedText::new(excerpt.shown());
        let placed = problems.iter().map(|problem| problem.placed_in(excerpt, &shown)).collect();
        Self { text: Arc::new(NamedSource::new(name, shown)), found, problems, placed }
    }

    /// Returns the file's name, as it was given.
    pub fn name(&self) -> &str {
        self.text.name()
    }

    /// Returns the problems in the order of the text: at least one, and only the first ones if there are very many.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }
}

fn count(problems: usize) -> String {
    match problems {
        1 => "one problem".to_owned(),
        few if few <= MOST => format!("{problems} problems"),
        _ => format!("{problems} problems, of which these are the first {MOST}"),
    }
}

impl Problems {
    /// Reports a problem of a value whose place in the text is not known. Points at the last place with the value: of two equal values, the
    /// second is the mistake.
    pub(crate) fn report_near(&self, text: &str, value: &str, message: String, help: &str) {
        // A leading line break only says that the value begins a line.
        let skipped = value.len() - value.trim_start_matches('\n').len();
        let place = |value: &str| text.rfind(value).map(|at| (at + skipped, value.len() - skipped).into());
        let span: Span =
            place(&format!("\"{value}\"")).or_else(|| place(value)).unwrap_or_else(|| (0, 0).into());
        self.report(Problem::new(message).at(span, "here").help(help));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_count_characters_from_one() {
        let text = "größe = 1\n\tx = 2\n";
        for (offset, line, column) in [(0, 1, 1), (7, 1, 6), (12, 2, 1), (13, 2, 2), (999, 3, 1)] {
            assert_eq!(TextPosition::of(text, offset), TextPosition { line, column }, "{offset}");
        }
    }

    #[test]
    fn a_file_with_problems_is_rejected() {
        assert_eq!(Problems::default().conclude("x", "", Ok(1)).ok(), Some(1));

        let problems = Problems::default();
        problems.report(Problem::new("second").at((5, 1).into(), ""));
        problems.report(Problem::new("first").at((2, 1).into(), ""));
        let rejected = problems.conclude("x", "0123456", Ok(1)).expect_err("two problems");
        assert_eq!(rejected.to_string(), "x cannot be used: 2 problems");
        let messages: Vec<_> = rejected.problems().iter().map(Problem::message).collect();
        assert_eq!(messages, ["first", "second"]);
    }
}
