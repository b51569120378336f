//! journald's rate limit for a unit (`journald.conf(5)`).
//!
//! journald reports dropped messages only with the unit's first message after the interval. That can come after the run, so netsplit
//! counts the messages itself.

use std::{collections::VecDeque, process::Command, time::Duration};

use jiff::{SignedDuration, Timestamp};

/// Selects journald's messages about the space that it uses (`sd-messages.h`).
const USAGE: &str = "MESSAGE_ID=ec387f577b844b8fa948f33cad9a75e6";

/// The limit, and the messages that count against it.
#[derive(Debug)]
pub(super) struct RateLimit {
    burst: usize,
    pub(super) interval: Duration,
    /// The times of the last `burst` messages.
    recent: VecDeque<Timestamp>,
}

impl RateLimit {
    pub(super) fn of(unit: &str) -> Self {
        let printed = |program: &str, arguments: &[&str]| {
            let stdout = Command::new(program).args(arguments).output().map(|output| output.stdout);
            String::from_utf8_lossy(&stdout.unwrap_or_default()).into_owned()
        };
        let of_journald = printed("systemd-analyze", &["cat-config", "systemd/journald.conf"]);
        let properties = "--property=LogRateLimitBurst,LogRateLimitIntervalUSec";
        let mut limit = Self::read(&(of_journald + &printed("systemctl", &["show", properties, "--", unit])));
        let usage = printed("journalctl", &["--boot", "--lines=1", "--output=export", USAGE]);
        let available = usage.lines().find_map(|line| line.strip_prefix("AVAILABLE=")?.parse().ok());
        limit.burst = raised(limit.burst, available.unwrap_or_default());
        limit
    }

    /// Reads journald's settings, followed by those of the unit. The last value counts.
    fn read(settings: &str) -> Self {
        let mut limit = Self { burst: 10_000, interval: Duration::from_secs(30), recent: VecDeque::new() };
        for (key, value) in settings.lines().filter_map(|line| line.split_once('=')) {
            match (key.trim(), value.trim()) {
                // `systemctl show` prints this for a unit without a limit of its own.
                ("LogRateLimitBurst" | "LogRateLimitIntervalUSec", "0") => {}
                ("RateLimitBurst" | "LogRateLimitBurst", burst) => {
                    limit.burst = burst.parse().unwrap_or(limit.burst);
                }
                ("RateLimitInterval" | "RateLimitIntervalSec" | "LogRateLimitIntervalUSec", interval) => {
                    limit.interval = span(interval).unwrap_or(limit.interval);
                }
                _ => {}
            }
        }
        limit
    }

    pub(super) fn count(&mut self, written: Timestamp) {
        self.recent.push_back(written);
        if self.recent.len() > self.burst {
            self.recent.pop_front();
        }
    }

    /// Returns whether journald can have dropped messages after the last one.
    pub(super) fn is_reached(&self) -> bool {
        let Some((first, last)) = self.recent.front().zip(self.recent.back()) else { return false };
        self.recent.len() == self.burst && last.duration_since(*first).unsigned_abs() < self.interval
    }
}

/// Returns the burst that journald allows with this many bytes left for the journal.
fn raised(burst: usize, available: u64) -> usize {
    let magnitude = available.checked_ilog2().unwrap_or_default().max(20) as usize;
    burst.saturating_mul(magnitude - 16) / 4
}

fn span(text: &str) -> Option<Duration> {
    match text.parse() {
        Ok(seconds) => Some(Duration::from_secs(seconds)),
        Err(_) => Some(text.parse::<SignedDuration>().ok()?.unsigned_abs()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_space_multiplies_the_burst() {
        let bursts =
            [0, 1 << 20, 16 << 20, 256 << 20, 4 << 30, 1 << 40].map(|available| raised(100, available));
        assert_eq!(bursts, [100, 100, 200, 300, 400, 600]);
    }

    #[test]
    fn the_limit_in_force_decides_whether_the_last_messages_can_be_missing() {
        for (settings, seconds, is_reached) in [
            ("#RateLimitBurst=3", &[1, 2, 3][..], false),
            ("RateLimitBurst=3\nLogRateLimitBurst=0", &[1, 2, 3], true),
            ("RateLimitBurst=3", &[1, 2], false),
            ("RateLimitBurst=3", &[1, 2, 3, 40], false),
            ("RateLimitBurst=3\nRateLimitIntervalSec=0", &[1, 1, 1], false),
            ("RateLimitBurst=0", &[1, 2, 3], false),
            ("RateLimitBurst=9\nLogRateLimitBurst=2\nLogRateLimitIntervalUSec=1min 30s", &[1, 80], true),
        ] {
            let mut limit = RateLimit::read(settings);
            for second in seconds {
                limit.count(Timestamp::from_second(*second).unwrap());
            }
            assert_eq!(limit.is_reached(), is_reached, "{settings} {seconds:?}");
        }
    }
}
