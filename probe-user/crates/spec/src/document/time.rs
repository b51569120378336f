//! Reads a time span. Every file and every option uses this reader, so a spelling that works in one place works in all.

use std::time::Duration;

use jiff::{SignedDuration, SpanRelativeTo};

/// The longest time span: ten years. A clock can add many of them without an overflow.
pub const LONGEST_SPAN: Duration = Duration::from_hours(3650 * 24);

/// Why a text is not a time span.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoSpan {
    #[error("a number without a unit")]
    NoUnit(String),
    #[error("less than zero")]
    Negative,
    #[error("longer than 3650 days, which is the limit")]
    TooLong,
    #[error("not a number with a unit of time")]
    Unknown,
}

impl NoSpan {
    pub fn fix(&self) -> String {
        match self {
            Self::NoUnit(number) => {
                format!("write \"{number}s\" for seconds, or \"{number}ms\" for milliseconds")
            }
            Self::TooLong => "write a shorter time span, such as \"10m\"".to_owned(),
            Self::Negative | Self::Unknown => {
                "write a number with its unit, as in \"10s\", \"1m 30s\" or \"500ms\"".to_owned()
            }
        }
    }
}

/// Reads a time span of at most [`LONGEST_SPAN`], such as `30s`, `30 S`, `1.5 minutes`, `1m 30s`, `00:01:30` or `PT30S`.
pub fn time_span(text: &str) -> Result<Duration, NoSpan> {
    any_time_span(text).and_then(|span| if span > LONGEST_SPAN { Err(NoSpan::TooLong) } else { Ok(span) })
}

/// Reads a time span that is only compared with others, and so may have any length.
pub(crate) fn any_time_span(text: &str) -> Result<Duration, NoSpan> {
    let mut text = text.split_whitespace().collect::<Vec<_>>().join(" ").to_ascii_lowercase();
    if text.starts_with('.') && text[1..].starts_with(|next: char| next.is_ascii_digit()) {
        text.insert(0, '0');
    }
    if let Some(number) = text.parse::<f64>().ok().filter(|number| number.is_finite()) {
        return match number {
            0.0 => Ok(Duration::ZERO),
            ..0.0 => Err(NoSpan::Negative),
            _ if number > LONGEST_SPAN.as_secs_f64() => Err(NoSpan::TooLong),
            _ => Err(NoSpan::NoUnit(number.to_string())),
        };
    }
    if let Some(span) = signed(&text) {
        return Duration::try_from(span).map_err(|_| NoSpan::Negative);
    }
    // If the text is a span once its numbers are small, then a number was too large.
    let small: Vec<_> = text.split(|c: char| c.is_ascii_digit()).collect();
    let mut small = small.join("1");
    while small.contains("11") {
        small = small.replace("11", "1");
    }
    let is_too_long = !text.contains([':', '.', ',']) && signed(&small).is_some();
    Err(if is_too_long { NoSpan::TooLong } else { NoSpan::Unknown })
}

fn signed(text: &str) -> Option<SignedDuration> {
    let with_days = || text.parse::<jiff::Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok();
    text.parse().ok().or_else(with_days)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_is_read() {
        for text in
            ["90s", "90 s", " 90\u{a0}S ", "90 sec", "1.5 Minutes", "1m30s", "1m 30s", "00:01:30", "PT90S"]
        {
            assert_eq!(time_span(text), Ok(Duration::from_secs(90)), "{text}");
        }
        for (text, millis) in [("0", 0), (".5s", 500), ("2 days", 172_800_000)] {
            assert_eq!(time_span(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        assert_eq!(time_span("3650d"), Ok(LONGEST_SPAN));
    }

    #[test]
    fn the_cause_is_named() {
        for (text, why) in [
            ("30", NoSpan::NoUnit("30".to_owned())),
            ("-3s", NoSpan::Negative),
            ("3651d", NoSpan::TooLong),
            ("99999999999999999999h", NoSpan::TooLong),
            ("1 month", NoSpan::Unknown),
            ("inf", NoSpan::Unknown),
            ("", NoSpan::Unknown),
        ] {
            assert_eq!(time_span(text), Err(why), "{text}");
        }
    }
}
