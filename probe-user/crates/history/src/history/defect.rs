//! What shows that an application has not recovered, whatever its last probes say.

use std::{ops::Range, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ApplicationHistory, History, application::STEADY};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    AppCommand, AppExit, AppPeer, AppSocket, AppSockets, SocketState, WriteOutcome,
};

/// The run's own waits can end this much earlier than the record says.
const SLACK: Duration = Duration::from_secs(1);

/// Why an application has not recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defect {
    /// The process of `start` has failed.
    ProcessFailed,
    /// It stayed down while the cluster took writes, until the clean-up.
    NeededCleanUp,
    /// A connection hung on a server that did not answer, for longer than `within`.
    Hangs,
    /// Concurrent requests still failed after `within`. They had passed before the fault.
    PoolFails,
}

/// Why it is unknown whether all of an application has recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecoveryDoubt {
    /// It had fewer processes at the end than before the fault.
    FewerProcesses,
    /// A connection hung for longer than `within`. The driver may only watch a node with it.
    HangingConnection,
}

impl History {
    /// Returns since when the cluster has taken writes at a moment, but not before the fault.
    pub fn writing_since(&self, at: BootInstant) -> Option<BootInstant> {
        self.behind_the_rto().next()?;
        let fault = self.fault.map(|(begin, _)| begin)?;
        let mut stops = self.stops_of_the_cluster().into_iter().filter(|stop| stop.begin + SLACK < at);
        stops.try_fold(fault, |since, stop| Some(since.max(stop.end.filter(|end| *end <= at)?)))
    }
}

impl ApplicationHistory {
    pub fn within(&self) -> Duration {
        self.plan.within_ms.map_or(STEADY, Duration::from_millis)
    }

    /// Returns when and how the process of `start` ended.
    pub fn exit(&self) -> Option<(BootInstant, AppExit)> {
        self.ended
            .iter()
            .find(|(_, ended)| ended.command == AppCommand::Start)
            .map(|(at, ended)| (*at, ended.exit))
    }

    /// Returns its defect, and the time in which that was seen.
    pub fn defect(&self, run: &History) -> Option<(Defect, Range<BootInstant>)> {
        if let Some((at, _)) = self
            .exit()
            .filter(|(_, exit)| *exit != AppExit::Code(0) && (run.fault.is_some() || self.was_awaited))
        {
            return Some((Defect::ProcessFailed, at..self.seen_until));
        }

        if let Some(time) = self.down_until_the_clean_up(run).filter(|time| self.is_long(time)) {
            return Some((Defect::NeededCleanUp, time));
        }

        if !self.may_watch_nodes
            && let Some(time) = self.long_hang(run)
        {
            return Some((Defect::Hangs, time));
        }
        let at = self.failed_rounds()?;
        let time = run.writing_since(at)?..at;
        self.is_long(&time).then_some((Defect::PoolFails, time))
    }

    /// Returns what may be a defect, or may be harmless.
    pub(crate) fn doubt(&self, run: &History) -> Option<RecoveryDoubt> {
        if self.defect(run).is_some() || self.exit().is_some() {
            return None;
        }
        if self.long_hang(run).is_some() {
            return Some(RecoveryDoubt::HangingConnection);
        }
        let (fault, _) = run.fault?;
        // Workers can start late, and one that is replaced is missing for a moment.
        let before = self.process_counts(fault - STEADY / 2..fault).min()?;
        let after = self.process_counts(self.seen_until - STEADY..self.seen_until).max()?;
        (after < before).then_some(RecoveryDoubt::FewerProcesses)
    }

    fn process_counts(&self, time: Range<BootInstant>) -> impl Iterator<Item = usize> {
        let first = self.looks.iter().rposition(|(at, _)| *at <= time.start).unwrap_or(0);
        self.looks[first..]
            .iter()
            .take_while(move |(at, _)| *at < time.end)
            .filter_map(|(_, look)| look.processes)
    }

    fn is_long(&self, time: &Range<BootInstant>) -> bool {
        time.end.since(time.start) + SLACK >= self.within()
    }

    fn ends_of_faults(&self, run: &History) -> impl Iterator<Item = BootInstant> {
        run.clean_up.into_iter().chain(run.reverts.iter().copied()).chain([self.seen_until])
    }

    /// Returns whether it still had a connection to the old primary when the new one had taken writes for a while.
    pub(crate) fn kept_old_connection(&self, run: &History) -> bool {
        let had_one = |end: BootInstant| {
            let is_late = run.writing_since(end).is_some_and(|since| end.since(since) + SLACK >= STEADY)
                && run.last_takeover < Some(end);
            let last = self.looks.iter().rfind(|(at, _)| *at + SLACK <= end);
            let mut open = last
                .iter()
                .flat_map(|(_, look)| &look.sockets)
                .filter(|socket| socket.state == SocketState::Open);
            is_late && open.any(|socket| self.went_to_old_leader(run, socket, end - SLACK))
        };
        !self.may_watch_nodes && self.ends_of_faults(run).any(had_one)
    }

    fn long_hang(&self, run: &History) -> Option<Range<BootInstant>> {
        // Without this time, the run has not waited for the application's own timeouts.
        self.plan.within_ms?;
        self.ends_of_faults(run)
            .filter_map(|end| Some(self.hangs_since(run, end)?..end))
            .find(|time| self.is_long(time))
    }

    /// Returns when rounds of concurrent requests failed that had passed before the fault.
    pub(crate) fn failed_rounds(&self) -> Option<BootInstant> {
        let [(_, before), .., (at, after)] = &self.rounds[..] else { return None };
        (before.failed == 0 && after.failed > 0).then_some(*at)
    }

    fn down_until_the_clean_up(&self, run: &History) -> Option<Range<BootInstant>> {
        let end = run.clean_up?;
        let stop = self.stops().into_iter().find(|stop| stop.lasts_at(end) && stop.begin + STEADY <= end)?;
        let has_failed = self
            .probes
            .iter()
            .any(|probe| probe.outcome == WriteOutcome::Failed && (stop.begin..end).contains(&probe.end));
        let cuts = run.cuts.iter().map(|(begin, _)| *begin).filter(|begin| *begin < end);
        has_failed.then_some(cuts.fold(run.writing_since(end)?, Ord::max)..end)
    }

    /// Returns since when a connection has waited for a dead server without a break, while the cluster took writes.
    pub fn hangs_since(&self, run: &History, at: BootInstant) -> Option<BootInstant> {
        // A look can see the effect of the clean-up before the record has that.
        let looks = &self.looks[..self.looks.partition_point(|(seen, _)| *seen + SLACK <= at)];
        let hangs_since = |socket: &AppSocket| {
            let has_it = |look: &AppSockets| look.waiting().any(|other| other.port == socket.port);
            let (since, _) = looks.iter().rev().take_while(|(_, look)| has_it(look)).last()?;
            (socket.state == SocketState::Retransmitting || self.went_to_old_leader(run, socket, *since))
                .then_some(*since)
        };
        let first = looks.last()?.1.waiting().filter_map(hangs_since).min()?;
        Some(first.max(run.writing_since(at)?))
    }

    /// A request to a working server can take any time, such as one that waits for a lock.
    fn went_to_old_leader(&self, run: &History, socket: &AppSocket, since: BootInstant) -> bool {
        let is_for_leader = match &socket.peer {
            AppPeer::Node(node) => self.first_leader.as_ref() == Some(node),
            AppPeer::Proxy => true,
            // A pooler can pass a request that has waited to the new leader.
            AppPeer::Route => false,
        };
        let earlier = self.looks.iter().rev().skip_while(|(at, _)| *at > since);
        let with_it =
            earlier.take_while(|(_, look)| look.sockets.iter().any(|other| other.port == socket.port));
        let opened = with_it.map(|(at, _)| *at).fold(since - SocketState::UNANSWERED_AFTER, Ord::min);
        is_for_leader && run.last_takeover > Some(opened)
    }

    /// Returns how long its answers took, if it was only slow for most of this time.
    pub fn slow_answer(&self, time: &Range<BootInstant>) -> Option<Duration> {
        let limit = Duration::from_millis(self.plan.timeout_ms);
        let inside = self.late_answers.iter().filter(|(at, _)| time.contains(at));
        let mut took: Vec<_> = inside.map(|(_, took)| *took).collect();
        took.sort_unstable();
        // netsplit waits for one late answer at a time.
        let covered: Duration = took.iter().map(|took| *took + limit).sum();
        (took.len() > 1 && 2 * covered >= time.end.since(time.start)).then(|| took[took.len() / 2])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{in_order, zero};
    use netsplit_stories::{Story, boot};

    #[test]
    fn an_application_may_need_the_clean_up_only_if_it_had_no_time_without_it() {
        // The cluster takes writes from 25.2 s on, and `within` is 10 s.
        for (clean_up, expected) in [(40.0, Some(Defect::NeededCleanUp)), (28.0, None), (20.0, None)] {
            let story = Story::failover()
                .application()
                .probing(-8.0, 0.3, None)
                .probing(0.5, 41.0, Some("500"))
                .probing(41.0, 57.0, None);
            let mut run = History::of(&in_order(&story.events), zero(&story.events).unwrap());
            run.clean_up = Some(boot(clean_up));
            assert_eq!(run.applications[0].defect(&run).map(|(defect, _)| defect), expected, "{clean_up}");
        }
    }
}
