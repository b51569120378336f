//! Time spans as a policy has them: nanoseconds, written as `1s 500ms`.

use std::time::Duration;

use jiff::SignedDuration;

use crate::document::{Reported, Value};

/// Returns a time span as a policy has it.
pub(super) fn written(ns: u64) -> String {
    format!("{:#}", SignedDuration::try_from(Duration::from_nanos(ns)).unwrap_or(SignedDuration::MAX))
}

/// Reads what [`written`] writes.
pub(super) fn nanoseconds(value: &Value<'_>) -> Result<u64, Reported> {
    // The longest span fits.
    Ok(u64::try_from(value.duration()?.as_nanos()).unwrap_or(u64::MAX))
}
