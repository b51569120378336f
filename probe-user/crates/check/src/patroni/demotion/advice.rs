//! Chooses what would have kept a primary that lost the DCS.

use std::time::Duration;

use super::{DemotionWithoutDcs, SLACK};
use crate::{
    causes::{ClosedPaths, Run, later},
    patroni::log,
};
use netsplit_base::clock::BootInstant;
use netsplit_history::first_action;
use netsplit_protocol::events::{Applied, PathUse};
use netsplit_spec::{cluster::Timings, policy::Action};

/// The lowest `retry_timeout` that is proposed, in seconds.
const PATIENT: u64 = 4 * Timings::DEFAULT.retry_timeout;

/// What an operator can do about the demotion.
#[derive(Clone, Copy)]
pub(super) enum Remedy<'d> {
    /// Turn `failsafe_mode` on.
    Failsafe {
        /// Whether no standby could have followed the primary in this run.
        is_each_standby_cut_off: bool,
    },
    /// Open the paths on which failsafe mode asks the members.
    OpenPaths(&'d ClosedPaths),
    /// Raise these settings, so that Patroni waits longer for the DCS.
    WaitLonger { retry_timeout: u64, ttl: u64 },
    /// Nothing: the DCS and a member were both gone, and the outage was longer than [`PATIENT`].
    NoTimeoutHelps,
}

impl DemotionWithoutDcs<'_> {
    pub(super) fn remedy(&self, run: &Run<'_>) -> Option<Remedy<'_>> {
        let remedy =
            if self.had_failsafe { self.remedy_with_failsafe(run) } else { self.turn_on_failsafe(run) };
        match remedy {
            // If clients had lost this primary before, it would not help them to keep it.
            Some(_) if self.came_after_the_outage_began() => None,
            Some(remedy) => Some(remedy),
            None if self.silent_member.is_some() && self.has_a_long_outage() => Some(Remedy::NoTimeoutHelps),
            None => None,
        }
    }

    fn came_after_the_outage_began(&self) -> bool {
        self.outage.is_some_and(|outage| self.at > later(outage.begin, SLACK))
    }

    fn has_a_long_outage(&self) -> bool {
        self.outage.is_some_and(|outage| outage.length() > Duration::from_secs(PATIENT))
    }

    /// Proposes to open the paths to the members, unless a member was away or all cuts let some packets pass. Otherwise it tries a
    /// longer `retry_timeout`.
    fn remedy_with_failsafe(&self, run: &Run<'_>) -> Option<Remedy<'_>> {
        let is_store_closed =
            run.closed_to_the_store(self.node, self.at).is_some_and(|paths| !paths.are_partial());
        if let Some(paths) = &self.closed_rest_paths
            && !self.is_a_member_away
            && (is_store_closed || !paths.are_partial())
        {
            // Failsafe mode needs each member, so it is of no use to open only some of the paths.
            return if paths.is_one_severed() { None } else { Some(Remedy::OpenPaths(paths)) };
        }
        wait_longer(run, self.at)
    }

    /// Proposes failsafe mode if each member would have answered the primary.
    fn turn_on_failsafe(&self, run: &Run<'_>) -> Option<Remedy<'_>> {
        let would_all_answer = self.closed_rest_paths.is_none()
            && !self.is_a_member_away
            && all_rest_apis_answer(run, self.at)
            && !self.did_a_member_miss_the_primary(run);
        if !would_all_answer {
            return None;
        }
        Some(Remedy::Failsafe { is_each_standby_cut_off: self.is_each_standby_cut_off(run) })
    }

    /// Returns whether a member logged a failed request to the primary within about `ttl` after the demotion. netsplit can reach a primary
    /// that its standbys cannot.
    fn did_a_member_miss_the_primary(&self, run: &Run<'_>) -> bool {
        let failed_request = format!("Request failed to {}:", self.node);
        let time = self.at..later(self.at, run.environment.timings.ttl + SLACK);
        log(run).any(|line| line.text.starts_with(&failed_request) && time.contains(&line.at()))
    }

    /// Returns whether each standby was cut off from the primary's WAL or from the DCS.
    fn is_each_standby_cut_off(&self, run: &Run<'_>) -> bool {
        let closed_streams = run.closed(PathUse::Replication, self.at);
        let mut standbys = run.evidence.nodes.iter().filter(|node| *node != self.node);
        standbys.all(|standby| {
            closed_streams.has(standby, self.node) || run.closed_to_the_store(standby, self.at).is_some()
        })
    }
}

/// Returns whether the REST API of each member answers, as far as it is watched.
fn all_rest_apis_answer(run: &Run<'_>, at: BootInstant) -> bool {
    run.view(at).rest.values().all(|rest| rest.status().is_some())
}

/// Proposes a longer `retry_timeout`. Patroni divides it among up to three attempts. So a request may take a third of it. More time helps
/// only if the store was slow, or was cut off for less than that time.
fn wait_longer(run: &Run<'_>, demoted: BootInstant) -> Option<Remedy<'static>> {
    // A step's action can have stopped the store.
    if first_action(run.evidence.events.iter().copied()).is_some_and(|action| action < demoted) {
        return None;
    }
    let timings = run.environment.timings;
    let retry_timeout = PATIENT.max(4 * timings.retry_timeout);
    let is_cut_short =
        longest_cut_at(run, demoted).is_some_and(|cut| cut < Duration::from_secs(retry_timeout));
    if !is_cut_short && !has_a_delay(run) {
        return None;
    }
    let ttl = timings.ttl.max(timings.loop_wait + 2 * retry_timeout);
    Some(Remedy::WaitLonger { retry_timeout, ttl })
}

/// Returns the length of the longest cut that is in force at a moment, or has just ended.
fn longest_cut_at(run: &Run<'_>, at: BootInstant) -> Option<Duration> {
    let cuts = run.history.cuts.iter().filter(|(from, to)| (*from..=later(*to, SLACK)).contains(&at));
    cuts.map(|(from, to)| to.since(*from)).max()
}

fn has_a_delay(run: &Run<'_>) -> bool {
    run.all::<Applied>().flat_map(|(_, cut)| &cut.rules).any(|rule| rule.action == Action::Delay)
}
