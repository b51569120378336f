//! What a map has found, and what follows from that for its exit code.

use std::collections::BTreeSet;

use super::{CutResult, MapResult, MapTrial, Tier};
use netsplit_base::consequence::Consequence;

/// Something that a map has found, or has left open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MapFinding {
    /// A cut did harm that the inventory does not accept.
    Harm,
    /// The loss of the leader did such harm under a cut that the cluster had survived.
    HarmAtTheNextFailover,
    /// No node took over when the leader failed, even without a cut.
    NoFailover,
    /// The loss of the leader broke a limit that the inventory has written, whether or not a cut added to that.
    FailoverBreaksALimit,
    /// No cut has a result.
    NoResult,
    /// The tier has a cut that is unknown, or lacks a run.
    Incomplete(Tier),
    /// The inventory accepts the harm of a cut.
    AcceptedHarm,
    /// The command did not ask for all cuts of the tier, and some were not tried.
    NotAskedFor(Tier),
    /// The cluster survived the loss of its leader under a cut in each run, but one standby never won. It may be unable to.
    StandbyNeverLed,
    /// The map knows only the connections of calm times. It has tried those that it lists.
    NoFlowsOfAFailover,
}

impl MapFinding {
    pub fn consequence(&self) -> Consequence {
        match self {
            Self::Harm | Self::HarmAtTheNextFailover | Self::NoFailover | Self::FailoverBreaksALimit => {
                Consequence::Harm
            }
            Self::NoResult | Self::Incomplete(_) => Consequence::Unknown,
            Self::AcceptedHarm | Self::NotAskedFor(_) | Self::StandbyNeverLed | Self::NoFlowsOfAFailover => {
                Consequence::Note
            }
        }
    }
}

impl MapResult {
    /// Returns each kind of finding that the map has.
    pub fn findings(&self) -> Vec<MapFinding> {
        let mut findings = Vec::new();
        for finding in self.cuts.iter().filter_map(of_cut) {
            if !findings.contains(&finding) {
                findings.push(finding);
            }
        }
        if self.never_fails_over() {
            findings.push(MapFinding::NoFailover);
        }
        if !self.limits_broken_by_failovers().is_empty() {
            findings.push(MapFinding::FailoverBreaksALimit);
        }
        if self.cuts.iter().all(|cut| cut.harm.is_none()) {
            findings.push(MapFinding::NoResult);
        }
        for tier in self.tiers.iter().filter(|tier| !self.has_all_results(tier.tier)) {
            // The tier `all` only fills the time that is left, unless the command names it.
            let is_asked_for = tier.is_named || tier.is_wanted && tier.tier != Tier::All;
            let has_unknown_cut =
                self.cuts_of(tier.tier).any(|cut| cut.harm.is_none() && !cut.runs.is_empty());
            findings.push(if is_asked_for || has_unknown_cut {
                MapFinding::Incomplete(tier.tier)
            } else {
                MapFinding::NotAskedFor(tier.tier)
            });
        }
        if !self.has_seen_a_failover {
            findings.push(MapFinding::NoFlowsOfAFailover);
        }
        findings
    }

    /// Returns the gravest consequence of its findings.
    pub fn consequence(&self) -> Consequence {
        self.findings().iter().map(MapFinding::consequence).max().unwrap_or(Consequence::Note)
    }

    /// Returns the keys of the inventory's limits that the loss of the leader has broken, without a cut or under one that did no harm.
    pub fn limits_broken_by_failovers(&self) -> BTreeSet<&str> {
        let under_cuts = self.cuts.iter().flat_map(|cut| &cut.next_failover).flat_map(|next| &next.runs);
        let harmless = under_cuts.filter_map(MapTrial::decided).filter(|outcome| outcome.is_accepted);
        let all = self.failovers_without_cut.iter().filter_map(MapTrial::decided).chain(harmless);
        all.flat_map(|outcome| &outcome.broken_limits).map(String::as_str).collect()
    }

    fn never_fails_over(&self) -> bool {
        let runs = &self.failovers_without_cut;
        has_unaccepted_harm(runs) && runs.iter().all(|run| run.recovered().is_none())
    }
}

fn of_cut(cut: &CutResult) -> Option<MapFinding> {
    if cut.is_a_find() {
        return Some(MapFinding::Harm);
    }
    if !cut.harms().is_empty() {
        return Some(MapFinding::AcceptedHarm);
    }
    let next = cut.next_failover.as_ref()?;
    if has_unaccepted_harm(&next.runs) {
        Some(MapFinding::HarmAtTheNextFailover)
    } else if !next.harm.as_ref()?.is_empty() {
        Some(MapFinding::AcceptedHarm)
    } else if next.never_led.is_empty() {
        None
    } else {
        Some(MapFinding::StandbyNeverLed)
    }
}

/// Returns whether one of the runs did harm that the inventory does not allow.
pub(super) fn has_unaccepted_harm(runs: &[MapTrial]) -> bool {
    runs.iter().filter_map(MapTrial::decided).any(|outcome| !outcome.is_accepted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_finding_has_its_consequence() {
        for (finding, consequence) in [
            (MapFinding::Harm, Consequence::Harm),
            (MapFinding::HarmAtTheNextFailover, Consequence::Harm),
            (MapFinding::NoFailover, Consequence::Harm),
            (MapFinding::FailoverBreaksALimit, Consequence::Harm),
            (MapFinding::NoResult, Consequence::Unknown),
            (MapFinding::Incomplete(Tier::Flows), Consequence::Unknown),
            (MapFinding::AcceptedHarm, Consequence::Note),
            (MapFinding::NotAskedFor(Tier::All), Consequence::Note),
            (MapFinding::StandbyNeverLed, Consequence::Note),
            (MapFinding::NoFlowsOfAFailover, Consequence::Note),
        ] {
            assert_eq!(finding.consequence(), consequence, "{finding:?}");
        }
    }

    #[test]
    fn a_map_without_a_run_has_no_result() {
        assert!(MapResult::default().findings().contains(&MapFinding::NoResult));
    }
}
