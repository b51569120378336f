//! Decides whether a disturbance touches what a statement needs. Only then may the statement be unknown, or a bound.

use super::{Oracle, RESOLUTION};
use crate::{
    Hindrance, OBSERVER, Place, System,
    time::{Ms, Span},
};

/// What a statement rests on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// The applications' writes.
    Clients,
    /// Who leads.
    Lead,
    /// The state of each node, and the client beside it.
    Nodes,
}

pub(super) const ALL: &[Need] = &[Need::Clients, Need::Lead, Need::Nodes];

impl Oracle<'_> {
    /// Returns whether one of these things was hidden at some time from the first fault on.
    pub(super) fn is_hidden(&self, needs: &[Need]) -> bool {
        self.is_hidden_between(needs, self.truth.first_fault.unwrap_or(self.truth.zero()), self.truth.ended)
    }

    pub(super) fn is_hidden_between(&self, needs: &[Need], from: Ms, to: Ms) -> bool {
        let then = Span { from, to }.widened(RESOLUTION);
        self.truth.schedule.0.iter().any(|&(hindrance, span)| {
            needs.iter().any(|need| {
                let is_for_good =
                    matches!(hindrance, Hindrance::Lost { ends_clients: true, .. }) && *need != Need::Lead;
                let span = if is_for_good { Span { to: Ms::MAX, ..span } } else { span };
                self.hides(hindrance, *need) && span.overlap(then) > 0
            })
        })
    }

    /// Acknowledgements that went with an agent can be those of lost writes, also from before the fault.
    pub(super) fn may_hide_losses(&self) -> bool {
        self.is_hidden(ALL)
            || self.truth.hindrances().any(|it| matches!(it, Hindrance::Lost { .. } | Hindrance::Fenced(_)))
    }

    fn hides(&self, hindrance: Hindrance, need: Need) -> bool {
        let is_outside = need == Need::Clients || need == Need::Lead && self.case.system == System::Patroni;
        match hindrance {
            Hindrance::NoAnswer(_) => !is_outside,
            Hindrance::Stall(host) | Hindrance::Lost { host, .. } => is_outside == (host == OBSERVER),
            Hindrance::StoreUnseen => need == Need::Lead,
            Hindrance::Slow(_) | Hindrance::SlowUnmarked(_) | Hindrance::Silent(_) => need == Need::Clients,
            // A runner that may choose has to find a better place.
            Hindrance::Behind => is_outside && self.case.observer != Place::Chosen,
            Hindrance::Late(_) | Hindrance::Undone | Hindrance::Suspended | Hindrance::Fenced(_) => false,
        }
    }

    /// Returns whether the runner decided to end the run while it lacked the newest events of a host.
    pub(super) fn has_ended_blindly(&self) -> bool {
        let end = self.truth.end_asked.unwrap_or_default();
        self.truth
            .schedule
            .0
            .iter()
            .any(|(it, span)| matches!(it, Hindrance::Late(_)) && span.widened(RESOLUTION).contains(end))
    }
}
