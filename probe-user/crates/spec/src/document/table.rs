//! A table of fields, each asked for by name.

use std::cell::RefCell;

use toml::de::DeTable;

use super::{Problem, Problems, Reported, Span, Value, did_you_mean, list_of};

/// A table that remembers which fields were asked for; [`Table::finish`] reports the others.
#[must_use = "`finish` reports unknown fields"]
#[derive(Debug)]
pub struct Table<'d> {
    what: &'static str,
    /// The key whose value the table is. It is empty for the whole file.
    key: &'d str,
    fields: &'d DeTable<'d>,
    span: Span,
    problems: &'d Problems,
    unknown: &'static [&'static str],
    asked: RefCell<Vec<&'static str>>,
}

impl<'d> Table<'d> {
    /// `what` is what messages call the table, such as `a rule`.
    pub(super) fn new(
        what: &'static str,
        key: &'d str,
        fields: &'d DeTable<'d>,
        span: Span,
        problems: &'d Problems,
    ) -> Self {
        Self { what, key, fields, span, problems, unknown: &[], asked: RefCell::default() }
    }

    /// Returns the same table with another name for messages, such as `a policy`.
    pub fn named(mut self, what: &'static str) -> Self {
        self.what = what;
        self
    }

    /// Returns the same table, which treats these fields as unknown even if they are asked for.
    pub fn without(mut self, fields: &'static [&'static str]) -> Self {
        self.unknown = fields;
        self
    }

    /// Returns the table's place: its header, or all of an inline table.
    pub fn span(&self) -> Span {
        self.span
    }

    /// Returns where to report problems that the reader of a single value cannot find.
    pub fn problems(&self) -> &'d Problems {
        self.problems
    }

    pub fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Returns whether the field exists, without marking it as asked for.
    pub fn has(&self, key: &str) -> bool {
        self.fields.contains_key(key)
    }

    /// Returns the names of the fields that are there, sorted.
    pub fn keys(&self) -> impl Iterator<Item = &'d str> + use<'d> {
        self.fields.keys().map(|key| key.get_ref().as_ref())
    }

    pub fn optional(&self, key: &'static str) -> Option<Value<'d>> {
        if self.unknown.contains(&key) {
            return None;
        }
        let mut asked = self.asked.borrow_mut();
        if !asked.contains(&key) {
            asked.push(key);
        }
        let (_, value) = self.fields.get_key_value(key)?;
        Some(Value::new(self.key, key, value, self.problems))
    }

    /// Returns a field that must be there; `help` says what to write.
    pub fn required(&self, key: &'static str, help: &str) -> Result<Value<'d>, Reported> {
        self.optional(key).ok_or_else(|| {
            self.problems.report(
                Problem::new(format!("{} needs `{key}`", self.what))
                    .at(self.span, format!("`{key}` is missing"))
                    .help(help),
            )
        })
    }

    /// Reports every field that was not asked for.
    pub fn finish(self) {
        let asked = self.asked.into_inner();
        for key in self.fields.keys() {
            let name = key.get_ref().as_ref();
            if asked.contains(&name) {
                continue;
            }
            let has = |key: &str| self.fields.contains_key(key);
            self.problems.report(unknown_field(self.what, name, key.span().into(), &asked, has));
        }
    }
}

/// Makes the problem of a field that is not `known`. Never suggests a field that the table `has` already.
pub(super) fn unknown_field(
    what: &str,
    name: &str,
    place: Span,
    known: &[&'static str],
    has: impl Fn(&str) -> bool,
) -> Problem {
    let known = known.iter().copied();
    let help = did_you_mean(name, known.clone().filter(|key| !has(key)))
        .unwrap_or_else(|| format!("{what} has {}", list_of(known, "and")));
    Problem::new(format!("{what} has no field `{name}`")).at(place, "unknown field").help(help)
}
