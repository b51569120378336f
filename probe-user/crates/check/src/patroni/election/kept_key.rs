//! A leader that was of no use to clients for longer than its key lives, and still had the key. No setting changes that.

use crate::{
    causes::{Cause, ELECTION, PhaseState, Run, Subject, earlier, lasted, later, name},
    patroni::{
        LogLine,
        leader_key::{OldLeader, renewals_since},
        log,
        store_election::StoreElection,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::patroni::renews_the_key;
use netsplit_protocol::events::{Event, LeaderKey, Watched};
use netsplit_spec::cluster::Store;

pub(crate) fn key_was_kept(run: &Run<'_>) -> Option<Cause> {
    let kept = KeptKey::find(run)?;
    Some(describe(&kept, run).in_part(Some(kept.phase)))
}

/// A leader key that stayed for longer than `ttl` in an outage.
struct KeptKey<'r> {
    leader: OldLeader<'r>,
    /// The last event about the key before the outage.
    held: &'r Event,
    /// The last renewal that the leader logged while it had the key in the outage.
    last_renewal: Option<LogLine<'r>>,
    keeper: Keeper,
    /// The index of the phase that the key explains.
    phase: usize,
}

/// Who kept the key alive.
enum Keeper {
    /// The log does not show enough renewals, so the DCS can have kept the key by itself.
    Store,
    /// Patroni renewed the key until this moment. The key was gone before the outage ended.
    PatroniUntil(BootInstant),
    /// Patroni renewed the key, and had it until the outage ended.
    PatroniThroughout,
}

impl<'r> KeptKey<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let leader = OldLeader::find(run)?;
        let (begin, until) = (leader.outage.begin, leader.held_until());
        let has_a_gap = run.evidence.coverage.gaps(&[Watched::Store]).any(|gap| gap.overlaps(begin, until));
        let lease_began = last_lease_began(run, &leader);
        if has_a_gap || lease_began <= begin {
            return None;
        }
        let last_renewal = renewals_since(run, &leader.name, begin).filter(|line| line.at() <= until).last();
        let renewed = last_renewal.map_or(lease_began, |line| line.at().max(lease_began));
        if renewed <= end_of_the_last_round(run, &leader) {
            return None;
        }
        let phase = phase_of_the_leader(run, &leader)?;
        let (held, _) = run.all::<Option<LeaderKey>>().rfind(|(event, _)| event.boot_ns <= begin)?;
        let keeper = Keeper::find(run, &leader, last_renewal)?;
        Some(Self { leader, held, last_renewal, keeper, phase })
    }
}

impl Keeper {
    /// Returns `None` if the DCS kept the key, and an election in etcd explains all of that time. That is a cause of its own.
    fn find(run: &Run<'_>, leader: &OldLeader<'_>, last_renewal: Option<LogLine<'_>>) -> Option<Self> {
        // A store that is down or has no quorum lets no key expire. So only renewals all through that time show who kept it.
        let renewed_until = end_of_steady_renewals(run, leader);
        let has_renewed = last_renewal.is_some() && renewed_until > end_of_the_last_round(run, leader);
        let has_stopped_early = later(renewed_until, ELECTION) < last_lease_began(run, leader);
        let is_by_election = StoreElection::find(run).is_some_and(|election| election.explains_all());
        if !has_renewed {
            return if is_by_election { None } else { Some(Self::Store) };
        }
        if has_stopped_early && !is_by_election {
            Some(Self::Store)
        } else if leader.key_gone.is_some() {
            Some(Self::PatroniUntil(renewed_until))
        } else {
            Some(Self::PatroniThroughout)
        }
    }
}

/// Returns the moment one `ttl` before the key was last seen. Someone has started its lease then, or later.
fn last_lease_began(run: &Run<'_>, leader: &OldLeader<'_>) -> BootInstant {
    earlier(leader.held_until(), run.environment.timings.ttl)
}

/// Returns the end of the round that was under way when the outage began. A leader that hangs can still have renewed its key in that round.
fn end_of_the_last_round(run: &Run<'_>, leader: &OldLeader<'_>) -> BootInstant {
    let timings = run.environment.timings;
    later(leader.outage.begin, timings.loop_wait + timings.retry_timeout + 1)
}

/// Follows the logged renewals from the beginning of the outage, as long as each is within `ttl` of the one before. Returns the last one,
/// or the beginning of the outage if there is none.
fn end_of_steady_renewals(run: &Run<'_>, leader: &OldLeader<'_>) -> BootInstant {
    let mut last = leader.outage.begin;
    for line in log(run).filter(|line| line.node == leader.name && renews_the_key(line.text)) {
        let latest = later(last, run.environment.timings.ttl).min(leader.held_until());
        if (last..=latest).contains(&line.at()) {
            last = line.at();
        }
    }
    last
}

/// Returns the longest phase of the leader that began before its last lease, and that neither a standby nor the clients' route explains.
fn phase_of_the_leader(run: &Run<'_>, leader: &OldLeader<'_>) -> Option<usize> {
    run.longest_phase(|phase| {
        phase.seen.node.as_ref() == Some(&leader.name)
            && phase.from < last_lease_began(run, leader)
            && phase.seen.state != PhaseState::WaitsForStandby
            && !run.is_route_broken(&leader.name, phase.from + phase.length() / 2)
    })
}

fn describe(kept: &KeptKey<'_>, run: &Run<'_>) -> Cause {
    let old = &kept.leader.name;
    let length = lasted(kept.leader.outage.begin, kept.leader.held_until());
    let what = format!("{old} kept the leader key for {length} of the outage.");
    let because = match kept.keeper {
        Keeper::Store => format!(
            "The leader key of {old} stayed for longer than `ttl`, so no standby could take over.{}",
            how_a_store_keeps_a_key(run.setup.store)
        ),
        Keeper::PatroniUntil(at) => {
            format!("Patroni on {old} kept renewing its leader key until {}.", run.when(at))
        }
        Keeper::PatroniThroughout => {
            format!("Patroni on {old} kept renewing its leader key, so no standby could take over.")
        }
    };
    let witness = match kept.last_renewal {
        Some(line) => line.witness(run),
        None => run.witness(kept.held, format!("{old} has the leader key")),
    };
    Cause::new(name::LEADER_KEPT_KEY, Subject::Outage, what, because, vec![witness])
        .holding(&[old], kept.leader.outage.begin..kept.leader.held_until())
}

fn how_a_store_keeps_a_key(store: Option<Store>) -> &'static str {
    match store {
        Some(Store::Consul) => " A new leader of Consul starts the timers of all sessions again.",
        Some(Store::Zookeeper) => {
            " ZooKeeper keeps the session of a Patroni that hangs, and a new leader of ZooKeeper starts its timer again."
        }
        _ => "",
    }
}
