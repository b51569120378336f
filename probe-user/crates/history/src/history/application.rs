//! What the probes of an application met.

use std::{ops::Range, time::Duration};

use super::{ClientHistory, History};
use crate::{Coverage, Intervention, Outage, RESOLUTION, Unseen, View, WRITE_PAUSE, Write, Zero, checkpoint};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{
    AppEnded, AppLateAnswer, AppPlan, AppProbe, AppRounds, AppSockets, Checkpoint, Environment, Event,
    GapCause, Watched, WriteOutcome,
};
use netsplit_spec::clients::{APP, Session};

/// An application works when its probes have succeeded for this long. A pool with one bad connection fails only some requests.
pub const STEADY: Duration = Duration::from_secs(5);

/// How long an application that has failed must work at the end of a run: at least, and at most.
const SHORTEST_PROOF: Duration = Duration::from_secs(15);
pub const LONGEST_PROOF: Duration = Duration::from_secs(30);

/// An answer that takes this long is an outage, whatever `timeout` allows.
const SLOWEST: Duration = Duration::from_secs(10);

/// One application of a run.
#[derive(Clone, Debug)]
pub struct ApplicationHistory {
    pub plan: AppPlan,
    /// Its probes. One that succeeded is acknowledged.
    pub probes: Vec<Write>,
    /// The commands that have ended by themselves.
    pub ended: Vec<(BootInstant, AppEnded)>,
    /// The actions that can have ended its longest outage. The judge adds them.
    pub interventions: Vec<Intervention>,
    pub gaps: Vec<Unseen>,
    /// The rounds of concurrent requests. The first are from before the fault.
    pub rounds: Vec<(BootInstant, AppRounds)>,
    /// The probes that succeeded too late, each with the time that it took.
    pub(super) late_answers: Vec<(BootInstant, Duration)>,
    /// Its connections and processes, at each change.
    pub(super) looks: Vec<(BootInstant, AppSockets)>,
    /// Whether its driver can keep a connection to each node, without a request on it. Those of PostgreSQL do not.
    pub(super) may_watch_nodes: bool,
    /// The leader before the first fault.
    pub(super) first_leader: Option<String>,
    /// The end of the run, or of the record so far.
    pub seen_until: BootInstant,
    /// Whether the run has waited for it after the clean-up.
    pub(crate) was_awaited: bool,
}

impl ApplicationHistory {
    pub(super) fn all(ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Vec<Self> {
        ordered
            .iter()
            .filter_map(|event| event.after())
            .map(|plan| Self::read(plan, ordered, coverage, zero))
            .collect()
    }

    fn read(plan: &AppPlan, ordered: &[&Event], coverage: &Coverage, zero: Zero) -> Self {
        let end = checkpoint(ordered, Checkpoint::End);
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        let at_zero = View::after(ordered.iter().copied().take_while(|event| event.boot_ns < zero.at));
        let mut history = Self {
            plan: plan.clone(),
            probes: Vec::new(),
            ended: Vec::new(),
            rounds: Vec::new(),
            late_answers: Vec::new(),
            looks: Vec::new(),
            may_watch_nodes: environment.is_none_or(|on| on.kind().profile().is_probed_by_writes),
            first_leader: at_zero.holder().map(str::to_owned),
            seen_until: end.or(ordered.last().map(|event| event.boot_ns)).unwrap_or_default(),
            interventions: Vec::new(),
            gaps: coverage.gaps(&[Watched::Client(plan.application.clone())]).cloned().collect(),
            was_awaited: end.is_some() && checkpoint(ordered, Checkpoint::PutBack).is_some(),
        };
        for event in ordered.iter().take_while(|event| end.is_none_or(|end| event.boot_ns <= end)) {
            history.take(event);
        }
        // The last probe can still have been under way.
        if let (Some(last), Some(end)) = (history.probes.last(), end)
            && end.since(last.end) > Duration::from_millis(plan.timeout_ms) + RESOLUTION
        {
            history.add_silence(last.end, None);
        }
        history
    }

    /// Processes an event, if it is about this application.
    fn take(&mut self, event: &Event) {
        let at = event.boot_ns;
        if let Some(probe) = event.after::<AppProbe>()
            && probe.application == self.name()
        {
            self.add_probe(event, probe);
        } else if let Some(rounds) = event.after::<AppRounds>()
            && rounds.application == self.name()
        {
            self.rounds.push((at, rounds.clone()));
        } else if let Some(late) = event.after::<AppLateAnswer>()
            && late.application == self.name()
        {
            self.late_answers.push((at, Duration::from_millis(late.took_ms)));
        } else if let Some(look) = event.after::<AppSockets>()
            && look.application == self.name()
        {
            self.looks.push((at, look.clone()));
        } else if let Some(ended) = event.after::<AppEnded>()
            && ended.application == self.name()
        {
            self.ended.push((at, ended.clone()));
        }
    }

    fn add_probe(&mut self, event: &Event, probe: &AppProbe) {
        let begin = event.boot_ns - Duration::from_millis(probe.took_ms);
        if let Some(last) = self.probes.last()
            && begin.since(last.end) > RESOLUTION
        {
            self.add_silence(last.end, Some(begin));
        }
        self.probes.push(Write {
            id: self.probes.len() as u64,
            session: Session::Kept,
            begin,
            end: event.boot_ns,
            outcome: if probe.error.is_none() { WriteOutcome::Acknowledged } else { WriteOutcome::Failed },
            node: None,
            line: event.line,
        });
    }

    fn add_silence(&mut self, since: BootInstant, until: Option<BootInstant>) {
        self.gaps.push(Unseen {
            of: Watched::Client(self.name().to_owned()),
            since,
            until,
            cause: GapCause::Client,
            why: format!("netsplit began no probe of {}", self.name()),
            caught_up: false,
        });
    }

    pub fn name(&self) -> &str {
        &self.plan.application
    }

    /// Returns for how long its last probes have succeeded. Those before `from` do not count.
    pub fn has_worked_for(&self, from: BootInstant) -> Duration {
        let is_good = |probe: &&Write| probe.outcome == WriteOutcome::Acknowledged && probe.end >= from;
        let first = self.probes.iter().rev().take_while(is_good).last();
        // The first one can have waited for the end of an outage.
        let since = first.map(|first| if first.took() < WRITE_PAUSE { first.begin } else { first.end });
        since.zip(self.probes.last()).map_or_default(|(since, last)| last.end.since(since))
    }

    /// Returns for how long it had worked before each time that it failed again, after the cluster's last outage.
    pub fn relapses(&self, run: &History) -> Vec<Duration> {
        let fault = run.fault.map_or_default(|(begin, _)| begin);
        let cluster_back =
            run.stops_of_the_cluster().iter().map(|stop| stop.seen_until).fold(fault, Ord::max);
        let failures = self.failures_after(fault);
        let mut worked = Vec::new();
        for (previous, next) in failures.iter().zip(failures.iter().skip(1)) {
            if next.start > cluster_back {
                worked.push(next.start.since(previous.end));
            }
        }
        worked
    }

    /// Returns the times in which its probes failed, if they ended after `from`.
    fn failures_after(&self, from: BootInstant) -> Vec<Range<BootInstant>> {
        let mut failures = Vec::new();
        for series in self.as_client().writes.chunk_by(|probe, next| probe.outcome == next.outcome) {
            let (first, last) = (&series[0], &series[series.len() - 1]);
            if first.outcome == WriteOutcome::Failed && last.end > from {
                failures.push(first.begin..last.end);
            }
        }
        failures
    }

    /// Returns whether it has worked for long enough to be back for good: for twice as long as between any two of its failures.
    pub fn has_settled(&self, run: &History) -> bool {
        let has_failed = self.probes.iter().any(|probe| probe.outcome == WriteOutcome::Failed);
        let proof = 2 * self.relapses(run).into_iter().max().unwrap_or_default();
        !has_failed
            || self.has_worked_for(BootInstant::default()) >= proof.clamp(SHORTEST_PROOF, LONGEST_PROOF)
    }

    /// Returns its outages of 2 s or more.
    pub fn stops(&self) -> Vec<Outage> {
        self.as_client().stops()
    }

    /// Returns the probes that were slow but within `timeout`, if there were three or more.
    /// One that took far longer than the others waited for an outage.
    pub(crate) fn slow_probes(&self) -> Vec<&Write> {
        let is_slow = |probe: &Write| {
            probe.outcome == WriteOutcome::Acknowledged && (WRITE_PAUSE..SLOWEST).contains(&probe.took())
        };
        let mut slow: Vec<_> = self.probes.iter().filter(|probe| is_slow(probe)).collect();
        if slow.len() < 3 {
            return Vec::new();
        }
        let mut times: Vec<_> = slow.iter().map(|probe| probe.took()).collect();
        times.sort_unstable();
        slow.retain(|probe| probe.took() <= 2 * times[(times.len() - 1) / 2]);
        slow
    }

    /// Returns the probes as the writes of a client. Successes that last less than [`STEADY`] end no outage, so they are left out.
    fn as_client(&self) -> ClientHistory {
        let mut writes = Vec::new();
        for same in self.probes.chunk_by(|one, next| one.outcome == next.outcome) {
            let is_steady = same[same.len() - 1].end.since(same[0].begin) >= STEADY;
            if is_steady || writes.is_empty() || same[0].outcome == WriteOutcome::Failed {
                writes.extend_from_slice(same);
            }
        }
        let slow = self.slow_probes();
        for write in &mut writes {
            if slow.binary_search_by_key(&write.id, |probe| probe.id).is_ok() {
                write.begin = write.end;
            }
        }
        ClientHistory {
            writes,
            unseen: self.gaps.iter().rfind(|gap| gap.is_long()).map(|gap| gap.why.clone()),
            gaps: self.gaps.clone(),
            ..ClientHistory::named(self.name())
        }
    }

    /// Returns the run with this application as its only client, so that its outages follow the rules of all others.
    pub fn alone_in(&self, run: &History) -> History {
        History {
            clients: vec![self.as_client()],
            reverts: run.reverts.clone(),
            clean_up: run.clean_up,
            interventions: self.interventions.clone(),
            ..History::default()
        }
    }
}

impl History {
    /// Returns the outages of netsplit's own clients that make the RTO, by their beginnings.
    pub fn stops_of_the_cluster(&self) -> Vec<Outage> {
        let mut stops: Vec<_> = self.behind_the_rto().flat_map(ClientHistory::stops).collect();
        // Each new connection can wait for a dead host in a list, while the cluster takes writes on open ones.
        if let Some(app) = self.client(APP) {
            let own: Vec<_> = app.waits().into_iter().map(|(_, wait)| wait).filter(Outage::is_stop).collect();
            stops.retain(|stop| {
                stop.end.is_none()
                    || stop.length() >= SHORTEST_PROOF
                    || own.iter().any(|own| own.begin < stop.seen_until && stop.begin < own.seen_until)
            });
        }
        stops.sort_by_key(|stop| stop.begin);
        stops
    }
}
