//! The old meaning of topologies, for the scenarios that netsplit writes again from a stored hunt.
//!
//! A map needs none of this, because it has always written `protocol` and `all_addresses`. A hunt has always written `protocol`.

use crate::hunt::HuntJournalEntry;
use netsplit_protocol::events::Revision;
use netsplit_scenario::draft::{DraftRules, DraftStepKind, ScenarioDraft};

/// Returns a hunt's scenario so that it cuts what it did when the hunt first began. Before [`Revision::STRICT_DEFAULTS`], a topology had
/// only the addresses in the inventory.
pub(crate) fn as_meant_by_hunt(journal: &[HuntJournalEntry], mut scenario: ScenarioDraft) -> ScenarioDraft {
    let Some(HuntJournalEntry::Begun { revision, .. }) = journal.first() else { return scenario };
    if *revision >= Revision::STRICT_DEFAULTS {
        return scenario;
    }
    for step in &mut scenario.steps {
        let DraftStepKind::Cut { rules: DraftRules::Own(rules), .. } = &mut step.kind else { continue };
        for topology in rules.iter_mut().filter(|rule| rule.ends.is_topology()) {
            topology.all_addresses = Some(false);
        }
    }
    scenario
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::made_up::hunt::sample;
    use netsplit_scenario::draft::{DraftEnds, DraftRule};

    #[test]
    fn only_the_topologies_of_an_old_hunt_keep_to_the_inventory_s_addresses() {
        let cut = |ends| {
            let rules = DraftRules::Own(vec![DraftRule::dropping(ends)]);
            DraftStepKind::Cut { name: None, must_hit: true, rules }.into()
        };
        let ends =
            [DraftEnds::around("a".to_owned()), DraftEnds::Isolate { node: "a".to_owned(), from: None }];
        let scenario = ScenarioDraft { steps: ends.map(cut).into(), ..ScenarioDraft::default() };
        for (number, added) in [(0, "all_addresses = false\n"), (Revision::STRICT_DEFAULTS, "")] {
            let mut journal = sample();
            let HuntJournalEntry::Begun { revision, .. } = &mut journal[0] else { panic!("{journal:?}") };
            *revision = number;
            assert_eq!(as_meant_by_hunt(&journal, scenario.clone()).text(), scenario.text() + added);
        }
    }
}
