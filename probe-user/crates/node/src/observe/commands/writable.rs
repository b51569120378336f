//! Decides whether a node is writable, from its role and from the writes of the client beside it.
//!
//! A node counts as writable from the end of one acknowledged write to the beginning of the last one. So the times of two nodes overlap only
//! if both were certainly writable.

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{NodeRole, Writable, WriteOutcome};

/// The state of one node. Each method returns the change to report, with its moment.
#[derive(Debug, Default)]
pub(super) struct Writability {
    state: Option<Writable>,
    /// The last moment at which the node was certainly writable, unless a write has failed since.
    certain: Option<BootInstant>,
}

type Change = Option<(Writable, BootInstant)>;

impl Writability {
    /// Takes a write that has waited for a while. Another node may take over meanwhile.
    pub(super) fn stalls(&mut self, role: &NodeRole) -> Change {
        let state =
            if let NodeRole::Unknown(why) = role { Writable::Unknown(why.clone()) } else { Writable::No };
        self.set(state, self.certain?)
    }

    /// Takes a write that has ended, and the node's role then.
    pub(super) fn wrote(
        &mut self,
        role: &NodeRole,
        outcome: WriteOutcome,
        [begin, end]: [BootInstant; 2],
    ) -> Change {
        let before = self.certain.take();
        let state = match (role, outcome) {
            (NodeRole::Leader | NodeRole::Peer, WriteOutcome::Acknowledged) => {
                self.certain = Some(before.map_or(end, |before| before.max(begin)));
                Writable::Yes
            }
            (NodeRole::Unknown(why), WriteOutcome::Acknowledged | WriteOutcome::Unknown) => {
                Writable::Unknown(why.clone())
            }
            _ => Writable::No,
        };
        let first_seen = if matches!(state, Writable::Unknown(_)) { begin } else { end };
        self.set(state, before.unwrap_or(first_seen))
    }

    /// Takes a write that says nothing about the node, because the client had trouble of its own.
    pub(super) fn is_unseen(&mut self, why: &str, begin: BootInstant) -> Change {
        let since = self.certain.take().unwrap_or(begin);
        self.set(Writable::Unknown(why.to_owned()), since)
    }

    /// Takes the end of the client. A node that was last certainly writable before `old` is not known to be so still.
    pub(super) fn ends(&mut self, why: &str, old: BootInstant) -> Change {
        let since = self.certain.filter(|certain| *certain < old && self.state == Some(Writable::Yes))?;
        self.set(Writable::Unknown(why.to_owned()), since)
    }

    fn set(&mut self, state: Writable, at: BootInstant) -> Change {
        (self.state.replace(state.clone()).as_ref() != Some(&state)).then_some((state, at))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use NodeRole::{Follower, Leader, Unknown};
    use WriteOutcome::{Acknowledged, Failed};

    fn at(ns: u64) -> BootInstant {
        BootInstant { ns }
    }

    #[test]
    fn a_node_is_writable_only_between_acknowledgements_of_a_leader() {
        let mut node = Writability::default();
        assert_eq!(node.wrote(&Follower, Acknowledged, [at(0), at(1)]), Some((Writable::No, at(1))));
        assert_eq!(node.wrote(&Leader, Acknowledged, [at(2), at(3)]), Some((Writable::Yes, at(3))));
        assert_eq!(node.wrote(&Leader, Acknowledged, [at(4), at(5)]), None);
        assert_eq!(node.stalls(&Leader), Some((Writable::No, at(4))));
        assert_eq!(
            node.wrote(&Leader, Acknowledged, [at(6), at(20)]),
            Some((Writable::Yes, at(4))),
            "it was only slow"
        );
        assert_eq!(node.wrote(&Leader, WriteOutcome::Unknown, [at(21), at(40)]), Some((Writable::No, at(6))));
        assert_eq!(node.stalls(&Leader), None);
    }

    #[test]
    fn an_old_acknowledgement_does_not_show_that_a_node_is_writable_at_the_end() {
        let mut node = Writability::default();
        node.wrote(&Leader, Acknowledged, [at(2), at(3)]);
        assert_eq!(node.ends("over", at(3)), None);
        assert_eq!(node.ends("over", at(4)), Some((Writable::Unknown("over".to_owned()), at(3))));
    }

    #[test]
    fn without_a_role_only_a_refused_write_shows_that_a_node_is_not_writable() {
        let (mut node, role) = (Writability::default(), Unknown("late".to_owned()));
        assert_eq!(node.wrote(&role, Failed, [at(0), at(1)]), Some((Writable::No, at(1))));
        assert_eq!(
            node.wrote(&role, Acknowledged, [at(2), at(3)]),
            Some((Writable::Unknown("late".to_owned()), at(2)))
        );
    }
}
