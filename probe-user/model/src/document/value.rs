//! One value, and its conversions.

use std::{fmt::Display, ops::RangeInclusive, str::FromStr, time::Duration};

use toml::{Spanned, de::DeValue};

use super::{Problem, Problems, Reported, Span, Table, did_you_mean, list_of};

/// A value of a field, or an entry of its list.
#[derive(Clone, Copy, Debug)]
pub struct Value<'d> {
    key: &'d str,
    in_list: bool,
    content: &'d Spanned<DeValue<'d>>,
    problems: &'d Problems,
}

impl<'d> Value<'d> {
    pub(super) fn new(key: &'d str, content: &'d Spanned<DeValue<'d>>, problems: &'d Problems) -> Self {
        Self { key, in_list: false, content, problems }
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
        self.content.get_ref().as_str()
    }

    pub fn is_table(&self) -> bool {
        self.content.get_ref().is_table()
    }

    pub fn text(&self) -> Result<&'d str, Reported> {
        self.as_text().ok_or_else(|| self.wrong_type("a text", "put it in quotes"))
    }

    /// Returns a text that can be a name; `flaw` says why a text cannot.
    pub fn name(&self, flaw: impl Fn(&str) -> Option<&'static str>) -> Result<&'d str, Reported> {
        let text = self.text()?;
        match flaw(text) {
            None => Ok(text),
            Some(flaw) => {
                let message = format!("{} cannot be `{text}`", self.subject());
                Err(self.refuse(message, flaw, "use letters and digits"))
            }
        }
    }

    /// Parses a text as a `T`; `help` says what to write instead.
    pub fn parse<T: FromStr<Err: Display>>(&self, help: &str) -> Result<T, Reported> {
        let text = self.text()?;
        text.parse().map_err(|error: T::Err| {
            self.refuse(format!("{} cannot be `{text}`", self.subject()), error.to_string(), help)
        })
    }

    /// Reads one of a few words.
    pub fn keyword<T: Copy>(&self, words: &[(&'static str, T)]) -> Result<T, Reported> {
        let text = self.text()?;
        if let Some((_, meaning)) = words.iter().find(|(word, _)| *word == text) {
            return Ok(*meaning);
        }
        let known = || words.iter().map(|(word, _)| *word);
        let help = did_you_mean(text, known()).unwrap_or_else(|| format!("write {}", list_of(known(), "or")));
        Err(self.refuse(format!("{} cannot be `{text}`", self.subject()), "unknown word", help))
    }

    pub fn boolean(&self) -> Result<bool, Reported> {
        let value = self.content.get_ref().as_bool();
        value.ok_or_else(|| self.wrong_type("true or false", "write true or false, without quotes"))
    }

    pub fn integer<T: TryFrom<i64>>(&self, bounds: RangeInclusive<i64>) -> Result<T, Reported> {
        let Some(integer) = self.content.get_ref().as_integer() else {
            return Err(self.wrong_type("a whole number", "write digits, without quotes"));
        };
        let number = i64::from_str_radix(integer.as_str(), integer.radix()).ok();
        number
            .filter(|number| bounds.contains(number))
            .and_then(|number| T::try_from(number).ok())
            .ok_or_else(|| {
                self.refuse(
                    format!("{} is out of range", self.subject()),
                    "this number is too small or too large",
                    format!("write a number from {} to {}", bounds.start(), bounds.end()),
                )
            })
    }

    pub fn number(&self) -> Result<f64, Reported> {
        let value = self.content.get_ref();
        let text = value.as_float().map(|float| float.as_str().to_owned()).or_else(|| {
            let integer = value.as_integer()?;
            i64::from_str_radix(integer.as_str(), integer.radix()).ok().map(|integer| integer.to_string())
        });
        let number = text.and_then(|text| text.parse::<f64>().ok()).filter(|number| number.is_finite());
        number.ok_or_else(|| self.wrong_type("a number", "write digits, without quotes, as in 1.5"))
    }

    /// Reads a time span such as `"10s"`, `"1m 30s"` or `"500ms"`; never negative.
    pub fn duration(&self) -> Result<Duration, Reported> {
        const HELP: &str = "write a number with its unit, as in \"10s\", \"1m 30s\" or \"500ms\"";
        let Some(text) = self.as_text() else {
            return Err(self.wrong_type("a time span", HELP));
        };
        let span = text.parse::<jiff::SignedDuration>().ok();
        span.and_then(|span| Duration::try_from(span).ok()).ok_or_else(|| {
            self.refuse(format!("{} is not a time span", self.subject()), "not understood", HELP)
        })
    }

    /// Returns the entries of a list, which may be empty.
    pub fn list(&self) -> Result<Vec<Self>, Reported> {
        let Some(entries) = self.content.get_ref().as_array() else {
            return Err(self.wrong_type("a list", "put it in brackets, with commas between its entries"));
        };
        Ok(entries.iter().map(|entry| self.entry(entry)).collect())
    }

    /// Reads a table; `what` is its name in messages, such as `a rule`.
    pub fn table(&self, what: &'static str) -> Result<Table<'d>, Reported> {
        let table = self.content.get_ref().as_table();
        let help = || format!("write a table, as in [{}] on its own line", self.key);
        table
            .map(|table| Table::new(what, table, self.span(), self.problems))
            .ok_or_else(|| self.wrong_type("a table", help()))
    }

    /// Reads the tables of `[[key]]`; `what` is the name of one of them in messages.
    pub fn tables(&self, what: &'static str) -> Result<Vec<Table<'d>>, Reported> {
        let help = || format!("begin each of them with [[{}]] on its own line", self.key);
        let entries = self.content.get_ref().as_array();
        let entries = entries.ok_or_else(|| self.wrong_type("a list of tables", help()))?;
        entries.iter().map(|entry| self.entry(entry).table(what)).collect()
    }

    fn entry(&self, content: &'d Spanned<DeValue<'d>>) -> Self {
        Self { in_list: true, content, ..*self }
    }

    fn subject(&self) -> String {
        if self.in_list { format!("an entry of `{}`", self.key) } else { format!("`{}`", self.key) }
    }

    fn wrong_type(&self, wanted: &str, help: impl Into<String>) -> Reported {
        let found = match self.content.get_ref() {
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
