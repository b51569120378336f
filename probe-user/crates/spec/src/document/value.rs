//! One value, and its conversions.

use std::{borrow::Cow, fmt::Display, ops::RangeInclusive, str::FromStr, time::Duration};

use toml::{Spanned, de::DeValue};

use super::{
    MASK, Problem, Problems, Reported, Span, Table, did_you_mean,
    excerpt::{VARIABLES, shows},
    list_of, time_span,
};
use netsplit_base::visible::in_short;

/// The most tables of one kind, such as `[[step]]`. Readers compare each with all others.
pub const MOST_TABLES: usize = 4096;

/// The words of iptables, each with the keyword that it means.
pub const SYNONYMS: &[(&str, &str)] = &[("input", "in"), ("output", "out")];

/// A value of a field, or an entry of its list.
#[derive(Clone, Copy, Debug)]
pub struct Value<'d> {
    /// The key of the table that has the field. It is empty for the whole file.
    parent: &'d str,
    key: &'d str,
    in_list: bool,
    content: &'d Spanned<DeValue<'d>>,
    problems: &'d Problems,
}

impl<'d> Value<'d> {
    pub(super) fn new(
        parent: &'d str,
        key: &'d str,
        content: &'d Spanned<DeValue<'d>>,
        problems: &'d Problems,
    ) -> Self {
        Self { parent, key, in_list: false, content, problems }
    }

    /// Returns the value's place, quotes and brackets included.
    pub fn span(&self) -> Span {
        self.content.span().into()
    }

    /// Returns the field's name.
    pub fn key(&self) -> &'d str {
        self.key
    }

    /// Returns where to report problems that the readers here cannot find.
    pub fn problems(&self) -> &'d Problems {
        self.problems
    }

    /// Rejects this value. Reports the problem, what the value is instead, and the fix.
    pub fn refuse(
        &self,
        message: impl Into<String>,
        label: impl Into<String>,
        help: impl Into<String>,
    ) -> Reported {
        self.problems.report(Problem::new(message).at(self.span(), label).help(help))
    }

    /// Returns the text if the value is one, for fields that accept several types.
    pub fn as_text(&self) -> Option<&'d str> {
        self.single().content().as_str()
    }

    /// Returns the text if the value is one, and not a number in quotes.
    pub fn as_word(&self) -> Option<&'d str> {
        self.as_text().filter(|_| self.as_number().is_none())
    }

    /// Returns whether the value is this keyword, in any of its spellings.
    pub fn says(&self, word: &str) -> bool {
        self.as_text().map(str::trim).is_some_and(|text| {
            let synonym = SYNONYMS.iter().find(|(other, _)| other.eq_ignore_ascii_case(text));
            let folded = |word: &str| word.to_ascii_lowercase().replace('_', "-");
            folded(text) == folded(word) || synonym.is_some_and(|(_, meant)| *meant == word)
        })
    }

    pub fn is_table(&self) -> bool {
        self.content().is_table()
    }

    pub fn text(&self) -> Result<&'d str, Reported> {
        self.as_text().ok_or_else(|| {
            let fix = self
                .bare()
                .filter(|bare| self.may_show(bare))
                .map_or_else(|| "write one text in quotes".to_owned(), |bare| format!("write \"{bare}\""));
            self.wrong_type("a text", fix)
        })
    }

    /// Returns a text, or what stands here without quotes. It is for a parser that says itself what the value lacks.
    pub fn text_or_number(&self) -> Result<Cow<'d, str>, Reported> {
        match self.as_text() {
            Some(text) => Ok(text.into()),
            None => self
                .bare()
                .map(Cow::Owned)
                .ok_or_else(|| self.wrong_type("a single value", "write one value")),
        }
    }

    /// Returns a text that can be a name; `flaw` says why a text cannot.
    pub fn name(&self, flaw: impl Fn(&str) -> Option<&'static str>) -> Result<&'d str, Reported> {
        let text = self.text()?;
        match flaw(text) {
            None => Ok(text),
            Some(flaw) => Err(self.refuse(self.cannot_be(text), flaw, "use letters and digits")),
        }
    }

    /// Parses a text as a `T`; `help` says what to write instead.
    pub fn parse<T: FromStr>(&self, help: &str) -> Result<T, Reported> {
        let text = self.as_text().ok_or_else(|| self.wrong_type("a text", help))?;
        text.trim().parse().map_err(|_| self.refuse(self.cannot_be(text), "not understood", help))
    }

    /// Parses a text or a number as a `T` of netsplit's own, whose errors have the form "cause: write fix".
    pub fn own<T: FromStr<Err: Display>>(&self) -> Result<T, Reported> {
        let text = self.text_or_number()?;
        text.parse().map_err(|error: T::Err| {
            let said = error.to_string();
            let (cause, fix) = said.split_once(": write ").unwrap_or((&said, "another value"));
            self.refuse(self.cannot_be(&text), cause, format!("write {fix}"))
        })
    }

    /// Reads one of a few words.
    pub fn keyword<T: Copy>(&self, words: &[(&'static str, T)]) -> Result<T, Reported> {
        if let Some((_, meaning)) = words.iter().find(|(word, _)| self.says(word)) {
            return Ok(*meaning);
        }
        let known = || words.iter().map(|(word, _)| *word);
        let all = || format!("write {}", list_of(known(), "or"));
        let text = self.as_text().ok_or_else(|| self.wrong_type("a text", all()))?;
        Err(self.refuse(
            self.cannot_be(text),
            "unknown word",
            did_you_mean(text, known()).unwrap_or_else(all),
        ))
    }

    pub fn boolean(&self) -> Result<bool, Reported> {
        let quoted = || [("true", true), ("false", false)].into_iter().find(|(word, _)| self.says(word));
        let value = self.single().content().as_bool().or_else(|| quoted().map(|(_, flag)| flag));
        value.ok_or_else(|| self.wrong_type("true or false", "write true or false"))
    }

    pub fn integer<T: TryFrom<i64>>(&self, bounds: RangeInclusive<i64>) -> Result<T, Reported> {
        let help = match (*bounds.start(), *bounds.end()) {
            (i64::MIN, _) => "write a whole number of at most 18 digits".to_owned(),
            (least, i64::MAX) => format!("write a whole number from {least} on, of at most 18 digits"),
            (least, most) => format!("write a number from {least} to {most}"),
        };
        let Some(number) = self.as_number().filter(|number| number.fract() == 0.0) else {
            return Err(self.wrong_type("a whole number", help));
        };
        // The digits are exact where a float is not. A float is for `1e3` and `5.0`.
        let digits = self.text_or_number()?;
        let exact = digits.trim().parse::<i128>().or_else(|_| number.to_string().parse());
        let exact =
            exact.ok().and_then(|exact| i64::try_from(exact).ok()).filter(|exact| bounds.contains(exact));
        exact.and_then(|exact| T::try_from(exact).ok()).ok_or_else(|| {
            self.refuse(
                format!("{} is out of range", self.subject()),
                "this number is too small or too large",
                help,
            )
        })
    }

    pub fn number(&self) -> Result<f64, Reported> {
        self.as_number().ok_or_else(|| {
            self.wrong_type("a number", "write digits, with a point for a fraction, as in 0.5")
        })
    }

    /// Reads a share, such as `0.3` or `"30%"`.
    pub fn share(&self) -> Result<f64, Reported> {
        let percent =
            self.as_text().and_then(|text| text.trim().strip_suffix('%')?.trim().parse::<f64>().ok());
        percent
            .filter(|percent| percent.is_finite())
            .map_or_else(|| self.number(), |percent| Ok(percent / 100.0))
    }

    /// Reads a time span such as `"10s"`, `"1m 30s"` or `"500ms"`; never negative.
    pub fn duration(&self) -> Result<Duration, Reported> {
        time_span(&self.text_or_number()?).map_err(|why| {
            self.refuse(format!("{} is not a time span", self.subject()), why.to_string(), why.fix())
        })
    }

    /// Returns the entries of a list, which may be empty. A single value is a list of one.
    pub fn list(&self) -> Result<Vec<Self>, Reported> {
        match self.content() {
            DeValue::Array(entries) => Ok(entries.iter().map(|entry| self.entry(entry)).collect()),
            DeValue::Table(_) => {
                Err(self.wrong_type("a list", "put its entries in brackets, with commas between them"))
            }
            _ => Ok(vec![*self]),
        }
    }

    /// Returns a program and its arguments. Refuses a whole command line in one text, because no shell splits it.
    pub fn command(&self) -> Result<Vec<Self>, Reported> {
        let Some(line) =
            self.content().as_str().filter(|line| line.is_empty() || line.contains(char::is_whitespace))
        else {
            return self.list();
        };
        let needs_shell = line.contains(|character| "\"'\\|&;<>$`*?(~\n".contains(character));
        // The fix does not repeat the text, which may have a password.
        let fix = match line.trim() {
            "" => "name a program",
            _ if needs_shell => "write [\"sh\", \"-c\", \"SCRIPT\"]",
            _ => "write [\"PROGRAM\", \"ARGUMENT\"]",
        };
        Err(self.refuse(
            format!("{} is not a program with its arguments", self.subject()),
            "no shell splits this text",
            fix,
        ))
    }

    /// Reads a table; `what` is its name in messages, such as `a rule`.
    pub fn table(&self, what: &'static str) -> Result<Table<'d>, Reported> {
        let table = self.content().as_table().ok_or_else(|| self.not_a_table())?;
        Ok(Table::new(what, self.key, table, self.span(), self.problems))
    }

    /// Reads the tables of `[[key]]`, or the one of `[key]`; `what` is the name of one of them in messages.
    pub fn tables(&self, what: &'static str) -> Result<Vec<Table<'d>>, Reported> {
        if self.is_table() {
            return Ok(vec![self.table(what)?]);
        }
        let help = || format!("begin each of them with [[{}]] on its own line", self.heading());
        let entries = self.content().as_array().ok_or_else(|| self.wrong_type("a list of tables", help()))?;
        self.limit_tables()?;
        entries.iter().map(|entry| self.entry(entry).table(what)).collect()
    }

    /// Refuses a list with more than [`MOST_TABLES`] tables.
    pub(super) fn limit_tables(&self) -> Result<(), Reported> {
        let entries = self.content().as_array().into_iter().flat_map(|entries| entries.iter());
        let Some(beyond) = entries.filter(|entry| entry.get_ref().is_table()).nth(MOST_TABLES) else {
            return Ok(());
        };
        let message = format!("there are more than {MOST_TABLES} tables [[{}]]", self.heading());
        Err(self.entry(beyond).refuse(
            message,
            "the first one beyond the limit",
            "divide them among several files",
        ))
    }

    /// Returns the values of a table.
    pub(super) fn fields(&self) -> Result<Vec<Self>, Reported> {
        let table = self.content().as_table().ok_or_else(|| self.not_a_table())?;
        Ok(table
            .iter()
            .map(|(key, value)| Self::new(self.key, key.get_ref(), value, self.problems))
            .collect())
    }

    pub(super) fn content(&self) -> &'d DeValue<'d> {
        self.content.get_ref()
    }

    /// Returns the entry of a list that has only one, and otherwise the value itself.
    pub(super) fn single(&self) -> Self {
        match self.content().as_array().map(|entries| &entries[..]) {
            Some([only]) if !self.in_list && !only.get_ref().is_array() && !only.get_ref().is_table() => {
                self.entry(only)
            }
            _ => *self,
        }
    }

    /// Returns a value that stands without quotes, as a text.
    fn bare(&self) -> Option<String> {
        match self.single().content() {
            DeValue::Integer(integer) => Some(
                i128::from_str_radix(integer.as_str(), integer.radix())
                    .map_or_else(|_| integer.to_string(), |number| number.to_string()),
            ),
            DeValue::Float(float) => Some(float.as_str().to_owned()),
            DeValue::Boolean(flag) => Some(flag.to_string()),
            DeValue::Datetime(time) => Some(time.to_string()),
            DeValue::String(_) | DeValue::Array(_) | DeValue::Table(_) => None,
        }
    }

    fn as_number(&self) -> Option<f64> {
        let text = self.as_text().map(str::to_owned).or_else(|| self.bare())?;
        text.trim().parse::<f64>().ok().filter(|number| number.is_finite())
    }

    fn entry(&self, content: &'d Spanned<DeValue<'d>>) -> Self {
        Self { in_list: true, content, ..*self }
    }

    /// Returns what stands between the brackets if the value is a table with a heading, such as `step.rule`.
    fn heading(&self) -> String {
        if self.parent.is_empty() { self.key.to_owned() } else { format!("{}.{}", self.parent, self.key) }
    }

    pub(super) fn subject(&self) -> String {
        if self.in_list { format!("an entry of `{}`", self.key) } else { format!("`{}`", self.key) }
    }

    pub(super) fn cannot_be(&self, text: &str) -> String {
        let shown = if text.is_empty() || self.may_show(text) { text } else { MASK };
        format!("{} cannot be `{}`", self.subject(), in_short(shown, 200))
    }

    /// Returns whether a message may repeat this text of the value.
    fn may_show(&self, text: &str) -> bool {
        self.parent != VARIABLES && shows(self.key, text)
    }

    fn not_a_table(&self) -> Reported {
        let help = match self.parent {
            _ if self.in_list => format!("begin each of them with [[{}]] on its own line", self.heading()),
            "" => format!("begin it with [{}] on its own line, in single brackets", self.key),
            _ => format!("put its fields in braces, as in {} = {{ … }}", self.key),
        };
        self.wrong_type("a table", help)
    }

    fn wrong_type(&self, wanted: &str, help: impl Into<String>) -> Reported {
        let found = match self.single().content() {
            DeValue::String(_) => "a text",
            DeValue::Integer(_) => "a whole number",
            DeValue::Float(_) => "a number",
            DeValue::Boolean(_) => "true or false",
            DeValue::Datetime(_) => "a date or time",
            DeValue::Array(_) => "a list",
            DeValue::Table(_) => "a table",
        };
        self.refuse(format!("{} must be {wanted}", self.subject()), format!("this is {found}"), help)
    }
}
