//! The requests that a scenario sends to Patroni.

use super::{Fact, What, When};
use netsplit_check::verdict::StepRecord;

/// The lowest HTTP status of a refusal.
const REFUSED_FROM: u16 = 400;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Request {
    Switchover,
    Failover,
    Restart,
    Reinitialisation,
    Other,
}

impl Request {
    /// Reads the command of `patronictl restart …`, or the path of `POST http://…/restart`.
    pub(super) fn of(step: &StepRecord) -> Option<Self> {
        let answer = step.action.as_ref()?.request.as_ref()?;
        let command_or_address = answer.request.split(' ').nth(1).unwrap_or_default();
        Some(match command_or_address.rsplit('/').next() {
            Some("switchover") => Self::Switchover,
            Some("failover") => Self::Failover,
            Some("restart") => Self::Restart,
            Some("reinit" | "reinitialize") => Self::Reinitialisation,
            _ => Self::Other,
        })
    }

    pub(super) fn stops_a_node(self) -> bool {
        matches!(self, Self::Restart | Self::Reinitialisation)
    }

    /// Returns what Patroni's answer says. A switchover that it accepts is no fact yet: the leader has to change.
    pub(super) fn fact(step: &StepRecord) -> Option<Fact<'_>> {
        let (request, action) = (Self::of(step)?, step.action.as_ref()?);
        let status = action.request.as_ref()?.status?;
        let what = match request {
            _ if status >= REFUSED_FROM => What::Refused(request, status),
            Self::Restart => What::Restarted,
            Self::Reinitialisation => What::Reinitialised,
            _ => return None,
        };
        let when = When { at_s: step.to_s?, after: Some(step), is_seen_late: false };
        Some(Fact { what, node: action.node.as_deref(), when: Some(when) })
    }
}
