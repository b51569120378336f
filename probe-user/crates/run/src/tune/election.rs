//! The model's part for a primary whose machine also leads etcd.

use serde::{Deserialize, Serialize};

use netsplit_spec::cluster::{Inventory, Node, endpoint_address, lab_setting::EtcdTimeouts};

/// A member calls an election after a random time of one to two timeouts. A vote can fail, so the model allows a third.
const TIMEOUTS_TO_ELECT: f64 = 3.0;

/// An interruption of this part of the timeout causes no election. The last heartbeat can be a fifth of the timeout
/// old, and TCP's backoff can double the interruption.
const UNNOTICED: f64 = 0.4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Election {
    pub timeout_ms: u32,
    /// With this mode, a primary that reaches its standbys does not need etcd.
    pub failsafe_mode: bool,
}

impl Election {
    /// Returns `None` if no node that can become the primary has a member of etcd.
    pub fn of(lab: &Inventory) -> Option<Self> {
        let setup = lab.setup();
        let has_member =
            |node: &Node| lab.etcd.endpoints.iter().any(|url| endpoint_address(url) == Some(node.address));
        if !lab.nodes.iter().any(|node| has_member(node) && !setup.nofailover.contains(&node.name)) {
            return None;
        }
        let timeout_ms = EtcdTimeouts::of_lab(&lab.lab.as_ref()?.set).election_ms;
        Some(Self { timeout_ms, failsafe_mode: setup.failsafe == Some(true) })
    }

    pub fn timeout_s(self) -> f64 {
        f64::from(self.timeout_ms) / 1000.0
    }

    /// Returns how much later the leader key expires. etcd's new leader gives it the whole `ttl`, and one timeout more.
    pub fn delay_s(self) -> f64 {
        (TIMEOUTS_TO_ELECT + 1.0) * self.timeout_s()
    }

    /// Returns the longest interruption that the primary survives, if Patroni tries to reach etcd for so long.
    pub(crate) fn survived_s(self, retried_s: f64) -> f64 {
        if self.failsafe_mode || retried_s >= TIMEOUTS_TO_ELECT * self.timeout_s() {
            return retried_s;
        }
        retried_s.min((UNNOTICED * f64::from(self.timeout_ms)).round() / 1000.0)
    }
}
