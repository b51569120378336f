//! What Patroni asks of a standby before it takes over. `netsplit paths` asks that of a cluster as it is now, and a run's account of its
//! record.

/// A condition of a takeover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Patroni and PostgreSQL run.
    IsUp,
    ReachesStore,
    /// Neither maintenance mode, a tag, the watchdog nor synchronous mode forbids a promotion.
    MayLead,
    HasEnoughWal,
    /// No other standby has as much WAL and a higher `failover_priority`.
    HasPriority,
    /// With quorum commit, it reaches enough voters.
    GetsVotes,
}

impl Condition {
    /// In the order of `is_healthiest_node` in Patroni's `ha.py`.
    pub const ALL: [Self; 6] = [
        Self::IsUp,
        Self::ReachesStore,
        Self::MayLead,
        Self::HasEnoughWal,
        Self::HasPriority,
        Self::GetsVotes,
    ];
}

/// The `quorum` of Patroni's key `/sync`: how many voters can lack a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quorum(pub usize);

impl Quorum {
    /// Returns the quorum that Patroni keeps with this many synchronous standbys.
    pub fn of(standbys: usize, synchronous_node_count: usize) -> Self {
        Self(standbys.saturating_sub(synchronous_node_count))
    }

    /// Returns how many other voters a candidate must reach. A candidate that is no voter needs one more.
    pub fn votes_needed(self, is_voter: bool) -> usize {
        if is_voter { self.0 } else { self.0 + 1 }
    }
}

#[test]
fn a_candidate_asks_enough_voters_to_meet_one_with_each_commit() {
    assert_eq!(Quorum::of(2, 1).votes_needed(true), 1);
    assert_eq!(Quorum::of(2, 2).votes_needed(true), 0);
    assert_eq!(Quorum::of(4, 2).votes_needed(false), 3);
    assert_eq!(Quorum::of(1, 2).votes_needed(false), 1);
}
