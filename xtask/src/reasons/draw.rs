//! Draws the incident of a seed.

use super::{
    harm::Harm,
    scenario::Scenario,
    table::{DECOYS, Fault, LABS, Lab, Row},
};

/// The distance in the table between the rows of consecutive seeds, so that they get different labs. It has no common
/// divisor with the number of rows.
const STRIDE: usize = 7;

/// A row of the table, with one decoy.
#[derive(Debug)]
pub(super) struct Incident {
    pub(super) seed: usize,
    pub(super) lab: &'static Lab,
    pub(super) harm: Harm,
    pub(super) intended: &'static [Fault],
    pub(super) decoy: Fault,
}

impl Incident {
    /// Draws an incident. Consecutive seeds go through all rows, and then through all rows with their next decoys.
    pub(super) fn draw(seed: usize) -> Self {
        let rows = all_rows();
        let (round, turn) = (seed / rows.len(), seed % rows.len());
        let (lab, (harm, intended)) = rows[turn * STRIDE % rows.len()];
        Self { seed, lab, harm, intended, decoy: lab.decoys[(round + turn) % DECOYS] }
    }

    pub(super) fn scenario(&self) -> Scenario {
        Scenario::new(self.lab, &self.faults())
    }

    pub(super) fn scenario_without(&self, left_out: &Fault) -> Scenario {
        let mut faults = self.faults();
        faults.retain(|fault| fault != left_out);
        Scenario::new(self.lab, &faults)
    }

    /// Returns all faults. Among those of one moment, the decoy is first for some labs and last for others.
    fn faults(&self) -> Vec<Fault> {
        let mut faults = self.intended.to_vec();
        let position = if self.lab.rows.len().is_multiple_of(2) { 0 } else { faults.len() };
        faults.insert(position, self.decoy);
        faults
    }
}

fn all_rows() -> Vec<(&'static Lab, Row)> {
    LABS.iter().flat_map(|lab| lab.rows.iter().map(move |row| (lab, *row))).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn whole_table() -> Vec<Incident> {
        (0..all_rows().len() * DECOYS).map(Incident::draw).collect()
    }

    fn keys(incidents: &[Incident]) -> BTreeSet<String> {
        incidents.iter().map(|incident| incident.scenario().key()).collect()
    }

    #[test]
    fn no_incident_comes_twice_before_the_table_is_used_up() {
        let incidents = whole_table();
        assert_eq!(keys(&incidents).len(), incidents.len());
    }

    #[test]
    fn the_seeds_from_1000_do_not_repeat_the_first_thirty() {
        let first: Vec<_> = (0..30).map(Incident::draw).collect();
        let later: Vec<_> = (1000..1150).map(Incident::draw).collect();
        assert!(keys(&first).is_disjoint(&keys(&later)));
    }

    #[test]
    fn at_most_a_quarter_are_an_outage_by_one_fault() {
        let incidents = whole_table();
        let simple = incidents.iter().filter(|one| one.harm == Harm::Outage && one.intended.len() == 1);
        assert!(simple.count() * 4 <= incidents.len());
    }

    #[test]
    fn half_of_the_decoys_are_cuts_of_a_used_port_that_last_until_the_end() {
        let incidents = whole_table();
        let mut overlapping = Vec::new();
        for incident in &incidents {
            let is_unused = incident.scenario().text.contains("[9100]");
            if incident.decoy.is_cut() && incident.decoy.until.is_none() && !is_unused {
                overlapping.push(incident.decoy.from.cmp(&incident.intended[0].from));
            }
        }
        assert_eq!(overlapping.len() * 2, incidents.len());
        assert_eq!(BTreeSet::from_iter(overlapping).len(), 3, "before, with and after the first fault");
    }

    #[test]
    fn each_of_two_or_three_faults_is_one_step() {
        for incident in whole_table() {
            let scenario = incident.scenario();
            let file: toml::Table = toml::from_str(&scenario.text).unwrap();
            assert!((2..=3).contains(&scenario.steps.len()));
            for (fault, index) in &scenario.steps {
                let step = file["step"][index].as_table().unwrap();
                let kinds = ["rule", "topology", "pause", "kill", "power_off"];
                assert!(kinds.iter().any(|kind| step.contains_key(*kind)), "{step}");
                assert_eq!(incident.scenario_without(fault).steps.len(), scenario.steps.len() - 1);
            }
        }
    }

    #[test]
    fn most_runs_without_a_fault_are_shared() {
        let incidents = whole_table();
        let mut needed = Vec::new();
        for incident in &incidents {
            let steps = incident.scenario().steps;
            needed.extend(steps.iter().map(|(fault, _)| incident.scenario_without(fault).key()));
        }
        let further = &BTreeSet::from_iter(needed.clone()) - &keys(&incidents);
        assert!(further.len() * 2 < needed.len(), "{} of {}", further.len(), needed.len());
    }
}
