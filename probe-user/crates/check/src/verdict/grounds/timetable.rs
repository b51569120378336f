//! When the steps of a run took place, and how late they were.

use std::time::Duration;

use netsplit_base::clock::BootInstant;
use netsplit_history::end_of_steps;
use netsplit_protocol::events::{Acted, StepMark, Watched};
use netsplit_scenario::{ClusterAction, Evidence, Scenario, Step, StepKind};

/// A fault that ends this much too early or too late is as written. The last moment at which a host saw it is no more exact.
pub(super) const SLACK: Duration = Duration::from_secs(1);

pub(in crate::verdict) struct Timetable<'r> {
    pub(in crate::verdict) steps: Vec<Done<'r>>,
    /// When the steps ended.
    pub(in crate::verdict) end: BootInstant,
    /// The times in which the next step was due, or may have been, and did not begin.
    delays: Vec<(BootInstant, BootInstant)>,
}

/// A step that has begun.
pub(in crate::verdict) struct Done<'r> {
    /// `None` for the watch after the last step.
    pub(in crate::verdict) kind: Option<&'r StepKind>,
    pub(in crate::verdict) what: &'r str,
    pub(in crate::verdict) begin: BootInstant,
    pub(in crate::verdict) end: BootInstant,
    pub(in crate::verdict) action: Option<&'r Acted>,
}

impl Done<'_> {
    pub(in crate::verdict) fn acts_on(&self, node: &str) -> bool {
        self.action.is_some_and(|action| action.names().any(|name| name == node))
    }

    /// Returns whether it has run a program without a node. That can act on any.
    pub(in crate::verdict) fn may_act_anywhere(&self) -> bool {
        self.action.is_some_and(|action| action.names().next().is_none() && action.request.is_none())
    }

    pub(in crate::verdict) fn cluster_action(&self) -> Option<&dyn ClusterAction> {
        if let Some(StepKind::Act(act)) = self.kind { Some(&*act.action) } else { None }
    }

    /// Returns whether its action is none on a server or a machine, and no request. netsplit does not know its effect then.
    pub(in crate::verdict) fn runs_a_program(&self) -> bool {
        self.action.is_some_and(|acted| acted.request.is_none())
            && self
                .cluster_action()
                .is_some_and(|action| action.server().is_none() && !action.is_for_any_host())
    }

    /// Returns whether maintenance mode is on afterwards, if the step switches it.
    pub(super) fn maintenance(&self) -> Option<bool> {
        self.cluster_action()?.maintenance()
    }

    pub(in crate::verdict) fn restores(&self) -> bool {
        self.cluster_action().is_some_and(ClusterAction::restores) || self.maintenance() == Some(false)
    }

    pub(in crate::verdict) fn disturbs(&self) -> bool {
        matches!(self.kind, Some(StepKind::Apply(_) | StepKind::Act(_))) && !self.restores()
    }
}

impl<'r> Timetable<'r> {
    pub(in crate::verdict) fn of(scenario: &'r Scenario, evidence: &Evidence<'r>) -> Self {
        let end = end_of_steps(&evidence.events).map_or_default(|(at, _)| at);
        let mut steps: Vec<Done<'r>> = Vec::new();
        for event in evidence.events.iter().take_while(|event| event.boot_ns <= end) {
            let Some(mark) = event.after::<StepMark>().filter(|mark| !mark.is_undo()) else { continue };
            // People change the scenario of a stored run, to judge it again. Another `wait` there does not make the run late.
            let is_same =
                |step: &&Step| !matches!(step.kind, StepKind::Wait(_)) || step.in_words() == mark.what;
            let (at, kind) =
                (event.boot_ns, scenario.steps.get(mark.index).filter(is_same).map(|step| &step.kind));
            if mark.begins() {
                steps.push(Done { kind, what: &mark.what, begin: at, end: at, action: None });
            } else if let Some(last) = steps.last_mut() {
                (last.end, last.action) = (at, mark.action.as_ref().or(last.action));
            }
        }
        let stalls: Vec<_> = evidence.coverage.gaps(&[Watched::Steps]).collect();
        let nexts = steps.iter().skip(1).map(|next| next.begin).chain([end]);
        let delays = steps.iter().zip(nexts).filter_map(|(step, next)| {
            let due = if let Some(StepKind::Wait(span)) = step.kind {
                step.begin + evidence.span(span).ok()?
            } else {
                // A step that ends with a stall may have been over when the stall began.
                stalls.iter().find(|stall| stall.overlaps(next - 2 * SLACK, next))?.since.max(step.begin)
            };
            (due + SLACK <= next).then_some((due, next))
        });
        Self { delays: delays.collect(), steps, end }
    }

    /// Returns when the first delay between two moments began, and how long all of them were.
    pub(in crate::verdict) fn delay(
        &self,
        from: BootInstant,
        to: BootInstant,
    ) -> Option<(BootInstant, Duration)> {
        let within = self.delays.iter().filter(|(due, next)| from < *next && *due < to);
        let each = within.map(|(due, next)| (from.max(*due), to.min(*next).since(from.max(*due))));
        each.reduce(|(first, sum), (_, more)| (first, sum + more))
    }

    /// Returns when the first such step began, or else the clean-up.
    pub(in crate::verdict) fn first(&self, wanted: impl Fn(&Done<'_>) -> bool) -> BootInstant {
        self.steps.iter().find(|step| wanted(step)).map_or(self.end, |step| step.begin)
    }
}
