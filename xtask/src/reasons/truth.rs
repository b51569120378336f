//! Finds the true faults of an incident, by comparing its run with the runs that lack one fault each.

use serde_json::Value;

use super::{draw::Incident, harm::Harm, scenario::Scenario};

/// The indices of the steps that begin an incident's faults.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Truth {
    /// The faults without which the harm goes away.
    pub(super) true_steps: Vec<usize>,
    pub(super) decoy_steps: Vec<usize>,
}

/// Why an incident is not scored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum SetApart {
    #[error("not recorded")]
    NotRecorded,
    #[error("an invalid run")]
    Invalid,
    /// A figure is missing, or is only a lower bound below the threshold.
    #[error("an unknown figure")]
    UnknownFigure,
    #[error("no harm")]
    NoHarm,
    #[error("no true fault")]
    NoTrueFault,
    /// Without a fault, the harm is much less but stays. Or it goes away by so little that this can be chance.
    #[error("an unclear fault")]
    Unclear,
}

/// Without a true fault, at most this share of the figure is left. Without a decoy, more is left.
const MUCH_LESS: f64 = 0.6;

/// Finds the truth. `result_of` returns a scenario's `result.json`, and is asked only for those that are needed.
pub(super) fn find(
    incident: &Incident,
    mut result_of: impl FnMut(&Scenario) -> Result<Value, SetApart>,
) -> Result<Truth, SetApart> {
    let harm = incident.harm;
    let scenario = incident.scenario();
    let with_all = valid_figure(harm, &result_of(&scenario)?)?;
    if with_all <= harm.threshold() {
        return Err(SetApart::NoHarm);
    }
    let mut truth = Truth::default();
    for (fault, step) in &scenario.steps {
        let without = valid_figure(harm, &result_of(&incident.scenario_without(fault))?)?;
        let is_harm = without > harm.threshold();
        let is_much_less = without <= with_all * MUCH_LESS;
        match (is_harm, is_much_less) {
            (false, true) => truth.true_steps.push(*step),
            (true, false) => truth.decoy_steps.push(*step),
            _ => return Err(SetApart::Unclear),
        }
    }
    if truth.true_steps.is_empty() {
        return Err(SetApart::NoTrueFault);
    }
    Ok(truth)
}

fn valid_figure(harm: Harm, result: &Value) -> Result<f64, SetApart> {
    if result["verdict"] == "invalid" || result["verdict"] == "error" {
        return Err(SetApart::Invalid);
    }
    harm.figure(result).ok_or(SetApart::UnknownFigure)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Seed 0 is an outage. Its decoy is step 0, and its intended fault step 2.
    fn truth_of(outages: [f64; 3], verdict: &str) -> Result<Truth, SetApart> {
        let mut outages = outages.into_iter();
        find(&Incident::draw(0), |_| {
            Ok(json!({ "verdict": verdict, "figures": { "outage": { "value": outages.next() } } }))
        })
    }

    #[test]
    fn a_fault_is_true_if_the_harm_goes_away_without_it() {
        let truth = |true_steps, decoy_steps| Ok(Truth { true_steps, decoy_steps });
        assert_eq!(truth_of([25.0, 24.0, 0.1], "pass"), truth(vec![2], vec![0]));
        assert_eq!(truth_of([25.0, 0.1, 0.1], "not-acceptable"), truth(vec![0, 2], vec![]));
    }

    #[test]
    fn an_incident_without_a_clear_truth_is_set_apart() {
        assert_eq!(truth_of([2.0, 0.1, 0.1], "pass"), Err(SetApart::NoHarm));
        assert_eq!(truth_of([25.0, 25.0, 25.0], "pass"), Err(SetApart::NoTrueFault));
        assert_eq!(truth_of([10.5, 9.5, 0.1], "pass"), Err(SetApart::Unclear));
        assert_eq!(truth_of([25.0, 11.0, 0.1], "pass"), Err(SetApart::Unclear));
        assert_eq!(truth_of([25.0, 24.0, 0.1], "invalid"), Err(SetApart::Invalid));
    }
}
