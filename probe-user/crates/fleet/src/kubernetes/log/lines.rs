//! Turns the lines of `kubectl logs --timestamps` into entries, each once and with its time. Pure.

use jiff::Timestamp;

use netsplit_base::clock::BootInstant;
use netsplit_postgres::LogEntries;
use netsplit_protocol::events::LogEntry;

/// What was read of one pod's log.
#[derive(Debug, Default)]
pub(super) struct Lines {
    entries: LogEntries,
    /// The time of the newest line, by the clock of the pod's machine.
    newest: Option<Timestamp>,
    /// The lines up to this time were read before the present request.
    read: Option<Timestamp>,
    /// What makes a time of the controller of a line's time, in nanoseconds. It is taken from the line that arrived soonest.
    offset: Option<i128>,
    /// When the last line was written, by the controller's clock.
    last: BootInstant,
    /// Whether a line of the present container was read.
    has_line: bool,
    overlap: Overlap,
}

/// Whether a request has repeated a line that was read before. The kubelet prints only the newest file of a rotated log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Overlap {
    /// It has, or there is no such line.
    #[default]
    Given,
    /// The request has had no line yet.
    Awaited,
    /// The request began with a new line.
    Missing,
}

impl Lines {
    /// Leaves out everything up to the end of this text.
    pub(super) fn begin_behind(&mut self, text: &str, now: BootInstant) {
        for (written, _) in text.lines().filter_map(split) {
            self.note(written, now);
        }
    }

    /// Returns kubectl's option for the lines that were not read yet. It also gives older lines of the same second, which are left out.
    pub(super) fn resume(&mut self) -> String {
        self.read = self.newest;
        self.overlap = if self.has_line { Overlap::Awaited } else { Overlap::Given };
        self.read.map_or_else(|| "--tail=-1".to_owned(), |read| format!("--since-time={read:.0}"))
    }

    pub(super) fn begin_container(&mut self) {
        self.has_line = false;
    }

    pub(super) fn overlap(&self) -> Overlap {
        self.overlap
    }

    /// Takes a line that has arrived now, and returns the entries that it completes.
    pub(super) fn take(&mut self, line: &str, now: BootInstant) -> Vec<(BootInstant, LogEntry)> {
        let Some((written, text)) = split(line) else { return Vec::new() };
        if Some(written) <= self.read {
            self.overlap = Overlap::Given;
            return Vec::new();
        }
        if self.overlap == Overlap::Awaited {
            self.overlap = Overlap::Missing;
        }
        let ended = self.last;
        self.note(written, now);
        self.entries.take(text.as_bytes()).into_iter().map(|entry| (ended, entry)).collect()
    }

    /// Returns the open entry, which is complete if no more lines come.
    pub(super) fn rest(&mut self) -> Vec<(BootInstant, LogEntry)> {
        self.entries.rest().into_iter().map(|entry| (self.last, entry)).collect()
    }

    fn note(&mut self, written: Timestamp, now: BootInstant) {
        self.has_line = true;
        let offset = i128::from(now.ns) - written.as_nanosecond();
        let offset = self.offset.map_or(offset, |least| least.min(offset));
        let at = BootInstant { ns: u64::try_from(written.as_nanosecond() + offset).unwrap_or_default() };
        (self.offset, self.last, self.newest) =
            (Some(offset), self.last.max(at), self.newest.max(Some(written)));
    }
}

/// Splits a line into its time and its text. The kubelet's own messages have no time.
pub(super) fn split(line: &str) -> Option<(Timestamp, &str)> {
    let (written, text) = line.split_once(' ')?;
    Some((written.parse().ok()?, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_arrives_late_has_the_time_at_which_it_was_written() {
        let at = |second: u64| BootInstant { ns: second * 1_000_000_000 };
        let line = |second| {
            format!("2026-01-26T14:00:{second}.5Z 2026-01-26 14:00:{second},500 INFO: at {second}\n")
        };
        let mut lines = Lines::default();
        assert_eq!(lines.resume(), "--tail=-1");
        lines.begin_behind(&line(10), at(105));
        assert_eq!(lines.resume(), "--since-time=2026-01-26T14:00:10Z");
        let mut entries = Vec::new();
        for (second, arrives) in [(10, 106), (20, 110), (30, 160), (40, 160)] {
            entries.extend(lines.take(&line(second), at(arrives)));
        }
        entries.extend(lines.take("unable to retrieve container logs\n", at(161)));
        entries.extend(lines.rest());
        let entries: Vec<_> = entries.iter().map(|(at, entry)| (*at, entry.text.as_str())).collect();
        assert_eq!(entries, [(at(110), "at 20"), (at(120), "at 30"), (at(130), "at 40")]);
    }
}
