//! The events of a primary cluster and its standby cluster.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Change, Environment, Event, Observation, OfKind, Payload};
use netsplit_spec::system::Word;

/// A site that is a cluster under Patroni.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct PairedSite {
    /// The site's name.
    pub site: Word,
    /// The environment of a run on this cluster alone.
    pub environment: Box<Environment>,
    /// The command that makes it a primary cluster, on one of its nodes.
    pub to_promote: String,
    /// The command that makes it a standby cluster of the other site.
    pub to_demote: String,
}

impl Payload for PairedSite {
    fn in_words(&self) -> String {
        format!("site {}: {}", self.site, self.environment.nodes.join(", "))
    }
}

/// An event of one site's Patroni, store or `HAProxy`.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct InSite {
    /// The site's name.
    pub site: Word,
    /// What changed there: `kind`, `before` and `after`, as in any event.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub event: Box<Observation>,
}

impl InSite {
    /// Returns the new state, if the event is of this kind.
    pub fn after<T: OfKind>(&self) -> Option<&T> {
        T::change(&self.event).map(|change| &change.after)
    }
}

impl Payload for InSite {
    fn in_words(&self) -> String {
        let [_, after] = self.event.in_words();
        format!("site {}, {}: {after}", self.site, self.event.kind())
    }
}

impl Event {
    /// Returns the event as one of this site.
    #[must_use]
    pub fn in_site(self, site: Word) -> Self {
        let after = InSite { site, event: Box::new(self.observation) };
        Self { observation: InSite::observation(Change { before: None, after }), ..self }
    }
}
