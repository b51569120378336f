//! Puts the phases, the losses and the causes of a run together.

use crate::{
    Cause, Explained, Loss, Phase, Run, Subject, further_outages, kubernetes, losses, missing::Obstacles,
    news::News, phases, read_outage, recovery,
};

/// All that explains a run.
#[derive(Default)]
pub struct Account {
    pub phases: Vec<Phase>,
    pub losses: Vec<Loss>,
    /// The causes of the subject that comes first, and then the others in the order of their first events.
    pub causes: Vec<Cause>,
    pub explained_first: Option<Subject>,
}

impl Account {
    /// The first of the `failures` of which something is known is explained first.
    pub fn of(run: &Run<'_>, system: &dyn Explained, failures: &[Subject]) -> Self {
        let obstacles = Obstacles::of(run);
        let mut account = Self::of_the_outage(run, system, &obstacles);
        account.add_new_lines(run, &obstacles, failures);
        account.add_losses(run, system);
        further_outages::add_to(&mut account, run, system);
        account.explained_first = failures.iter().copied().find(|subject| account.explains(*subject));
        account.sort_causes();
        account
    }

    /// Returns the causes, and the phases with their causes and their advice.
    pub(crate) fn of_the_outage(run: &Run<'_>, system: &dyn Explained, obstacles: &Obstacles) -> Self {
        let causes = find_causes(run, system);
        let phases = phases::in_words(run, system, obstacles);
        let mut account = Self { phases, causes, ..Self::default() };
        account.add_causes_to_their_phases();
        account.add_root_causes(run, system);
        account.add_advice_on_closed_paths(run, obstacles);
        account
    }

    /// Puts each root cause, and its advice, before all else in its phase.
    fn add_root_causes(&mut self, run: &Run<'_>, system: &dyn Explained) {
        for cause in system.root_causes().iter().filter_map(|find| find(run)) {
            if let Some(phase) = cause.part.and_then(|part| self.phases.get_mut(part)) {
                phase.because = format!("{} {}", cause.because, phase.because);
                phase.changes.splice(..0, cause.change.clone());
            }
            self.causes.push(cause);
        }
    }

    fn add_causes_to_their_phases(&mut self) {
        for cause in &self.causes {
            if let Some(phase) = cause.part.and_then(|part| self.phases.get_mut(part)) {
                cause.add_to(&mut phase.because, &mut phase.changes);
            }
        }
    }

    /// Gives a phase the advice for its obstacles, unless any phase has that advice already.
    fn add_advice_on_closed_paths(&mut self, run: &Run<'_>, obstacles: &Obstacles) {
        for place in 0..self.phases.len() {
            if let Some(advice) = obstacles.advice(run, place)
                && self.phases.iter().all(|phase| !phase.changes.contains(&advice))
            {
                self.phases[place].changes.push(advice);
            }
        }
    }

    /// Quotes the lines that were new: in the phases of an outage, and for a node that did not come back.
    fn add_new_lines(&mut self, run: &Run<'_>, obstacles: &Obstacles, failures: &[Subject]) {
        let has_recovered = !failures.contains(&Subject::Recovery) && !recovery::ends_with_a_node_down(run);
        let has_outage = run.longest_phase(|_| true).is_some();
        if has_recovered && !has_outage {
            return;
        }
        let mut news = News::of(run);
        if has_outage {
            news.add_to(&mut self.phases, obstacles);
        }
        if !has_recovered {
            recovery::add_evidence(run, &mut news, &mut self.causes);
        }
    }

    /// Adds each loss with the system's cause for it, or else with the cause that follows from roles and clients.
    fn add_losses(&mut self, run: &Run<'_>, system: &dyn Explained) {
        for (part, lost) in losses::by_node(run).iter().enumerate() {
            let mut loss = lost.in_words(run);
            let cause = match system.lost(run, lost) {
                Some(cause) if run.is_in_time(&cause) => {
                    cause.add_to(&mut loss.because, &mut loss.changes);
                    Some(cause)
                }
                _ => lost.cause(run),
            };
            if let Some(cause) = cause {
                self.causes.push(cause.in_part(Some(part)));
            }
            self.losses.push(loss);
        }
    }

    fn explains(&self, subject: Subject) -> bool {
        match subject {
            Subject::Outage if !self.phases.is_empty() => true,
            Subject::LostWrites => !self.losses.is_empty(),
            _ => self.causes.iter().any(|cause| cause.about == subject),
        }
    }

    /// Sorts the events of each cause by time, and the causes as [`Account::causes`] describes.
    fn sort_causes(&mut self) {
        for cause in &mut self.causes {
            cause.events.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
        }
        self.causes.sort_by(|one, other| begin_s(one).total_cmp(&begin_s(other)));
        self.causes.sort_by_key(|cause| Some(cause.about) != self.explained_first);
    }
}

/// Returns the system's causes and those of every system, without the ones whose events have no known time.
fn find_causes(run: &Run<'_>, system: &dyn Explained) -> Vec<Cause> {
    let mut causes: Vec<Cause> = system.causes().iter().filter_map(|find| find(run)).collect();
    causes.extend(kubernetes::service_led_astray(run));
    causes.extend(read_outage::cause(run));
    causes.retain(|cause| run.is_in_time(cause));
    causes
}

fn begin_s(cause: &Cause) -> f64 {
    cause.events.first().map_or(0.0, |event| event.at_s)
}
