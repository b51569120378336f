//! The cuts that other commands made during a run.

use jiff::Timestamp;

use crate::{Outage, rules_in_words};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, OtherCut, OtherCutEnded};

/// Such a cut on one node.
#[derive(Clone, Debug)]
pub struct CutByHand {
    pub id: String,
    pub node: String,
    /// Its rules in words.
    pub rules: String,
    /// When it came into force. That can be before the record began.
    pub began: Timestamp,
    /// Its first moment in the record, and the line of that event.
    pub from: BootInstant,
    pub line: Option<usize>,
    /// When it ended, on both clocks, if netsplit saw that.
    pub end: Option<(BootInstant, Timestamp)>,
}

impl CutByHand {
    /// Returns all of a record, in order.
    pub fn all(ordered: &[&Event]) -> Vec<Self> {
        let mut all = Vec::<Self>::new();
        for event in ordered {
            let Some(node) = &event.node else { continue };
            if let Some(cut) = event.after::<OtherCut>() {
                // A new agent on the host reports the cut again.
                if !all.iter().any(|known| known.id == cut.cut && known.node == *node) {
                    all.push(Self {
                        id: cut.cut.clone(),
                        node: node.clone(),
                        rules: rules_in_words(&cut.rules).join("; "),
                        began: cut.began(event.wall),
                        from: event.boot_ns,
                        line: event.line,
                        end: None,
                    });
                }
            } else if let Some(end) = event.after::<OtherCutEnded>()
                && let Some(known) = all.iter_mut().rfind(|known| known.id == end.cut && known.node == *node)
            {
                known.end = Some((event.boot_ns, event.wall));
            }
        }
        all
    }

    /// Returns whether it may have been in force during an outage.
    pub fn overlaps(&self, outage: Outage) -> bool {
        self.from < outage.seen_until && self.end.is_none_or(|(end, _)| outage.begin < end)
    }
}
