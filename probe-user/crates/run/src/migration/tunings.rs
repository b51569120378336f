//! Decides whether a stored tuning can go on. An earlier release has asked the same question with other facts.

use crate::tune::{TuningQuestion, model::Candidate};
use netsplit_spec::cluster::{LabFacts, lab_setting};

/// Returns whether a stored tuning has the goals, the cluster and the settings that are asked for now.
pub fn is_same_tuning(stored: &TuningQuestion, asked: &TuningQuestion) -> bool {
    let essence = |question: &TuningQuestion| {
        let mut set = question.lab.set.clone();
        set.retain(|setting| !setting.starts_with(lab_setting::ROUND_TRIP));
        // The twin of an earlier release lacks etcd's timeouts.
        if !stored.leaders_together {
            set.retain(|setting| !setting.starts_with("etcd."));
        }
        (
            question.goal,
            // The model of an earlier release can have other constants.
            Candidate { fixed_s: 0.0, election: None, ..question.today },
            question.watchdog,
            question.edit_config.clone(),
            question.given.clone(),
            LabFacts { name: String::new(), set, ..question.lab.clone() },
        )
    };
    essence(stored) == essence(asked)
}

/// Says what a stored tuning lacks that a new one would have.
pub fn gaps_of_tuning(stored: &TuningQuestion, asked: &TuningQuestion) -> Option<&'static str> {
    (asked.leaders_together && !stored.leaders_together).then_some(
        "this tuning goes on without etcd's timeouts, and its faults can miss etcd's leader; a new tuning has neither gap",
    )
}
