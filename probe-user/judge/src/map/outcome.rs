//! What a run of a map showed: its harms, or that the cluster survived, or why that is unknown.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use super::{Takeover, Times, limits};
use crate::{
    hunt::sentence,
    verdict::{Criterion, RunResult, StepDoes, figures::all_rows},
};
use netsplit_causes::{Advice, Cause, Phase, Subject};
use netsplit_model::{accept::Limit, cluster::Inventory, events::Watched};
use netsplit_record::{Accepted, FigureKind, Figures, OutageEnd, Severity, WRITE_PAUSE};

/// The kinds of harm, the worst first. All verbs have this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MapHarm {
    /// Acknowledged writes of any client were lost. Or writes are on only some nodes, or broke `stored_twice` or `failed_but_stored`.
    LostWrites,
    /// The cluster did not become healthy after the cut.
    NoRecovery,
    /// Two nodes were writable, or held a virtual address, at the same time.
    SplitBrain,
    /// Clients could not write for longer than is acceptable, and that lasted until the cut ended.
    OutageUntilHealed,
    /// Clients could not write for longer than is acceptable, and that ended before the cut did, or began after it. Or they lost
    /// the cluster again and again, or their writes broke `latency`.
    LongOutage,
    /// One place could not write while another one could.
    Stranded,
    /// The standbys broke a limit: reads were too old or had no answer, or writes reached no standby.
    StaleReads,
}

impl MapHarm {
    /// Returns the harm of a broken limit. An outage lasted `until_healed`, or ended under the cut.
    fn of(severity: Severity, until_healed: bool) -> Self {
        match severity {
            Severity::WrongData => Self::LostWrites,
            Severity::NoRecovery => Self::NoRecovery,
            Severity::SplitBrain => Self::SplitBrain,
            Severity::Outage if until_healed => Self::OutageUntilHealed,
            Severity::Outage => Self::LongOutage,
            Severity::PartialOutage => Self::Stranded,
            Severity::Unreplicated | Severity::StaleReads => Self::StaleReads,
        }
    }
}

/// Reads harms, and sorts them. An older map has them in another order.
fn worst_first<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<MapHarm>, D::Error> {
    Ok(BTreeSet::deserialize(deserializer)?.into_iter().collect())
}

/// What a run showed.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts, and fields of JSON")]
pub struct Outcome {
    /// The harms that netsplit saw, the worst first.
    #[serde(deserialize_with = "worst_first")]
    pub harm: Vec<MapHarm>,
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
    pub after_healing: Vec<MapHarm>,
    /// Who had opened the connections that the cut hit. Missing unless either node can open them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub opened_by: Vec<String>,
    /// What followed the loss of the leader. Only the tier `failovers` has it. `harm` then lacks what that loss also does without a cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Takeover>,
    /// The harms that `harm` lacks for that reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usual_harm: Vec<MapHarm>,
}

impl Outcome {
    /// Returns what a run with a verdict showed. The run had the limits of `times`. The cut was on the `lo` of the machine `cut_inside`, so
    /// that it hit the client there itself.
    pub fn of(result: RunResult, cluster: &Inventory, times: Times, cut_inside: Option<&str>) -> Self {
        Self::beyond(&|_, _| false, result, cluster, times, cut_inside)
    }

    /// Does the same without the harm that `is_usual`.
    pub(super) fn beyond(
        is_usual: &dyn Fn(&Criterion<'_>, MapHarm) -> bool,
        mut result: RunResult,
        cluster: &Inventory,
        times: Times,
        cut_inside: Option<&str>,
    ) -> Self {
        for (kind, most) in limits::of_other_figures(cluster, times) {
            result.figures.limit_by_default(kind, most);
        }
        if Limit::STRANDED.in_force(&cluster.accept).is_none() {
            judge_places(&mut result, cut_inside);
        }
        let (result, figures) = (&result, &result.figures);
        let revert = result.steps.iter().find(|step| step.does == Some(StepDoes::Revert));
        let outage_reaches_the_end = match (revert, result.phases.first().zip(result.phases.last())) {
            _ if let Some(application) = figures.failed_application() => {
                application.end.as_ref().is_some_and(OutageEnd::needed_help) && !application.is_down()
            }
            (Some(revert), Some((first, last))) => first.from_s < revert.from_s && revert.from_s <= last.to_s,
            _ => figures.outage.at_least && figures.outage.accepted == Accepted::No,
        };
        let until_healed = figures.outage.accepted == Accepted::No && outage_reaches_the_end;
        let nearest = |criterion: &Criterion<'_>| MapHarm::of(criterion.severity(), until_healed);
        let (usual, broken): (Vec<_>, Vec<_>) =
            result.harm().into_iter().partition(|criterion| is_usual(criterion, nearest(criterion)));
        // A map also shows the lost writes and the split brain that the inventory accepts.
        let has_lost = figures.uncounted.iter().any(|client| client.lost_writes > 0);
        let damage =
            all_rows(figures).filter(|row| row.needs_reason() || row.is_about_lost_writes() && has_lost);
        let mut shown: Vec<_> = damage.map(Criterion::Figure).chain(broken.iter().copied()).collect();
        let excused = shown.extract_if(.., |criterion| is_usual(criterion, nearest(criterion)));
        let usual_harm: BTreeSet<_> = excused.map(|criterion| nearest(&criterion)).collect();
        shown.sort_by_key(nearest);
        let harm = Vec::from_iter(shown.iter().map(nearest).collect::<BTreeSet<_>>());
        let is_idle =
            !result.cuts.is_empty() && result.cuts.iter().all(|rule| rule.packets == rule.of_probes);
        let (mut reasons, mut advice) = (Vec::new(), Vec::<Advice>::new());
        for (because, changes) in shown.iter().flat_map(|criterion| explain(criterion, result)) {
            if !reasons.contains(&because) {
                reasons.push(because);
            }
            for change in changes {
                if advice.iter().all(|known| known.setting != change.setting) {
                    advice.push(change);
                }
            }
        }
        let doubt = if !broken.is_empty() {
            other_cause(&harm, result, is_idle)
        } else if usual.is_empty() || !result.is_valid() {
            result.doubt()
        } else {
            result.unknowns()
        };
        let is_late =
            |harm: &MapHarm| revert.is_some_and(|revert| began_s(*harm, result) >= Some(revert.from_s));
        Self {
            doubt,
            after_healing: harm.iter().copied().filter(is_late).collect(),
            opened_by: Vec::new(),
            takeover: None,
            usual_harm: Vec::from_iter(usual_harm),
            has_late_failover: revert
                .is_some_and(|revert| result.metrics.new_leader_s >= Some(revert.from_s)),
            is_accepted: broken.iter().all(|criterion| limits::accepts(&cluster.accept, criterion)),
            has_failover: result.metrics.new_leader_s.is_some(),
            is_idle,
            harm,
            outage_reaches_the_end,
            figures: figures.clone(),
            reasons,
            advice,
        }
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

/// Returns the earliest second at which a harm can have begun, if that is known.
fn began_s(harm: MapHarm, result: &RunResult) -> Option<f64> {
    let metrics = &result.metrics;
    match harm {
        // A write is lost only when another node leads without it.
        MapHarm::LostWrites => {
            let first_s = result.losses.iter().map(|loss| loss.from_s).reduce(f64::min)?;
            Some(metrics.new_leader_s.map_or(first_s, |led_s| led_s.max(first_s)))
        }
        MapHarm::SplitBrain => Some(metrics.two_writable_primaries.as_ref()?.first()?.from_s),
        MapHarm::LongOutage if result.figures.outage.accepted == Accepted::No => {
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
    if !hit.is_empty() && others.iter().all(|place| Some(place.stranded) <= figure.limit) {
        figure.accepted = if has_gap { Accepted::Unknown } else { Accepted::Yes };
    } else if !others.is_empty() && figure.at_least && !has_gap {
        // A place that is stranded when the cut ends would stay so.
        figure.accepted = Accepted::No;
    }
}

/// Returns why something else than the cut may have done this harm. A busy machine makes clients wait, too. It is no excuse for lost
/// writes or two primaries.
fn other_cause(harm: &[MapHarm], result: &RunResult, is_idle: bool) -> Option<String> {
    if harm.contains(&MapHarm::LostWrites) || harm.contains(&MapHarm::SplitBrain) {
        return None;
    }
    let has_only_short_outages =
        harm == [MapHarm::LongOutage] && result.figures.outage.accepted != Accepted::No;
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

/// Returns what the run's account says of a harm: each reason, with the settings that would change it.
fn explain(broken: &Criterion<'_>, result: &RunResult) -> Vec<(String, Vec<Advice>)> {
    let in_words = |it: &Cause| (format!("{} {}", it.what, it.because), Vec::from_iter(it.change.clone()));
    let about = |subject| -> Vec<_> {
        let causes = result.causes.iter().filter(|cause| cause.about == subject).take(1);
        causes.map(in_words).collect()
    };
    let plain = |text: String| vec![(sentence(text) + ".", Vec::new())];
    let figures = &result.figures;
    let row = match broken {
        Criterion::Figure(row) => row,
        Criterion::Recovery => {
            return [plain(result.grounds.recovery.said.clone()), about(Subject::Recovery)].concat();
        }
        Criterion::NothingLeftBehind | Criterion::FaultLasted => {
            return result
                .left_behind
                .iter()
                .flat_map(|left| plain(format!("left behind: {left}")))
                .collect();
        }
    };
    match row.kind {
        FigureKind::LostWrites
            if let Some(loss) =
                result.losses.iter().max_by_key(|loss| loss.clients.values().sum::<u64>()) =>
        {
            vec![(format!("Acknowledged writes were lost. {}", loss.because), loss.changes.clone())]
        }
        FigureKind::SplitBrain => about(Subject::SplitBrain),
        FigureKind::Unreplicated => about(Subject::Replication),
        FigureKind::ReadOutage => about(Subject::Reads),
        FigureKind::Outage if let Some(application) = figures.failed_application() => {
            let causes = result.causes.iter().filter(|cause| cause.about == Subject::Application);
            [(format!("{application}."), Vec::new())].into_iter().chain(causes.map(in_words)).collect()
        }
        FigureKind::Outage | FigureKind::Outages | FigureKind::TotalOutage => {
            // After the loss of a leader, the longest phase can be the usual wait. So one that lasts towards the limit comes first.
            let until_s = result.phases.first().map_or(0.0, |first| first.from_s)
                + 0.75 * row.figure.limit.unwrap_or_default();
            let length = |phase: &Phase| phase.to_s - phase.from_s;
            let late = result
                .phases
                .iter()
                .filter(|phase| phase.to_s > until_s)
                .max_by(|a, b| length(a).total_cmp(&length(b)));
            let longest =
                late.or_else(|| result.phases.iter().max_by(|a, b| length(a).total_cmp(&length(b))));
            let mut reasons =
                Vec::from_iter(longest.map(|phase| (phase.because.clone(), phase.changes.clone())));
            // The setting can be that of what began the outage, and not of its longest phase.
            let is_new = |change: &Advice| longest.is_none_or(|phase| !phase.changes.contains(change));
            let first =
                result.causes.iter().find(|it| it.about == Subject::Outage && it.change.iter().any(is_new));
            reasons.splice(..0, first.map(in_words));
            reasons
        }
        FigureKind::Stranded => {
            let stranded = figures.places.iter().filter(|place| place.stranded > 0.0);
            let names: Vec<_> =
                stranded.map(|place| format!("at {} for {:.0} s", place.name, place.stranded)).collect();
            plain(format!(
                "In this run, clients could not write {}, while those elsewhere could",
                names.join(", ")
            ))
        }
        _ => plain(format!("{}: {} ({})", row.name, row.value(), row.figure.rests_on)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::events::{Checkpoint, GapCause};
    use netsplit_record::{app, story::Story};
    use netsplit_scenario::Scenario;

    #[test]
    fn harm_has_the_order_of_severity_also_in_a_stored_map() {
        use Severity::{NoRecovery, Outage, PartialOutage, SplitBrain, StaleReads, Unreplicated, WrongData};
        let all = [WrongData, NoRecovery, SplitBrain, Outage, PartialOutage, Unreplicated, StaleReads];
        assert!(all.is_sorted() && all.map(|severity| MapHarm::of(severity, true)).is_sorted());
        let stored = worst_first(serde_json::json!(["split-brain", "no-recovery"])).unwrap();
        assert_eq!(stored, [MapHarm::NoRecovery, MapHarm::SplitBrain]);
    }

    #[test]
    fn no_limit_lets_a_map_accept_an_application_that_stays_down() {
        let scenario = Scenario::parse(
            "s.toml",
            "s",
            "title = 't'\nexpect = []\n[[step]]\nwait = '1s'\n[accept]\noutage = 'any'",
        )
        .unwrap();
        let story = Story::failover().application().probing(-8.0, 0.3, None).probing(0.5, 57.0, Some("500"));
        let story = story.checked(40.4, Checkpoint::PutBack).checked(57.0, Checkpoint::End);
        let result = RunResult::of("1", &scenario, &story.events);
        let outage = result.assessment().judged(Accepted::No)[0];
        assert!(!limits::accepts(&scenario.accept, &outage));
        let reasons = explain(&outage, &result);
        assert_eq!(reasons[0].0, "shop had not come back by the end.");
        assert_eq!(reasons[1].1[0].setting, "shop");
    }

    #[test]
    fn waits_on_a_busy_machine_are_no_harm_of_the_cut() {
        let scenario =
            Scenario::parse("s.toml", "s", "title = 't'\nexpect = []\n[[step]]\nwait = '1s'").unwrap();
        for (harm, is_idle, is_slow, is_in_doubt) in [
            (MapHarm::Stranded, true, false, true),
            (MapHarm::Stranded, false, true, false),
            (MapHarm::LongOutage, false, true, true),
            (MapHarm::LongOutage, false, false, false),
            (MapHarm::LostWrites, true, true, false),
        ] {
            let mut story = Story::healthy().applied(0.0, "pg1").writing(-8.0, 30.0);
            if is_slow {
                story = story.gap(5.0, Some(10.0), GapCause::Client, &app());
            }
            let result = RunResult::of("1", &scenario, &story.over(31.0, 1, None).events);
            assert_eq!(other_cause(&[harm], &result, is_idle).is_some(), is_in_doubt, "{harm:?}");
        }
    }
}
