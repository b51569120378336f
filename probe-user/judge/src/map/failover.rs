//! Judges the loss of the leader under a cut, by the same loss without a cut.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{MapHarm, MapTrial, Outcome, Times, driver::has_several_writable_nodes, limits::LAST_WRITES};
use crate::verdict::{Criterion, RunResult, StepDoes};
use netsplit_model::{accept::CountLimit, cluster::Inventory, events::Event};
use netsplit_record::{FigureKind, Figures, View, by_group, in_order, zero};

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
pub(super) struct UsualFailover(Vec<Outcome>);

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
    pub(super) fn times(&self, times: Times) -> Times {
        let outage_s = times.outage_s.max(self.longest_outage_s().ceil() as u64);
        let hold_s = times.hold_s.max(outage_s);
        Times { outage_s, hold_s, recovery_s: times.recovery_s + hold_s, ..times }
    }

    /// Returns what a run showed beyond the usual failover.
    pub(super) fn judge(
        &self,
        result: RunResult,
        events: &[Event],
        cluster: &Inventory,
        times: Times,
        cut_inside: Option<&str>,
    ) -> Outcome {
        let Some(moments) = Moments::of(&result) else {
            let doubt = Some("the run ended before the loss of the leader".to_owned());
            return Outcome { doubt, ..Outcome::of(result, cluster, times, cut_inside) };
        };
        let [calm, before, after] = views(events, [moments.first_fault_s, moments.loss_s, moments.healed_s]);
        let takeover = Takeover {
            successor: after.holder().filter(|node| Some(*node) != before.holder()).map(str::to_owned),
            successor_in_cut: None,
            is_hidden: before.looks_like(&calm),
            oldest_lost_s: result.losses.iter().map(|loss| moments.loss_s - loss.from_s).fold(0.0, f64::max),
        };
        let are_the_last_writes = may_be_asynchronous(cluster, &result)
            && !result.losses.is_empty()
            && takeover.oldest_lost_s <= LAST_SECONDS
            && result.losses.iter().all(|loss| loss.to_s <= moments.lost_s + LAST_SECONDS);
        let lost = lost_writes(&result.figures);
        let is_as_quick =
            result.figures.outage.value.is_some_and(|outage_s| outage_s <= self.longest_outage_s());
        let is_usual = |criterion: &Criterion<'_>, harm: MapHarm| {
            let mut alike = self.0.iter().filter(|usual| usual.harm.contains(&harm));
            match criterion {
                Criterion::Figure(row) if row.is_about_lost_writes() => {
                    are_the_last_writes
                        || alike.any(|usual| loses_as_much(usual, lost, takeover.oldest_lost_s))
                }
                Criterion::Figure(row) if row.kind == FigureKind::Outage => {
                    harm == MapHarm::LongOutage && is_as_quick
                }
                Criterion::Figure(row) => alike.any(|usual| has_as_much(usual, row.kind, row.figure.value)),
                _ => self.was_seen() && alike.count() == self.0.len(),
            }
        };
        let early_s = match result.phases.first().zip(result.phases.last()) {
            Some((first, end)) if moments.loss_s <= end.to_s => moments.loss_s - first.from_s,
            _ => 0.0,
        };
        let mut outcome = Outcome::beyond(&is_usual, result, cluster, times, cut_inside);
        if !outcome.harm.is_empty() && early_s > 2.0 * LAST_SECONDS {
            outcome.reasons.insert(
                0,
                format!("In this run, writes had stopped {early_s:.0} s before the leader failed."),
            );
        }
        if outcome.harm.is_empty() && before.holder() != calm.holder() {
            outcome.doubt = Some("the cut alone had moved the lead in this run".to_owned());
        } else if outcome.harm.is_empty() && takeover.successor.is_none() {
            outcome.doubt.get_or_insert_with(|| "netsplit saw no other node take the lead".to_owned());
        }
        Outcome { takeover: Some(takeover), ..outcome }
    }
}

/// Where each node takes writes, a quorum acknowledges them, as in etcd.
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
pub(super) fn is_as_bad(usual: &Outcome, outcome: &Outcome) -> bool {
    let oldest_s = outcome.takeover.as_ref().map_or(0.0, |takeover| takeover.oldest_lost_s);
    outcome.harm.iter().all(|harm| match harm {
        _ if !usual.harm.contains(harm) => false,
        MapHarm::LostWrites => loses_as_much(usual, lost_writes(&outcome.figures), oldest_s),
        MapHarm::SplitBrain => has_as_much(usual, FigureKind::SplitBrain, outcome.figures.split_brain.value),
        _ => false,
    })
}

/// The old leader can lose many writes after the loss. They must not hide those that the cut had kept from the standbys.
fn loses_as_much(usual: &Outcome, lost: f64, oldest_s: f64) -> bool {
    let usual_oldest_s = usual.takeover.as_ref().map_or(0.0, |takeover| takeover.oldest_lost_s);
    lost <= USUAL_SPREAD * lost_writes(&usual.figures) + f64::from(LAST_WRITES)
        && oldest_s <= USUAL_SPREAD * usual_oldest_s + LAST_SECONDS
}

fn has_as_much(usual: &Outcome, kind: FigureKind, value: Option<f64>) -> bool {
    let usual = usual.figures.all().find(|(own, _)| *own == kind).and_then(|(_, figure)| figure.value);
    value.zip(usual).is_some_and(|(value, usual)| usual > 0.0 && value <= USUAL_SPREAD * usual + 1.0)
}

/// Seconds from the zero of a run.
#[expect(clippy::struct_field_names, reason = "`_s` is their unit")]
struct Moments {
    first_fault_s: f64,
    /// The beginning and the end of the step that takes the leader away.
    loss_s: f64,
    lost_s: f64,
    healed_s: f64,
}

impl Moments {
    fn of(result: &RunResult) -> Option<Self> {
        let steps =
            result.steps.iter().take_while(|step| !matches!(step.does, None | Some(StepDoes::Revert)));
        let faults = steps.clone().filter(|step| matches!(step.does, Some(StepDoes::Apply | StepDoes::Act)));
        let (first, loss) = (faults.clone().next()?, faults.last()?);
        Some(Self {
            first_fault_s: first.from_s,
            loss_s: loss.from_s,
            lost_s: loss.to_s?,
            healed_s: steps.last()?.to_s?,
        })
    }
}

/// Returns the cluster at these seconds of a run. With shards, it is the first one, whose leader the map takes away.
fn views(events: &[Event], seconds: [f64; 3]) -> [View; 3] {
    let (groups, zero) = (by_group(events), zero(events));
    let ordered = groups.first().map(|group| in_order(&group.events)).unwrap_or_default();
    seconds.map(|at_s| {
        let is_earlier = |event: &&Event| zero.is_some_and(|zero| zero.seconds(event.boot_ns) < at_s);
        View::after(ordered.iter().copied().take_while(is_earlier))
    })
}
