//! The one assessment of a run. Its verdict, its report, hunts, maps and `--against` all read it.

use super::{
    Grounds, RunResult, RunVerdict,
    figures::InWords,
    reason::{self, Reason},
};
use netsplit_history::{Accepted, FigureKind, Figures, Harm, Warning};
use netsplit_protocol::events::LeftBehind;

/// Something that has to be acceptable for a run to pass.
#[derive(Clone, Copy)]
pub enum Criterion<'r> {
    Figure(InWords<'r>),
    FaultLasted,
    Recovery,
    NothingLeftBehind,
}

impl Criterion<'_> {
    pub fn harm(&self) -> Harm {
        match self {
            Self::Figure(row) => row.kind.row().harm,
            Self::FaultLasted | Self::Recovery | Self::NothingLeftBehind => Harm::NoRecovery,
        }
    }
}

/// Each criterion that counts for a run, and whether it holds.
pub struct Assessment<'r> {
    criteria: Vec<(Criterion<'r>, Accepted)>,
    grounds: &'r Grounds,
    left_behind: &'r [LeftBehind],
    warnings: &'r [Warning],
}

impl<'r> Assessment<'r> {
    pub(super) fn of(figures: &'r Figures, grounds: &'r Grounds, left_behind: &'r [LeftBehind]) -> Self {
        let mut criteria: Vec<_> =
            InWords::all(figures).map(|row| (Criterion::Figure(row), row.figure.accepted)).collect();
        // A record without these checks keeps its verdict. A fault that did not last makes the run invalid instead.
        if grounds.baseline.holds == Accepted::Yes && grounds.fault.holds != Accepted::No {
            criteria.push((Criterion::FaultLasted, grounds.fault.holds));
        }
        if grounds.recovery_limit_s.is_some() {
            criteria.push((Criterion::Recovery, grounds.recovery.holds));
        }
        criteria.push((
            Criterion::NothingLeftBehind,
            if left_behind.is_empty() { Accepted::Yes } else { Accepted::No },
        ));
        Self { criteria, grounds, left_behind, warnings: &figures.warnings }
    }

    /// Returns why the run may have tested less than its scenario says. The figures carry that into the results of many runs.
    pub fn warnings(&self) -> &'r [Warning] {
        self.warnings
    }

    pub fn all(&self) -> &[(Criterion<'r>, Accepted)] {
        &self.criteria
    }

    pub fn accepted(&self) -> Accepted {
        self.criteria.iter().map(|(_, holds)| *holds).fold(Accepted::Yes, Ord::max)
    }

    /// Returns the criteria that are broken, or those that are unknown.
    pub fn judged(&self, wanted: Accepted) -> Vec<Criterion<'r>> {
        self.criteria.iter().filter(|(_, holds)| *holds == wanted).map(|(criterion, _)| *criterion).collect()
    }

    pub(super) fn reasons(&self, wanted: Accepted) -> Vec<Reason<'r>> {
        let each = self.judged(wanted).into_iter().flat_map(|criterion| match criterion {
            Criterion::Figure(row) => vec![Reason::Figure(row)],
            Criterion::FaultLasted => vec![Reason::Ground(&self.grounds.fault)],
            Criterion::Recovery => vec![Reason::Ground(&self.grounds.recovery)],
            Criterion::NothingLeftBehind => self.left_behind.iter().map(Reason::LeftBehind).collect(),
        });
        each.collect()
    }
}

impl RunResult {
    pub fn assessment(&self) -> Assessment<'_> {
        Assessment::of(&self.figures, &self.grounds, &self.left_behind)
    }

    /// Returns whether the run has a verdict on the cluster.
    pub fn is_valid(&self) -> bool {
        !matches!(self.verdict, RunVerdict::Invalid | RunVerdict::Error)
    }

    /// Returns the broken criteria, the worst first. A fault that was not as written can explain an outage, but is no excuse for wrong data
    /// or a split brain.
    pub fn harm(&self) -> Vec<Criterion<'_>> {
        let mut broken = self.assessment().judged(Accepted::No);
        if !self.is_valid() {
            broken.retain(|criterion| matches!(criterion.harm(), Harm::WrongData | Harm::SplitBrain));
        }
        broken.sort_by_key(Criterion::harm);
        broken
    }

    /// Returns why a run without [harm](Self::harm) does not show that its faults are harmless.
    pub fn doubt(&self) -> Option<String> {
        let reason = self.reason.as_deref().unwrap_or("the run did not pass");
        match self.verdict {
            RunVerdict::Pass => {}
            RunVerdict::Invalid => return Some(format!("the run is invalid: {reason}")),
            _ => return Some(reason.to_owned()),
        }
        self.unknowns()
    }

    /// Returns what the run leaves open, whatever it has broken.
    pub fn unknowns(&self) -> Option<String> {
        if let Some(end) = self.figures.outage_end.as_ref().filter(|end| end.needed_help())
            && self.figures.outage.limit.is_some()
        {
            return Some(end.to_string());
        }
        if let Some(other) = self.other_cuts.first() {
            return Some(format!("another command applied the cut {} during the run", other.cut));
        }
        // A verb can add limits after the verdict.
        let mut reasons = self.assessment().reasons(Accepted::Unknown);
        let lost = InWords::all(&self.figures)
            .find(|row| row.kind == FigureKind::LostWrites && row.figure.value.is_none());
        reasons.extend(lost.map(Reason::Figure));
        reason::in_words(&reasons)
    }
}
