//! A lab's settings, each written as `KEY=VALUE`. Most of them are Patroni's dynamic configuration. Keys below `haproxy` and `client`
//! are the lab's own.

/// Whether `HAProxy` ends its sessions to a server that it marks as down. The default is `true`.
pub const SHUTDOWN_SESSIONS: &str = "haproxy.shutdown_sessions";

/// How clients reach the primary: by `haproxy`, which is the default, or by a list of all `hosts`.
pub const ROUTE: &str = "client.route";

/// `connect_timeout` in the clients' connection string, in seconds. The default is 0, which means no limit.
pub const CONNECT_TIMEOUT: &str = "client.connect_timeout";

/// The first words of all keys but the timings: Patroni's dynamic configuration, and the lab's own.
pub const FIRST_WORDS: &[&str] = &[
    "check_timeline",
    "client",
    "failsafe_mode",
    "haproxy",
    "ignore_slots",
    "master_start_timeout",
    "master_stop_timeout",
    "max_timelines_history",
    "maximum_lag_on_failover",
    "maximum_lag_on_syncnode",
    "member_slots_ttl",
    "pause",
    "permanent_replication_slots",
    "permanent_slots",
    "postgresql",
    "primary_start_timeout",
    "primary_stop_timeout",
    "slots",
    "standby_cluster",
    "synchronous_mode",
    "synchronous_mode_strict",
    "synchronous_node_count",
];

/// Returns whether the lab itself reads this key or setting, and not Patroni.
pub fn is_own(key: &str) -> bool {
    key.starts_with("haproxy.") || key.starts_with("client.")
}

pub fn key(setting: &str) -> &str {
    setting.split_once('=').map_or(setting, |(key, _)| key)
}

/// Returns the value that these settings give to a key. The last one counts.
pub fn value<'s>(settings: impl IntoIterator<Item = &'s String>, key: &str) -> Option<&'s str> {
    settings.into_iter().filter_map(|setting| setting.strip_prefix(key)?.strip_prefix('=')).last()
}

/// Checks the form of a setting, and the value of one of the lab's own. The error names the fix.
pub fn check(setting: &str) -> Result<(), String> {
    let parts = setting.split_once('=');
    let parts = parts.filter(|(key, value)| !value.is_empty() && key.split('.').all(|part| !part.is_empty()));
    let fix = match parts {
        None => "write KEY=VALUE, such as `synchronous_mode=true`".to_owned(),
        Some((SHUTDOWN_SESSIONS, "true" | "false") | (ROUTE, "haproxy" | "hosts")) => return Ok(()),
        Some((SHUTDOWN_SESSIONS, _)) => "write `true` or `false`".to_owned(),
        Some((ROUTE, _)) => "write `haproxy` or `hosts`".to_owned(),
        Some((CONNECT_TIMEOUT, seconds)) if seconds.parse::<u16>().is_ok() => return Ok(()),
        Some((CONNECT_TIMEOUT, _)) => "write whole seconds, or 0 for no limit".to_owned(),
        Some((key, _)) if is_own(key) => {
            format!("use `{SHUTDOWN_SESSIONS}`, `{ROUTE}` or `{CONNECT_TIMEOUT}`")
        }
        Some(_) => return Ok(()),
    };
    Err(format!("`{setting}` is no setting: {fix}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_labs_own_settings_are_checked() {
        for good in
            ["haproxy.shutdown_sessions=false", "client.route=hosts", "client.connect_timeout=0", "x.y=z"]
        {
            assert_eq!(check(good), Ok(()));
        }
        for bad in
            ["haproxy.shutdown_sessions=off", "haproxy.x=1", "client.route=x", "client.connect_timeout=2s"]
        {
            assert!(check(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_last_value_of_a_key_counts() {
        let settings = ["a=1", "ab=2", "a=x=3"].map(str::to_owned);
        assert_eq!(["a", "ab", "b"].map(|key| value(&settings, key)), [Some("x=3"), Some("2"), None]);
    }
}
