//! Collects the facts of one harm in order of time, and lets the harms of one chain share them.

use super::{Blame, Fault, Harm, HarmKind, LineKind, Reason, ReasonLine, words};
use crate::causes::{Advice, Cause, PhaseState, Quote, Run, name, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::{OutageEnd, RESOLUTION, Transition, TransitionKind};
use netsplit_spec::document::in_a_row;

/// A reason that is being put together.
pub(crate) struct Timeline {
    reason: Reason,
    /// Each harm in words.
    clauses: Vec<String>,
    /// The time of the harm's own line. What follows from the harm stands after it.
    begin_s: f64,
    /// The machines on which only other faults were made. What they log follows from those.
    bystanders: Vec<String>,
}

impl Timeline {
    /// Returns the facts that every system has: the faults, the harm, the changes of roles, and the ends.
    pub(crate) fn new(run: &Run<'_>, faults: &[Fault], harm: &Harm<'_>, blame: &Blame<'_>) -> Self {
        let time = harm.time;
        let is_named = |fault: &Fault| blame.faults.iter().any(|named| named.step == fault.step);
        let mut others: Vec<_> = faults.iter().filter(|fault| !is_named(fault)).collect();
        others.retain(|fault| fault.from <= time.seen_until && harm.since <= fault.until);
        let needs_standbys =
            run.phases.iter().any(|phase| phase.seen.state == PhaseState::NoLeader && run.is_long(phase));
        // A program can have done anything.
        let known = others.iter().filter(|fault| fault.cut().is_some() || !fault.parts.is_empty());
        let mut bystanders: Vec<_> = known.flat_map(|fault| fault.machines.clone()).collect();
        bystanders.retain(|machine| {
            !blame.is_empty()
                && !needs_standbys
                && !blame.faults.iter().any(|fault| fault.is_on(machine))
                && run.leader_at(time.begin) != Some(machine)
        });
        let reason = Reason {
            harm: harm.kind,
            further_harms: Vec::new(),
            title: String::new(),
            from_s: run.zero.seconds(time.begin),
            to_s: run.zero.seconds(time.seen_until),
            is_minor: harm.is_minor,
            faults: blame.faults.iter().map(|fault| fault.step).collect(),
            also_in_force: others.iter().map(|fault| fault.step).collect(),
            lines: Vec::new(),
            changes: Vec::new(),
        };
        let mut timeline =
            Self { reason, clauses: vec![words::harm_as_a_clause(harm)], begin_s: f64::MIN, bystanders };
        let has_several_cuts = faults.iter().filter(|fault| fault.cut().is_some()).count() > 1;
        timeline.add_faults(run, harm, blame, has_several_cuts);
        timeline.add_fencings(run, harm, blame);
        // The first attempt that fails can have begun a moment before the fault.
        let begins = blame.faults.iter().map(|fault| fault.from);
        let begin = begins.filter(|at| at.since(time.begin) < RESOLUTION / 4).fold(time.begin, Ord::max);
        timeline.begin_s = run.zero.seconds(begin);
        if let Some(text) = words::harm_began(harm) {
            timeline.add(run, LineKind::Harm, begin, harm.node.as_deref(), text);
        }
        if blame.faults.is_empty() && !faults.is_empty() {
            timeline.add(run, LineKind::NoFault, begin, None, words::no_fault_fits(&others));
        }
        if !blame.doubted.is_empty() {
            timeline.add(run, LineKind::Doubt, begin, None, words::only_the_time_fits(blame));
        }
        if let Some(text) = words::route_of_reads(run, harm) {
            timeline.add(run, LineKind::Missing, begin, None, text);
        }
        for change in changes_of_roles(run, harm) {
            if let Some(text) = words::change_of_role(run, change) {
                timeline.add(run, LineKind::Role, change.at, None, text).at_s =
                    run.zero.seconds(change.at.min(time.seen_until));
            }
        }
        timeline.add_the_end(run, harm, blame);
        timeline
    }

    fn add_faults(&mut self, run: &Run<'_>, harm: &Harm<'_>, blame: &Blame<'_>, has_several_cuts: bool) {
        // If the cluster has ended an outage by itself, the end of a fault during it is beside the point.
        let is_own_end = harm.outage_end(run) == Some(OutageEnd::Cluster);
        let last_end = if is_own_end { harm.time.begin } else { harm.time.seen_until } + RESOLUTION / 4;
        for fault in &blame.faults {
            let node = if let [only] = &fault.machines[..] { Some(only.as_str()) } else { None };
            self.add(
                run,
                LineKind::Fault,
                fault.from,
                node,
                words::fault_began(run, fault, has_several_cuts),
            )
            .event = fault.line;
            let went_with_its_host = run.history.fencings.iter().any(|fencing| {
                fault.is_on(&fencing.node)
                    && fencing.down.is_some_and(|down| (down..down + 3 * RESOLUTION).contains(&fault.until))
            });
            if fault.has_ended && fault.until <= last_end && !went_with_its_host {
                let at = fault.until.min(harm.time.seen_until);
                self.add(run, LineKind::FaultEnded, at, node, words::fault_ended(fault, has_several_cuts));
            }
        }
        if let Some(hit) = blame.hit {
            // netsplit reads the counters once a second, so the harm can have been seen first.
            let at = hit.at.min(harm.time.begin.max(hit.earliest));
            self.add(run, LineKind::Hit, at, Some(&hit.from), words::first_hit(hit)).event = hit.line;
        }
    }

    /// Adds the fencings between the first fault and the end of the harm. What a victim logs is its own wrong view, so it is not quoted.
    fn add_fencings(&mut self, run: &Run<'_>, harm: &Harm<'_>, blame: &Blame<'_>) {
        let from = blame.faults.iter().map(|fault| fault.from).fold(harm.since, Ord::min) - RESOLUTION;
        for fencing in &run.history.fencings {
            if (from..=harm.time.seen_until + RESOLUTION / 2).contains(&fencing.at()) {
                let text = format!("{}.", fencing.in_words());
                // The attempt that fails first has begun a moment earlier.
                let is_at_its_start = fencing.at().since(harm.time.begin) < RESOLUTION / 4;
                let at = if is_at_its_start { fencing.at().min(harm.time.begin) } else { fencing.at() };
                self.add(run, LineKind::Fencing, at, Some(&fencing.node), text);
                self.bystanders.push(fencing.node.clone());
            }
        }
    }

    fn add_the_end(&mut self, run: &Run<'_>, harm: &Harm<'_>, blame: &Blame<'_>) {
        let Some(end) = harm.time.end else { return };
        let Some(text) = words::harm_ended(harm) else { return };
        // A step that repairs none of the faults can have ended an outage, too.
        let mut earlier = run.history.interventions.iter().filter(|done| harm.time.lasts_at(done.at));
        if let Some(ended @ OutageEnd::Step { step }) = &harm.outage_end(run)
            && let Some(done) = earlier.rfind(|done| done.end == *ended)
            && blame
                .faults
                .iter()
                .all(|fault| fault.until.since(done.at).max(done.at.since(fault.until)) > RESOLUTION)
        {
            self.add(run, LineKind::FaultEnded, done.at, None, words::step_began(step));
        }
        self.add(run, LineKind::HarmEnded, end, None, text);
    }

    /// Adds a line whose event is the one at its moment, if there is one.
    pub(crate) fn add(
        &mut self,
        run: &Run<'_>,
        kind: LineKind,
        at: BootInstant,
        node: Option<&str>,
        text: String,
    ) -> &mut ReasonLine {
        let event = run.evidence.events.iter().find(|event| event.boot_ns == at).and_then(|event| event.line);
        let (at_s, node) = (run.zero.seconds(at), node.map(str::to_owned));
        self.push(ReasonLine { kind, at_s, node, event, text, evidence: Vec::new() })
    }

    /// Returns the earlier line if that says the same.
    fn push(&mut self, mut line: ReasonLine) -> &mut ReasonLine {
        if matches!(line.kind, LineKind::Phase | LineKind::Missing | LineKind::Cause) {
            line.at_s = line.at_s.max(self.begin_s);
        }
        let lines = &mut self.reason.lines;
        let is_repeated = |known: &ReasonLine| {
            known.text.starts_with(&line.text)
                && (line.kind != LineKind::Role || (known.at_s - line.at_s).abs() < 1.0)
        };
        let place = lines.iter().position(is_repeated).unwrap_or(lines.len());
        if place == lines.len() {
            lines.push(line);
        }
        &mut lines[place]
    }

    /// Adds an accepted cause of these seconds, and its advice. It stands at its first event since their start, if the harm still lasted.
    pub(crate) fn add_cause(&mut self, cause: &Cause, from_s: f64, to_s: f64) {
        // A key that was kept is a state of the whole phase. Its event is only the last renewal.
        let is_a_state = cause.name == name::LEADER_KEPT_KEY;
        let end_s = self.reason.to_s.max(to_s);
        let first =
            cause.events.iter().find(|event| !is_a_state && (from_s..=end_s + 1.0).contains(&event.at_s));
        let (at_s, event) = match first {
            Some(event) if event.at_s <= to_s + 1.0 => (event.at_s.min(to_s), event.line),
            Some(event) => (event.at_s.min(end_s), event.line),
            None => (from_s, None),
        };
        let line = |node, text: &String| {
            let (kind, text) = (LineKind::Cause, text.clone());
            ReasonLine { kind, at_s, node, event, text, evidence: Vec::new() }
        };
        if cause.standbys.is_empty() && cause.lines.is_empty() && !cause.because.is_empty() {
            self.push(line(None, &cause.because));
        }
        for text in &cause.lines {
            self.push(line(None, text));
        }
        for standby in &cause.standbys {
            self.push(line(Some(standby.node.clone()), &standby.because));
        }
        self.advise(&cause.change);
    }

    /// Adds the causes of its subject that belong to no phase and to no loss.
    pub(crate) fn add_own_causes(&mut self, causes: &mut [Cause]) {
        let Reason { harm, from_s, to_s, .. } = self.reason;
        if matches!(harm, HarmKind::SplitBrain | HarmKind::Unreplicated) {
            for cause in causes.iter_mut().filter(|cause| cause.about == harm.subject()) {
                cause.has_a_reason = true;
                self.add_cause(cause, from_s, to_s);
            }
        }
    }

    /// Puts quotations below the last line so far that is not later than a second. If the harm began with a hit, only the machine that met
    /// the cut is quoted.
    pub(crate) fn quote(&mut self, at_s: f64, quotes: &[Quote], blame: &Blame<'_>) {
        let at_s = at_s.max(self.begin_s);
        let earlier = self.reason.lines.iter_mut().filter(|line| line.at_s <= at_s + 0.01);
        let mut quotes = quotes.to_vec();
        quotes.retain(|quote| !quote.nodes.iter().any(|node| self.bystanders.contains(node)));
        if let Some(hit) = blame.hit
            && quotes.iter().any(|quote| quote.nodes.contains(&hit.from))
        {
            quotes.retain(|quote| quote.nodes.contains(&hit.from));
        }
        if let Some(line) = earlier.max_by(|one, other| one.at_s.total_cmp(&other.at_s)) {
            line.evidence.extend(quotes);
        }
    }

    pub(crate) fn advise<'a>(&mut self, changes: impl IntoIterator<Item = &'a Advice>) {
        for advice in changes {
            if self.reason.changes.iter().all(|given| given.setting != advice.setting) {
                self.reason.changes.push(advice.clone());
            }
        }
    }

    /// Returns the lines that say why the harm came about, as one text.
    pub(crate) fn because(&self) -> String {
        let mut lines = self.reason.lines.clone();
        lines
            .retain(|line| !matches!(line.kind, LineKind::Harm | LineKind::HarmEnded | LineKind::FaultEnded));
        sort(&mut lines);
        lines.into_iter().map(|line| line.text).collect::<Vec<_>>().join(" ")
    }

    /// Returns whether another harm has the same faults, and comes at about the same time.
    fn is_one_chain_with(&self, other: &Self) -> bool {
        let (own, other) = (&self.reason, &other.reason);
        let near = 2.0 * TO_NOTICE.as_secs_f64();
        own.faults == other.faults
            && own.is_minor == other.is_minor
            && (other.harm == HarmKind::LostWrites || own.harms().all(|harm| harm != other.harm))
            && other.from_s <= own.to_s + near
            && own.from_s <= near + if other.harm == HarmKind::LostWrites { other.to_s } else { other.from_s }
    }

    fn take_in(&mut self, other: Self) {
        if self.reason.harms().all(|harm| harm != other.reason.harm) {
            self.reason.further_harms.push(other.reason.harm);
        }
        self.clauses.extend(other.clauses);
        self.advise(&other.reason.changes);
        self.begin_s = f64::MIN;
        for step in other.reason.also_in_force {
            if !self.reason.also_in_force.contains(&step) {
                self.reason.also_in_force.push(step);
            }
        }
        // The title has the length of each harm. Only a split brain and stale reads add roles that the first harm lacks.
        let adds_roles = matches!(other.reason.harm, HarmKind::SplitBrain | HarmKind::StaleReads);
        for line in other.reason.lines {
            if adds_roles || !matches!(line.kind, LineKind::Role | LineKind::HarmEnded) {
                self.push(line);
            }
        }
    }

    fn into_reason(mut self) -> Reason {
        // The line of a loss has the event of its takeover, and says that itself.
        let lines = &mut self.reason.lines;
        let told: Vec<_> =
            lines.iter().filter(|line| line.kind == LineKind::Loss).map(|line| line.event).collect();
        lines.retain(|line| {
            line.kind != LineKind::Role
                || !line.evidence.is_empty()
                || line.event.is_none()
                || !told.contains(&line.event)
        });
        sort(lines);
        self.reason.also_in_force.sort_unstable();
        Reason { title: format!("Why {}", in_a_row(&self.clauses, "and")), ..self.reason }
    }
}

/// Lines at the same moment keep the order in which they were added, except that the end of a harm comes last.
fn sort(lines: &mut [ReasonLine]) {
    lines.sort_by_key(|line| line.kind == LineKind::HarmEnded);
    lines.sort_by(|one, other| one.at_s.total_cmp(&other.at_s));
}

/// Returns the reasons. A harm joins the first earlier one of its chain.
pub(crate) fn shared(timelines: Vec<Timeline>) -> Vec<Reason> {
    let mut chains = Vec::<Timeline>::new();
    for timeline in timelines {
        match chains.iter_mut().find(|chain| chain.is_one_chain_with(&timeline)) {
            Some(chain) => chain.take_in(timeline),
            None => chains.push(timeline),
        }
    }
    chains.into_iter().map(Timeline::into_reason).collect()
}

/// Returns the changes during a harm that concern its client or its nodes. One that was seen only after a gap has no time.
fn changes_of_roles<'r>(run: &Run<'r>, harm: &Harm<'_>) -> Vec<&'r Transition> {
    use TransitionKind as Kind;
    let from = harm.lead_lost.map_or(harm.since, |lost| lost.min(harm.since));
    let time = from - RESOLUTION / 2..=harm.time.seen_until + RESOLUTION / 2;
    // A virtual address matters only if the client did not get through to the database.
    let lacked_a_route = match harm.kind {
        HarmKind::Outage => run.phases.first().is_some_and(|phase| {
            matches!(
                phase.seen.state,
                PhaseState::LeaderUnreachable | PhaseState::Refused | PhaseState::Unknown
            )
        }),
        kind => kind == HarmKind::ReadOutage,
    };
    let mut changes: Vec<_> = run.evidence.transitions.iter().collect();
    changes.retain(|change| {
        let is_relevant = match change.what {
            Kind::LeaderElected | Kind::LeaderMoved => {
                change.from != change.to && !matches!(harm.kind, HarmKind::LostWrites | HarmKind::TwoHolders)
            }
            Kind::AddressTaken => lacked_a_route,
            Kind::StreamingBegins => {
                harm.kind == HarmKind::StaleReads
                    && harm.node.as_ref().is_none_or(|node| *node == change.subject)
            }
            _ => false,
        };
        is_relevant && time.contains(&change.at) && change.earliest_s.is_none()
    });
    changes
}
