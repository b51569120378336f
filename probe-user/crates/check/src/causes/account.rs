//! Puts the phases, the losses, the causes and the reasons of a run together.

use std::{cmp::Reverse, time::Duration};

use crate::causes::{
    Cause, Explained, HarmKind, LineKind, Loss, Phase, Reason, Run, Subject, further_outages, kubernetes,
    losses,
    missing::Obstacles,
    name,
    news::News,
    phases::{self, PhaseWords},
    read_outage,
    reasons::{Blame, Fault, Harm, MadeFault, Timeline, is_accepted, read_faults, shared},
    recovery,
};
use netsplit_history::Figures;

/// A shorter pause of writes has no reason.
const SHORTEST_OUTAGE: Duration = Duration::from_secs(1);
/// The number of losses that get a reason, the largest first.
const MOST_LOSSES: usize = 3;

/// All that explains a run.
#[derive(Default)]
pub(crate) struct Account {
    pub phases: Vec<Phase>,
    pub losses: Vec<Loss>,
    /// The causes of the subject that comes first, and then the others in the order of their first events.
    pub causes: Vec<Cause>,
    pub explained_first: Option<Subject>,
}

/// An account, with the timeline of each harm.
#[derive(Default)]
pub(crate) struct Explanation {
    pub account: Account,
    pub faults: Vec<MadeFault>,
    pub reasons: Vec<Reason>,
    /// The causes that the check has refused, without their advice.
    pub at_the_same_time: Vec<Cause>,
}

impl Explanation {
    /// The first of the `failures` of which something is known is explained first. Without `figures`, a partial outage has no reason.
    pub(crate) fn new(
        run: &Run<'_>,
        system: &dyn Explained,
        failures: &[Subject],
        figures: Option<&Figures>,
    ) -> Self {
        let faults = read_faults(run);
        let harms = Harm::others(run, figures);
        let blames: Vec<_> = harms.iter().map(|harm| Blame::find(run, &faults, harm)).collect();
        let others: Vec<_> = harms.iter().zip(&blames).collect();
        let mut outage = ExplainedWait::new(run, system, &faults, &others);
        outage.account.add_new_lines(run, &outage.obstacles, failures);
        let mut timelines = Vec::from_iter(outage.timeline(run, &faults));
        let ExplainedWait { mut account, mut refused, .. } = outage;
        timelines.extend(further_outages::add_to(&mut account, &mut refused, run, system, &faults));
        timelines.extend(account.add_losses(&mut refused, run, system, &faults));
        for (harm, blame) in others {
            let mut timeline = Timeline::new(run, &faults, harm, blame);
            timeline.add_own_causes(&mut account.causes);
            if harm.kind == HarmKind::ReadOutage {
                account.causes.extend(read_outage::explain(run, harm, blame, &mut timeline));
            }
            timelines.push(timeline);
        }
        account.explained_first = failures.iter().copied().find(|subject| account.explains(*subject));
        account.sort_causes();
        for cause in &mut account.causes {
            cause.lines.clear();
        }
        let made = faults.iter().map(|fault| MadeFault::new(run, fault)).collect();
        Self { account, faults: made, reasons: shared(timelines), at_the_same_time: refused }
    }
}

/// The account of the wait that is a run's RTO.
pub(crate) struct ExplainedWait<'r, 'f> {
    pub(crate) account: Account,
    pub(crate) refused: Vec<Cause>,
    obstacles: Obstacles,
    words: Vec<PhaseWords>,
    outage: Option<(Harm<'r>, Blame<'f>)>,
}

impl<'r, 'f> ExplainedWait<'r, 'f> {
    /// `others` are the further harms that a cause can explain.
    pub(crate) fn new(
        run: &Run<'r>,
        system: &dyn Explained,
        faults: &'f [Fault],
        others: &[(&Harm<'_>, &Blame<'_>)],
    ) -> Self {
        let outage = run.wait.map(Harm::outage).map(|harm| {
            let blame = Blame::find(run, faults, &harm);
            (harm, blame)
        });
        let mut harms = others.to_vec();
        harms.extend(outage.iter().map(|(harm, blame)| (harm, blame)));
        let obstacles = Obstacles::of(run);
        let (phases, words) = phases::in_words(run, system, &obstacles);
        let (mut account, mut refused) = (Account { phases, ..Account::default() }, Vec::new());
        for cause in find_causes(run, system) {
            if !is_accepted(run, &cause, &harms) {
                refused.push(cause.without_claim());
                continue;
            }
            if let Some(phase) = cause.part.and_then(|part| account.phases.get_mut(part)) {
                cause.add_to(&mut phase.because, &mut phase.changes);
            }
            account.causes.push(Cause { condition: None, ..cause });
        }
        account.add_advice_on_closed_paths(run, &obstacles);
        Self { account, refused, obstacles, words, outage }
    }

    /// Returns the timeline of the outage. It has each phase that took long, or of which more is known than its state.
    pub(crate) fn timeline(&self, run: &Run<'_>, faults: &[Fault]) -> Option<Timeline> {
        let (harm, blame) = self.outage.as_ref()?;
        let whole: Duration = run.phases.iter().map(phases::Stretch::length).sum();
        if whole < SHORTEST_OUTAGE {
            return None;
        }
        let mut timeline = Timeline::new(run, faults, harm, blame);
        for (place, stretch) in run.phases.iter().enumerate() {
            let (phase, words, node) =
                (&self.account.phases[place], &self.words[place], stretch.seen.node.as_deref());
            // The line of the takeover says what the cause `failover` does.
            let mut causes: Vec<_> = self.account.causes.iter().collect();
            causes.retain(|cause| {
                cause.about == Subject::Outage && cause.part == Some(place) && cause.name != name::FAILOVER
            });
            let same_state = run.phases.iter().filter(|other| other.is_like(stretch));
            let is_long = run.is_long(stretch)
                && 10 * same_state.map(phases::Stretch::length).sum::<Duration>() >= whole;
            let is_by_a_fault = node.map_or(!blame.is_empty(), |node| blame.has_taken(node));
            let quorum = words.quorum.join(" ");
            let mut lines = Vec::new();
            if !quorum.is_empty() {
                lines.push((LineKind::Missing, &quorum));
            }
            if !is_by_a_fault {
                lines.extend(words.lost_leader.iter().map(|text| (LineKind::Missing, text)));
            }
            if (is_long || !causes.is_empty()) && !(is_by_a_fault && words.is_only_silence) {
                lines.push((LineKind::Phase, &words.state));
            }
            lines.extend(words.missing.iter().map(|text| (LineKind::Missing, text)));
            for (kind, text) in lines {
                timeline.add(run, kind, stretch.from, node, text.clone());
            }
            timeline.quote(phase.from_s, &phase.evidence, blame);
            for cause in causes {
                timeline.add_cause(cause, phase.from_s, phase.to_s);
            }
            timeline.advise(&phase.changes);
        }
        Some(timeline)
    }
}

impl Account {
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

    /// Adds each loss with the system's cause for it, or else with the cause that follows from roles and clients. Returns the timelines of
    /// the largest.
    fn add_losses(
        &mut self,
        refused: &mut Vec<Cause>,
        run: &Run<'_>,
        system: &dyn Explained,
        faults: &[Fault],
    ) -> Vec<Timeline> {
        let mut timelines = Vec::new();
        for (part, lost) in losses::by_node(run).into_iter().enumerate() {
            let harm = Harm::lost_writes(run, &lost);
            let blame = Blame::find(run, faults, &harm);
            let mut of_system = system.lost(run, &lost).filter(|cause| run.is_in_time(cause));
            let fails = |cause: &mut Cause| !is_accepted(run, cause, &[(&harm, &blame)]);
            refused.extend(of_system.take_if(fails).map(Cause::without_claim));

            let mut loss = lost.in_words(run);
            let mut timeline = Timeline::new(run, faults, &harm, &blame);
            let at = lost.takeover.map_or(lost.last().end, |takeover| takeover.at);
            timeline.add(run, LineKind::Loss, at, lost.node.as_deref(), lost.in_one_line(run));
            if let Some(cause) = &of_system {
                cause.add_to(&mut loss.because, &mut loss.changes);
                timeline.add(run, LineKind::Cause, at, lost.node.as_deref(), cause.because.clone());
                timeline.advise(&cause.change);
            }
            let cause = of_system.or_else(|| lost.cause(run));
            self.causes.extend(cause.map(|cause| Cause { part: Some(part), condition: None, ..cause }));
            self.losses.push(loss);
            timelines.push((lost.count(), timeline));
        }
        timelines.sort_by_key(|(count, _)| Reverse(*count));
        timelines.into_iter().take(MOST_LOSSES).map(|(_, timeline)| timeline).collect()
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
    causes.retain(|cause| run.is_in_time(cause));
    causes
}

fn begin_s(cause: &Cause) -> f64 {
    cause.events.first().map_or(0.0, |event| event.at_s)
}
