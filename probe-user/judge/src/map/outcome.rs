//! What a run of a map showed: its harms, or that the cluster survived, or why that is unknown.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Times;
use crate::{
    hunt::sentence,
    verdict::{RunResult, RunVerdict, StepDoes},
};
use netsplit_causes::{Advice, Cause, Subject};
use netsplit_model::{
    accept::{Accept, TimeLimit},
    clients::Does,
    cluster::Inventory,
    events::Watched,
};
use netsplit_record::{Accepted, ApplicationResult, Figure, Figures, OutageEnd, WRITE_PAUSE};

/// More outages than these in one run are harm, however short each is.
pub(super) const MOST_OUTAGES: u8 = 3;

/// The kinds of harm, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MapHarm {
    /// Acknowledged writes of any client were lost, or only some nodes have them.
    LostWrites,
    /// Two nodes were writable, or held a virtual address, at the same time.
    SplitBrain,
    /// The cluster did not become healthy after the cut.
    NoRecovery,
    /// Clients could not write for longer than is acceptable, and that lasted until the cut ended.
    OutageUntilHealed,
    /// Clients could not write for longer than is acceptable, and that ended before the cut did, or began after it. Or they lost
    /// the cluster again and again.
    LongOutage,
    /// One place could not write while another one could.
    Stranded,
    /// Reads were staler than is acceptable.
    StaleReads,
}

/// What a run showed.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts, and fields of JSON")]
pub struct Outcome {
    /// The harms that netsplit saw, the worst first.
    pub harm: Vec<MapHarm>,
    /// Why the run does not show what its cut does. Missing if it shows that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
    /// Whether the inventory's `[accept]` allows all these harms.
    pub is_accepted: bool,
    /// Whether another node took the lead.
    pub has_failover: bool,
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
}

impl Outcome {
    /// Returns what a run with a verdict showed. The run had the limits of `times`. The cut was on the `lo` of the machine `cut_inside`, so
    /// that it hit the client there itself.
    pub(super) fn of(
        result: &RunResult,
        cluster: &Inventory,
        times: Times,
        cut_inside: Option<&str>,
    ) -> Self {
        let figures = &result.figures;
        let revert = result.steps.iter().find(|step| step.does == Some(StepDoes::Revert));
        let outage_reaches_the_end = match (revert, result.phases.first().zip(result.phases.last())) {
            _ if let Some(application) = figures.failed_application() => {
                application.end.as_ref().is_some_and(OutageEnd::needed_help) && !application.is_down()
            }
            (Some(revert), Some((first, last))) => first.from_s < revert.from_s && revert.from_s <= last.to_s,
            _ => figures.outage.at_least && figures.outage.accepted == Accepted::No,
        };
        let limits = Limits::of(cluster, times);
        let is_broken = |figure: &Figure| figure.accepted == Accepted::No;
        let is_over =
            |figure: &Option<Figure>, most: f64| figure.as_ref().and_then(|it| it.value) > Some(most);
        let is_stale = limits.stale_reads.is_some_and(|most| is_over(&figures.stale_reads, most));
        let flaps = is_over(&figures.outages, MOST_OUTAGES.into())
            || is_over(&figures.total_outage, limits.total_outage);
        let until_healed = is_broken(&figures.outage) && outage_reaches_the_end;
        let (hit, places): (Vec<_>, Vec<_>) = figures
            .places
            .iter()
            .filter(|it| it.stranded > 0.0)
            .partition(|it| Some(&*it.name) == cut_inside);
        // A place that is stranded when the cut ends would stay so.
        let lasts = hit.is_empty()
            && figures.stranded.as_ref().is_some_and(|figure| figure.at_least)
            && !has_gap_of_a_client(result)
            && !matches!(cluster.accept.stranded, Some(TimeLimit::AtMost(_)));
        let is_stranded = places.iter().any(|place| lasts || place.stranded > limits.stranded);
        let seen = [
            (MapHarm::LostWrites, is_broken(&figures.lost_writes) || figures.diverged.iter().any(is_broken)),
            (
                MapHarm::SplitBrain,
                is_broken(&figures.split_brain) || figures.two_holders.iter().any(is_broken),
            ),
            (MapHarm::NoRecovery, result.grounds.recovery.holds == Accepted::No),
            (MapHarm::OutageUntilHealed, until_healed),
            (MapHarm::LongOutage, !until_healed && (is_broken(&figures.outage) || flaps)),
            (MapHarm::Stranded, is_stranded),
            (MapHarm::StaleReads, is_stale),
        ];
        let harm: Vec<_> = seen.into_iter().filter(|(_, is_seen)| *is_seen).map(|(harm, _)| harm).collect();
        let is_idle = result.cuts.iter().all(|rule| rule.packets == rule.of_probes);
        let (mut reasons, mut advice) = (Vec::new(), Vec::<Advice>::new());
        for (because, changes) in harm.iter().flat_map(|harm| explain(*harm, result)) {
            if !reasons.contains(&because) {
                reasons.push(because);
            }
            for change in changes {
                if advice.iter().all(|known| known.setting != change.setting) {
                    advice.push(change);
                }
            }
        }
        Self {
            doubt: if harm.is_empty() {
                doubt(result, &limits, !hit.is_empty())
            } else {
                other_cause(&harm, result, is_idle)
            },
            is_accepted: harm.iter().all(|harm| allows(&cluster.accept, *harm, figures)),
            has_failover: result.metrics.new_leader_s.is_some(),
            is_idle,
            harm,
            outage_reaches_the_end,
            figures: figures.clone(),
            reasons,
            advice,
        }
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

/// The limits in seconds that the scenario of a run does not have: with one place, without a reader or with any gap, its verdict would be unknown.
pub(super) struct Limits {
    pub(super) stranded: f64,
    pub(super) total_outage: f64,
    /// Without a limit, stale reads are harm only for a reader that the inventory declares. Each standby that is cut off has them.
    pub(super) stale_reads: Option<f64>,
}

impl Limits {
    pub(super) fn of(cluster: &Inventory, times: Times) -> Self {
        let usual = Duration::from_secs(times.stranded_s()).as_secs_f64();
        let has_reader = cluster.clients.iter().any(|client| client.does == Does::Read);
        let of_reader = if has_reader && cluster.accept.stale_reads.is_none() { Some(usual) } else { None };
        Self {
            stranded: cluster.accept.stranded.and_then(TimeLimit::seconds).unwrap_or(usual),
            total_outage: 1.25 * Duration::from_secs(times.outage_s).as_secs_f64(),
            stale_reads: cluster.accept.stale_reads_s().or(of_reader),
        }
    }
}

/// Returns why a run without harm does not show that there is none. If the cut `has_hit_a_place` itself, that place has made the figure of
/// stranded places a bound.
fn doubt(result: &RunResult, limits: &Limits, has_hit_a_place: bool) -> Option<String> {
    if result.verdict != RunVerdict::Pass {
        return Some(result.reason.clone().unwrap_or_else(|| "the run did not pass".to_owned()));
    }
    let is_open = |figure: &&Figure| figure.value.is_none() || figure.at_least;
    if let Some(stranded) = result.figures.stranded.as_ref().filter(is_open)
        && (!has_hit_a_place || has_gap_of_a_client(result))
    {
        return Some(format!("whether a place was stranded is unknown: {}", stranded.rests_on));
    }
    limits.stale_reads?;
    let stale = result.figures.stale_reads.as_ref().filter(is_open)?;
    Some(format!("whether reads were stale is unknown: {}", stale.rests_on))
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
        "writes stopped several times, but a client also had trouble of its own"
    } else {
        return None;
    };
    Some(format!("{why}; the machine may have been too busy"))
}

fn has_gap_of_a_client(result: &RunResult) -> bool {
    result.grounds.gaps.iter().flat_map(|gap| &gap.of).any(|of| matches!(of, Watched::Client(_)))
}

/// Returns whether the operator's limits allow a harm.
fn allows(accept: &Accept, harm: MapHarm, figures: &Figures) -> bool {
    let is_within =
        |figure: &Figure, limit: Option<f64>| limit.is_none() || !figure.at_least && figure.value <= limit;
    let is_any = |limit| limit == Some(TimeLimit::Any);
    match harm {
        MapHarm::LostWrites => {
            let limit = if accept.lost_writes_anywhere.is_some() {
                accept.lost_writes_anywhere()
            } else {
                accept.lost_writes()
            };
            is_within(&figures.lost_writes, limit)
                && (limit.is_none() || figures.diverged.iter().all(|it| it.accepted != Accepted::No))
        }
        MapHarm::SplitBrain => [&figures.split_brain]
            .into_iter()
            .chain(&figures.two_holders)
            .all(|it| is_within(it, accept.split_brain_s())),
        MapHarm::NoRecovery => is_any(accept.recovery),
        MapHarm::OutageUntilHealed | MapHarm::LongOutage => {
            is_any(accept.outage) && !figures.applications.iter().any(ApplicationResult::is_down)
        }
        MapHarm::Stranded => is_any(accept.stranded),
        MapHarm::StaleReads => false,
    }
}

/// Returns what the run's account says of a harm: each reason, with the settings that would change it.
fn explain(harm: MapHarm, result: &RunResult) -> Vec<(String, Vec<Advice>)> {
    let in_words = |it: &Cause| (format!("{} {}", it.what, it.because), Vec::from_iter(it.change.clone()));
    let about = |subject| -> Vec<_> {
        let causes = result.causes.iter().filter(|cause| cause.about == subject).take(1);
        causes.map(in_words).collect()
    };
    let plain = |text: Option<String>| Vec::from_iter(text.map(|text| (sentence(text) + ".", Vec::new())));
    let figures = &result.figures;
    match harm {
        MapHarm::LostWrites => {
            let largest = result.losses.iter().max_by_key(|loss| loss.clients.values().sum::<u64>());
            match largest {
                Some(loss) => {
                    vec![(format!("Acknowledged writes were lost. {}", loss.because), loss.changes.clone())]
                }
                None => plain(figures.diverged.as_ref().map(|figure| figure.rests_on.clone())),
            }
        }
        MapHarm::SplitBrain => about(Subject::SplitBrain),
        MapHarm::NoRecovery => {
            [plain(Some(result.grounds.recovery.said.clone())), about(Subject::Recovery)].concat()
        }
        MapHarm::OutageUntilHealed | MapHarm::LongOutage
            if let Some(application) = figures.failed_application() =>
        {
            let causes = result.causes.iter().filter(|cause| cause.about == Subject::Application);
            [(format!("{application}."), Vec::new())].into_iter().chain(causes.map(in_words)).collect()
        }
        MapHarm::OutageUntilHealed | MapHarm::LongOutage => {
            let longest =
                result.phases.iter().max_by(|a, b| (a.to_s - a.from_s).total_cmp(&(b.to_s - b.from_s)));
            let mut reasons =
                Vec::from_iter(longest.map(|phase| (phase.because.clone(), phase.changes.clone())));
            // The setting can be that of what began the outage, and not of its longest phase.
            if longest.is_none_or(|phase| phase.changes.is_empty()) {
                let cause =
                    result.causes.iter().find(|it| it.about == Subject::Outage && it.change.is_some());
                reasons.splice(..0, cause.map(in_words));
            }
            reasons
        }
        MapHarm::Stranded => {
            let stranded = figures.places.iter().filter(|place| place.stranded > 0.0);
            let names: Vec<_> =
                stranded.map(|place| format!("at {} for {:.0} s", place.name, place.stranded)).collect();
            plain(Some(format!(
                "In this run, clients could not write {}, while those in another place could",
                names.join(", ")
            )))
        }
        MapHarm::StaleReads => plain(figures.stale_reads.as_ref().map(|figure| figure.rests_on.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::events::{Checkpoint, GapCause};
    use netsplit_record::{app, story::Story};
    use netsplit_scenario::Scenario;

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
        assert!(!allows(&scenario.accept, MapHarm::LongOutage, &result.figures));
        let reasons = explain(MapHarm::LongOutage, &result);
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
