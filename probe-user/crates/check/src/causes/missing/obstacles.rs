//! Chooses, for each long phase, which of the missing things explain it.

use std::{ops::Range, time::Duration};

use super::{
    Missing, Wanted, commits_wait_in,
    timeline::{Lacking, timeline},
    words,
};
use crate::causes::{
    Advice, Run,
    phases::{Stretch, TO_NOTICE},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::PathUse;

/// The first thing that is missing for a time.
pub(super) struct Obstacle {
    pub(super) time: Range<BootInstant>,
    pub(super) missing: Missing,
}

impl Obstacle {
    fn length(&self) -> Duration {
        self.time.end.since(self.time.start)
    }

    /// Returns whether both say that the same machine was away in the same way.
    fn shares_an_absence_with(&self, other: &Self) -> bool {
        self.missing.away().iter().any(|away| other.missing.away().contains(away))
    }
}

/// The obstacles of each phase of a run.
pub(crate) struct Obstacles(pub(super) Vec<Vec<Obstacle>>);

impl Obstacles {
    pub(crate) fn of(run: &Run<'_>) -> Self {
        let timeline = timeline(run);
        let late_takeover = run.late_takeover();
        let mut by_phase = Self(Vec::new());
        let mut lost_leaders = Vec::new();
        for (place, phase) in run.phases.iter().enumerate() {
            if !run.is_long(phase) {
                by_phase.0.push(Vec::new());
                continue;
            }
            let mut found = other_than_the_leader(run, &timeline, phase);
            if late_takeover == Some(place) {
                found.retain(|obstacle| !obstacle.missing.is_about_standbys());
            }
            // The loss of the leader begins an outage, and does not explain why it lasts. So it is said once, beside the other things.
            if let Some(loss) = obstacles(&timeline, phase, Missing::is_the_leader).pop()
                && !lost_leaders.contains(&loss.missing)
            {
                lost_leaders.push(loss.missing.clone());
                if !found.iter().any(|obstacle| obstacle.shares_an_absence_with(&loss)) {
                    found.insert(0, loss);
                }
            }
            by_phase.0.push(found);
        }
        by_phase
    }

    /// Returns the sentences for a phase that say how its leader was lost. They stand before what followed from that.
    pub(crate) fn of_the_leader_in_words(&self, run: &Run<'_>, place: usize) -> Vec<String> {
        self.sentences(run, place, Missing::is_the_leader)
    }

    /// Returns its other sentences, except for that about the majority of the DCS.
    pub(crate) fn in_words(&self, run: &Run<'_>, place: usize) -> Vec<String> {
        self.sentences(run, place, |missing| !missing.is_the_quorum() && !missing.is_the_leader())
    }

    fn sentences(&self, run: &Run<'_>, place: usize, is_meant: fn(&Missing) -> bool) -> Vec<String> {
        let meant = self.0[place].iter().filter(|obstacle| is_meant(&obstacle.missing));
        meant.map(|obstacle| words::sentence(run, obstacle, &run.phases[place])).collect()
    }

    /// Returns the advice for a phase in which only a closed path kept HAProxy from a working leader.
    pub(crate) fn advice(&self, run: &Run<'_>, place: usize) -> Option<Advice> {
        let [Obstacle { missing: Missing::Path(wanted, paths), .. }] = &self.0[place][..] else {
            return None;
        };
        let phase = &run.phases[place];
        let commits_wait = commits_wait_in(phase.seen.state);
        // An isolated leader loses this path, too. A failover then ends the outage.
        let is_lasting =
            *wanted == Wanted::ByTheProxy && !commits_wait && phase.length() > run.history.layout.failover;
        if *wanted == Wanted::ForChecks || is_lasting { paths.advice() } else { None }
    }

    /// Returns whether a complaint that a machine began at this moment follows from an obstacle. Without a majority, each member finds its
    /// peers slow. Only a machine that is away itself can add why.
    pub(crate) fn account_for(&self, machine: Option<&str>, at: BootInstant) -> bool {
        self.0.iter().flatten().any(|obstacle| match &obstacle.missing {
            Missing::Majority { away, .. } | Missing::Witness(away) | Missing::Proxy(away) => {
                (obstacle.time.start - 2 * TO_NOTICE..obstacle.time.end).contains(&at)
                    && away.iter().all(|away| Some(away.machine.as_str()) != machine)
            }
            Missing::Store(away) => !away.is_empty() && obstacle.time.contains(&at),
            _ => false,
        })
    }
}

/// Returns the obstacles of a phase, except for the loss of the leader. If a takeover was overdue, it adds what blocked that.
fn other_than_the_leader(run: &Run<'_>, timeline: &[Lacking], phase: &Stretch) -> Vec<Obstacle> {
    let mut found = obstacles(timeline, phase, |missing| !missing.is_the_leader());
    if outlasts_a_failover(run, phase) && !found.iter().any(|obstacle| obstacle.missing.blocks_a_takeover()) {
        found.extend(obstacles(timeline, phase, Missing::blocks_a_takeover));
    }
    found
}

/// Returns whether the leader of a system from a file was cut from its peers, and was not replaced in time.
fn outlasts_a_failover(run: &Run<'_>, phase: &Stretch) -> bool {
    let closed = run.closed(PathUse::Peer, phase.from + phase.length() / 2);
    phase.length() > run.history.layout.failover && closed.to(phase.seen.node.as_slice()).some().is_some()
}

/// Returns what came first for at least a third of a phase, in order of time.
fn obstacles(timeline: &[Lacking], phase: &Stretch, is_wanted: impl Fn(&Missing) -> bool) -> Vec<Obstacle> {
    let mut all = Vec::<Obstacle>::new();
    for lacking in timeline {
        let time = lacking.time.start.max(phase.from)..lacking.time.end.min(phase.to);
        let first =
            lacking.all.iter().find(|missing| is_wanted(missing) && missing.can_explain(phase.seen.state));
        match (first, all.last_mut()) {
            _ if time.is_empty() => {}
            (Some(missing), Some(last)) if last.missing == *missing && last.time.end == time.start => {
                last.time.end = time.end;
            }
            (Some(missing), _) => all.push(Obstacle { time, missing: missing.clone() }),
            (None, _) => {}
        }
    }
    all.retain(|obstacle| obstacle.length() >= phase.length() / 3);
    // What came first for a part of the phase can have been missing for longer.
    for obstacle in &mut all {
        let has = |lacking: &Lacking| lacking.all.contains(&obstacle.missing);
        let mut runs = timeline.chunk_by(|one, next| has(one) == has(next));
        if let Some(whole) = runs.find(|run| obstacle.time.start < run[run.len() - 1].time.end) {
            obstacle.time = whole[0].time.start..whole[whole.len() - 1].time.end;
        }
    }
    all.retain(|obstacle| obstacle.length() >= obstacle.missing.shortest_time());
    all
}
