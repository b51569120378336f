//! What the account of one group needs to know of the others.

use netsplit_model::clock::BootInstant;
use netsplit_record::{Group, View, in_order};

/// The nodes that have led a group, each with the moment at which it began.
#[derive(Clone)]
pub(crate) struct Leaders(Vec<(BootInstant, String)>);

impl Leaders {
    pub(crate) fn of(group: &Group<'_>) -> Self {
        let (mut view, mut leaders) = (View::default(), Vec::new());
        for event in in_order(&group.events).into_iter().filter(|event| View::moves_the_lead(event.kind())) {
            view.take(event);
            leaders.extend(view.holder().map(|node| (event.boot_ns, node.to_owned())));
        }
        Self(leaders)
    }

    /// Returns the node that leads at a moment, or else the last one that did.
    pub(crate) fn at(&self, moment: BootInstant) -> Option<&str> {
        self.0.iter().rfind(|(since, _)| *since <= moment).map(|(_, node)| node.as_str())
    }
}
