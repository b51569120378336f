//! The factors and measures that only Patroni has.

use super::{
    VariantError,
    measure::{Measure, Unit::Seconds, known, measure},
};
use netsplit_spec::cluster::Timings;
pub(super) use netsplit_spec::cluster::lab_setting::FIRST_WORDS as SETTINGS;

pub(super) const MEASURES: &[Measure] = &[
    measure("rest_timeouts", "REST API timed out", Seconds, |of| known(of.course.clients.rest_timeouts_s)),
    measure("rest_refusals", "REST API refused", Seconds, |of| known(of.course.clients.rest_refusals_s)),
    measure("rest_resets", "REST API reset", Seconds, |of| known(of.course.clients.rest_resets_s)),
];

/// Keys of a scenario's `[lab]` table.
pub(super) const LAB: [&str; 7] =
    ["local", "patroni", "watchdog", "etcd_members", "ttl", "loop_wait", "retry_timeout"];

/// Returns the keys of `[lab]` that a level of `timings` stands for, as in `netsplit lab up --timings`.
pub(super) fn timings(level: &str) -> Result<[(&'static str, u64); 3], VariantError> {
    let Timings { ttl, loop_wait, retry_timeout } = match level {
        "fast" => Timings::FAST,
        "default" => Timings::DEFAULT,
        _ => {
            let why = format!("there are no timings `{level}`");
            return Err(VariantError::nowhere("timings", &why, "use `fast` or `default`"));
        }
    };
    Ok([("ttl", ttl), ("loop_wait", loop_wait), ("retry_timeout", retry_timeout)])
}

/// Returns whether the key's levels are versions.
pub(super) fn is_version(key: &str) -> bool {
    key.ends_with("patroni")
}

pub(super) fn mistyped_setting(key: &str, meant: &str) -> VariantError {
    let help = format!("did you mean `{meant}`? `set.{key}` gives Patroni the setting as it is written");
    VariantError::nowhere(key, "netsplit knows no such setting", &help)
}

/// Returns whether only Patroni has this factor.
pub(super) fn is_factor(key: &str) -> bool {
    let first = key.split('.').next().unwrap_or_default();
    LAB.contains(&key.strip_prefix("lab.").unwrap_or(key))
        || SETTINGS.contains(&first)
        || ["timings", "etcd"].contains(&key)
}
