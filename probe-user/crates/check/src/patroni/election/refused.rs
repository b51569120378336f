//! Standbys that refused to take over, while no other one took over instead.

use std::collections::BTreeMap;

use crate::{
    causes::{
        Advice, Cause, ClosedPaths, ELECTION, PhaseState, Run, Subject, Takeover, earlier, lasted, later,
        name,
    },
    patroni::{
        LogLine,
        command::{self, Varied},
        log,
    },
};
use netsplit_base::clock::BootInstant;
use netsplit_history::patroni::{Decision, Refusal};
use netsplit_protocol::events::{LeaderKey, PathUse};
use netsplit_spec::document::in_a_row;

const LAG: &str = "maximum_lag_on_failover";

pub(crate) fn refusals(run: &Run<'_>) -> Option<Cause> {
    let refused = RefusedPromotion::find(run)?;
    let advice = refused.remedy(run).and_then(|remedy| advise(&remedy, run));
    Some(describe(&refused, run).in_part(refused.phase).advising(advice))
}

/// A time without a leader, in which standbys logged why they did not take over.
struct RefusedPromotion<'r> {
    /// The lag if any standby gives that reason, or else the first reason in the log.
    why: Refusal,
    /// The standbys that give this reason, each with its first such line.
    standbys: BTreeMap<&'r str, LogLine<'r>>,
    /// The first of those lines.
    from: BootInstant,
    /// When a node had the leader key again, or else the end of the run.
    until: BootInstant,
    has_a_leader_again: bool,
    /// The index of the phase that the refusals explain.
    phase: Option<usize>,
}

/// A line in which a standby says why it does not take over.
#[derive(Clone, Copy)]
struct LoggedRefusal<'r> {
    why: Refusal,
    line: LogLine<'r>,
}

impl<'r> RefusedPromotion<'r> {
    /// Returns the refusals, if clients could not write in their time or the run has failed.
    fn find(run: &Run<'r>) -> Option<Self> {
        let logged = final_refusals(run);
        let first = logged.iter().find(|refusal| refusal.why == Refusal::Lag).or(logged.first())?;
        let (why, from) = (first.why, first.line.at());
        let elected = next_leader_at(run, from);
        let until = elected.unwrap_or(run.evidence.end);
        if run.outage_between(from, until).is_none() && !run.has_failed {
            return None;
        }
        let phase = phase_without_a_leader(run, from, until);
        // A late takeover has a line for each standby instead.
        if phase.is_some() && phase == run.late_takeover() {
            return None;
        }
        let mut standbys = BTreeMap::new();
        for refusal in logged.iter().filter(|refusal| refusal.why == why) {
            standbys.entry(refusal.line.node).or_insert(refusal.line);
        }
        Some(Self { why, standbys, from, until, has_a_leader_again: elected.is_some(), phase })
    }
}

/// Returns the refusals that no takeover followed, in order. It leaves out those of a standby that only yields to a better one.
fn final_refusals<'r>(run: &Run<'r>) -> Vec<LoggedRefusal<'r>> {
    let takeovers = run.takeovers();
    let mut refusals = Vec::new();
    for line in log(run) {
        if let Some(Decision::NotPromoted(why)) = line.decision()
            && !matches!(why, Refusal::NotTheBest | Refusal::Behind)
            && !is_followed_by_a_takeover(run, &takeovers, line.at())
            && !is_after_the_clean_up(run, line.at())
        {
            refusals.push(LoggedRefusal { why, line });
        }
    }
    refusals
}

fn is_followed_by_a_takeover(run: &Run<'_>, takeovers: &[Takeover<'_>], refused: BootInstant) -> bool {
    // An entry of the log can be seen later than the election that follows it.
    let mut moments = takeovers.iter().map(|takeover| takeover.event.boot_ns);
    moments.any(|taken| refused <= later(taken, 1) && taken <= one_election_later(run, refused))
}

/// Returns whether a moment is after a clean-up that began during the outage. What the clean-up has caused does not explain the time
/// before it.
fn is_after_the_clean_up(run: &Run<'_>, at: BootInstant) -> bool {
    let Some(clean_up) = run.history.clean_up else { return false };
    at > clean_up && run.outage().is_some_and(|outage| outage.lasts_at(clean_up))
}

fn one_election_later(run: &Run<'_>, at: BootInstant) -> BootInstant {
    later(at, run.environment.timings.loop_wait + ELECTION)
}

/// Returns when a node next gets the leader key.
fn next_leader_at(run: &Run<'_>, after: BootInstant) -> Option<BootInstant> {
    let mut keys = run.all::<Option<LeaderKey>>();
    let (event, _) = keys.find(|(event, key)| event.boot_ns > after && key.is_some())?;
    Some(event.boot_ns)
}

/// Returns the longest phase without a leader that overlaps the refusals, and began at most one election before them.
fn phase_without_a_leader(run: &Run<'_>, from: BootInstant, until: BootInstant) -> Option<usize> {
    run.longest_phase(|phase| {
        phase.seen.state == PhaseState::NoLeader
            && phase.from <= until
            && from <= one_election_later(run, phase.from)
            && from <= later(phase.to, 1)
    })
}

/// What would have let a lagging standby take over.
enum Remedy {
    OpenPaths(ClosedPaths),
    AllowMoreLag,
}

impl RefusedPromotion<'_> {
    fn remedy(&self, run: &Run<'_>) -> Option<Remedy> {
        if self.why != Refusal::Lag {
            return None;
        }
        let standbys: Vec<_> = self.standbys.keys().collect();
        match run.closed(PathUse::Replication, self.from).from(&standbys).some() {
            Some(paths) if !paths.are_only_slow() => Some(Remedy::OpenPaths(paths)),
            _ => Some(Remedy::AllowMoreLag),
        }
    }
}

fn describe(refused: &RefusedPromotion<'_>, run: &Run<'_>) -> Cause {
    let bound = if refused.has_a_leader_again { "" } else { "at least " };
    let what = format!("No standby took over for {bound}{}.", lasted(refused.from, refused.until));
    let nodes = in_a_row(refused.standbys.keys().copied(), "and");
    let (name, because) = match refused.why {
        Refusal::Lag => (name::LAG, format!("{nodes} lacked more WAL than `{LAG}` allows.")),
        why => ("not-promoted", format!("Patroni did not promote {nodes}: {}.", why.in_words())),
    };
    let events = refused.standbys.values().map(|line| line.witness(run)).collect();
    let standbys: Vec<_> = refused.standbys.keys().copied().collect();
    // A standby logs its first refusal only after a round and an election.
    let since = earlier(refused.from, run.environment.timings.loop_wait + ELECTION);
    Cause::new(name, Subject::Outage, what, because, events).holding(&standbys, since..refused.until)
}

fn advise(remedy: &Remedy, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::OpenPaths(paths) => paths.advice(),
        Remedy::AllowMoreLag => advise_more_lag(run),
    }
}

pub(crate) fn advise_more_lag(run: &Run<'_>) -> Option<Advice> {
    let varied = Varied { key: LAG, from: run.setting(LAG).unwrap_or("1048576"), to: "1073741824" };
    let effect =
        "lets a standby take over that lacks up to 1 GiB of WAL. The writes in that WAL are then lost.";
    command::advice(run, &varied, &[], effect)
}
