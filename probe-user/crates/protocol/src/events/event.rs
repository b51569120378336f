//! One observation, as it is written in `events.jsonl`.
//!
//! An event says that something changed: `before` is what the source saw last, `after` what it sees now.

use std::{
    fmt,
    sync::{Arc, mpsc::Sender},
};

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Change, ClientWrite, EventKind, Observation, OfKind, Source};
use netsplit_base::clock::BootInstant;

/// One line of `events.jsonl`.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Event {
    /// The date and time on the wall clock, with nanoseconds (RFC 3339). Use it to read the record.
    #[schemars(with = "String", extend("format" = "date-time"))]
    pub wall: Timestamp,
    /// The time on the boot clock, in nanoseconds. Use it to order events and to calculate durations.
    pub boot_ns: BootInstant,
    /// The node that the event is about. `null` if it is not about one node.
    pub node: Option<String>,
    /// The source that reported the event.
    pub source: Source,
    /// What changed.
    #[serde(flatten)]
    pub observation: Observation,
    /// Its line in `events.jsonl`, from 1: where reports link to. `None` before it is written, and if the migration has supplied the event.
    #[serde(skip)]
    pub line: Option<usize>,
}

impl Event {
    /// Makes an event with the current time.
    pub fn now<T: OfKind>(node: Option<&str>, source: Source, before: Option<T>, after: T) -> Self {
        // In a record, `null` means both "nothing seen yet" and "not there".
        let before =
            before.filter(|before| serde_json::to_value(before).is_ok_and(|before| !before.is_null()));
        Self {
            wall: Timestamp::now(),
            boot_ns: BootInstant::now(),
            node: node.map(str::to_owned),
            source,
            observation: T::observation(Change { before, after }),
            line: None,
        }
    }

    /// Returns the event with the earlier moment at which it happened.
    #[must_use]
    pub fn seen_at(self, at: BootInstant) -> Self {
        Self { wall: Timestamp::now() - BootInstant::now().since(at), boot_ns: at, ..self }
    }

    pub fn kind(&self) -> EventKind {
        self.observation.kind()
    }

    /// Returns what the source sees now, if the event has a payload of this type.
    pub fn after<T: OfKind>(&self) -> Option<&T> {
        T::change(&self.observation).map(|change| &change.after)
    }

    /// Returns the write that ended with it, if that is a write of this client.
    pub fn write_by(&self, client: &str) -> Option<&ClientWrite> {
        self.after::<ClientWrite>().filter(|write| write.client == client)
    }

    /// Returns its words, if it reports a problem that netsplit met while it watched the cluster.
    pub fn trouble(&self) -> Option<String> {
        match &self.observation {
            Observation::Trouble(trouble) => Some(trouble.after.0.clone()),
            Observation::RowsUnread(_) | Observation::LeaderUnseen(_) | Observation::LogUnread(_) => {
                let [_, words] = self.observation.in_words();
                Some(words)
            }
            _ => None,
        }
    }
}

/// A handle that any thread can send events through.
#[derive(Clone)]
pub struct EventSink(Arc<dyn Fn(Event) + Send + Sync>);

impl EventSink {
    /// Sends events to a channel. If its receiver has ended, events are dropped.
    pub fn new(sender: Sender<Event>) -> Self {
        Self::to(move |event| drop(sender.send(event)))
    }

    /// Sends events to a function, which must not block.
    pub fn to(receiver: impl Fn(Event) + Send + Sync + 'static) -> Self {
        Self(Arc::new(receiver))
    }

    /// Drops all events.
    pub fn discard() -> Self {
        Self::to(drop)
    }

    pub fn send(&self, event: Event) {
        (self.0)(event);
    }
}

impl fmt::Debug for EventSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("EventSink")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_events_are_kept_unchanged() {
        for (kind, before, after, words) in [
            ("weather", "null", r#"{"rain":true,"wind_s":7}"#, ["–", r#"{"rain":true,"wind_s":7}"#]),
            ("port", r#""accepts""#, r#""asks-for-a-ticket""#, ["accepts", "asks-for-a-ticket"]),
            ("rest", "null", r#"{"answers":{"status":"fine"}}"#, ["–", r#"{"answers":{"status":"fine"}}"#]),
        ] {
            let line = format!(
                r#"{{"wall":"2026-12-17T19:00:00Z","boot_ns":7,"node":"pg1","source":"patroni","kind":"{kind}","before":{before},"after":{after}}}"#
            );
            let event: Event = serde_json::from_str(&line).expect("an event");
            assert_eq!((event.kind(), event.observation.stored_kind().as_str()), (EventKind::Unknown, kind));
            assert_eq!(event.observation.in_words(), words);
            assert_eq!(serde_json::to_string(&event).expect("plain data"), line);
            let event: Event = serde_json::from_str(&line.replace("patroni", "barometer")).expect("an event");
            assert_eq!(event.source, Source::Unknown);
        }
    }
}
