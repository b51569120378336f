//! A text that messages quote.

use std::ops::Range;

use miette::{MietteError, MietteSpanContents, SourceCode, SourceSpan, SpanContents};

use super::Span;

/// Longer lines and longer stretches of text are quoted in part.
const LONGEST: usize = 1000;

/// How many bytes of a long line are quoted before and after a mistake, and how many of a long mistake.
const AROUND: usize = 40;

/// A text whose long lines are quoted in part, so that people can read them.
///
/// miette would print a line of any length, and panics where it has to underline something beyond column 65,535.
#[derive(Clone, Debug)]
pub struct QuotedText(Box<str>);

impl QuotedText {
    pub fn new(text: impl Into<Box<str>>) -> Self {
        Self(text.into())
    }

    /// Returns the part of a place that can be quoted: its beginning if it is long.
    pub(super) fn quotable(&self, place: Span) -> Span {
        if place.len() <= LONGEST {
            return place;
        }
        let start = place.offset();
        let end = self.0.floor_char_boundary(start + AROUND);
        let line = self.0.get(start..end).and_then(|text| text.lines().next());
        (start, line.map_or(0, str::len)).into()
    }
}

/// Returns where the line with this byte begins and ends, without its newline.
pub(super) fn line_of(text: &str, at: usize) -> Range<usize> {
    let (before, after) = text.as_bytes().split_at(at.min(text.len()));
    let start = before.iter().rposition(|&byte| byte == b'\n').map_or(0, |newline| newline + 1);
    let end = after.iter().position(|&byte| byte == b'\n').unwrap_or(after.len());
    start..before.len() + end
}

impl SourceCode for QuotedText {
    fn read_span<'a>(
        &'a self,
        span: &SourceSpan,
        lines_before: usize,
        lines_after: usize,
    ) -> Result<Box<dyn SpanContents<'a> + 'a>, MietteError> {
        let quoted = self.0.read_span(span, lines_before, lines_after)?;
        // If miette asks for no lines around the place, it needs only the line's number.
        if lines_before == 0 {
            return Ok(quoted);
        }
        // The two mistakes are far apart. After this error, miette quotes each by itself.
        if span.len() > LONGEST {
            return Err(MietteError::OutOfBounds);
        }
        if quoted.data().split(|&byte| byte == b'\n').all(|line| line.len() <= LONGEST) {
            return Ok(quoted);
        }
        let place = self.0.read_span(span, 0, 0)?;
        let (start, end) = (span.offset(), span.offset() + span.len());
        let (first, last) = (line_of(&self.0, start), line_of(&self.0, end));
        let from = self.0.ceil_char_boundary(start.saturating_sub(AROUND).max(first.start));
        let to = self.0.floor_char_boundary((end + AROUND).min(last.end));
        Ok(Box::new(MietteSpanContents::new(
            &self.0.as_bytes()[from..to],
            (from, to - from).into(),
            place.line(),
            from - first.start,
            quoted.line_count(),
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Problem, Problems};
    use netsplit_fakes::drawn;

    /// Returns the message for two mistakes in a text.
    fn rendered(text: &str, first: &str, second: &str) -> String {
        let place = |word: &str| (text.find(word).unwrap(), word.len()).into();
        let problems = Problems::default();
        let found =
            problems.report(Problem::new("twice").at(place(first), "here").at(place(second), "and here"));
        drawn(&problems.conclude_words("long.toml", text, Err::<(), _>(found)).unwrap_err())
    }

    #[test]
    fn a_mistake_far_into_a_line_is_shown_with_its_line() {
        let long = "\"größe\", ".repeat(20_000);
        let text = format!("a = 1\npeers = [{long}\"first\", {long}\"second\", {long}]\nb = 2\n");
        insta::assert_snapshot!(rendered(&text, "\"first\"", "\"second\""), @r#"
          × long.toml cannot be used: one problem

        Error:
          × twice
           ╭─[long.toml:2:220010]
         2 │ ße", "größe", "größe", "größe", "first", "größe", "größe", "größe", "grö
           ·                                 ───┬───
           ·                                    ╰── here
           ╰────
           ╭─[long.toml:2:440019]
         2 │ ße", "größe", "größe", "größe", "second", "größe", "größe", "größe", "grö
           ·                                 ────┬───
           ·                                     ╰── and here
           ╰────
        "#);
        let rendered = rendered(&text, "a = 1", &format!("[{long}"));
        assert!(
            rendered.contains("2 │ peers = [\"größe\"") && rendered.contains("╰── and here"),
            "{rendered}"
        );
        assert!(rendered.len() < 1500, "{rendered}");
    }

    #[test]
    fn of_very_many_problems_the_first_are_reported() {
        let problems = Problems::default();
        let found = (0..60).map(|at| problems.report(Problem::new("wrong").at((at, 1).into(), ""))).last();
        let rejected = problems.conclude("x", &"x".repeat(60), found.map_or(Ok(()), Err)).unwrap_err();
        assert_eq!(rejected.problems().len(), 20);
        assert_eq!(rejected.to_string(), "x cannot be used: 60 problems, of which these are the first 20");
    }
}
