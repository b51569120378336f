//! The answers of stored maps, hunts and tunings. Each keeps the exit code of the command that last worked on it.
//!
//! Before [`Revision::STRICT_DEFAULTS`], only harm gave 1, and only the lack of any result gave 3.

use crate::{
    hunt::{HuntJournalEntry, HuntResult},
    map::{MapFinding, MapResult},
};
use netsplit_base::consequence::Consequence;
use netsplit_protocol::events::Revision;

pub fn of_stored_map(result: &MapResult, revision: u32) -> Consequence {
    if revision >= Revision::STRICT_DEFAULTS {
        return result.consequence();
    }
    let mut findings = result.findings();
    findings.retain(|finding| matches!(finding, MapFinding::Harm | MapFinding::NoResult));
    findings.iter().map(MapFinding::consequence).max().unwrap_or(Consequence::Note)
}

pub fn of_stored_hunt(result: &HuntResult, journal: &[HuntJournalEntry]) -> Consequence {
    let revision = journal.iter().rev().find_map(|entry| match entry {
        HuntJournalEntry::Begun { revision, .. } => Some(*revision),
        _ => None,
    });
    if revision >= Some(Revision::STRICT_DEFAULTS) {
        return result.consequence();
    }
    HuntResult { errors: 0, ..result.clone() }.consequence()
}

/// `of_today` is the answer of a new tuning with the same runs. Settings that were found counted for each kind of store.
pub fn of_stored_tuning(revision: u32, has_found_settings: bool, of_today: Consequence) -> Consequence {
    if revision < Revision::STRICT_DEFAULTS && has_found_settings { Consequence::Note } else { of_today }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::made_up::hunt::sample;

    #[test]
    fn a_run_without_an_outcome_leaves_only_a_new_hunt_unknown() {
        for (number, expected) in [(0, Consequence::Note), (Revision::STRICT_DEFAULTS, Consequence::Unknown)]
        {
            let mut journal = sample();
            let HuntJournalEntry::Begun { revision, .. } = &mut journal[0] else { panic!("{journal:?}") };
            *revision = number;
            let result = HuntResult { finds: Vec::new(), errors: 1, ..HuntResult::of("h", &journal) };
            assert_eq!(of_stored_hunt(&result, &journal), expected);
        }
    }

    #[test]
    fn an_old_tuning_with_another_store_keeps_its_settings() {
        use Consequence::{Note, Unknown};
        let answers = [(0, true), (0, false), (Revision::STRICT_DEFAULTS, true)];
        assert_eq!(
            answers.map(|(revision, has_found)| of_stored_tuning(revision, has_found, Unknown)),
            [Note, Unknown, Unknown]
        );
    }
}
