//! Says why the harms of a run happened, and which settings would change them. The words come from the run's own account.

use crate::hunt::sentence;
use netsplit_check::{
    causes::{Advice, Cause, Phase, Subject},
    verdict::{Criterion, RunResult, figures::InWords},
};
use netsplit_history::{FigureKind, Figures};

/// A phase of an outage is late if it ends after this share of the outage's limit.
const LATE_SHARE: f64 = 0.75;

/// The reasons and the advice for all harms of a run.
#[derive(Default)]
pub(super) struct HarmExplanation {
    /// Each reason once.
    pub(super) reasons: Vec<String>,
    /// The first advice for each setting.
    pub(super) advice: Vec<Advice>,
}

impl HarmExplanation {
    /// Explains these criteria of a run, in their order.
    pub(super) fn of<'c>(criteria: impl Iterator<Item = &'c Criterion<'c>>, result: &RunResult) -> Self {
        let mut explanation = Self::default();
        for reason in criteria.flat_map(|criterion| explain(criterion, result)) {
            explanation.add(reason);
        }
        explanation
    }

    fn add(&mut self, reason: HarmReason) {
        if !self.reasons.contains(&reason.because) {
            self.reasons.push(reason.because);
        }
        for advice in reason.advice {
            if self.advice.iter().all(|known| known.setting != advice.setting) {
                self.advice.push(advice);
            }
        }
    }
}

/// One reason of a harm, with the settings that would change it.
struct HarmReason {
    because: String,
    advice: Vec<Advice>,
}

impl HarmReason {
    /// Makes a sentence of these words. It has no advice.
    fn plain(words: String) -> Self {
        Self { because: sentence(words) + ".", advice: Vec::new() }
    }

    fn of_cause(cause: &Cause) -> Self {
        Self {
            because: format!("{} {}", cause.what, cause.because),
            advice: cause.change.iter().cloned().collect(),
        }
    }
}

/// Returns what the run's account says of a criterion that shows harm.
fn explain(criterion: &Criterion<'_>, result: &RunResult) -> Vec<HarmReason> {
    match criterion {
        Criterion::Figure(row) => explain_figure(row, result),
        Criterion::Recovery => {
            let mut reasons = vec![HarmReason::plain(result.grounds.recovery.said.clone())];
            reasons.extend(causes_about(Subject::Recovery, result).take(1));
            reasons
        }
        Criterion::NothingLeftBehind | Criterion::FaultLasted => {
            result.left_behind.iter().map(|left| HarmReason::plain(format!("left behind: {left}"))).collect()
        }
    }
}

fn explain_figure(row: &InWords<'_>, result: &RunResult) -> Vec<HarmReason> {
    match row.kind {
        FigureKind::LostWrites if let Some(reason) = explain_largest_loss(result) => vec![reason],
        FigureKind::SplitBrain => causes_about(Subject::SplitBrain, result).take(1).collect(),
        FigureKind::Unreplicated => causes_about(Subject::Replication, result).take(1).collect(),
        FigureKind::ReadOutage => causes_about(Subject::Reads, result).take(1).collect(),
        FigureKind::Outage if let Some(application) = result.figures.failed_application() => {
            let mut reasons = vec![HarmReason { because: format!("{application}."), advice: Vec::new() }];
            reasons.extend(causes_about(Subject::Application, result));
            reasons
        }
        FigureKind::Outage | FigureKind::Outages | FigureKind::TotalOutage => {
            explain_outage(row.figure.limit.unwrap_or_default(), result)
        }
        FigureKind::Stranded => vec![explain_stranded_places(&result.figures)],
        _ => vec![HarmReason::plain(format!("{}: {} ({})", row.name, row.value(), row.figure.rests_on))],
    }
}

fn causes_about(subject: Subject, result: &RunResult) -> impl Iterator<Item = HarmReason> {
    result.causes.iter().filter(move |cause| cause.about == subject).map(HarmReason::of_cause)
}

/// Explains the loss with the most writes. `None` if the account has no loss.
fn explain_largest_loss(result: &RunResult) -> Option<HarmReason> {
    let loss = result.losses.iter().max_by_key(|loss| loss.clients.values().sum::<u64>())?;
    Some(HarmReason {
        because: format!("Acknowledged writes were lost. {}", loss.because),
        advice: loss.changes.clone(),
    })
}

/// Explains an outage by its main phase. The setting that helps can belong to what began the outage, and not to that phase. So the
/// first cause with other advice comes before the phase.
fn explain_outage(limit: f64, result: &RunResult) -> Vec<HarmReason> {
    let phase = main_phase(&result.phases, limit);
    let advice_of_phase = phase.map_or(&[][..], |phase| &phase.changes);
    let cause = result.causes.iter().find(|cause| {
        cause.about == Subject::Outage && cause.change.iter().any(|advice| !advice_of_phase.contains(advice))
    });
    let mut reasons = Vec::new();
    if let Some(cause) = cause {
        reasons.push(HarmReason::of_cause(cause));
    }
    if let Some(phase) = phase {
        reasons.push(HarmReason { because: phase.because.clone(), advice: phase.changes.clone() });
    }
    reasons
}

/// Returns the longest late phase of an outage, or else its longest phase. After the loss of a leader, the longest phase can be the usual
/// wait, which does not say why the outage reached its limit.
fn main_phase(phases: &[Phase], limit: f64) -> Option<&Phase> {
    let late_from_s = phases.first()?.from_s + LATE_SHARE * limit;
    let late = phases.iter().filter(|phase| phase.to_s > late_from_s);
    longest(late).or_else(|| longest(phases.iter()))
}

fn longest<'p>(phases: impl Iterator<Item = &'p Phase>) -> Option<&'p Phase> {
    phases.max_by(|a, b| (a.to_s - a.from_s).total_cmp(&(b.to_s - b.from_s)))
}

fn explain_stranded_places(figures: &Figures) -> HarmReason {
    let stranded = figures.places.iter().filter(|place| place.stranded > 0.0);
    let places: Vec<_> =
        stranded.map(|place| format!("at {} for {:.0} s", place.name, place.stranded)).collect();
    HarmReason::plain(format!(
        "In this run, clients could not write {}, while those elsewhere could",
        places.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::limits;
    use netsplit_history::Accepted;
    use netsplit_protocol::events::Checkpoint;
    use netsplit_scenario::Scenario;
    use netsplit_stories::Story;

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
        assert_eq!(reasons[0].because, "shop had not come back by the end.");
        assert_eq!(reasons[1].advice[0].setting, "shop");
    }
}
