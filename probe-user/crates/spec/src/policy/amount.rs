//! Rates and sizes as people write them, such as `1Mbit` and `10KB`.

use std::ops::RangeInclusive;

use serde_json::json;

use crate::{
    document::{Reported, Value},
    schema::{any_case, integer},
};

/// The units of a rate, in bits a second, as tc(8) writes them.
const RATES: &[(&str, u64)] = &[("gbit", 1_000_000_000), ("mbit", 1_000_000), ("kbit", 1_000), ("bit", 1)];
const SIZES: &[(&str, u64)] = &[
    ("gib", 1 << 30),
    ("mib", 1 << 20),
    ("kib", 1 << 10),
    ("gb", 1_000_000_000),
    ("mb", 1_000_000),
    ("kb", 1_000),
    ("b", 1),
];

/// Reads a number with its unit. It is at most 10^12, so that a byte takes at least a few picoseconds.
fn amount(value: &Value<'_>, units: &[(&str, u64)], help: &str) -> Result<u64, Reported> {
    let text = value.text_or_number()?.trim().to_ascii_lowercase();
    let text = text.trim_end_matches("/s");
    let read = units.iter().find_map(|(unit, factor)| {
        let number: f64 = text.strip_suffix(unit)?.trim_end().parse().ok()?;
        #[expect(clippy::cast_precision_loss, reason = "a round number")]
        let amount = number * *factor as f64;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 1 and 10^12")]
        (1.0..=1e12).contains(&amount).then_some(amount.round() as u64)
    });
    read.ok_or_else(|| {
        let label = if text.ends_with("bps") {
            "`bps` means bytes to tc, and bits to most people"
        } else {
            "not a number with a known unit, or out of range"
        };
        value.refuse(format!("`{}` is not understood", value.key()), label, help)
    })
}

pub(crate) const RATE: &str = "write bits a second, as in \"500kbit\" or \"1Mbit\", or bytes, as in \"10KB\"";

/// Reads a rate, in bits a second.
pub(crate) fn read_rate(value: &Value<'_>) -> Result<u64, Reported> {
    // People write a small `b` for bits and for bytes.
    if value.as_text().is_some_and(|text| text.trim().trim_end_matches("/s").ends_with('B')) {
        return Ok(8 * amount(value, SIZES, RATE)?);
    }
    amount(value, RATES, RATE)
}

/// Reads a number of bytes with its unit.
pub(crate) fn read_size(value: &Value<'_>) -> Result<u64, Reported> {
    amount(value, SIZES, "write bytes, as in \"1500B\", \"16kB\" or \"1MB\"")
}

/// Reads a number of bytes, with a unit or without.
pub(crate) fn read_bytes<T: TryFrom<i64>>(
    value: &Value<'_>,
    bounds: RangeInclusive<i64>,
) -> Result<T, Reported> {
    if !value.as_text().is_some_and(|text| text.trim().ends_with(char::is_alphabetic)) {
        return value.integer(bounds);
    }
    let bytes = amount(value, SIZES, "write bytes, as in \"1400B\" or \"10KB\"")?.cast_signed();
    match T::try_from(bytes) {
        Ok(fitting) if bounds.contains(&bytes) => Ok(fitting),
        _ => Err(value.refuse(
            format!("`{}` is out of range", value.key()),
            format!("{bytes} bytes"),
            format!("write a number from {} to {}", bounds.start(), bounds.end()),
        )),
    }
}

pub(crate) fn size_schema(about: &str) -> serde_json::Value {
    amount_schema(about, SIZES, "16kB")
}

pub(crate) fn bytes_schema(about: &str, bounds: &RangeInclusive<i64>) -> serde_json::Value {
    json!({"description": about, "anyOf": [integer(about, bounds), size_schema(about)]})
}

pub(crate) fn rate_schema(about: &str) -> serde_json::Value {
    amount_schema(about, &[RATES, SIZES].concat(), "1Mbit")
}

/// Upper and lower case, and a space before the unit, are allowed, as in [`amount`].
fn amount_schema(about: &str, units: &[(&str, u64)], example: &str) -> serde_json::Value {
    let units: Vec<_> = units.iter().map(|(unit, _)| *unit).collect();
    let pattern = format!("^\\s*[+.0-9Ee-]+\\s*(?:{})(?:/[Ss])?\\s*$", any_case(&units));
    json!({"type": "string", "pattern": pattern, "description": about, "examples": [example]})
}

pub(crate) fn rate_in_words(bits_per_second: u64) -> String {
    let (unit, factor) = RATES
        .iter()
        .find(|(_, factor)| bits_per_second.is_multiple_of(*factor))
        .copied()
        .unwrap_or(("bit", 1));
    format!("{} {unit}/s", bits_per_second / factor)
}
