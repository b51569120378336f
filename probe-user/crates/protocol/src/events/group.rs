//! Events of a system with several groups.
//!
//! The events of the first group stand in the record as those of a system with one leader do. Those of the others are wrapped. So all code
//! that knows no groups sees the first one, and [`Event::seen_by`] gives it the record of any other.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Change, Event, GapCause, Observation, OfKind, Payload, Source};
use netsplit_spec::system::Word;

/// An event of another group than the first.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct InGroup {
    /// The group's name.
    pub group: Word,
    /// What changed in the group: `kind`, `before` and `after`, as in any event.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    pub event: Observation,
}

impl Payload for InGroup {
    fn in_words(&self) -> String {
        let [_, after] = self.event.in_words();
        format!("group {}, {}: {after}", self.group, self.event.stored_kind())
    }
}

impl Event {
    /// Returns the event as one of this group, which is not the first.
    #[must_use]
    pub fn in_group(self, group: Word) -> Self {
        let after = InGroup { group, event: self.observation };
        Self { observation: InGroup::observation(Change { before: None, after }), ..self }
    }

    /// Returns what changed, in whichever group.
    pub fn own(&self) -> &Observation {
        self.after::<InGroup>().map_or(&self.observation, |wrapped| &wrapped.event)
    }

    /// Returns the event as the record of this group has it, if it does. The group must not be the first.
    pub fn seen_by(&self, group: Word) -> Option<Self> {
        let observation = match &self.observation {
            Observation::InGroup(own) => (own.after.group == group).then(|| own.after.event.clone())?,
            Observation::Environment(on) => {
                let mut on = on.clone();
                on.after.system.iter_mut().for_each(|system| system.groups = vec![group]);
                Observation::Environment(on)
            }
            _ if self.is_of_one_group() => return None,
            of_all => of_all.clone(),
        };
        let Self { wall, boot_ns, source, line, .. } = *self;
        Some(Self { wall, boot_ns, node: self.node.clone(), source, observation, line })
    }

    /// Returns whether a group's own observers or clients have sent it. What the controller says of a lost host holds for all groups.
    pub fn is_of_one_group(&self) -> bool {
        match &self.observation {
            Observation::Role(_) => self.source == Source::System,
            Observation::Gap(gap) => gap.after.cause == GapCause::Client,
            Observation::Client(_) | Observation::Trouble(_) | Observation::ClientTrouble(_) => false,
            _ => self.source == Source::Client,
        }
    }
}
