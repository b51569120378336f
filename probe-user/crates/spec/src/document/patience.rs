//! A time limit that can be missing.

use std::{fmt, str::FromStr, time::Duration};

use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{NoSpan, Scalar, time_span};

/// How long a client waits for an answer: a time span such as `2s`, or `never` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(try_from = "Scalar", into = "String")]
#[schemars(with = "String", extend("examples" = ["2s", "never"]))]
pub struct Patience(pub Option<Duration>);

impl Patience {
    pub const USUAL: Duration = Duration::from_secs(2);
    pub const LONGEST: Duration = Duration::from_hours(24);
    pub const NEVER: Self = Self(None);
}

impl Default for Patience {
    fn default() -> Self {
        Self(Some(Self::USUAL))
    }
}

impl FromStr for Patience {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim().eq_ignore_ascii_case("never") {
            return Ok(Self::NEVER);
        }
        match time_span(text) {
            Ok(span) if !span.is_zero() && span <= Self::LONGEST => Ok(Self(Some(span))),
            Err(why @ NoSpan::NoUnit(_)) => Err(format!("{why}: {}", why.fix())),
            _ => Err("not a time span above 0 and up to 24h: write \"2s\", or \"never\"".to_owned()),
        }
    }
}

impl TryFrom<Scalar> for Patience {
    type Error = String;

    fn try_from(text: Scalar) -> Result<Self, String> {
        text.0.parse()
    }
}

impl fmt::Display for Patience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(span) => write!(f, "{:#}", SignedDuration::try_from(span).unwrap_or(SignedDuration::MAX)),
            None => f.write_str("never"),
        }
    }
}

impl From<Patience> for String {
    fn from(patience: Patience) -> Self {
        patience.to_string()
    }
}
