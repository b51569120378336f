//! A primary that demotes itself because it cannot reach the configuration store.

mod advice;
mod words;

use crate::{
    causes::{Cause, ClosedPaths, PhaseState, Run, later},
    patroni::{LogLine, log},
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    Outage,
    patroni::{Decision, Demotion},
};
use netsplit_protocol::events::PathUse;

/// The seconds by which an entry of the log and the outage that follows from it can differ.
const SLACK: u64 = 3;

pub(crate) fn without_the_store(run: &Run<'_>) -> Option<Cause> {
    let demotion = DemotionWithoutDcs::find(run)?;
    let remedy = demotion.remedy(run);
    let cause = words::describe(&demotion, remedy, run).in_part(demotion.phase(run));
    Some(cause.advising(remedy.and_then(|remedy| words::advise(remedy, run))))
}

/// A primary that demoted itself because it could not reach the DCS.
struct DemotionWithoutDcs<'r> {
    node: &'r str,
    at: BootInstant,
    /// The line in which Patroni logs the demotion.
    line: LogLine<'r>,
    /// The outage at the time of the demotion. A run that has failed need not have one.
    outage: Option<Outage>,
    /// Whether failsafe mode was on, according to the settings or to the log.
    had_failsafe: bool,
    /// The member that did not answer failsafe mode's request, if the log names one.
    silent_member: Option<SilentMember<'r>>,
    /// The closed paths from the primary to the REST APIs of the members.
    closed_rest_paths: Option<ClosedPaths>,
    /// Whether the Patroni of any member was away.
    is_a_member_away: bool,
}

/// A member that did not answer a request of failsafe mode.
#[derive(Clone, Copy)]
struct SilentMember<'r> {
    name: &'r str,
    /// The line in which the primary logs the failed request.
    line: LogLine<'r>,
}

impl<'r> DemotionWithoutDcs<'r> {
    /// Returns such a demotion, if clients could not write at that time or the run has failed.
    fn find(run: &Run<'r>) -> Option<Self> {
        let line = demotion_line(run)?;
        let (node, at) = (line.node, line.at());
        let outage = run.outage_between(at, later(at, SLACK)).copied();
        if outage.is_none() && !run.has_failed {
            return None;
        }
        let silent_member = SilentMember::last_before(run, line);
        Some(Self {
            node,
            at,
            line,
            outage,
            had_failsafe: silent_member.is_some() || run.setup.failsafe == Some(true),
            silent_member,
            closed_rest_paths: run.closed(PathUse::RestApi, at).from(&[node]).some(),
            is_a_member_away: run.evidence.nodes.iter().any(|member| run.is_patroni_away(member, at)),
        })
    }

    /// Returns the phase that the demotion explains. Of the phases near it, that is the first one in which the leader is down or
    /// read-only, or else the longest one.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        let mut near = Vec::new();
        for phase in &run.phases {
            let is_about_the_node = phase.seen.node.as_deref().is_none_or(|node| node == self.node);
            if is_about_the_node && self.is_near(phase.from, phase.to) {
                near.push(phase);
            }
        }
        let demoted = near
            .iter()
            .find(|phase| matches!(phase.seen.state, PhaseState::LeaderDown | PhaseState::LeaderReadOnly));
        let longest = near.iter().max_by_key(|phase| phase.length());
        let chosen = demoted.or(longest)?;
        run.longest_phase(|phase| phase.from == chosen.from)
    }

    /// Returns whether a phase began at about the time of the demotion, and ended after it. A demotion does not explain a phase that had
    /// begun well before it.
    fn is_near(&self, from: BootInstant, to: BootInstant) -> bool {
        from <= later(self.at, 2 * SLACK) && self.at < later(from, SLACK) && self.at < to
    }
}

/// Returns the first demotion for lack of the DCS in the outage that is the RTO, or else the first one of the run.
fn demotion_line<'r>(run: &Run<'r>) -> Option<LogLine<'r>> {
    let mut first: Option<LogLine<'r>> = None;
    for line in log(run).filter(|line| line.decision() == Some(Decision::Demoted(Demotion::NoStore))) {
        // Patroni also logs the end of a demotion, which can come long after another node has taken over.
        let is_replaced = run.view(line.at()).holder().is_some_and(|holder| holder != line.node);
        if is_replaced && first.is_some_and(|first| first.node == line.node) {
            continue;
        }
        if let Some(outage) = run.outage()
            && outage.begin <= later(line.at(), SLACK)
            && line.at() <= outage.seen_until
        {
            return Some(line);
        }
        first = first.or(Some(line));
    }
    first
}

impl<'r> SilentMember<'r> {
    /// Returns the last one that the primary logged, at most about `retry_timeout` before its demotion.
    fn last_before(run: &Run<'r>, demotion: LogLine<'_>) -> Option<Self> {
        let longest_wait = run.environment.timings.retry_timeout + SLACK;
        log(run)
            .rev()
            .filter(|line| line.node == demotion.node)
            .filter(|line| (line.at()..=later(line.at(), longest_wait)).contains(&demotion.at()))
            .find_map(Self::named_in)
    }

    /// Reads a line such as `Request failed to pg2: POST http://pg2:8008/failsafe`.
    fn named_in(line: LogLine<'r>) -> Option<Self> {
        let (name, request) = line.text.strip_prefix("Request failed to ")?.split_once(": POST ")?;
        request.contains("/failsafe").then_some(Self { name, line })
    }
}
