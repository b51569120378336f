//! Decides from the runs so far what to measure next.

use super::{
    TuningQuestion,
    faults::{CaseOutcome, MOMENTS, PrimaryFault, TuningCase},
    model::{Bounds, Candidate},
};

/// The runs of one set of settings.
#[derive(Clone, Debug)]
pub struct Measured {
    pub settings: Candidate,
    pub runs: Vec<CaseOutcome>,
}

#[derive(Clone, Debug)]
pub struct TuningSearch {
    pub question: TuningQuestion,
    pub measured: Vec<Measured>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Next {
    /// These settings can be measured side by side, the most important first.
    Measure(Vec<(Candidate, Vec<TuningCase>)>),
    Found(Candidate),
    /// No candidate is left.
    Nothing,
}

impl TuningSearch {
    pub fn add(&mut self, settings: Candidate, runs: Vec<CaseOutcome>) {
        match self.measured.iter_mut().find(|it| it.settings == settings) {
            Some(known) => known.runs.extend(runs),
            None => self.measured.push(Measured { settings, runs }),
        }
    }

    fn runs(&self, settings: Candidate) -> impl Iterator<Item = &CaseOutcome> {
        self.measured.iter().filter(move |it| it.settings == settings).flat_map(|it| &it.runs)
    }

    fn has_failed(&self, settings: Candidate) -> bool {
        self.runs(settings).any(|run| run.met == Some(false))
    }

    /// Returns the cases at the first so many moments that no run has decided.
    fn open(&self, settings: Candidate, moments: u8) -> Vec<TuningCase> {
        TuningCase::up_to(moments)
            .filter(|case| !self.runs(settings).any(|run| run.case == *case && run.met.is_some()))
            .collect()
    }

    /// Returns what the runs that missed the goal demand of other settings.
    fn bounds(&self) -> Bounds {
        let mut bounds = Bounds::NONE;
        for Measured { settings, runs } in &self.measured {
            for run in runs.iter().filter(|run| run.met == Some(false)) {
                let excess_s = run.outage_s.unwrap_or_default() - self.question.goal.outage_s;
                if run.is_demoted_late || run.split_brain_s.is_some_and(|it| it > 0.0) {
                    bounds = bounds.safer_than(settings);
                }
                if run.case.fault == PrimaryFault::Interrupted {
                    bounds = bounds.calmer_than(settings);
                } else if excess_s > 0.0 {
                    bounds = bounds.faster_than(settings, excess_s.ceil());
                }
            }
        }
        bounds
    }

    pub fn next(&self) -> Next {
        let (TuningQuestion { goal, today, .. }, bounds) = (&self.question, self.bounds());
        // Asynchronous replication can lose writes, however many runs lose none.
        let is_possible = |it: &Candidate| {
            !self.has_failed(*it) && bounds.allow(it) && (it.keeps_writes() || !goal.no_lost_writes)
        };
        let tried = self
            .measured
            .iter()
            .map(|it| it.settings)
            .filter(|it| is_possible(it) && self.open(*it, 1).is_empty());
        let best = tried.min_by(|one, other| one.distance(today).total_cmp(&other.distance(today)));
        // The answer can do without one of today's figures.
        let mut of_today = self.open(*today, 1);
        of_today.retain(|case| {
            self.runs(*today).filter(|run| run.case == *case).count() < 2
                || today.fits(goal) && is_possible(today)
        });
        let mut all = vec![(*today, of_today)];
        if let Some(best) = best {
            all.push((best, self.open(best, MOMENTS)));
        } else if let Some(first) = today.smallest_change(goal, bounds).filter(is_possible) {
            // Two more run beside it, in case that the model is wrong about one of the goals.
            let reserves = [bounds.faster_than(&first, 3.0), bounds.calmer_than(&first)];
            let reserves = reserves
                .into_iter()
                .filter_map(|bounds| today.smallest_change(goal, bounds))
                .filter(is_possible);
            for settings in [first].into_iter().chain(reserves) {
                if all.iter().all(|(known, _)| *known != settings) {
                    all.push((settings, self.open(settings, 1)));
                }
            }
        }
        all.retain(|(_, cases)| !cases.is_empty());
        if all.is_empty() { best.map_or(Next::Nothing, Next::Found) } else { Next::Measure(all) }
    }
}
