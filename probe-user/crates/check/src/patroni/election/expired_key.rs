//! Clients that waited for the leader key of a primary that they had lost.

use std::time::Duration;

use crate::{
    causes::{
        Advice, Cause, ELECTION, PhaseState, Run, Subject, Takeover, earlier, fatal, lasted, later, name,
    },
    patroni::{
        command::{self, Varied},
        leader_key::{OldLeader, has_expired, is_paused},
        store_election::StoreElection,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, PathUse};
use netsplit_spec::cluster::Timings;

/// The lowest `ttl` that Patroni accepts.
const SHORTEST_TTL: u64 = Timings::FAST.ttl;

pub(crate) fn key_had_to_expire(run: &Run<'_>) -> Option<Cause> {
    let expired = ExpiredKey::find(run)?;
    let advice = expired.remedy(run).and_then(|remedy| advise(&remedy, run));
    Some(describe(&expired, run).in_part(expired.phase(run)).advising(advice))
}

/// A leader key that expired during the outage, after which another node took over.
struct ExpiredKey<'r> {
    outage_began: BootInstant,
    /// The key's last renewal, one `ttl` before its end.
    renewed: BootInstant,
    /// The event that shows the end of the key.
    gone: &'r Event,
    /// The next takeover from the node that had the key.
    takeover: Takeover<'r>,
}

impl<'r> ExpiredKey<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let leader = OldLeader::find(run)?;
        let gone = leader.key_gone?;
        let mut takeovers = run.takeovers().into_iter();
        let takeover = takeovers
            .find(|takeover| takeover.old == leader.name && takeover.event.boot_ns >= gone.boot_ns)?;
        if !has_expired(run, &leader.name, gone.boot_ns) {
            return None;
        }
        let renewed = earlier(gone.boot_ns, run.environment.timings.ttl);
        Some(Self { outage_began: leader.outage.begin, renewed, gone, takeover })
    }
}

/// The proposal to lower `ttl` to [`SHORTEST_TTL`].
struct ShorterTtl<'r> {
    /// Whether `loop_wait` and `retry_timeout` must go down, too. Patroni requires `loop_wait` + 2 × `retry_timeout` ≤ `ttl`.
    needs_shorter_rounds: bool,
    /// The election in etcd that explains all the time beyond `ttl`. No `ttl` saves that time.
    election: Option<StoreElection<'r>>,
}

impl<'r> ExpiredKey<'r> {
    fn remedy(&self, run: &Run<'r>) -> Option<ShorterTtl<'r>> {
        let timings = run.environment.timings;
        if timings.ttl <= SHORTEST_TTL || !self.is_ttl_to_blame(run) || self.is_new_primary_cut_off(run) {
            return None;
        }
        Some(ShorterTtl {
            needs_shorter_rounds: timings.loop_wait + 2 * timings.retry_timeout > SHORTEST_TTL,
            election: StoreElection::find(run).filter(StoreElection::explains_all),
        })
    }

    /// Returns whether the clients waited long for the key, and for nothing else.
    fn is_ttl_to_blame(&self, run: &Run<'_>) -> bool {
        let gone = self.gone.boot_ns;
        // If the server has said why it failed, that is the thing to change.
        let has_an_error = fatal::of(run, self.takeover.old, earlier(self.outage_began, 1), gone).is_some();
        let is_long = gone.since(self.outage_began) > Duration::from_secs(ELECTION);
        // If no standby took the free key, something else kept them, and would do so with any `ttl`.
        let is_taken_at_once =
            self.takeover.event.boot_ns <= later(gone, run.environment.timings.loop_wait + ELECTION);
        !has_an_error && is_long && is_taken_at_once && !is_paused(run, gone)
    }

    /// Returns whether a cut keeps the clients from the new primary, or the standbys for which its commits wait. An earlier takeover is of
    /// no use then.
    fn is_new_primary_cut_off(&self, run: &Run<'_>) -> bool {
        let (new, at) = (self.takeover.new, later(self.takeover.event.boot_ns, ELECTION));
        let mut needed = vec![PathUse::Clients, PathUse::ProxyWrites, PathUse::ProxyChecks];
        let wait =
            run.longest_phase(|phase| phase.seen.state == PhaseState::WaitsForStandby && phase.to > at);
        if wait.is_some() {
            needed.push(PathUse::Replication);
        }
        needed.into_iter().any(|used_for| run.closed(used_for, at).fully().to(&[new]).some().is_some())
            || run.is_route_broken(new, at)
    }

    /// Returns the longest phase of the old leader that overlaps the last lease of its key.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        run.longest_phase(|phase| {
            phase.seen.node.as_deref() == Some(self.takeover.old)
                && phase.from < self.gone.boot_ns
                && self.renewed < phase.to
        })
    }
}

fn describe(expired: &ExpiredKey<'_>, run: &Run<'_>) -> Cause {
    let Takeover { old, new, event } = expired.takeover;
    let waited = lasted(expired.outage_began.max(expired.renewed), expired.gone.boot_ns);
    let what = format!("Clients waited {waited} for the leader key of {old} to go.");
    let ttl = run.environment.timings.ttl;
    let because = if command::unlike_etcd(run).is_some() {
        format!(
            "The leader key of {old} expired. No standby may take over before that: Patroni asks the DCS to keep it for {ttl} s (`ttl`)."
        )
    } else {
        format!("The leader key of {old} expired. No standby may take over before that: `ttl` is {ttl} s.")
    };
    let events = vec![
        run.witness(expired.gone, format!("{old} no longer has the leader key")),
        run.witness(event, format!("{new} takes the leader key")),
    ];
    Cause::new(name::LEADER_KEY, Subject::Outage, what, because, events)
        .holding(&[old], expired.outage_began..expired.gone.boot_ns)
}

fn advise(remedy: &ShorterTtl<'_>, run: &Run<'_>) -> Option<Advice> {
    let mut sentences = vec!["is the shortest that Patroni accepts.".to_owned()];
    let mut with = Vec::new();
    if remedy.needs_shorter_rounds {
        sentences.push("It needs `loop_wait=5` and `retry_timeout=7`.".to_owned());
        with.extend(["loop_wait=5".to_owned(), "retry_timeout=7".to_owned()]);
    }
    sentences.extend(price(remedy, run));
    if let Some(election) = &remedy.election {
        sentences
            .push(format!("etcd's election comes on top of any `ttl`: here {}.", election.cost_in_words()));
    }
    let (from, to) = (run.environment.timings.ttl.to_string(), SHORTEST_TTL.to_string());
    command::advice(run, &Varied { key: "ttl", from: &from, to: &to }, &with, &sentences.join(" "))
}

/// Says what a shorter `ttl` gives up. The seconds hold only with etcd.
fn price(remedy: &ShorterTtl<'_>, run: &Run<'_>) -> Option<String> {
    let timings = run.environment.timings;
    if command::unlike_etcd(run).is_some() {
        if !remedy.needs_shorter_rounds {
            return None;
        }
        Some("A shorter interruption can then demote the primary.".to_owned())
    } else if remedy.needs_shorter_rounds {
        Some(format!(
            "An interruption of about 7 s can then demote the primary, instead of {} s.",
            timings.retry_timeout
        ))
    } else {
        let (now, then) = (timings.ttl - timings.loop_wait, SHORTEST_TTL - timings.loop_wait);
        Some(format!("A primary that hangs for {then} s can then lose the lead, instead of {now} s."))
    }
}
