//! What a run of a map showed: its harms, or that the cluster survived, or why that is unknown.
//!
//! For example, a run cuts the leader of three nodes from both others for 40 s. A standby leads after 22 s, and clients can write
//! again after 25 s. The limit of an outage is 20 s. The outcome has a failover, and the harm `long-outage`.
//!
//! If the cut ends after 21 s, the same outage is `outage-until-healed`, and the failover is a late one.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CutHarm, Takeover, limits, reasons::HarmExplanation};
use crate::{
    migration::worst_first,
    policy_run::{RunTimes, limits::of_other_figures},
};
use netsplit_check::{
    causes::Advice,
    verdict::{Criterion, RunResult, StepDoes, figures::all_rows},
};
use netsplit_history::{Accepted, Figures, Harm, OutageEnd, WRITE_PAUSE};
use netsplit_protocol::events::Watched;
use netsplit_spec::{accept::Limit, cluster::Inventory};

/// What a run showed.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts, and fields of JSON")]
pub struct MapOutcome {
    /// The harms that netsplit saw, the worst first.
    #[serde(deserialize_with = "worst_first")]
    pub harm: Vec<CutHarm>,
    /// Why the run does not show what its cut does. Missing if it shows that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// Whether the inventory's `[accept]` allows all these harms.
    pub is_accepted: bool,
    /// Whether another node took the lead.
    pub has_failover: bool,
    /// Whether that happened only after the cut had ended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_late_failover: bool,
    /// Whether only netsplit's own packets met the cut.
    pub is_idle: bool,
    /// Whether the longest outage lasted when the cut ended.
    pub outage_reaches_the_end: bool,
    /// The figures of the run.
    pub figures: Figures,
    /// Why each harm happened, as far as netsplit knows.
    pub reasons: Vec<String>,
    /// The settings that would change the harms.
    pub advice: Vec<Advice>,
    /// The harms that began only after the cut had ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "worst_first")]
    pub after_healing: Vec<CutHarm>,
    /// Who had opened the connections that the cut hit. Missing unless either node can open them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub opened_by: Vec<String>,
    /// What followed the loss of the leader. Only the tier `failovers` has it. `harm` then lacks what that loss also does without a cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Takeover>,
    /// The harms that `harm` lacks for that reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usual_harm: Vec<CutHarm>,
    /// The keys of the limits in the inventory's `[accept]` that the loss of the leader has broken, also if `harm` lacks that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub broken_limits: Vec<String>,
}

/// A test whether the loss of the leader does the harm of a criterion also without a cut.
type IsUsual<'a> = dyn Fn(&Criterion<'_>, CutHarm) -> bool + 'a;

impl MapOutcome {
    /// Returns what a run with a verdict showed. The run had the limits of `times`. The cut was on the `lo` of the machine `cut_inside`, so
    /// that it hit the client there itself.
    pub fn of(result: RunResult, cluster: &Inventory, times: RunTimes, cut_inside: Option<&str>) -> Self {
        Self::beyond(&|_, _| false, result, cluster, times, cut_inside)
    }

    /// Returns what a run showed, as [`Self::of`] does, but leaves out each harm that `is_usual`.
    pub(super) fn beyond(
        is_usual: &IsUsual<'_>,
        mut result: RunResult,
        cluster: &Inventory,
        times: RunTimes,
        cut_inside: Option<&str>,
    ) -> Self {
        apply_limits_of_the_map(&mut result, cluster, times, cut_inside);
        let findings = HarmfulCriteria::of(&result, is_usual);
        let harm = findings.harm();
        let HarmExplanation { reasons, advice } =
            HarmExplanation::of(findings.shown.values().flatten(), &result);
        let late_harm = harm.iter().filter(|harm| is_after_healing(began_s(**harm, &result), &result));
        Self {
            after_healing: late_harm.copied().collect(),
            harm,
            doubt: findings.doubt(&result),
            is_accepted: findings.broken.iter().all(|criterion| limits::accepts(&cluster.accept, criterion)),
            has_failover: result.figures.course.new_leader_s.is_some(),
            has_late_failover: is_after_healing(result.figures.course.new_leader_s, &result),
            is_idle: is_idle(&result),
            outage_reaches_the_end: outage_reaches_the_end(&result),
            figures: result.figures.clone(),
            reasons,
            advice,
            opened_by: Vec::new(),
            takeover: None,
            usual_harm: findings.usual_damage.into_iter().collect(),
            broken_limits: Vec::new(),
        }
    }

    pub fn has_harm(&self, kind: Harm) -> bool {
        self.harm.iter().any(|harm| harm.kind() == kind)
    }

    pub(super) fn has_only_late_harm(&self) -> bool {
        !self.harm.is_empty() && self.harm == self.after_healing
    }

    pub fn fails_over_under_the_cut(&self) -> bool {
        self.has_failover && !self.has_late_failover
    }

    /// Returns whether the run shows what the cut does.
    pub fn is_decided(&self) -> bool {
        self.doubt.is_none()
    }

    /// Returns the longest time in seconds for which the applications or one place could not write.
    pub(super) fn longest_wait(&self) -> f64 {
        let of_places = self.figures.places.iter().map(|place| place.stranded);
        of_places.chain(self.figures.outage.value).fold(0.0, f64::max)
    }

    /// Returns whether nothing happened that could end worse another time.
    pub(super) fn is_calm(&self) -> bool {
        self.harm.is_empty() && !self.has_failover && self.longest_wait() < WRITE_PAUSE.as_secs_f64()
    }
}

/// The criteria of a run that show harm, divided into usual harm and the harm of the cut.
#[derive(Default)]
struct HarmfulCriteria<'r> {
    /// The criteria that show each harm of the cut: first the [damage], then the broken ones.
    shown: BTreeMap<CutHarm, Vec<Criterion<'r>>>,
    /// The broken criteria whose harm is not usual.
    broken: Vec<Criterion<'r>>,
    /// Whether usual harm has broken a criterion.
    has_usual_breach: bool,
    /// The harms of the [damage] that is usual.
    usual_damage: BTreeSet<CutHarm>,
}

impl<'r> HarmfulCriteria<'r> {
    fn of(result: &'r RunResult, is_usual: &IsUsual<'_>) -> Self {
        let until_healed = result.figures.outage.accepted == Accepted::No && outage_reaches_the_end(result);
        let harm_of = |criterion: &Criterion<'_>| match criterion.harm() {
            Harm::Outage if until_healed => CutHarm::OUTAGE_UNTIL_HEALED,
            kind => CutHarm::new(kind),
        };
        let mut findings = Self::default();
        for criterion in damage(&result.figures) {
            let harm = harm_of(&criterion);
            if is_usual(&criterion, harm) {
                findings.usual_damage.insert(harm);
            } else {
                findings.shown.entry(harm).or_default().push(criterion);
            }
        }
        for criterion in result.harm() {
            let harm = harm_of(&criterion);
            if is_usual(&criterion, harm) {
                findings.has_usual_breach = true;
            } else {
                findings.shown.entry(harm).or_default().push(criterion);
                findings.broken.push(criterion);
            }
        }
        findings
    }

    /// Returns the harms of the cut, the worst first.
    fn harm(&self) -> Vec<CutHarm> {
        self.shown.keys().copied().collect()
    }

    /// Returns why the run does not show what its cut does. `None` if it shows that.
    fn doubt(&self, result: &RunResult) -> Option<String> {
        if !self.broken.is_empty() {
            return other_cause(&self.harm(), result, is_idle(result));
        }
        if self.has_usual_breach && result.is_valid() {
            // Usual harm can fail the run. That verdict is no reason for doubt.
            return result.unknowns();
        }
        result.doubt()
    }
}

/// Returns the figures that a map shows even if the inventory accepts them, such as lost writes and a split brain.
fn damage(figures: &Figures) -> impl Iterator<Item = Criterion<'_>> {
    let have_uncounted_lost = figures.uncounted.iter().any(|client| client.lost_writes > 0);
    all_rows(figures)
        .filter(move |row| row.needs_reason() || (row.is_about_lost_writes() && have_uncounted_lost))
        .map(Criterion::Figure)
}

/// Judges the figures for which only a map has a limit.
fn apply_limits_of_the_map(
    result: &mut RunResult,
    cluster: &Inventory,
    times: RunTimes,
    cut_inside: Option<&str>,
) {
    for (kind, most) in of_other_figures(cluster, times) {
        result.figures.limit_by_default(kind, most);
    }
    if Limit::STRANDED.in_force(&cluster.accept).is_none() {
        judge_places(result, cut_inside);
    }
}

/// Returns whether the run had a cut that only netsplit's own probes met.
fn is_idle(result: &RunResult) -> bool {
    !result.cuts.is_empty() && result.cuts.iter().all(|rule| rule.packets == rule.of_probes)
}

/// Returns the second at which the run began to revert its cut. `None` if it had no such step.
fn healing_s(result: &RunResult) -> Option<f64> {
    let revert = result.steps.iter().find(|step| step.does == Some(StepDoes::Revert))?;
    Some(revert.from_s)
}

/// Returns whether the cut had ended at this second. An unknown second counts as one under the cut.
fn is_after_healing(at_s: Option<f64>, result: &RunResult) -> bool {
    match (at_s, healing_s(result)) {
        (Some(at_s), Some(healing_s)) => at_s >= healing_s,
        _ => false,
    }
}

/// Returns whether the longest outage lasted when the cut ended.
fn outage_reaches_the_end(result: &RunResult) -> bool {
    let figures = &result.figures;
    if let Some(application) = figures.failed_application() {
        return application.end.as_ref().is_some_and(OutageEnd::needed_help) && !application.is_down();
    }
    if let Some(healing_s) = healing_s(result)
        && let (Some(first), Some(last)) = (result.phases.first(), result.phases.last())
    {
        return first.from_s < healing_s && healing_s <= last.to_s;
    }
    figures.outage.at_least && figures.outage.accepted == Accepted::No
}

/// Returns the earliest second at which a harm can have begun, if that is known.
fn began_s(harm: CutHarm, result: &RunResult) -> Option<f64> {
    let course = &result.figures.course;
    match harm.kind() {
        // A write is lost only when another node leads without it.
        Harm::WrongData => {
            let first_s = result.losses.iter().map(|loss| loss.from_s).reduce(f64::min)?;
            Some(course.new_leader_s.map_or(first_s, |led_s| led_s.max(first_s)))
        }
        Harm::SplitBrain => Some(course.two_writable_primaries.as_ref()?.first()?.from_s),
        Harm::Outage if !harm.is_until_healed() && result.figures.outage.accepted == Accepted::No => {
            Some(result.phases.first()?.from_s)
        }
        _ => None,
    }
}

/// Judges the stranded places by the map's own rules. The client on the machine `cut_inside` does not count.
fn judge_places(result: &mut RunResult, cut_inside: Option<&str>) {
    let has_gap = has_gap_of_a_client(result);
    let Some(figure) = &mut result.figures.stranded else { return };
    let stranded = result.figures.places.iter().filter(|place| place.stranded > 0.0);
    let (hit, others): (Vec<_>, Vec<_>) = stranded.partition(|place| Some(&*place.name) == cut_inside);
    let are_others_within_limit = others.iter().all(|place| Some(place.stranded) <= figure.limit);
    if !hit.is_empty() && are_others_within_limit {
        figure.accepted = if has_gap { Accepted::Unknown } else { Accepted::Yes };
    } else if !others.is_empty() && figure.at_least && !has_gap {
        // A place that is stranded when the cut ends would stay so.
        figure.accepted = Accepted::No;
    }
}

/// Returns why something else than the cut may have done this harm. A busy machine makes clients wait, too. It is no excuse for lost
/// writes or two primaries.
fn other_cause(harm: &[CutHarm], result: &RunResult, is_idle: bool) -> Option<String> {
    if harm.iter().any(|harm| matches!(harm.kind(), Harm::WrongData | Harm::SplitBrain)) {
        return None;
    }
    let has_only_short_outages =
        harm == [CutHarm::new(Harm::Outage)] && result.figures.outage.accepted != Accepted::No;
    let why = if is_idle {
        "the cluster did not serve all clients, although the cut hit none of its packets"
    } else if has_only_short_outages && has_gap_of_a_client(result) {
        "writes were slow or stopped several times, but a client also had a problem of its own"
    } else {
        return None;
    };
    Some(format!("{why}; the machine may have been too busy"))
}

fn has_gap_of_a_client(result: &RunResult) -> bool {
    result.grounds.gaps.iter().flat_map(|gap| &gap.of).any(|of| matches!(of, Watched::Client(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::tests::{patroni, run_with_an_outage};
    use netsplit_check::verdict::StepRecord;
    use netsplit_history::app;
    use netsplit_protocol::events::GapCause;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

    #[test]
    fn an_outage_has_the_worse_harm_if_it_lasts_until_the_cut_ends() {
        let cluster = patroni();
        let healed_at = |from_s| {
            let mut result = run_with_an_outage(25.0, 20.0);
            result.figures.course.new_leader_s = Some(22.0);
            result.steps = vec![StepRecord {
                index: 0,
                what: "revert".to_owned(),
                does: Some(StepDoes::Revert),
                from_s,
                to_s: Some(from_s),
                error: None,
                action: None,
            }];
            MapOutcome::of(result, &cluster, RunTimes::of(&cluster, None), None)
        };
        let long_cut = healed_at(40.0);
        assert_eq!(long_cut.harm, [CutHarm::new(Harm::Outage)]);
        assert!(long_cut.fails_over_under_the_cut());
        let short_cut = healed_at(21.0);
        assert_eq!(short_cut.harm, [CutHarm::OUTAGE_UNTIL_HEALED]);
        assert!(short_cut.has_late_failover);
    }

    #[test]
    fn waits_on_a_busy_machine_are_no_harm_of_the_cut() {
        let scenario =
            Scenario::parse("s.toml", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'").unwrap();
        for (harm, is_idle, is_slow, is_in_doubt) in [
            (Harm::PartialOutage, true, false, true),
            (Harm::PartialOutage, false, true, false),
            (Harm::Outage, false, true, true),
            (Harm::Outage, false, false, false),
            (Harm::WrongData, true, true, false),
        ] {
            let mut story = Story::healthy().applied(0.0, "pg1").writing(-8.0, 30.0);
            if is_slow {
                story = story.gap(5.0, Some(10.0), GapCause::Client, &app());
            }
            let result = RunResult::of("1", &scenario, &story.over(31.0, 1, None).events);
            assert_eq!(
                other_cause(&[CutHarm::new(harm)], &result, is_idle).is_some(),
                is_in_doubt,
                "{harm:?}"
            );
        }
    }
}
