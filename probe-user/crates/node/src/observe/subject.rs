//! The subjects that observers watch, and the loop that checks them.

use std::{
    collections::BTreeSet,
    sync::{Arc, Condvar, Mutex, OnceLock, PoisonError},
    time::Duration,
};

use tokio::time::{MissedTickBehavior, interval};

use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::events::{
    Event, EventSink, Gap, GapCause, Observation, OfKind, Source, Trouble, Watched,
};
use netsplit_spec::system::Word;

/// The receiver of the observers' reports. Knows which subjects have not been seen yet.
#[derive(Clone, Debug)]
pub struct Reporter {
    sink: EventSink,
    awaited: Awaited,
    /// The group or the site that it reports on, in words.
    part: Option<String>,
    /// Set if another agent goes on with the run.
    pub(crate) handed_over: Arc<OnceLock<()>>,
}

impl Reporter {
    pub fn new(sink: EventSink) -> Self {
        Self { sink, awaited: Awaited::default(), part: None, handed_over: Arc::default() }
    }

    /// Returns whether another agent goes on with the run, and needs the clients' rows.
    pub fn is_handed_over(&self) -> bool {
        self.handed_over.get().is_some()
    }

    /// Returns the reporter for the observers and clients of another group than the first.
    pub(crate) fn of_group(&self, group: Word) -> Self {
        let all = self.sink.clone();
        let sink = EventSink::to(move |mut event| {
            if let Observation::Trouble(trouble) = &mut event.observation {
                trouble.after.0.insert_str(0, &format!("group {group}: "));
            }
            all.send(if event.is_of_one_group() { event.in_group(group) } else { event });
        });
        Self { sink, part: Some(format!("the group {group}")), ..self.clone() }
    }

    /// Returns the reporter for the observers of one site's own cluster.
    #[must_use]
    pub fn of_site(&self, site: Word) -> Self {
        let all = self.sink.clone();
        let sink = EventSink::to(move |mut event| {
            if let Observation::Trouble(trouble) = &mut event.observation {
                trouble.after.0.insert_str(0, &format!("site {site}: "));
                return all.send(event);
            }
            all.send(event.in_site(site));
        });
        Self { sink, part: Some(format!("the site {site}")), ..self.clone() }
    }

    /// Returns the name under which the watch waits for something of this reporter.
    pub(crate) fn own(&self, name: &str) -> String {
        self.part.as_ref().map_or_else(|| name.to_owned(), |part| format!("{name} in {part}"))
    }

    /// Returns a subject that must be seen before the watch is ready.
    pub fn subject<T: OfKind>(&self, node: Option<&str>, source: Source) -> Subject<T> {
        let name = format!("{source} {}", T::KIND);
        let name = node.map_or_else(|| name.clone(), |node| format!("{name} of {node}"));
        let name = self.own(&name);
        self.awaited.expect(&name);
        Subject { awaited_as: Some(name), ..self.optional(node, source) }
    }

    /// Returns a subject that may never be seen.
    pub fn optional<T: OfKind>(&self, node: Option<&str>, source: Source) -> Subject<T> {
        Subject {
            reporter: self.clone(),
            node: node.map(str::to_owned),
            source,
            last: None,
            awaited_as: None,
        }
    }

    /// Returns the subject for answers that an observer cannot interpret.
    pub fn trouble(&self, node: Option<&str>, source: Source) -> Subject<Trouble> {
        self.optional(node, source)
    }

    /// Sends an event without a previous state.
    pub fn send(&self, node: Option<&str>, source: Source, after: impl OfKind) {
        self.sink.send(Event::now(node, source, None, after));
    }

    /// Does the same for what happened at an earlier moment.
    pub(crate) fn send_at(&self, at: BootInstant, node: Option<&str>, source: Source, after: impl OfKind) {
        self.sink.send(Event::now(node, source, None, after).seen_at(at));
    }

    /// Sends a gap with its beginning, and with its end if it is over.
    pub(crate) fn gap(
        &self,
        of: Vec<Watched>,
        cause: GapCause,
        why: &str,
        (from, until): (BootInstant, Option<BootInstant>),
    ) {
        self.send_at(from, None, Source::Agent, Gap { of, cause, why: why.to_owned(), until });
    }

    pub fn awaited(&self) -> &Awaited {
        &self.awaited
    }
}

/// One thing that is checked repeatedly. Only its changes become events.
#[derive(Debug)]
pub struct Subject<T> {
    reporter: Reporter,
    node: Option<String>,
    source: Source,
    last: Option<T>,
    awaited_as: Option<String>,
}

impl<T: OfKind> Subject<T> {
    /// Reports the current state. It becomes an event if it is the first one or differs from the last.
    pub fn saw(&mut self, after: impl Into<T>) {
        self.saw_at(BootInstant::now(), after);
    }

    /// Does the same for a state that began earlier. `at` must not be before the last report.
    pub fn saw_at(&mut self, at: BootInstant, after: impl Into<T>) {
        let node = self.node.take();
        self.report(at, node.as_deref(), after.into());
        self.node = node;
    }

    /// Like [`Subject::saw`], for a subject that different nodes may report.
    pub fn saw_by(&mut self, node: Option<&str>, after: impl Into<T>) {
        self.report(BootInstant::now(), node, after.into());
    }

    fn report(&mut self, at: BootInstant, node: Option<&str>, after: T) {
        if self.last.as_ref() == Some(&after) {
            return;
        }
        let before = self.last.replace(after.clone());
        self.reporter.sink.send(Event::now(node, self.source, before, after).seen_at(at));
        self.stop_awaiting();
    }

    /// Lets the watch be ready without this subject. Its observer has reported why it cannot see it.
    pub fn stop_awaiting(&mut self) {
        if let Some(name) = self.awaited_as.take() {
            self.reporter.awaited.seen(&name);
        }
    }

    /// Returns whether it has reported a state.
    pub fn is_known(&self) -> bool {
        self.last.is_some()
    }

    /// Forgets the last state, and returns whether there was one. Used when trouble is over, so that the same trouble
    /// becomes an event again.
    pub fn forget(&mut self) -> bool {
        self.last.take().is_some()
    }
}

/// The subjects that have not been seen yet.
#[derive(Clone, Debug, Default)]
pub struct Awaited {
    shared: Arc<(Mutex<BTreeSet<String>>, Condvar)>,
}

impl Awaited {
    pub fn expect(&self, name: &str) {
        lock(&self.shared.0).insert(name.to_owned());
    }

    pub fn seen(&self, name: &str) {
        let (missing, changed) = &*self.shared;
        lock(missing).remove(name);
        changed.notify_all();
    }

    /// Waits until every subject was seen. After the timeout, returns those that were not.
    pub(crate) fn wait(&self, timeout: Duration) -> Result<(), Vec<String>> {
        let (missing, changed) = &*self.shared;
        let (missing, _) = changed
            .wait_timeout_while(lock(missing), timeout, |missing| !missing.is_empty())
            .unwrap_or_else(PoisonError::into_inner);
        if missing.is_empty() { Ok(()) } else { Err(missing.iter().cloned().collect()) }
    }
}

/// Calls `look` every `period`, forever. If a call takes longer, the next one is delayed, and missed calls are not
/// made up for.
pub async fn poll(period: Duration, mut look: impl AsyncFnMut()) {
    let mut ticks = interval(period);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        look().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::fakes;
    use netsplit_protocol::events::{Change, LeaderKey, PortState};

    #[test]
    fn only_changes_become_events_and_each_says_what_was_before() {
        use PortState::{Accepts, Refused};
        let (reporter, events) = fakes::reporter();
        let mut port = reporter.subject::<PortState>(Some("pg1"), Source::Postgres);
        assert_eq!(
            reporter.awaited().wait(Duration::ZERO),
            Err(vec!["postgres port of pg1".to_owned()]),
            "nothing was seen yet"
        );
        for seen in [Accepts, Accepts, Refused, Refused, Accepts] {
            port.saw(seen);
        }
        assert_eq!(reporter.awaited().wait(Duration::ZERO), Ok(()));
        let changes: Vec<_> =
            events.try_iter().filter_map(|event| PortState::change(&event.observation).cloned()).collect();
        let change = |before, after| Change { before, after };
        assert_eq!(
            changes,
            [change(None, Accepts), change(Some(Accepts), Refused), change(Some(Refused), Accepts)]
        );
    }

    #[test]
    fn the_first_observation_is_an_event_even_if_it_is_empty() {
        let (reporter, events) = fakes::reporter();
        let mut leader = reporter.subject::<Option<LeaderKey>>(None, Source::Etcd);
        leader.saw(None);
        leader.saw(None);
        assert_eq!(events.try_iter().count(), 1);
    }
}
