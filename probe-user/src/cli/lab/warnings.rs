//! Warns of settings with which Patroni would not do what the user has written.

use crate::cli::output::say;
use netsplit_lab::Options;
use netsplit_spec::{
    cluster::{Timings, lab_setting},
    document::nearest,
};

/// Keys with dots that people often set. PostgreSQL has many more parameters.
const NESTED: [&str; 12] = [
    "postgresql.use_pg_rewind",
    "postgresql.use_slots",
    "postgresql.remove_data_directory_on_rewind_failure",
    "postgresql.remove_data_directory_on_diverged_timelines",
    "postgresql.parameters.synchronous_commit",
    "postgresql.parameters.wal_sender_timeout",
    "postgresql.parameters.wal_receiver_timeout",
    "postgresql.parameters.wal_keep_size",
    "postgresql.parameters.wal_log_hints",
    "postgresql.parameters.max_connections",
    "postgresql.parameters.hot_standby_feedback",
    "postgresql.recovery_conf.restore_command",
];

pub(in crate::cli) fn warn_of_settings(options: &Options) {
    for warning in warnings(options) {
        say(&format!("warning: {warning}"));
    }
}

pub(in crate::cli) fn warnings(options: &Options) -> Vec<String> {
    if options.system.is_some() {
        return Vec::new();
    }
    let of_keys =
        options.settings.dynamic.iter().filter_map(|it| misspelt(lab_setting::key(&it.to_string())));
    of_keys.chain(adjusted(options.timings, &options.patroni)).collect()
}

fn misspelt(key: &str) -> Option<String> {
    fn last(key: &str) -> &str {
        key.rsplit('.').next().unwrap_or(key)
    }
    if key == "etcd" {
        return Some(format!("netsplit knows no setting `etcd`; did you mean `{}`?", lab_setting::ETCD));
    }
    let known = || {
        lab_setting::FIRST_WORDS.iter().copied().chain(["ttl", "loop_wait", "retry_timeout"]).chain(NESTED)
    };
    let first = key.split('.').next()?;
    let is_first_known = known().any(|it| it == first);
    if known().any(|it| it == key) || is_first_known && first != "postgresql" {
        return None;
    }
    // Two parameters of PostgreSQL can have similar names.
    let is_slip = |word: &&str| !is_first_known || strsim::damerau_levenshtein(word, last(key)) <= 2;
    let word = nearest(last(key), known().map(last)).filter(is_slip);
    match known().find(|it| Some(last(it)) == word) {
        Some(meant) => Some(format!("netsplit knows no setting `{key}`; did you mean `{meant}`?")),
        None => (!is_first_known).then(|| {
            format!("netsplit knows no setting `{key}`; a parameter of PostgreSQL is written as `postgresql.parameters.{}`", last(key))
        }),
    }
}

fn adjusted(written: Timings, version: &str) -> Option<String> {
    let used @ Timings { ttl, loop_wait, retry_timeout } = written.as_used_by(Some(version));
    (used != written).then(|| {
        format!(
            "Patroni will use ttl={ttl}, loop_wait={loop_wait} and retry_timeout={retry_timeout}: they must be at least 20, 1 and 3, \
             and loop_wait + 2 × retry_timeout must not exceed ttl"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_has_the_nearest_right_value() {
        for (key, meant) in [
            ("syncronous_mode", "`synchronous_mode`?"),
            ("synchronous_commit", "`postgresql.parameters.synchronous_commit`?"),
            ("postgresql.paramters.wal_sender_timout", "`postgresql.parameters.wal_sender_timeout`?"),
            ("work_mem", "`postgresql.parameters.work_mem`"),
        ] {
            assert!(misspelt(key).is_some_and(|it| it.ends_with(meant)), "{:?}", misspelt(key));
        }
        for key in ["ttl", "client.route", "slots.a.type", "postgresql.parameters.log_connections"] {
            assert_eq!(misspelt(key), None);
        }
        let short = Timings { ttl: 20, ..Timings::DEFAULT };
        assert!(adjusted(short, "4.1.5").unwrap().contains("loop_wait=1 and retry_timeout=9"));
        assert_eq!(adjusted(short, "3.0.2"), None);
    }
}
