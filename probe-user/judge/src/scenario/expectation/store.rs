//! The times in which netsplit did not see who leads: Patroni's configuration store, or the role of a node. And what they leave unknown.
//!
//! netsplit sees a change from such a time only when the store answers again. The change then happened at some moment of that time.

use std::{collections::BTreeSet, time::Duration};

use super::{Evaluation, Evidence, ExpectationVerdict, Window, window::Bounds};
use netsplit_model::{
    clock::{BootInstant, in_seconds},
    events::{EtcdState, Event, NodeRole, Observation, Reverted, StepMark, UNSEEN_LEADER},
};

/// A shorter gap is ignored. etcd needs about this long to elect its own leader.
const SHORT: Duration = Duration::from_secs(3);

/// The changes from a gap arrive within this time after its end.
const CATCH_UP: Duration = Duration::from_secs(1);

/// How long the store may need to answer again after the last revert or action.
const RETURN: Duration = Duration::from_secs(10);

/// The times in which the leader key and the member keys were not seen.
#[derive(Clone, Debug, Default)]
pub(super) struct StoreGaps {
    /// The beginning and the end of each gap that is over.
    closed: Vec<(BootInstant, BootInstant)>,
    /// The beginning of the gap in which the record ends.
    open: Option<BootInstant>,
    /// Whether a change that was taken back within a gap stays unseen. A store reports it later, but a node does not.
    forgets: bool,
    /// The last revert or action.
    last_change: BootInstant,
}

impl StoreGaps {
    /// Finds the gaps. `ordered` must be in order.
    pub(super) fn of(ordered: &[&Event]) -> Self {
        let mut gaps = Self::default();
        // Patroni can answer from an old copy of the store. So what etcd adds when it is back is late, too.
        let mut without_etcd = None;
        let mut unknown_roles = BTreeSet::new();
        for event in ordered {
            let at = event.boot_ns;
            let ended = match &event.observation {
                Observation::Trouble(said) if said.after.0 == UNSEEN_LEADER => {
                    gaps.open.get_or_insert(without_etcd.unwrap_or(at));
                    None
                }
                Observation::EtcdReachable(etcd) if etcd.after == EtcdState::Reachable => {
                    gaps.open.take().or(without_etcd.take())
                }
                Observation::EtcdReachable(_) => {
                    without_etcd.get_or_insert(at);
                    None
                }
                Observation::Role(role) if matches!(role.after, NodeRole::Unknown(_)) => {
                    unknown_roles.insert(&event.node);
                    gaps.forgets = true;
                    gaps.open.get_or_insert(at);
                    None
                }
                Observation::Role(_) => {
                    unknown_roles.remove(&event.node);
                    gaps.open.take_if(|_| unknown_roles.is_empty())
                }
                Observation::LeaderKey(_) => {
                    without_etcd = without_etcd.map(|_| at);
                    gaps.open.take()
                }
                _ => None,
            };
            gaps.closed.extend(ended.filter(|since| at.since(*since) > SHORT).map(|since| (since, at)));
            let has_acted = event.after::<StepMark>().is_some_and(|mark| mark.action.is_some());
            if has_acted || event.after::<Reverted>().is_some() {
                gaps.last_change = at;
            }
        }
        gaps
    }

    /// Returns the earliest moment of a change that was seen at `at`, if it was seen late.
    pub(super) fn earliest(&self, at: BootInstant) -> Option<BootInstant> {
        let late = self.closed.iter().filter(|(_, end)| *end <= at && at.since(*end) <= CATCH_UP);
        late.map(|(since, _)| *since).min()
    }

    /// Returns the evaluation for a record in which a change before `to` may have stayed unseen.
    pub(super) fn unseen(
        &self,
        evidence: &Evidence<'_>,
        expected: &str,
        to: BootInstant,
    ) -> Option<Evaluation> {
        let zero = evidence.zero.map(|zero| zero.at).unwrap_or_default();
        let forgotten = self.closed.iter().find(|(since, end)| self.forgets && *since < to && *end > zero);
        let unknown = |&(since, end)| {
            Evaluation::unknown(
                expected,
                format!("unknown: it may have changed {}", between(evidence, since, end)),
            )
        };
        self.still_unseen(evidence, expected, to).or_else(|| forgotten.map(unknown))
    }

    /// Returns the evaluation for a record that has not shown who leads since some moment before `to`.
    pub(super) fn still_unseen(
        &self,
        evidence: &Evidence<'_>,
        expected: &str,
        to: BootInstant,
    ) -> Option<Evaluation> {
        let since = self.open.filter(|since| *since < to)?;
        let since = in_seconds(evidence.seconds(since).unwrap_or_default());
        let why = format!("unknown: netsplit did not see {} from {since} on", evidence.source_of_roles());
        let window_end = if to > evidence.end { to } else { BootInstant::default() };
        Some(Evaluation::unknown(expected, why).open(evidence, window_end.max(self.last_change + RETURN)))
    }
}

/// Judges the moment at which a change of the store was seen, as [`Window::judge`] does. `None` is a change that was never seen.
pub(super) fn judge(
    window: &Window,
    what: &str,
    evidence: &Evidence<'_>,
    bounds: Bounds,
    moment: Option<BootInstant>,
) -> Evaluation {
    let seen = window.judge(what, evidence, bounds, moment);
    let Some(moment) = moment else {
        return evidence.store_gaps.unseen(evidence, &seen.expected, bounds.to()).unwrap_or(seen);
    };
    let Some(earliest) = evidence.store_gaps.earliest(moment).map(|earliest| earliest.max(bounds.from))
    else {
        return seen;
    };
    let between = between(evidence, earliest, moment);
    let at_earliest = window.judge(what, evidence, bounds, Some(earliest)).verdict;
    let is_missed = earliest > bounds.to() || moment < bounds.earliest();
    if is_missed || [at_earliest, seen.verdict] == [ExpectationVerdict::Pass; 2] {
        return Evaluation::met(!is_missed, seen.expected, between);
    }
    Evaluation::unknown(seen.expected, format!("unknown: it happened {between}"))
}

/// Describes the moment of a change that was seen late.
pub(super) fn between(evidence: &Evidence<'_>, earliest: BootInstant, seen: BootInstant) -> String {
    let [earliest, seen] = [earliest, seen].map(|at| in_seconds(evidence.seconds(at).unwrap_or_default()));
    format!("between {earliest} and {seen}, while netsplit did not see {}", evidence.source_of_roles())
}
