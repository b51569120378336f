//! The types of terms: how each is read and described.

use super::{
    port,
    word::{self, At, Wrong},
};
use crate::{
    document::{Reported, Table, Value},
    policy::{Delay, Namer, Peer, Port, Role, narrow::Narrowing},
    schema::{self, Key, flag, one_of, some_of},
};

/// A value with its place, or the proof that its problem was reported.
pub(in crate::policy) type ReadValue<T> = Result<At<T>, Reported>;

/// The entries of a list with their places, and the place of the whole list.
pub(super) type ReadList<T> = ReadValue<Vec<At<T>>>;

/// A term of a rule: the value of a key in its table.
pub(in crate::policy) trait Term: Sized {
    /// The type that is read. The entries of a list keep their own places.
    type Read;

    /// Reads the key, or returns its default with the table's place.
    fn read(table: &Table<'_>, key: &'static str) -> ReadValue<Self::Read>;

    /// Removes the places.
    fn plain(read: Self::Read) -> Self;

    /// Returns the JSON schema of the key's value.
    fn keys(key: &'static str, about: &str) -> Vec<Key>;
}

/// A term whose value is one of a few words.
pub(in crate::policy) trait Keyword: Copy + 'static {
    /// Every value with its word.
    const WORDS: &'static [(&'static str, Self)];

    /// The default, or the help text of a key that must be given.
    const UNSAID: Result<Self, &'static str>;
}

impl<T: Keyword> Term for T {
    type Read = Self;

    fn read(table: &Table<'_>, key: &'static str) -> ReadValue<Self> {
        let value = match (table.optional(key), Self::UNSAID) {
            (None, Ok(value)) => return Ok(At { value, span: table.span() }),
            (Some(value), _) => value,
            (None, Err(help)) => table.required(key, help)?,
        };
        Ok(At { value: value.keyword(Self::WORDS)?, span: value.span() })
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(key: &'static str, about: &str) -> Vec<Key> {
        let words = one_of(about, Self::WORDS);
        vec![if Self::UNSAID.is_ok() { Key::optional(key, words) } else { Key::required(key, words) }]
    }
}

impl Term for bool {
    type Read = Self;

    fn read(table: &Table<'_>, key: &'static str) -> ReadValue<Self> {
        optional(table, key, Value::boolean)
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(key: &'static str, about: &str) -> Vec<Key> {
        vec![Key::optional(key, flag(about))]
    }
}

impl Term for Option<Delay> {
    type Read = Self;

    fn read(table: &Table<'_>, _: &'static str) -> ReadValue<Self> {
        let (value, span) = Delay::read_keys(table)?.unzip();
        Ok(At { value, span: span.unwrap_or(table.span()) })
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(_: &'static str, about: &str) -> Vec<Key> {
        Delay::keys(about)
    }
}

/// Several keys, each with a description of its own.
impl Term for Narrowing {
    type Read = Self;

    fn read(table: &Table<'_>, _: &'static str) -> ReadValue<Self> {
        Self::read(table).map(|value| At { value, span: table.span() })
    }

    fn plain(read: Self) -> Self {
        read
    }

    fn keys(_: &'static str, _: &str) -> Vec<Key> {
        Self::schemas().into_iter().map(|(key, value)| Key::optional(key, value)).collect()
    }
}

/// An entry of a list. An empty list means everything.
pub(in crate::policy) trait Entry: Sized {
    /// The type that is read. An entry that means everything becomes `None`.
    type Read: Into<Option<Self>>;

    /// Reads one entry.
    fn read(value: &Value<'_>) -> Result<Self::Read, Reported>;

    /// Returns the JSON schema of an entry.
    fn schema() -> serde_json::Value;
}

impl<T: Entry> Term for Vec<T> {
    type Read = Vec<At<T::Read>>;

    fn read(table: &Table<'_>, key: &'static str) -> ReadList<T::Read> {
        optional(table, key, |value| {
            let entries = value.list()?;
            if entries.is_empty() {
                return Err(value.refuse(
                    format!("`{key}` is empty"),
                    "matches nothing",
                    format!("leave `{key}` out if you mean all of them"),
                ));
            }
            // Read all entries before returning the first error, so that every problem is reported.
            let read = |entry: &Value<'_>| Ok(At { value: T::read(entry)?, span: entry.span() });
            let entries: Vec<_> = entries.iter().map(read).collect();
            entries.into_iter().collect()
        })
    }

    fn plain(read: Self::Read) -> Self {
        read.into_iter().filter_map(|entry| entry.value.into()).collect()
    }

    fn keys(key: &'static str, about: &str) -> Vec<Key> {
        vec![Key::optional(key, some_of(about, &T::schema()))]
    }
}

impl Entry for Port {
    type Read = Self;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        match value.as_text() {
            Some(text) => located(value, port::port(text)),
            None => located(value, port::number(value.integer(i64::MIN..=i64::MAX)?).map(Self::Range)),
        }
    }

    fn schema() -> serde_json::Value {
        schema::port()
    }
}

/// An interface.
impl Entry for String {
    type Read = Self;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        located(value, word::interface(value.text()?))
    }

    fn schema() -> serde_json::Value {
        schema::interface()
    }
}

impl Entry for Peer {
    type Read = Option<Self>;

    fn read(value: &Value<'_>) -> Result<Option<Self>, Reported> {
        located(value, word::peer(value.text()?))
    }

    fn schema() -> serde_json::Value {
        let party =
            schema::party(&Role::spellings(Namer::Policy).chain(["@kubelet", "*"]).collect::<Vec<_>>());
        serde_json::json!({"anyOf": [party, {"type": "string", "pattern": "^(service|container):."}]})
    }
}

fn optional<'d, T: Default>(
    table: &Table<'d>,
    key: &'static str,
    read: impl FnOnce(&Value<'d>) -> Result<T, Reported>,
) -> ReadValue<T> {
    table.optional(key).map_or(Ok(At { value: T::default(), span: table.span() }), |value| {
        Ok(At { value: read(&value)?, span: value.span() })
    })
}

/// Reports what is wrong with a value at its place.
pub(super) fn located<T>(value: &Value<'_>, read: Result<T, Wrong>) -> Result<T, Reported> {
    read.map_err(|wrong| match value.as_text().filter(|text| text.contains(',')) {
        Some(text) => {
            let entries: Vec<_> = text.split(',').map(|entry| format!("\"{}\"", entry.trim())).collect();
            let help = format!("give each its own quotes, in a list: [{}]", entries.join(", "));
            value.refuse(format!("`{}` has several values in one text", value.key()), "has a comma", help)
        }
        None => wrong.report(value.span(), value.problems()),
    })
}
