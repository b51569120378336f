//! Compares the faults that a reason names with the true ones.

use std::{collections::BTreeMap, fmt};

use serde_json::Value;

use super::{
    harm::Harm,
    truth::{SetApart, Truth},
};

/// Returns the steps that the first reason for this harm names, in order.
pub(super) fn named_steps(result: &Value, harm: Harm) -> Vec<usize> {
    let is_about_harm = |reason: &&Value| {
        reason["harm"] == harm.name()
            || items(&reason["further_harms"]).iter().any(|other| other == harm.name())
    };
    let Some(reason) = items(&result["reasons"]).iter().find(is_about_harm) else {
        return Vec::new();
    };
    let indices = items(&reason["faults"]).iter().filter_map(Value::as_u64);
    let mut steps: Vec<usize> = indices.filter_map(|index| index.try_into().ok()).collect();
    steps.sort_unstable();
    steps.dedup();
    steps
}

/// Returns the items of a list. A missing list has none.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// How well a reason names the true faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Grade {
    Exact,
    /// It names a true fault, but lacks another one or also names a decoy.
    Partly,
    Nothing,
    OnlyDecoy,
}

impl Grade {
    pub(super) fn new(truth: &Truth, named: &[usize]) -> Self {
        if named == truth.true_steps {
            Self::Exact
        } else if named.is_empty() {
            Self::Nothing
        } else if named.iter().any(|step| truth.true_steps.contains(step)) {
            Self::Partly
        } else {
            Self::OnlyDecoy
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Exact => "exact",
            Self::Partly => "partly",
            Self::Nothing => "nothing",
            Self::OnlyDecoy => "only a decoy",
        }
    }
}

/// The number of incidents with each grade, and of those without one.
#[derive(Debug, Default)]
pub(super) struct Score {
    grades: BTreeMap<Grade, usize>,
    set_apart: BTreeMap<SetApart, usize>,
}

impl Score {
    pub(super) fn add(&mut self, grade: Grade) {
        *self.grades.entry(grade).or_default() += 1;
    }

    pub(super) fn set_apart(&mut self, why: SetApart) {
        *self.set_apart.entry(why).or_default() += 1;
    }

    /// Returns why the score is not good enough, or `None` if it is.
    pub(super) fn shortfall(&self) -> Option<&'static str> {
        if self.scored() == 0 {
            Some("no incident was scored")
        } else if self.scored() < 3 * self.set_apart.values().sum::<usize>() {
            Some("more than a quarter of the incidents were set apart")
        } else if self.count(Grade::OnlyDecoy) > 0 {
            Some("a reason names only a decoy")
        } else if self.count(Grade::Exact) * 10 < self.scored() * 8 {
            Some("fewer than 8 of 10 reasons name just the true faults")
        } else {
            None
        }
    }

    fn count(&self, grade: Grade) -> usize {
        self.grades.get(&grade).copied().unwrap_or(0)
    }

    fn scored(&self) -> usize {
        self.grades.values().sum()
    }
}

impl fmt::Display for Score {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:4} scored", self.scored())?;
        for grade in [Grade::Exact, Grade::Partly, Grade::Nothing, Grade::OnlyDecoy] {
            write!(out, "\n{:8} {}", self.count(grade), grade.name())?;
        }
        write!(out, "\n{:4} set apart", self.set_apart.values().sum::<usize>())?;
        for (why, count) in &self.set_apart {
            write!(out, "\n{count:8} {why}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_first_reason_with_the_harm_counts() {
        let result = json!({ "reasons": [
            { "harm": "outage", "further_harms": ["lost-writes"], "faults": [4, 2], "also_in_force": [0] },
            { "harm": "outage", "faults": [0] },
            { "harm": "stale-reads", "faults": [0] },
        ] });
        assert_eq!(named_steps(&result, Harm::Outage), [2, 4]);
        assert_eq!(named_steps(&result, Harm::LostWrites), [2, 4]);
        assert_eq!(named_steps(&result, Harm::StaleReads), [0]);
        assert!(named_steps(&result, Harm::SplitBrain).is_empty());
        assert!(named_steps(&json!({}), Harm::Outage).is_empty());
    }

    #[test]
    fn only_all_true_faults_and_no_other_are_exact() {
        let truth = Truth { true_steps: vec![2, 4], decoy_steps: vec![0] };
        assert_eq!(Grade::new(&truth, &[2, 4]), Grade::Exact);
        assert_eq!(Grade::new(&truth, &[2]), Grade::Partly);
        assert_eq!(Grade::new(&truth, &[0, 2, 4]), Grade::Partly);
        assert_eq!(Grade::new(&truth, &[]), Grade::Nothing);
        assert_eq!(Grade::new(&truth, &[0]), Grade::OnlyDecoy);
    }

    fn passes(exact: usize, others: &[Grade]) -> bool {
        let mut score = Score::default();
        score.set_apart(SetApart::NoHarm);
        for grade in [Grade::Exact].repeat(exact).iter().chain(others) {
            score.add(*grade);
        }
        score.shortfall().is_none()
    }

    #[test]
    fn eight_of_ten_must_be_exact_and_none_only_a_decoy() {
        assert!(passes(8, &[Grade::Partly, Grade::Nothing]));
        assert!(!passes(7, &[Grade::Partly, Grade::Nothing]));
        assert!(!passes(99, &[Grade::OnlyDecoy]));
        assert!(!passes(0, &[]));
    }
}
