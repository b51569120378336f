//! Lets serde read a [`Value`], so that derived types accept the same spellings and give the same messages as other readers.

use std::fmt::Display;

use serde::{
    Deserializer,
    de::{self, DeserializeSeed, IntoDeserializer, MapAccess, SeqAccess, Visitor},
    forward_to_deserialize_any,
};
use toml::de::DeValue;

use super::{Problem, Reported, Value, table::unknown_field};

/// Why serde gave up.
#[derive(Debug, thiserror::Error)]
#[error("the value was refused")]
pub(super) enum Refusal {
    Reported(Reported),
    /// The message of a type's own parser.
    Said(String),
    Unknown(String, &'static [&'static str]),
    Missing(&'static str),
}

impl From<Reported> for Refusal {
    fn from(reported: Reported) -> Self {
        Self::Reported(reported)
    }
}

impl de::Error for Refusal {
    fn custom<T: Display>(message: T) -> Self {
        Self::Said(message.to_string())
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        Self::Unknown(field.to_owned(), expected)
    }

    fn missing_field(field: &'static str) -> Self {
        Self::Missing(field)
    }
}

/// Reads a value with serde. Reports a problem at the innermost value that has it.
pub(super) fn read<'de, S: DeserializeSeed<'de>>(seed: S, value: Value<'_>) -> Result<S::Value, Reported> {
    let what = || if value.key().is_empty() { "the file".to_owned() } else { value.subject() };
    seed.deserialize(Typed(value)).map_err(|refusal| match refusal {
        Refusal::Reported(reported) => reported,
        Refusal::Said(said) => refuse(&value, &said),
        Refusal::Unknown(name, known) => {
            let fields = value.content().as_table();
            let key = fields.and_then(|fields| fields.get_key_value(name.as_str()));
            let place = key.map_or_else(|| value.span(), |(key, _)| key.span().into());
            // `[sites.b]` can mean `[site.b]`, although the file has `[site.a]`.
            let has = |key: &str| {
                fields.and_then(|fields| fields.get(key)).is_some_and(|it| !has_only_tables(it.get_ref()))
            };
            value.problems().report(unknown_field(&what(), &name, place, known, has))
        }
        Refusal::Missing(key) => value.problems().report(
            Problem::new(format!("{} needs `{key}`", what()))
                .at(value.span(), format!("`{key}` is missing"))
                .help(format!("add `{key}`; `netsplit schema` describes every field")),
        ),
    })
}

/// Returns whether a value is a table of named tables, to which a file can add another one.
fn has_only_tables(value: &DeValue<'_>) -> bool {
    value
        .as_table()
        .is_some_and(|table| !table.is_empty() && table.values().all(|it| it.get_ref().is_table()))
}

/// Reports what a type's parser said. Its fix begins with "write".
fn refuse(value: &Value<'_>, said: &str) -> Reported {
    let cannot = || value.cannot_be(value.as_text().unwrap_or_default());
    match said {
        "invalid IP address syntax" => value.refuse(
            cannot(),
            "not an IP address",
            "write an address without a name, a port or a prefix length, as in \"192.0.2.1\"",
        ),
        "invalid socket address syntax" => value.refuse(
            cannot(),
            "not an IP address with a port",
            "write both, as in \"192.0.2.1:5000\" or \"[fd00::1]:5000\"",
        ),
        _ => match said.split_once(": write ") {
            Some((message, fix)) => value.refuse(message, "here", format!("write {fix}")),
            None => value.refuse(said, "here", format!("correct {}", value.subject())),
        },
    }
}

struct Typed<'d>(Value<'d>);

macro_rules! integers {
    ($($method:ident: $type:ty),+) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
            let most = i64::try_from(i128::from(<$type>::MAX)).unwrap_or(i64::MAX);
            visitor.visit_u64(self.0.integer(0..=most)?)
        })+
    };
}

impl<'de> Deserializer<'de> for Typed<'_> {
    type Error = Refusal;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        match self.0.single().content() {
            DeValue::Integer(_) => visitor.visit_i64(self.0.integer(i64::MIN..=i64::MAX)?),
            DeValue::Float(_) => visitor.visit_f64(self.0.number()?),
            DeValue::Boolean(flag) => visitor.visit_bool(*flag),
            DeValue::Array(_) => self.deserialize_seq(visitor),
            DeValue::Table(_) => self.deserialize_map(visitor),
            DeValue::String(_) | DeValue::Datetime(_) => self.deserialize_str(visitor),
        }
    }

    integers!(deserialize_u8: u8, deserialize_u16: u16, deserialize_u32: u32, deserialize_u64: u64);

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_bool(self.0.boolean()?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_str(self.0.text()?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_some(self)
    }

    /// Gives a [`Scalar`] the text of a number, too.
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        if name == SCALAR {
            visitor.visit_str(&self.0.text_or_number()?)
        } else {
            visitor.visit_newtype_struct(self)
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        let entries = if self.0.is_table() { vec![self.0] } else { self.0.list()? };
        self.0.limit_tables()?;
        visitor.visit_seq(Entries(entries.into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_map(Fields { rest: self.0.fields()?.into_iter(), current: self.0 })
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        words: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        let words: Vec<_> = words.iter().map(|word| (*word, *word)).collect();
        visitor.visit_enum(self.0.keyword(&words)?.into_deserializer())
    }

    forward_to_deserialize_any! {
        i8 i16 i32 i64 f32 f64 char bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }
}

struct Entries<'d>(std::vec::IntoIter<Value<'d>>);

impl<'de> SeqAccess<'de> for Entries<'_> {
    type Error = Refusal;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Refusal> {
        Ok(self.0.next().map(|entry| read(seed, entry)).transpose()?)
    }
}

struct Fields<'d> {
    rest: std::vec::IntoIter<Value<'d>>,
    current: Value<'d>,
}

impl<'de> MapAccess<'de> for Fields<'_> {
    type Error = Refusal;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Refusal> {
        let Some(field) = self.rest.next() else { return Ok(None) };
        self.current = field;
        seed.deserialize(field.key().into_deserializer()).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Refusal> {
        Ok(read(seed, self.current)?)
    }
}

const SCALAR: &str = "Scalar";

/// A text, or the digits of a number. A type that parses it can say what a bare number lacks, such as its unit.
pub(crate) struct Scalar(pub String);

impl<'de> de::Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(SCALAR, ScalarVisitor).map(Self)
    }
}

struct ScalarVisitor;

impl<'de> Visitor<'de> for ScalarVisitor {
    type Value = String;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a text or a number")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<String, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_str<E>(self, text: &str) -> Result<String, E> {
        Ok(text.to_owned())
    }

    fn visit_u64<E>(self, number: u64) -> Result<String, E> {
        Ok(number.to_string())
    }

    fn visit_i64<E>(self, number: i64) -> Result<String, E> {
        Ok(number.to_string())
    }
}
