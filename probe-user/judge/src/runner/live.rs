//! The progress of a run.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use crate::recorder::Recorder;
use netsplit_model::{clock::BootInstant, events::Event, system::Word};
use netsplit_record::{Digest, FLAP, Transition, TransitionKind, ZeroFrom, transitions_of_all, zero};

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

/// The events so far, and the transitions that were already reported.
pub(super) struct LiveEvents<'run> {
    pub(super) recorder: &'run Recorder,
    digest: Digest,
    /// When the next search for transitions is due.
    due: BootInstant,
    reported: HashSet<(TransitionKind, String, Option<Word>, usize)>,
    /// When the first action began, if the scenario has no cut whose first hit would be the zero.
    pub(super) acted: Option<BootInstant>,
}

impl<'run> LiveEvents<'run> {
    pub(super) fn new(recorder: &'run Recorder) -> Self {
        Self {
            recorder,
            digest: Digest::default(),
            due: BootInstant::default(),
            reported: HashSet::new(),
            acted: None,
        }
    }

    /// Returns the [`Digest`] of the record.
    pub(super) fn events(&self) -> &[Event] {
        self.digest.events()
    }

    /// Reads the new events, and reports their transitions.
    pub(super) fn look(&mut self, progress: &mut dyn RunListener) {
        let now = BootInstant::now();
        self.digest.extend(self.recorder.events_since(self.digest.taken()), now);
        if progress.shows_changes() && now >= self.due {
            self.due = now + rest_after(self.events());
            self.report(progress, now);
        }
        progress.notice(RunNotice::Tick);
    }

    fn report(&mut self, progress: &mut dyn RunListener, now: BootInstant) {
        // Identify a reported transition by its number, since a zero or a beginning can still move a little.
        let mut counts: HashMap<(TransitionKind, &str, Option<Word>), usize> = HashMap::new();
        let transitions = transitions_of_all(self.events());
        let hit = || zero(self.events()).filter(|zero| zero.from == ZeroFrom::Hit).map(|zero| zero.at);
        if let Some(at) = self.acted.or_else(hit) {
            progress.zero(at);
        }
        for transition in &transitions {
            let count = counts.entry((transition.what, &transition.subject, transition.group)).or_insert(0);
            *count += 1;
            if transition.what.may_flap() && now.since(transition.at) <= FLAP {
                continue;
            }
            if self.reported.insert((transition.what, transition.subject.clone(), transition.group, *count)) {
                progress.notice(RunNotice::Change(transition));
            }
        }
    }
}
