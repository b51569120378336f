//! Reads a unit's messages in systemd's journal with `journalctl`. The journal's files have no stable format for others.

use std::{io, process::Command};

use jiff::Timestamp;
use serde::Deserialize;

use super::{
    programs::Printer,
    rate_limit::RateLimit,
    source::{Batch, MOST},
};

/// The id of journald's message "Suppressed 12 messages from patroni.service" (`sd-messages.h`).
const SUPPRESSED_ID: &str = "a596d6fe7bfa4994828e72309e95d61e";

const SUPPRESSED: &str = "journald has dropped messages: see `LogRateLimitBurst` of the unit";
const AT_THE_LIMIT: &str = "it has reached journald's rate limit, so its last messages can be missing";
const NOT_UNDERSTOOD: &str = "journalctl has printed an entry that netsplit does not understand";

/// Returns whether the journal has messages of a unit that this process can read.
pub(crate) fn journal_has(unit: &str) -> io::Result<bool> {
    let asked = Command::new("journalctl").args(["--quiet", "--lines=1", "--unit", unit]).output()?;
    Ok(!asked.stdout.is_empty())
}

/// The messages of a unit, from now on.
pub(super) struct Journal {
    pub(super) unit: String,
    printer: Option<Printer>,
    follows: bool,
    /// The option with which a new `journalctl` goes on behind what was read.
    resume: String,
    /// Earlier messages only count against the limit.
    began: Timestamp,
    limit: RateLimit,
}

#[derive(Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
struct Entry {
    #[serde(rename = "__CURSOR")]
    cursor: String,
    /// Microseconds since the epoch.
    #[serde(default, rename = "__REALTIME_TIMESTAMP")]
    written: String,
    message: Option<Message>,
    message_id: Option<String>,
}

/// `journalctl` prints a message with control characters, or in another encoding, as an array.
#[derive(Deserialize)]
#[serde(untagged)]
enum Message {
    Text(String),
    Bytes(Vec<u8>),
}

impl Journal {
    pub(super) fn of(unit: String) -> Self {
        let began = Timestamp::now();
        let limit = RateLimit::of(&unit);
        let resume = format!("--since=@{}", began.checked_sub(limit.interval).unwrap_or(began).as_second());
        Self { unit, printer: None, follows: true, resume, began, limit }
    }

    pub(super) fn stop_following(&mut self) {
        self.follows = false;
        self.printer = None;
    }

    pub(super) fn read(&mut self) -> io::Result<Batch> {
        let mut printer = self.printer.take().map_or_else(|| self.start(), Ok)?;
        if let Some(printed) = printer.read() {
            self.printer = Some(printer);
            return Ok(Batch {
                is_behind: printed.len() >= MOST || !self.follows,
                ..self.messages(&printed)
            });
        }
        if self.follows || !printer.has_succeeded() {
            return Err(io::Error::other("journalctl ended; is the host's journal readable?"));
        }
        Ok(Batch { loss: self.limit.is_reached().then_some(AT_THE_LIMIT), ..Batch::default() })
    }

    fn start(&self) -> io::Result<Printer> {
        let mut command = Command::new("journalctl");
        command.args(["--quiet", "--all", "--no-tail", "--output=json", &self.resume, "--unit", &self.unit]);
        if self.follows {
            command.arg("--follow");
        }
        Printer::start(command, false)
    }

    fn messages(&mut self, printed: &[u8]) -> Batch {
        let mut batch = Batch::default();
        for line in String::from_utf8_lossy(printed).lines() {
            let Ok(entry) = serde_json::from_str::<Entry>(line) else {
                batch.loss = Some(NOT_UNDERSTOOD);
                continue;
            };
            self.resume = format!("--after-cursor={}", entry.cursor);
            let written = entry.written.parse().ok().and_then(|at| Timestamp::from_microsecond(at).ok());
            let written = written.unwrap_or(self.began);
            self.limit.count(written);
            if written < self.began {
                continue;
            }
            if entry.message_id.as_deref() == Some(SUPPRESSED_ID) {
                batch.loss = Some(SUPPRESSED);
            }
            match entry.message {
                Some(Message::Text(text)) => batch.bytes.extend(text.as_bytes()),
                Some(Message::Bytes(bytes)) => batch.bytes.extend(bytes),
                None => continue,
            }
            batch.bytes.push(b'\n');
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reader_knows_its_place_and_what_journald_has_dropped() {
        let mut journal = Journal::of("patroni".to_owned());
        let read = journal.messages(
            br#"{"__CURSOR":"i=0","__REALTIME_TIMESTAMP":"1","MESSAGE":"old"}
            {"__CURSOR":"i=1","MESSAGE":"one"}
            {"__CURSOR":"i=2","MESSAGE":[255]}"#,
        );
        assert_eq!((&read.bytes[..], read.loss), (&b"one\n\xff\n"[..], None));
        assert_eq!(journal.resume, "--after-cursor=i=2");
        let dropped = format!(r#"{{"__CURSOR":"i=3","MESSAGE_ID":"{SUPPRESSED_ID}"}}"#);
        assert_eq!(journal.messages(dropped.as_bytes()).loss, Some(SUPPRESSED));
        assert_eq!(journal.messages(b"{").loss, Some(NOT_UNDERSTOOD));
    }
}
