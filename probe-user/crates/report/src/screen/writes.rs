//! The state of the client's writes.

use std::{collections::VecDeque, time::Duration};

use netsplit_base::clock::BootInstant;
use netsplit_history::WRITE_PAUSE;
use netsplit_protocol::events::{Event, WriteOutcome};
use netsplit_spec::clients::APP;

/// The period for which the rate is calculated.
const WINDOW: Duration = Duration::from_secs(5);

/// The totals of the writes; only one window of times is kept.
#[derive(Clone, Debug, Default)]
pub(super) struct Writes {
    pub(super) acknowledged: u64,
    pub(super) failed: u64,
    pub(super) unknown: u64,
    /// The last acknowledgement.
    pub(super) last: Option<BootInstant>,
    /// How long that write took.
    pub(super) took: Duration,
    pub(super) error: Option<String>,
    recent: VecDeque<BootInstant>,
}

impl Writes {
    pub(super) fn take(&mut self, event: &Event) {
        let Some(write) = event.write_by(APP) else { return };
        match write.outcome {
            WriteOutcome::Acknowledged => {
                self.acknowledged += 1;
                self.last = Some(event.boot_ns);
                self.took = Duration::from_millis(write.took_ms);
                self.recent.push_back(event.boot_ns);
            }
            WriteOutcome::Failed => self.failed += 1,
            WriteOutcome::Unknown => self.unknown += 1,
        }
        self.error.clone_from(&write.error);
        while self.recent.front().is_some_and(|first| event.boot_ns.since(*first) > WINDOW) {
            self.recent.pop_front();
        }
    }

    /// Returns how long no write was acknowledged, if that is longer than a normal pause.
    pub(super) fn stopped(&self, now: BootInstant) -> Option<Duration> {
        let pause = now.since(self.last?);
        (pause >= WRITE_PAUSE).then_some(pause)
    }

    /// Returns the acknowledged writes in a second.
    #[expect(clippy::cast_precision_loss, reason = "some dozens")]
    pub(super) fn rate(&self, now: BootInstant) -> f64 {
        let recent = self.recent.iter().filter(|at| now.since(**at) <= WINDOW).count();
        recent as f64 / WINDOW.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_stories::{Story, boot};

    #[test]
    fn rate_and_pause() {
        let mut writes = Writes::default();
        let story = Story::default().writing(0.0, 1000.0);
        for event in &story.events {
            writes.take(event);
        }
        assert!(writes.recent.len() < 20, "{}", writes.recent.len());
        assert!((writes.rate(boot(1000.0)) - 2.0).abs() < 0.3, "{}", writes.rate(boot(1000.0)));
        assert_eq!(writes.stopped(boot(1000.0)), None);
        for event in &story.write(1002.0, 2.0, "unknown").events[2000..] {
            writes.take(event);
        }
        assert_eq!((writes.acknowledged, writes.failed, writes.unknown), (2000, 0, 1));
        assert_eq!(writes.stopped(boot(1004.5)), Some(Duration::from_secs(5)));
        assert!(writes.rate(boot(1010.0)) < 0.1);
    }
}
