//! Finds the moments of a program at which no fault began.

use std::collections::HashSet;

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    case::{Case, Outcome},
    cases::recurring,
    job::{Job, Moment},
    turns::Turn,
};

/// A moment at which no case began.
#[derive(Debug, JsonSchema, Serialize)]
pub(super) struct Untried {
    /// When a fault would begin.
    pub(super) moment: Moment,
    /// The turns in which it was not tried, from 1. Empty if it was not tried at all.
    pub(super) turns: Vec<usize>,
}

pub(super) fn find(job: &Job, turns: &[Turn], cases: &[Case]) -> Vec<Untried> {
    let mut candidates: Vec<_> =
        if job.is_service { recurring(turns).collect() } else { (0..turns.len()).collect() };
    candidates.sort_unstable();
    let mut moments = Moment::IN_A_TURN.to_vec();
    moments.retain(|moment| turns.iter().any(|turn| turn.has(*moment)));
    if !job.is_service && !job.only_open {
        moments.insert(0, Moment::Connect);
    }
    let mut all = Vec::new();
    for moment in moments {
        let known = cases.iter().filter(|case| case.moment == moment && case.outcome != Outcome::Unknown);
        let tried: HashSet<_> = known.map(|case| case.turn).collect();
        let numbers = candidates.iter().filter(|index| turns[**index].has(moment)).map(|index| index + 1);
        let missing: Vec<_> = numbers.filter(|number| !tried.contains(&Some(*number))).collect();
        let took_any_turn = job.is_service && tried.contains(&None);
        if tried.is_empty() {
            all.push(Untried { moment, turns: Vec::new() });
        } else if !missing.is_empty() && !took_any_turn {
            all.push(Untried { moment, turns: missing });
        }
    }
    all
}
