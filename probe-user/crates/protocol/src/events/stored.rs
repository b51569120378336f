//! The form that an observation has in `events.jsonl`, where that differs from the one in memory.
//!
//! A record has two kinds of event for a write: `write` for the client `app`, and `client-write` for all others. No other module knows that.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ClientWrite, Payload, WriteOutcome, kind::as_recorded};
use netsplit_spec::clients::{APP, Session};

/// One write of netsplit's client, from its beginning to its end.
#[derive(JsonSchema, Serialize, Deserialize)]
#[schemars(rename = "ClientWrite")]
pub(super) struct UnnamedWrite {
    /// The number of the row, counted from 1. The client never uses a number twice.
    id: u64,
    /// How the write ended.
    outcome: WriteOutcome,
    /// The time from the beginning of the write to its end, in milliseconds.
    took_ms: u64,
    /// Whether the write reached PostgreSQL by its Unix socket, through a pooler on its node. A cut of PostgreSQL's port does not stop such
    /// writes. Missing if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pooled: bool,
    /// The error message. Missing if the write was acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl UnnamedWrite {
    pub(super) fn store(write: ClientWrite) -> Self {
        let ClientWrite { id, outcome, took_ms, pooled, error, .. } = write;
        Self { id, outcome, took_ms, pooled, error }
    }

    pub(super) fn load(self) -> ClientWrite {
        NamedWrite { client: APP.to_owned(), session: Session::Kept, write: self }.load()
    }
}

/// One write of another client than `app`.
#[derive(JsonSchema, Serialize, Deserialize)]
pub(super) struct NamedWrite {
    /// The client's name.
    client: String,
    /// The session of the client that wrote.
    session: Session,
    /// The write itself.
    write: UnnamedWrite,
}

impl NamedWrite {
    pub(super) fn store(write: ClientWrite) -> Self {
        Self { client: write.client.clone(), session: write.session, write: UnnamedWrite::store(write) }
    }

    pub(super) fn load(self) -> ClientWrite {
        let UnnamedWrite { id, outcome, took_ms, pooled, error } = self.write;
        ClientWrite { client: self.client, session: self.session, id, outcome, took_ms, pooled, error }
    }
}

impl ClientWrite {
    /// Returns whether a record has this write as `client-write`, with the name of its client.
    pub(super) fn is_stored_with_its_name(&self) -> bool {
        self.client != APP
    }
}

/// The words follow the record: they name the client if its line does.
impl Payload for ClientWrite {
    fn in_words(&self) -> String {
        let name = if self.is_stored_with_its_name() { format!("{}: ", self.client) } else { String::new() };
        let error = self.error.as_ref().map_or_else(String::new, |error| format!(": {error}"));
        format!("{name}row {} {} after {} ms{error}", self.id, as_recorded(&self.outcome), self.took_ms)
    }
}

/// Defines the serde form of [`Observation`](super::Observation) from the kinds that a record has as they are.
macro_rules! stored_kinds {
    ($($(#[$doc:meta])+ $kind:ident($payload:ty),)+) => {
        /// What a source saw or did: `kind`, `before` and `after` in a line of `events.jsonl`.
        #[derive(JsonSchema, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        enum StoredObservation {
            $($(#[$doc])+ $kind(Box<Change<$payload>>),)+
            /// A write of the client `app` ended. `node` is the node that acknowledged it.
            Write(Change<stored::UnnamedWrite>),
            /// A write of another client ended. `node` is the node that acknowledged it. With commands, the client beside a follower records its
            /// refused writes only after it has had one acknowledged.
            ClientWrite(Change<stored::NamedWrite>),
            #[schemars(skip)]
            Method(Box<Change<RunMethod>>),
            #[schemars(skip)]
            #[serde(untagged)]
            Unknown { kind: String, before: serde_json::Value, after: serde_json::Value },
        }

        impl From<Observation> for StoredObservation {
            fn from(observation: Observation) -> Self {
                match observation {
                    $(Observation::$kind(change) => Self::$kind(change),)+
                    Observation::Write(change) if change.after.is_stored_with_its_name() => {
                        Self::ClientWrite(change.map(stored::NamedWrite::store))
                    }
                    Observation::Write(change) => Self::Write(change.map(stored::UnnamedWrite::store)),
                    Observation::Method(change) => Self::Method(change),
                    Observation::Unknown { kind, before, after } => Self::Unknown { kind, before, after },
                }
            }
        }

        impl From<StoredObservation> for Observation {
            fn from(stored: StoredObservation) -> Self {
                match stored {
                    $(StoredObservation::$kind(change) => Self::$kind(change),)+
                    StoredObservation::Write(change) => Self::Write(Box::new(change.map(stored::UnnamedWrite::load))),
                    StoredObservation::ClientWrite(change) => Self::Write(Box::new(change.map(stored::NamedWrite::load))),
                    StoredObservation::Method(change) => Self::Method(change),
                    StoredObservation::Unknown { kind, before, after } => Self::Unknown { kind, before, after },
                }
            }
        }
    };
}
pub(super) use stored_kinds;

impl super::Observation {
    /// Returns its kind, as it is written in `events.jsonl`.
    pub fn stored_kind(&self) -> String {
        match self {
            Self::Write(change) if change.after.is_stored_with_its_name() => "client-write".to_owned(),
            Self::Unknown { kind, .. } => kind.clone(),
            known => known.kind().to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::{Event, Source};

    #[test]
    fn a_write_has_the_documented_form_of_its_client() {
        let of_app = r#""kind":"write","before":null,"after":{"id":3,"outcome":"failed","took_ms":7}"#;
        let of_another = r#""kind":"client-write","before":null,"after":{"client":"jobs","session":"new","write":{"id":3,"outcome":"failed","took_ms":7}}"#;
        for (client, session, stored) in [(APP, Session::Kept, of_app), ("jobs", Session::New, of_another)] {
            let write = ClientWrite::new(client, session, 3, WriteOutcome::Failed, 7);
            let event = Event::now(None, Source::Client, None, write);
            assert!(stored.contains(&format!("\"{}\"", event.observation.stored_kind())));
            for event in [event.clone(), event.in_group("b".parse().unwrap())] {
                let line = serde_json::to_string(&event).unwrap();
                assert!(stored.splitn(3, ',').all(|field| line.contains(field)), "{line}");
                assert_eq!(serde_json::from_str::<Event>(&line).unwrap(), event);
            }
        }
    }
}
