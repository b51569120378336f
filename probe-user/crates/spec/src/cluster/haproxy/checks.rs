//! How `HAProxy` checks its servers. A lab has the same values as settings, such as `haproxy.inter=3s`.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::cluster::{Timings, lab_setting};

/// The health checks of a server, by `HAProxy`'s own keywords. Times are in milliseconds, and 0 means that the keyword is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HaproxyChecks {
    pub inter: u32,
    pub fastinter: u32,
    pub downinter: u32,
    pub fall: u32,
    pub rise: u32,
    pub timeout_connect: u32,
    pub timeout_check: u32,
    pub shutdown_sessions: bool,
}

/// `HAProxy`'s own defaults.
impl Default for HaproxyChecks {
    fn default() -> Self {
        Self {
            inter: 2000,
            fastinter: 0,
            downinter: 0,
            fall: 3,
            rise: 2,
            timeout_connect: 0,
            timeout_check: 0,
            shutdown_sessions: false,
        }
    }
}

impl HaproxyChecks {
    /// Returns the checks of a lab. What its settings do not name is as in `--lab fast` or `--lab default`, by `loop_wait`.
    /// [`Self::keep`] prevents that a new `loop_wait` changes them.
    pub fn of_lab(timings: Timings, settings: &[String]) -> Self {
        let is_fast = timings.loop_wait < Timings::DEFAULT.loop_wait;
        let (inter, timeout_connect, timeout_check) =
            if is_fast { (500, 1000, 1000) } else { (3000, 4000, 5000) };
        let mut checks =
            Self { inter, timeout_connect, timeout_check, shutdown_sessions: true, ..Self::default() };
        for (key, value) in settings.iter().filter_map(|it| it.strip_prefix("haproxy.")?.split_once('=')) {
            checks.set(key, value);
        }
        checks
    }

    /// Returns the settings that a lab needs in addition to keep its checks when its timings change.
    pub fn keep(settings: &[String], from: Timings, to: Timings) -> Vec<String> {
        Self::of_lab(from, settings).changes_from(&Self::of_lab(to, settings))
    }

    /// Returns all values as settings of a lab.
    pub fn settings(&self) -> Vec<String> {
        let all = [
            ("inter", time(self.inter)),
            ("fastinter", time(self.fastinter)),
            ("downinter", time(self.downinter)),
            ("fall", self.fall.to_string()),
            ("rise", self.rise.to_string()),
            ("timeout_connect", time(self.timeout_connect)),
            ("timeout_check", time(self.timeout_check)),
            ("shutdown_sessions", self.shutdown_sessions.to_string()),
        ];
        all.iter().map(|(key, value)| format!("haproxy.{key}={value}")).collect()
    }

    /// Returns the settings in which these checks differ from others.
    pub fn changes_from(&self, other: &Self) -> Vec<String> {
        let same = other.settings();
        self.settings().into_iter().filter(|it| !same.contains(it)).collect()
    }

    /// Returns the lines for `haproxy.cfg`. The last one is `default-server`.
    pub fn lines(&self) -> Vec<String> {
        let words = |(keyword, ms): (&str, u32)| (ms > 0).then(|| format!("{keyword} {}", time(ms)));
        let intervals = [("inter", self.inter), ("fastinter", self.fastinter), ("downinter", self.downinter)];
        let intervals = intervals.into_iter().filter_map(words).collect::<Vec<_>>().join(" ");
        let on_down = if self.shutdown_sessions { " on-marked-down shutdown-sessions" } else { "" };
        let server = format!("default-server {intervals} fall {} rise {}{on_down}", self.fall, self.rise);
        let timeouts = [("timeout connect", self.timeout_connect), ("timeout check", self.timeout_check)];
        timeouts.into_iter().filter_map(words).chain([server]).collect()
    }

    /// Checks a setting of a lab, whose key is without `haproxy.`. The error is the fix.
    pub(crate) fn check(key: &str, value: &str) -> Result<(), String> {
        let all = Self::default().settings();
        let keys: Vec<_> = all.iter().map(|it| lab_setting::key(it)).collect();
        let is_valid = Self::default().set(key, value).is_some();
        // To HAProxy, a bare 3 is 3 ms, which is rarely meant.
        let has_unit = value == "0" || value.ends_with(char::is_alphabetic);
        let (is_valid, fix) = match key {
            _ if !keys.contains(&&*format!("haproxy.{key}")) => {
                return Err(format!("use one of {}", keys.join(", ")));
            }
            "shutdown_sessions" => (is_valid, "write `true` or `false`"),
            "fall" | "rise" => (is_valid, "write a number of checks, from 1"),
            _ => (is_valid && has_unit, "write a whole number with a unit, such as `500ms` or `3s`"),
        };
        if is_valid { Ok(()) } else { Err(fix.to_owned()) }
    }

    /// Returns `None`, and changes nothing, for another keyword or an invalid value.
    pub(super) fn set(&mut self, key: &str, value: &str) -> Option<()> {
        let count = || value.parse::<u16>().ok().filter(|count| *count > 0).map(u32::from);
        match key {
            "inter" => self.inter = milliseconds(value).filter(|ms| *ms > 0)?,
            "fastinter" => self.fastinter = milliseconds(value)?,
            "downinter" => self.downinter = milliseconds(value)?,
            "fall" => self.fall = count()?,
            "rise" => self.rise = count()?,
            "timeout_connect" => self.timeout_connect = milliseconds(value)?,
            "timeout_check" => self.timeout_check = milliseconds(value)?,
            "shutdown_sessions" => self.shutdown_sessions = value.parse().ok()?,
            "on-marked-down" => self.shutdown_sessions = value == "shutdown-sessions",
            _ => return None,
        }
        Some(())
    }
}

impl fmt::Display for HaproxyChecks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.lines();
        let parts: Vec<_> = lines.iter().rev().map(|it| it.trim_start_matches("default-server ")).collect();
        f.write_str(&parts.join(", "))
    }
}

/// Reads a time as `HAProxy` does.
fn milliseconds(text: &str) -> Option<u32> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let number: u32 = number.parse().ok()?;
    number.checked_mul(match unit {
        "us" => return Some(number.div_ceil(1000)),
        "" | "ms" => 1,
        "s" => 1000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return None,
    })
}

fn time(ms: u32) -> String {
    if ms.is_multiple_of(1000) { format!("{}s", ms / 1000) } else { format!("{ms}ms") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Node, Target, haproxy::tests::haproxy_config};

    #[test]
    fn checks_come_from_defaults_the_section_and_the_tracked_server() {
        let config = haproxy_config(
            "defaults\n timeout connect 4s\n default-server inter 3000 rise 5\n\
             backend checked\n option httpchk /primary\n default-server fastinter 1s\n\
             server a 10.0.0.1:5432 check port 8008 rise 4\n timeout check 1m\n\
             listen pooled\n bind *:5000\n server a 10.0.0.1:6432 track checked/a on-marked-down shutdown-sessions",
        );
        let nodes = [Node::new("a", Target::Local, [10, 0, 0, 1].into())];
        let route = &config.routes(&nodes, &[])[0];
        let (section, checks) = route.checks();
        assert_eq!((section, route.is_pooled()), ("checked", true));
        assert_eq!(
            checks.to_string(),
            "inter 3s fastinter 1s fall 3 rise 4 on-marked-down shutdown-sessions, timeout check 60s, timeout connect 4s"
        );
        assert!(checks.settings().iter().all(|it| lab_setting::check(it).is_ok()));
        assert_eq!(HaproxyChecks::of_lab(Timings::FAST, &checks.settings()), checks);
    }
}
