//! Says for each standby why it did not take over.

mod race;
mod words;

use crate::{
    causes::{Cause, ClosedPaths, Run},
    patroni::LogLine,
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, LeaderKey};
use race::{Race, Unmet};

/// The number of moments in a phase at which each standby is examined. The most frequent result counts.
const LOOKS: u32 = 9;

pub(crate) fn not_elected(run: &Run<'_>) -> Option<Cause> {
    let late = LateTakeover::find(run)?;
    let advice = late.remedy().and_then(|remedy| words::advise(remedy, run));
    Some(words::describe(&late, run).in_part(Some(late.phase)).advising(advice))
}

/// A phase in which no standby took over for longer than an election takes.
struct LateTakeover<'r> {
    /// Its index in the run's phases.
    phase: usize,
    from: BootInstant,
    to: BootInstant,
    last_leader: LastLeader<'r>,
    /// All other nodes. There is at least one.
    standbys: Vec<Standby<'r>>,
    /// The closed paths of the first standby that could have taken over without them.
    paths_to_open: Option<ClosedPaths>,
}

/// The last node that had the leader key before the phase.
#[derive(Clone, Copy)]
struct LastLeader<'r> {
    name: &'r str,
    /// The event that shows its key.
    event: &'r Event,
}

/// A standby that did not take over.
struct Standby<'r> {
    node: &'r str,
    unmet: Unmet,
    /// The first line in the race in which it refuses to take over.
    refusal: Option<LogLine<'r>>,
    /// Whether a tag forbids its promotion.
    is_tagged: bool,
}

impl<'r> LateTakeover<'r> {
    fn find(run: &'r Run<'r>) -> Option<Self> {
        let phase = run.late_takeover()?;
        let (from, to) = (run.phases[phase].from, run.phases[phase].to);
        let last_leader = LastLeader::at(run, from)?;
        let races = open_races(run, last_leader.name, from, to);
        let mut standbys = Vec::new();
        let mut paths_to_open = None;
        for node in run.evidence.nodes.iter().filter(|node| *node != last_leader.name) {
            let (unmet, race) = most_frequent_unmet(&races, node)?;
            if paths_to_open.is_none() {
                paths_to_open = race.paths_to_open(node, &unmet);
            }
            let (refusal, is_tagged) = (race.first_refusal(node), race.is_tagged(node));
            standbys.push(Standby { node, unmet, refusal, is_tagged });
        }
        if standbys.is_empty() {
            return None;
        }
        Some(Self { phase, from, to, last_leader, standbys, paths_to_open })
    }

    fn has_a_lagging_standby(&self) -> bool {
        self.standbys.iter().any(|standby| matches!(standby.unmet, Unmet::Lag(_)))
    }

    fn has_an_asynchronous_standby(&self) -> bool {
        self.standbys.iter().any(|standby| matches!(standby.unmet, Unmet::NotSynchronous(_)))
    }
}

impl<'r> LastLeader<'r> {
    fn at(run: &Run<'r>, at: BootInstant) -> Option<Self> {
        let keys = run.all::<Option<LeaderKey>>().filter(|(event, _)| event.boot_ns <= at);
        keys.rev().find_map(|(event, key)| Some(Self { name: &key.as_ref()?.holder, event }))
    }
}

/// Looks at the race at evenly spaced moments of a phase. Returns the looks at which a standby was free to take the key.
fn open_races<'r>(
    run: &'r Run<'r>,
    old_leader: &'r str,
    from: BootInstant,
    to: BootInstant,
) -> Vec<Race<'r>> {
    let moments = (1..=LOOKS).map(|look| from + to.since(from) * look / (LOOKS + 1));
    moments.map(|at| Race::new(run, old_leader, from, at)).filter(Race::is_open).collect()
}

/// Returns the condition that a standby failed most often, and the first race in which it did. Of equally frequent conditions, the one
/// that was seen last counts.
fn most_frequent_unmet<'a, 'r>(races: &'a [Race<'r>], node: &str) -> Option<(Unmet, &'a Race<'r>)> {
    let seen: Vec<_> = races.iter().map(|race| race.unmet(node)).collect();
    let most_frequent = seen.iter().max_by_key(|unmet| seen.iter().filter(|other| other == unmet).count())?;
    let first = seen.iter().position(|unmet| unmet == most_frequent)?;
    Some((most_frequent.clone(), &races[first]))
}

/// What would have let a standby take over.
#[derive(Clone, Copy)]
enum Remedy<'t> {
    OpenPaths(&'t ClosedPaths),
    AllowMoreLag,
}

impl LateTakeover<'_> {
    fn remedy(&self) -> Option<Remedy<'_>> {
        let lags_without_a_cut = self.standbys.iter().any(|standby| standby.unmet == Unmet::Lag(None));
        match &self.paths_to_open {
            Some(paths) if paths.are_only_slow() && self.has_a_lagging_standby() => {
                Some(Remedy::AllowMoreLag)
            }
            Some(paths) => Some(Remedy::OpenPaths(paths)),
            None if lags_without_a_cut => Some(Remedy::AllowMoreLag),
            None => None,
        }
    }
}
