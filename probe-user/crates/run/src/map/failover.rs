//! Judges the loss of the leader under a cut, by the same loss without a cut.
//!
//! For example, the leader of three nodes fails without a cut, and clients cannot write for 20 s. That is the usual failover. The map
//! then cuts the link between the two standbys, and takes the leader away again. The inventory accepts an outage of 15 s.
//!
//! - An outage of 24 s breaks that limit, but is no harm of the cut: it is at most a quarter longer than the usual one. The map names
//!   the broken limit once, for all runs.
//! - An outage of 26 s is the harm `long-outage`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CutHarm, MapOutcome, MapTrial, driver::has_several_writable_nodes, limits::broken_of_inventory};
use crate::policy_run::RunTimes;
use crate::policy_run::limits::LAST_WRITES;
use netsplit_check::verdict::{Criterion, RunResult, StepDoes, StepRecord};
use netsplit_history::{FigureKind, Figures, Harm, View, Zero, by_group, in_order, zero};
use netsplit_protocol::events::Event;
use netsplit_spec::{accept::CountLimit, cluster::Inventory};

/// Asynchronous replication can lose the writes of this many seconds in any crash.
const LAST_SECONDS: f64 = 1.0;

/// Harm is usual up to this multiple of what the loss did without a cut.
const USUAL_SPREAD: f64 = 2.0;

/// How the tier `failovers` takes the leader away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaderLoss {
    /// Its machine loses its power.
    PowerOff,
    /// All its packets are dropped, except those of SSH.
    Isolation,
}

/// What a run of the tier `failovers` saw around the loss of the leader.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Takeover {
    /// The node that led in its place when the faults ended. `null` if none did.
    pub successor: Option<String>,
    /// The place in `machines` by which the cut's `shape` names the successor. `null` if the cut does not name it.
    pub successor_in_cut: Option<usize>,
    /// Whether the cluster's own tools showed the same just before the loss as before the cut.
    pub is_hidden: bool,
    /// How long before the loss the oldest lost write was acknowledged, in seconds.
    pub oldest_lost_s: f64,
}

/// The runs in which the cluster replaced its leader without a cut.
#[derive(Clone, Debug, Default)]
pub(super) struct UsualFailover(Vec<MapOutcome>);

impl UsualFailover {
    pub(super) fn of(without_cut: &[MapTrial]) -> Self {
        Self(without_cut.iter().filter_map(MapTrial::recovered).cloned().collect())
    }

    pub(super) fn was_seen(&self) -> bool {
        !self.0.is_empty()
    }

    /// A failover under a cut may take a quarter longer than the usual one.
    fn longest_outage_s(&self) -> f64 {
        1.25 * self.0.iter().filter_map(|outcome| outcome.figures.outage.value).fold(0.0, f64::max)
    }

    /// Returns the times of a run under a cut.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "an outage is some seconds")]
    pub(super) fn times(&self, times: RunTimes) -> RunTimes {
        let outage_s = times.outage_s.max(self.longest_outage_s().ceil() as u64);
        let hold_s = times.hold_s.max(outage_s);
        RunTimes { outage_s, hold_s, recovery_s: times.recovery_s + hold_s, ..times }
    }

    /// Returns what a run showed beyond the usual failover.
    pub(super) fn judge(
        &self,
        result: RunResult,
        events: &[Event],
        cluster: &Inventory,
        times: RunTimes,
        cut_inside: Option<&str>,
    ) -> MapOutcome {
        let Some(moments) = LossMoments::of(&result) else {
            let doubt = Some("the run ended before the loss of the leader".to_owned());
            return MapOutcome { doubt, ..MapOutcome::of(result, cluster, times, cut_inside) };
        };
        let views = Views::at(&moments, events);
        let takeover = Takeover {
            successor: views.successor().map(str::to_owned),
            successor_in_cut: None,
            is_hidden: views.before_loss.looks_like(&views.before_cut),
            oldest_lost_s: moments.oldest_lost_s(&result),
        };
        let comparison = FailoverUnderCut {
            usual: self,
            lost: LostWrites { count: lost_writes(&result.figures), oldest_s: takeover.oldest_lost_s },
            could_any_crash_lose_them: may_be_asynchronous(cluster, &result)
                && moments.are_only_last_writes_lost(&result),
            outage_s: result.figures.outage.value,
        };
        let stopped_before_s = moments.outage_before_loss_s(&result);
        let broken_limits = broken_of_inventory(&cluster.accept, &result);
        let is_usual = |criterion: &Criterion<'_>, harm| comparison.is_usual(criterion, harm);
        let mut outcome = MapOutcome::beyond(&is_usual, result, cluster, times, cut_inside);
        if outcome.harm.is_empty() {
            outcome.doubt = views.doubt_of_a_harmless_run(outcome.doubt);
        } else if stopped_before_s > 2.0 * LAST_SECONDS {
            let reason =
                format!("In this run, writes had stopped {stopped_before_s:.0} s before the leader failed.");
            outcome.reasons.insert(0, reason);
        }
        MapOutcome { takeover: Some(takeover), broken_limits, ..outcome }
    }

    /// Returns the runs that did this harm.
    fn runs_with(&self, harm: CutHarm) -> impl Iterator<Item = &MapOutcome> {
        self.0.iter().filter(move |outcome| outcome.harm.contains(&harm))
    }
}

/// The facts of a run under a cut that decide which of its harms are usual.
struct FailoverUnderCut<'u> {
    usual: &'u UsualFailover,
    lost: LostWrites,
    /// Whether replication may be asynchronous, and only the writes around the loss of the leader are gone.
    could_any_crash_lose_them: bool,
    outage_s: Option<f64>,
}

impl FailoverUnderCut<'_> {
    /// Returns whether the loss of the leader does about as much of this harm without a cut.
    fn is_usual(&self, criterion: &Criterion<'_>, harm: CutHarm) -> bool {
        let mut same_harm = self.usual.runs_with(harm);
        let Criterion::Figure(row) = criterion else {
            // A criterion such as the recovery has no amount to compare. Each run without a cut must have its harm.
            return self.usual.was_seen() && same_harm.count() == self.usual.0.len();
        };
        if row.is_about_lost_writes() {
            self.could_any_crash_lose_them || same_harm.any(|usual| loses_as_much(usual, self.lost))
        } else if row.kind == FigureKind::Outage {
            harm == CutHarm::new(Harm::Outage)
                && self.outage_s.is_some_and(|outage_s| outage_s <= self.usual.longest_outage_s())
        } else {
            same_harm.any(|usual| has_as_much(usual, row.kind, row.figure.value))
        }
    }
}

/// The acknowledged writes that a run has lost.
#[derive(Clone, Copy)]
struct LostWrites {
    count: f64,
    /// How long before the loss of the leader the oldest of them was acknowledged, in seconds.
    oldest_s: f64,
}

impl LostWrites {
    fn of(outcome: &MapOutcome) -> Self {
        let oldest_s = outcome.takeover.as_ref().map_or(0.0, |takeover| takeover.oldest_lost_s);
        Self { count: lost_writes(&outcome.figures), oldest_s }
    }
}

/// Returns whether a leader may acknowledge a write that no other node has. Where each node takes writes, a quorum acknowledges them,
/// as in etcd.
fn may_be_asynchronous(cluster: &Inventory, result: &RunResult) -> bool {
    !has_several_writable_nodes(result)
        && cluster.setup().synchronous != Some(true)
        && cluster.accept.lost_writes != Some(CountLimit::AtMost(0))
}

/// Returns the lost writes of all clients.
#[expect(clippy::cast_precision_loss, reason = "counts of a run's writes are small")]
pub fn lost_writes(figures: &Figures) -> f64 {
    figures.uncounted.iter().map(|client| client.lost_writes as f64).chain(figures.lost_writes.value).sum()
}

/// Returns whether a run without a cut has lost about as many writes as this one, and had two primaries for about as long.
pub(super) fn is_as_bad(usual: &MapOutcome, outcome: &MapOutcome) -> bool {
    outcome.harm.iter().all(|harm| match harm.kind() {
        _ if !usual.harm.contains(harm) => false,
        Harm::WrongData => loses_as_much(usual, LostWrites::of(outcome)),
        Harm::SplitBrain => has_as_much(usual, FigureKind::SplitBrain, outcome.figures.split_brain.value),
        _ => false,
    })
}

/// Returns whether a run without a cut has lost about as many writes, and about as old ones. The old leader can lose many writes after
/// its loss. By their count alone, they would hide the older writes that the cut had kept from the standbys.
fn loses_as_much(usual: &MapOutcome, lost: LostWrites) -> bool {
    let usual = LostWrites::of(usual);
    lost.count <= USUAL_SPREAD * usual.count + f64::from(LAST_WRITES)
        && lost.oldest_s <= USUAL_SPREAD * usual.oldest_s + LAST_SECONDS
}

/// Returns whether a run without a cut has about this value in a figure, or more.
fn has_as_much(usual: &MapOutcome, kind: FigureKind, value: Option<f64>) -> bool {
    let Some((_, figure)) = usual.figures.all().find(|(other, _)| *other == kind) else { return false };
    let (Some(value), Some(usual_value)) = (value, figure.value) else { return false };
    usual_value > 0.0 && value <= USUAL_SPREAD * usual_value + 1.0
}

/// The moments of a run that takes the leader away, in seconds from its zero.
#[expect(clippy::struct_field_names, reason = "`_s` is their unit")]
struct LossMoments {
    /// The beginning of the first fault. That is the cut, if the run has one.
    first_fault_s: f64,
    /// The beginning of the last fault, which takes the leader away.
    loss_began_s: f64,
    /// The end of that step.
    loss_ended_s: f64,
    /// The end of the last step under the faults.
    healed_s: f64,
}

impl LossMoments {
    /// Reads the moments from the steps. `None` if the run had no fault, or ended within one of these steps.
    fn of(result: &RunResult) -> Option<Self> {
        let steps: Vec<_> = result.steps.iter().take_while(|step| !ends_the_faults(step)).collect();
        let first_fault = steps.iter().find(|step| is_a_fault(step))?;
        let loss = steps.iter().rfind(|step| is_a_fault(step))?;
        Some(Self {
            first_fault_s: first_fault.from_s,
            loss_began_s: loss.from_s,
            loss_ended_s: loss.to_s?,
            healed_s: steps.last()?.to_s?,
        })
    }

    /// Returns how long before the loss of the leader the oldest lost write was acknowledged. 0 if no such write is lost.
    fn oldest_lost_s(&self, result: &RunResult) -> f64 {
        result.losses.iter().map(|writes| self.loss_began_s - writes.from_s).fold(0.0, f64::max)
    }

    /// Returns whether writes are lost, and all of them were acknowledged within [`LAST_SECONDS`] of the loss of the leader.
    fn are_only_last_writes_lost(&self, result: &RunResult) -> bool {
        !result.losses.is_empty()
            && self.oldest_lost_s(result) <= LAST_SECONDS
            && result.losses.iter().all(|writes| writes.to_s <= self.loss_ended_s + LAST_SECONDS)
    }

    /// Returns how long before the loss of the leader the longest outage began. It is 0 if that outage was over by then, and negative if
    /// it began later.
    fn outage_before_loss_s(&self, result: &RunResult) -> f64 {
        match (result.phases.first(), result.phases.last()) {
            (Some(first), Some(last)) if self.loss_began_s <= last.to_s => self.loss_began_s - first.from_s,
            _ => 0.0,
        }
    }
}

fn is_a_fault(step: &StepRecord) -> bool {
    matches!(step.does, Some(StepDoes::Apply | StepDoes::Act))
}

/// Returns whether a step is a revert, or one that the run has added after those of its scenario.
fn ends_the_faults(step: &StepRecord) -> bool {
    matches!(step.does, None | Some(StepDoes::Revert))
}

/// The cluster at the [`LossMoments`] of a run. With shards, it is the first one, whose leader the map takes away.
struct Views {
    before_cut: View,
    before_loss: View,
    at_healing: View,
}

impl Views {
    fn at(moments: &LossMoments, events: &[Event]) -> Self {
        let (groups, zero) = (by_group(events), zero(events));
        let ordered = groups.first().map_or_default(|group| in_order(&group.events));
        Self {
            before_cut: view_before(moments.first_fault_s, &ordered, zero),
            before_loss: view_before(moments.loss_began_s, &ordered, zero),
            at_healing: view_before(moments.healed_s, &ordered, zero),
        }
    }

    /// Returns the node that led when the faults ended, unless it had led before the loss, too.
    fn successor(&self) -> Option<&str> {
        self.at_healing.holder().filter(|node| Some(*node) != self.before_loss.holder())
    }

    /// Returns why a run without harm does not show that a failover works under its cut. `doubt` is what its figures leave open.
    fn doubt_of_a_harmless_run(&self, doubt: Option<String>) -> Option<String> {
        if self.before_loss.holder() != self.before_cut.holder() {
            return Some("the cut alone had moved the lead in this run".to_owned());
        }
        if doubt.is_none() && self.successor().is_none() {
            return Some("netsplit saw no other node take the lead".to_owned());
        }
        doubt
    }
}

/// Returns the cluster just before this second of a run. The view is empty if the run has no zero.
fn view_before(at_s: f64, ordered: &[&Event], zero: Option<Zero>) -> View {
    let is_earlier = |event: &&Event| zero.is_some_and(|zero| zero.seconds(event.boot_ns) < at_s);
    View::after(ordered.iter().copied().take_while(is_earlier))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::tests::{patroni, run_with_an_outage};

    #[test]
    fn an_outage_is_usual_up_to_a_quarter_longer_than_without_a_cut() {
        let cluster = patroni();
        let times = RunTimes::of(&cluster, None);
        let usual =
            UsualFailover(vec![MapOutcome::of(run_with_an_outage(20.0, 15.0), &cluster, times, None)]);
        let harm_of = |outage_s: f64| {
            let mut result = run_with_an_outage(outage_s, 15.0);
            result.steps = vec![StepRecord {
                index: 0,
                what: "power off".to_owned(),
                does: Some(StepDoes::Act),
                from_s: 0.0,
                to_s: Some(0.1),
                error: None,
                action: None,
            }];
            usual.judge(result, &[], &cluster, times, None).harm
        };
        assert!(harm_of(24.0).is_empty());
        assert_eq!(harm_of(26.0), [CutHarm::new(Harm::Outage)]);
    }
}
