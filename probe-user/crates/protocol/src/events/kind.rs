//! What every kind of event has: a payload, its words, and its lane in the picture of a run.

use std::fmt::Debug;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize, Serializer, ser::Error};
use serde_json::Value;

use super::State;
use netsplit_base::clock::BootInstant;

/// What a source saw before, and what it sees now.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[schemars(inline)]
#[serde(bound(serialize = "T: Serialize"))]
pub struct Change<T> {
    /// What the source saw before. `null` if it saw nothing before.
    #[serde(serialize_with = "with_sorted_keys")]
    pub before: Option<T>,
    /// What the source sees now, or what it did.
    #[serde(serialize_with = "with_sorted_keys")]
    pub after: T,
}

impl<T> Change<T> {
    pub(super) fn map<U>(self, convert: fn(T) -> U) -> Change<U> {
        Change { before: self.before.map(convert), after: convert(self.after) }
    }
}

/// Writes the keys of a payload in alphabetical order, as in every record so far.
fn with_sorted_keys<T: Serialize, S: Serializer>(payload: &T, serializer: S) -> Result<S::Ok, S::Error> {
    serde_json::to_value(payload).map_err(S::Error::custom)?.serialize(serializer)
}

/// What a source sees, with its words and its lane in the picture of a run.
pub trait Payload: Clone + Debug + PartialEq + Serialize {
    /// The label of the lane that shows it in the picture of a run. The lane belongs to the event's node, or to the cluster if
    /// the event has none.
    const LANE: Option<&'static str> = None;

    /// Returns what its lane shows from this event on; `None` if the lane does not change.
    fn shown(&self) -> Option<LaneState> {
        None
    }

    /// Returns a few words for the list of events; its JSON by default.
    fn in_words(&self) -> String {
        as_recorded(self)
    }
}

/// What a lane shows from an event on, until the next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LaneState {
    pub state: State,
    /// What it is, in a few words.
    pub words: String,
    /// Since when, if that was before the event.
    pub since: Option<BootInstant>,
}

impl LaneState {
    /// Makes a state that begins with the event.
    pub fn new(state: State, words: impl Into<String>) -> Self {
        Self { state, words: words.into(), since: None }
    }

    /// Shows nothing until the next event.
    pub fn nothing() -> Self {
        Self::new(State::Gone, "")
    }
}

/// A problem that netsplit met while it watched the cluster, in words.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Trouble(pub String);

impl Payload for Trouble {}

impl From<String> for Trouble {
    fn from(words: String) -> Self {
        Self(words)
    }
}

/// Stands for a payload that is `null`.
pub(super) const NOTHING: &str = "–";

/// Returns a value as it is written in a record, without the quotes of a text.
pub(super) fn as_recorded(value: &impl Serialize) -> String {
    match serde_json::to_value(value).unwrap_or_default() {
        Value::Null => NOTHING.to_owned(),
        Value::String(text) => text,
        other => other.to_string(),
    }
}

/// Defines the kinds of event, from a list with the name and the payload of each kind that a record has as it is.
macro_rules! kinds {
    ($($list:tt)+) => {
        stored::stored_kinds! { $($list)+ }
        kind::kinds_in_memory! {
            $($list)+
            /// A write of a client ended. `node` is the node that acknowledged it.
            Write(ClientWrite),
            /// How the run waited and measured. Only the migration makes this event.
            Method(RunMethod),
        }
    };
}
pub(super) use kinds;

/// Defines [`Observation`] and [`EventKind`].
macro_rules! kinds_in_memory {
    ($($(#[$doc:meta])+ $kind:ident($payload:ty),)+) => {
        /// What a source saw or did: `kind`, `before` and `after` in a line of `events.jsonl`.
        #[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
        #[serde(from = "StoredObservation", into = "StoredObservation")]
        pub enum Observation {
            $($(#[$doc])+ $kind(Box<Change<$payload>>),)+
            /// What this version of netsplit does not know. Reports show it as it stands in the record.
            Unknown {
                kind: String,
                before: serde_json::Value,
                after: serde_json::Value,
            },
        }

        /// The kind of an [`Observation`].
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum EventKind {
            $($(#[$doc])+ $kind,)+
            /// One that this version of netsplit does not know.
            Unknown,
        }

        impl fmt::Display for EventKind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&as_recorded(self))
            }
        }

        impl Observation {
            pub fn kind(&self) -> EventKind {
                match self {
                    $(Self::$kind(_) => EventKind::$kind,)+
                    Self::Unknown { .. } => EventKind::Unknown,
                }
            }

            /// Returns in words what was seen before and what is seen now.
            pub fn in_words(&self) -> [String; 2] {
                match self {
                    $(Self::$kind(change) => {
                        let before = change.before.as_ref().map_or_else(|| NOTHING.to_owned(), Payload::in_words);
                        [before, change.after.in_words()]
                    })+
                    Self::Unknown { before, after, .. } => [before, after].map(as_recorded),
                }
            }

            /// Returns the label of its lane, and what the lane shows from now on.
            pub fn on_lane(&self) -> Option<(&'static str, Option<LaneState>)> {
                match self {
                    $(Self::$kind(change) => Some((<$payload>::LANE?, change.after.shown())),)+
                    Self::Unknown { .. } => None,
                }
            }
        }

        $(impl OfKind for $payload {
            const KIND: EventKind = EventKind::$kind;

            fn observation(change: Change<Self>) -> Observation {
                Observation::$kind(Box::new(change))
            }

            fn change(observation: &Observation) -> Option<&Change<Self>> {
                match observation {
                    Observation::$kind(change) => Some(change),
                    _ => None,
                }
            }
        })+
    };
}
pub(super) use kinds_in_memory;
