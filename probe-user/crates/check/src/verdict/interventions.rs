//! Finds the actions that can have ended an outage.

use std::time::Duration;

use super::grounds::{Done, Timetable};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    History, Intervention, Outage, OutageEnd, RESOLUTION, View, before, longest_wait, touched,
};
use netsplit_protocol::events::{EndedBy, FaultEnded};
use netsplit_scenario::{Evidence, Scenario};
use netsplit_spec::cluster::{Server, SiteChange};

/// An outage that has ended.
struct Ended<'r> {
    evidence: &'r Evidence<'r>,
    outage: Outage,
    back: BootInstant,
    /// How long the cluster may need for a failover.
    failover: Duration,
    /// The node that led when writes were back.
    leader: Option<String>,
    /// Whether a node without a fault took over within the time for a failover, and clients found it a moment later.
    is_usual_failover: bool,
    /// Whether more than half of the nodes had no fault.
    has_kept_majority: bool,
}

/// Returns the steps that can have ended an outage, and then the faults that something else has ended.
pub(super) fn of(scenario: &Scenario, evidence: &Evidence<'_>, history: &History) -> Vec<Intervention> {
    let Some(zero) = evidence.zero else { return Vec::new() };
    let Some((client, longest_session, longest)) = longest_wait(history, zero) else { return Vec::new() };
    let table = Timetable::of(scenario, evidence);
    let mut all = Vec::new();
    let mut previous_end = BootInstant::default();
    for (session, outage) in client.waits() {
        if session != longest_session || !outage.is_stop() {
            continue;
        }
        let Some(back) = outage.end else { continue };
        // A gap divides an outage into parts with the same end.
        let is_another_outage = outage.end != longest.end;
        if outage == longest || (is_another_outage && has_action_between(&table, outage.begin, back)) {
            let ended = Ended::new(evidence, outage, back);
            let found = table.steps.iter().filter_map(|step| ended.by_step(step));
            all.extend(found.filter(|found| (previous_end..=back).contains(&found.at)));
            previous_end = back;
        }
    }
    all.extend(faults_ended_by_others(evidence, &table));
    all
}

/// Returns whether an action ran in this time, or had ended just before it.
fn has_action_between(table: &Timetable<'_>, from: BootInstant, to: BootInstant) -> bool {
    table.steps.iter().any(|step| step.action.is_some() && step.begin <= to && from <= step.end + RESOLUTION)
}

/// Returns the ends of faults that neither a step nor a deadline explains.
fn faults_ended_by_others(evidence: &Evidence<'_>, table: &Timetable<'_>) -> Vec<Intervention> {
    let mut all = Vec::new();
    for event in &evidence.events {
        let Some(fault) = event.after::<FaultEnded>() else { continue };
        let at = event.boot_ns;
        let is_early = fault.deadline.is_none_or(|deadline| at + RESOLUTION < deadline);
        let mut actions = table.steps.iter().filter(|step| step.action.is_some());
        if matches!(fault.by, EndedBy::Other | EndedBy::AgentGone)
            && is_early
            && !actions.any(|step| (step.begin - RESOLUTION..=step.end).contains(&at))
        {
            all.push(Intervention { at, end: OutageEnd::Unknown });
        }
    }
    all
}

impl<'r> Ended<'r> {
    fn new(evidence: &'r Evidence<'r>, outage: Outage, back: BootInstant) -> Self {
        let failover = evidence.scope.failover;
        // A client can find the new leader before an observer does.
        let leader = View::after(before(&evidence.events, back + RESOLUTION)).holder().map(str::to_owned);
        let earlier = View::after(before(&evidence.events, outage.begin - RESOLUTION));
        let touched = touched(&evidence.events);
        let is_successor = |node: &String| earlier.holder() != Some(node) && !touched.contains(node);
        let is_usual_failover =
            leader.as_ref().is_some_and(is_successor) && back.since(outage.begin) <= failover + RESOLUTION;
        let has_kept_majority = touched.iter().all(|machine| evidence.nodes.contains(machine))
            && 2 * touched.len() < evidence.nodes.len();
        Self { evidence, outage, back, failover, leader, is_usual_failover, has_kept_majority }
    }

    fn by_step(&self, step: &Done<'_>) -> Option<Intervention> {
        let (action, acted) = (step.cluster_action()?, step.action?);
        acted.outcome.as_ref()?;
        let by_step = OutageEnd::Step { step: step.what.to_owned() };
        if let Some((change, _)) = action.changes_site() {
            let at = step.begin.max(self.outage.begin + Duration::from_nanos(1));
            let site_of = |node: &str| self.evidence.history.layout.site_of(node);
            let leads = self.leader.as_deref().and_then(site_of) == acted.names().find_map(site_of);
            let is_in_it = leads && step.begin < self.back && self.outage.begin < step.end;
            return (change == SiteChange::Promote && is_in_it).then_some(Intervention { at, end: by_step });
        }
        if step.restores() {
            return self.by_repair(step, step.begin, by_step);
        }
        if let Some(span) = action.span()
            && action.is_for_any_host()
        {
            let over = step.begin + self.evidence.span(span).ok()?;
            return self.by_repair(step, over, OutageEnd::Expiry { step: step.what.to_owned() });
        }
        // The step that has caused the outage has not ended it.
        if step.begin < self.outage.begin + RESOLUTION || action.maintenance() == Some(true) {
            return None;
        }
        let is_prompt = self.back.since(step.end) <= self.failover;
        let is_a_fault = !step.runs_a_program();
        let end = match &acted.request {
            Some(request) if request.status.is_some_and(|status| status >= 400) => return None,
            Some(_) if is_prompt => by_step,
            None if is_a_fault && (self.is_usual_failover || !is_prompt) => return None,
            // netsplit does not know what a program does, or whether a further fault has fenced a node.
            None if !is_a_fault && is_prompt && !self.is_usual_failover => by_step,
            _ => OutageEnd::Unknown,
        };
        Some(Intervention { at: step.begin, end })
    }

    /// Judges a step whose fault was over from this moment on.
    fn by_repair(&self, step: &Done<'_>, at: BootInstant, end: OutageEnd) -> Option<Intervention> {
        let action = step.cluster_action()?;
        let is_for_all = |server: Server| server.own_machine().is_some() || server == Server::KEEPALIVED;
        let serves_all_nodes = action.maintenance().is_some() || action.server().is_some_and(is_for_all);
        if self.is_usual_failover && self.has_kept_majority && !serves_all_nodes {
            return None;
        }
        // A server can need any time to start. Its peers react within the time for a failover.
        let is_of_the_leader = self.leader.as_ref().is_some_and(|leader| step.acts_on(leader));
        let is_long_ago = self.back.since(at.max(step.end)) > 2 * self.failover;
        let end = if is_long_ago && !is_of_the_leader { OutageEnd::Unknown } else { end };
        // A `start` right after its `kill` can come before the first write that fails.
        let at =
            if self.outage.lasts_at(at) { at.max(self.outage.begin + Duration::from_nanos(1)) } else { at };
        Some(Intervention { at, end })
    }
}
