//! Finds out whether the members of the configuration store keep a quorum while some connections between them are closed.

use std::collections::BTreeSet;

use crate::need::{Need, Purpose};

/// The members of the store, and the connections between them.
pub(crate) struct StorePeers<'n> {
    members: BTreeSet<&'n str>,
    needs: Vec<&'n Need>,
}

impl<'n> StorePeers<'n> {
    pub(crate) fn among(needs: &'n [Need]) -> Self {
        let needs: Vec<_> = needs.iter().filter(|need| need.purpose == Purpose::StorePeer).collect();
        Self { members: needs.iter().map(|need| need.from.as_str()).collect(), needs }
    }

    pub(crate) fn members_except(&self, excluded: &[&str]) -> Vec<&'n str> {
        self.members.iter().copied().filter(|member| !excluded.contains(member)).collect()
    }

    /// Returns whether one member reaches a majority of all members, itself included, after these have failed.
    pub(crate) fn has_quorum_without(&self, failed: &[&str]) -> bool {
        let left = self.members_except(failed);
        left.iter().any(|leader| {
            let reached = left.iter().filter(|member| !self.are_apart(leader, member)).count();
            2 * reached > self.members.len()
        })
    }

    /// Returns each member whose failure alone would end the quorum.
    pub(crate) fn vital_members(&self) -> Vec<&'n str> {
        self.members.iter().copied().filter(|member| !self.has_quorum_without(&[member])).collect()
    }

    /// Returns whether neither member can connect to the other.
    pub(crate) fn are_apart(&self, first: &str, second: &str) -> bool {
        self.is_down(first)
            || self.is_down(second)
            || (self.is_closed(first, second) && self.is_closed(second, first))
    }

    /// Returns whether a connection in this direction works.
    pub(crate) fn is_open(&self, from: &str, to: &str) -> bool {
        self.needs.iter().any(|need| need.from == from && need.to == to && need.finding.is_none())
    }

    fn is_closed(&self, from: &str, to: &str) -> bool {
        self.needs.iter().any(|need| need.from == from && need.to == to && need.is_closed())
    }

    /// Returns whether a member's server is down, so that it opens no connection either. A member also counts as down if a connection to
    /// it is closed, and none to it or from it is known to work.
    fn is_down(&self, member: &str) -> bool {
        let mut is_any_closed = false;
        let mut is_any_open = false;
        for need in &self.needs {
            if need.to == member {
                if need.is_server_down() {
                    return true;
                }
                is_any_closed |= need.is_closed();
            }
            if need.to == member || need.from == member {
                is_any_open |= need.finding.is_none();
            }
        }
        is_any_closed && !is_any_open
    }
}
