//! The progress of a run.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use super::silence;
use crate::recorder::Recorder;
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    Digest, FLAP, Transition, TransitionKind, fencing_reports, fixed_zero, in_order, transitions_of_all,
};
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    events::{Applied, Event, EventKind},
};
use netsplit_spec::{proof::EdgeProbe, system::Word};

/// A probe of a cut is in the record within this time.
const PROBE: Duration = Duration::from_millis(1500);

/// The receiver of a run's notices.
pub trait RunListener {
    /// Shows a notice, or updates the display.
    fn notice(&mut self, notice: RunNotice<'_>);

    /// Takes the moment from which the run's times count, as soon as that is known.
    fn zero(&mut self, _at: BootInstant) {}

    /// Returns whether it shows [changes](RunNotice::Change). A run does not look for them otherwise.
    fn shows_changes(&self) -> bool {
        true
    }
}

/// The listener of a run that shows nothing.
pub(super) struct Unheard;

impl RunListener for Unheard {
    fn notice(&mut self, _: RunNotice<'_>) {}

    fn shows_changes(&self) -> bool {
        false
    }
}

impl<F: FnMut(RunNotice<'_>)> RunListener for F {
    fn notice(&mut self, notice: RunNotice<'_>) {
        self(notice);
    }
}

/// A message about a run's progress.
#[derive(Clone, Copy, Debug)]
pub enum RunNotice<'a> {
    /// A phase begins: a step in words, or the work before and after the steps.
    Phase(&'a str),
    /// A phase that ends only when the cluster reaches some state.
    Waiting(&'a str),
    /// A transition that will not be taken back.
    Change(&'a Transition),
    /// What the run cannot measure, and the fix; sent before anything is done to the cluster.
    Unknown(&'a str),
    /// Time passes.
    Tick,
}

/// Returns the pause after a look at these events. It keeps the cost of a minute bounded, also in a run with thousands of changes.
pub(super) fn rest_after(events: &[Event]) -> Duration {
    Duration::from_millis(events.len() as u64 / 5000 * 500)
}

/// Returns whether a cut is in force whose probes are not in the record yet.
fn awaits_probes(events: &[Event]) -> bool {
    let mut edges = events.iter().filter_map(Event::after::<Applied>).flat_map(|cut| &cut.edges);
    edges.any(|edge| edge.probe.is_ok())
        && !events
            .iter()
            .any(|event| event.after::<EdgeProbe>().is_some() || event.kind() == EventKind::Reverted)
}

/// The events so far, and the transitions that were already reported.
pub(super) struct LiveEvents<'run> {
    pub(super) recorder: &'run Recorder,
    agent: &'run dyn Agent,
    digest: Digest,
    /// When the next search for transitions is due.
    due: BootInstant,
    reported: HashSet<(TransitionKind, String, Option<Word>, usize)>,
    /// When the first action began that can be the zero. The record has an action only when it has ended.
    pub(super) acted: Option<BootInstant>,
    /// The zero that the listener has got. It gets no other one.
    zero: Option<BootInstant>,
    /// The fencings that were passed on, each by its two nodes and its number.
    fencings: HashSet<(String, Option<String>, usize)>,
}

impl<'run> LiveEvents<'run> {
    pub(super) fn new(recorder: &'run Recorder, agent: &'run dyn Agent) -> Self {
        Self {
            recorder,
            agent,
            digest: Digest::default(),
            due: BootInstant::default(),
            reported: HashSet::new(),
            acted: None,
            zero: None,
            fencings: HashSet::new(),
        }
    }

    /// Returns the [`Digest`] of the record.
    pub(super) fn events(&self) -> &[Event] {
        self.digest.events()
    }

    /// Reads the new events, and reports their transitions.
    pub(super) fn look(&mut self, progress: &mut dyn RunListener) {
        let now = BootInstant::now();
        let new = self.recorder.events_since(self.digest.taken());
        let has_fencings = new.iter().any(|event| event.kind() == EventKind::Fencings);
        self.digest.extend(new, now);
        if has_fencings {
            self.pass_on_fencings(progress);
        }
        if progress.shows_changes() && now >= self.due {
            self.due = now + rest_after(self.events());
            self.report(progress, now);
        }
        progress.notice(RunNotice::Tick);
    }

    /// Tells the listener and the agent of each fencing that the cluster has newly reported.
    fn pass_on_fencings(&mut self, progress: &mut dyn RunListener) {
        for report in fencing_reports(&in_order(self.events())) {
            // An earlier report of the same fencing can arrive later.
            if !self.fencings.insert((report.victim.clone(), report.by.clone(), report.number)) {
                continue;
            }
            let by = report.by.as_deref().unwrap_or("the cluster");
            progress.notice(RunNotice::Phase(&format!("{by} reports that it has fenced {}", report.victim)));
            // Only the agent of another host knows the request.
            let _ = self.agent.ask(Request::Fenced { node: report.victim, at: report.at }, TO_THE_END);
        }
    }

    fn report(&mut self, progress: &mut dyn RunListener, now: BootInstant) {
        if self.zero.is_none()
            && let Some(at) =
                fixed_zero(self.events()).map(|zero| zero.at).into_iter().chain(self.acted).min()
        {
            // The hit can be that of a probe.
            if now.since(at) < PROBE && awaits_probes(self.events()) {
                return;
            }
            progress.zero(*self.zero.insert(at));
        }
        // Identify a reported transition by its number, since a zero or a beginning can still move a little.
        let mut counts: HashMap<(TransitionKind, &str, Option<Word>), usize> = HashMap::new();
        let transitions = transitions_of_all(self.events());
        for transition in &transitions {
            let count = counts.entry((transition.what, &transition.subject, transition.group)).or_insert(0);
            *count += 1;
            if transition.what.may_flap() && now.since(transition.at) <= FLAP {
                continue;
            }
            let key = (transition.what, transition.subject.clone(), transition.group, *count);
            if !self.reported.contains(&key)
                && !silence::holds_back(transition, self.events(), self.agent, now)
            {
                self.reported.insert(key);
                progress.notice(RunNotice::Change(transition));
            }
        }
    }
}
