//! Reads the values of Patroni's configuration as Patroni does. People write numbers in quotes, and Patroni accepts them.

use serde_json::Value;

/// Returns whether Python takes a value for true. Patroni asks so for some settings, so there the text `"false"` switches them on.
pub fn is_truthy(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is) => *is,
        Value::Number(number) => number.as_f64() != Some(0.0),
        Value::String(text) => !text.is_empty(),
        Value::Array(entries) => !entries.is_empty(),
        Value::Object(entries) => !entries.is_empty(),
    }
}

/// Returns the text of a value, without quotes.
pub(in crate::cluster) fn word_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned).to_lowercase()
}

/// Reads a timing, for which Patroni uses Python's `int`: a text is decimal, and a fraction is cut off.
pub(in crate::cluster) fn whole_number(value: &Value) -> Option<i64> {
    let word = word_of(value);
    let whole = if value.is_number() { word.split('.').next()? } else { word.trim() };
    whole.replace('_', "").parse().ok()
}

/// Reads a number without a unit as Patroni's `parse_int` does, which follows PostgreSQL: it may be hexadecimal or octal, and a fraction is
/// rounded.
pub(in crate::cluster) fn setting_number(value: &Value) -> Option<i64> {
    let word = word_of(value);
    let word = word.trim();
    if let Some(digits) = word.strip_prefix("0x") {
        i64::from_str_radix(digits, 16).ok()
    } else if word.contains(['.', 'e']) {
        format!("{:.0}", word.parse::<f64>().ok()?).parse().ok()
    } else {
        i64::from_str_radix(word, if word.starts_with('0') { 8 } else { 10 }).ok()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn numbers_as_patroni_reads_them() {
        for (value, timing, setting) in [
            (json!(60), Some(60), Some(60)),
            (json!(" 60 "), Some(60), Some(60)),
            (json!("0"), Some(0), Some(0)),
            (json!("-1"), Some(-1), Some(-1)),
            (json!(20.7), Some(20), Some(21)),
            (json!("20.7"), None, Some(21)),
            (json!("030"), Some(30), Some(24)),
            (json!("0x1E"), None, Some(30)),
            (json!("5min"), None, None),
            (json!(null), None, None),
        ] {
            assert_eq!((whole_number(&value), setting_number(&value)), (timing, setting), "{value}");
        }
    }
}
