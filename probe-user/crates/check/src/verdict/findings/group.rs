//! What the record of one group shows.

use super::expectations::{self, Judgements};
use crate::{
    causes::{Account, BY_ROLES, Cause, Explanation, MadeFault, Reason, Run, Subject},
    patroni::PATRONI,
    verdict::{
        Grounds,
        grounds::MeasuredRun,
        interventions,
        recorded::RecordedRun,
        recording::{self, OutageRecord},
        result::INTERRUPTED,
        steps::answers,
    },
};
use netsplit_history::{Accepted, ClientResult, Figure, Figures, Group, History, Outage, Transition, View};
use netsplit_scenario::{Evidence, Expectation, ExpectationVerdict};
use netsplit_spec::{clients::BESIDE, system::SystemKind};

/// The findings of one group, or of several that were merged.
pub(super) struct GroupFindings {
    pub(super) expectations: Judgements,
    pub(super) figures: Figures,
    pub(super) clients: Vec<ClientResult>,
    pub(super) grounds: Grounds,
    pub(super) transitions: Vec<Transition>,
    pub(super) account: Account,
    pub(super) faults: Vec<MadeFault>,
    pub(super) reasons: Vec<Reason>,
    pub(super) at_the_same_time: Vec<Cause>,
    /// The outages of a recording.
    pub(super) outages: Vec<OutageRecord>,
    /// The outage in which a recording began, if it began in one.
    pub(super) first_outage: Option<OutageRecord>,
    /// `None` if nothing was recorded.
    pub(super) history: Option<History>,
    /// The outages of netsplit's own clients.
    pub(super) stops: Vec<Outage>,
}

impl GroupFindings {
    /// Judges `group`, which is one of `all_groups`.
    pub(super) fn judge(
        run: &RecordedRun<'_>,
        group: &Group<'_>,
        evidence: &mut Evidence<'_>,
        all_groups: &[Group<'_>],
    ) -> Self {
        evidence.history.interventions = interventions::of(run.scenario, evidence, &evidence.history);
        let evidence = &*evidence;
        let history = evidence.zero.map(|_| &evidence.history);
        let is_first_group = group.name == all_groups[0].name;
        let expectations = expectations::judge(run, group, is_first_group, evidence);
        let failed = expectations::failed(run.scenario, &expectations);

        let mut found = Self::measure(run, evidence, history, &failed);
        found.forget_idle_clients(evidence);
        found.forget_outage_before_the_fault(run);
        if let Some(history) = history {
            found.explain(run, evidence, history, &failed, all_groups);
        }
        Self { expectations, history: history.cloned(), transitions: evidence.transitions.clone(), ..found }
    }

    /// Computes the clients, figures, grounds and stops. The other fields stay empty.
    fn measure(
        run: &RecordedRun<'_>,
        evidence: &Evidence<'_>,
        history: Option<&History>,
        failed: &[&Expectation],
    ) -> Self {
        let accept = &run.accept;
        let recorded = history.zip(evidence.zero);
        let clients = match recorded {
            Some((history, zero)) => ClientResult::all(history, zero, accept),
            None => Vec::new(),
        };
        let mut figures = Figures::of(recorded, &clients, accept);
        figures.course = evidence.exact_course();
        let grounds = match history {
            Some(history) => {
                let outcome = MeasuredRun { evidence, history, figures: &figures, failed, accept };
                Grounds::of(run.scenario, &outcome, run.error())
            }
            None => Grounds::default(),
        };
        Self {
            clients,
            figures,
            grounds,
            stops: history.map_or_default(History::stops_of_the_cluster),
            expectations: Judgements::new(),
            transitions: Vec::new(),
            account: Account::default(),
            faults: Vec::new(),
            reasons: Vec::new(),
            at_the_same_time: Vec::new(),
            outages: Vec::new(),
            first_outage: None,
            history: None,
        }
    }

    /// Removes each client that is beside a node without data, and has no acknowledged write.
    fn forget_idle_clients(&mut self, evidence: &Evidence<'_>) {
        let without_data = View::after(evidence.events.iter().copied()).roles.without_data();
        self.clients.retain(|client| {
            let node = client.name.strip_prefix(BESIDE);
            client.acknowledged > Some(0) || !node.is_some_and(|node| without_data.contains(node))
        });
    }

    /// Makes the outage unknown if it began before the first fault. It is then not the outage of that fault.
    pub(super) fn forget_outage_before_the_fault(&mut self, run: &RecordedRun<'_>) {
        if self.grounds.baseline.holds != Accepted::No || run.error().is_some() {
            return;
        }
        self.figures.replace_outage(
            Figure::unknown("the outage began before the fault").judge(run.accept.outage_s()),
        );
        self.figures.outage_of = None;
        self.figures.outage_end = None;
        self.figures.outages = None;
        self.figures.total_outage = None;
        self.figures.course.writes_stopped_s = None;
        self.figures.course.write_outage_longest_s = None;
        for client in &mut self.clients {
            client.outage = None;
        }
    }

    /// Adds the phases, losses and causes. For a recording with writes, it also adds each outage.
    fn explain(
        &mut self,
        run: &RecordedRun<'_>,
        evidence: &Evidence<'_>,
        history: &History,
        failed: &[&Expectation],
        all_groups: &[Group<'_>],
    ) {
        let recovery = self.grounds.recovery.holds;
        let has_failed = !failed.is_empty() || has_failed_step(run) || recovery == Accepted::No;
        let rto = self.figures.outage.value;
        let Some(explained) = Run::new(run.scenario, evidence, history, rto, has_failed) else { return };
        let explained = explained.among(all_groups);
        let system = match explained.environment.kind() {
            SystemKind::Patroni => PATRONI,
            SystemKind::Postgres | SystemKind::Commands | SystemKind::Nodes => BY_ROLES,
        };
        let failures = Subject::of_failures(recovery, failed, &self.figures);
        Explanation {
            account: self.account,
            faults: self.faults,
            reasons: self.reasons,
            at_the_same_time: self.at_the_same_time,
        } = Explanation::new(&explained, system, &failures, Some(&self.figures));

        let is_recording_with_writes =
            netsplit_history::recording(&evidence.events).is_some_and(|recording| recording.writes);
        if is_recording_with_writes && !run.steps.is_empty() {
            self.outages = recording::outages(&explained, system);
            self.first_outage = recording::first_outage(&explained);
        }
    }
}

/// Returns whether a step got an unexpected answer, or ended with an error other than an interrupt.
fn has_failed_step(run: &RecordedRun<'_>) -> bool {
    let answers = answers(run.scenario, &run.steps);
    let mut errors = run.steps.iter().filter_map(|step| step.error.as_deref());
    answers.iter().any(|answer| answer.verdict == ExpectationVerdict::Fail)
        || errors.any(|error| error != INTERRUPTED)
}
