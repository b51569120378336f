//! The time spans of a draft.

use std::{fmt, time::Duration};

use toml_edit::Value;

use netsplit_spec::accept::TimeLimit;

/// A time span, with the way in which it is written. Records and reports quote it so.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum DraftSpan {
    /// Written as `2.5s`.
    Seconds(f64),
    /// Written as `2500ms`, and rounded to that unit.
    Milliseconds(f64),
    /// Written as `1m 30s`.
    Exact(Duration),
    /// An [`Expression`](crate::Expression) with the cluster's timings, such as `ttl + 8s`.
    Formula(&'static str),
}

impl DraftSpan {
    pub fn whole_seconds(seconds: u64) -> Self {
        Self::Seconds(Duration::from_secs(seconds).as_secs_f64())
    }
}

impl fmt::Display for DraftSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seconds(seconds) => write!(f, "{seconds}s"),
            Self::Milliseconds(milliseconds) => write!(f, "{milliseconds:.0}ms"),
            Self::Exact(span) => TimeLimit::AtMost(*span).fmt(f),
            Self::Formula(text) => f.write_str(text),
        }
    }
}

impl From<DraftSpan> for Value {
    fn from(span: DraftSpan) -> Self {
        span.to_string().into()
    }
}
