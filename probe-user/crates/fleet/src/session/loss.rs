//! What the record says of a host whose agent can no longer speak for it.

use std::{thread, time::Duration};

use super::{
    GLANCE, Link,
    state::{Disconnect, Release},
};
use netsplit_base::{clock::BootInstant, threads::lock};
use netsplit_protocol::{
    agent::{Request, TO_THE_END},
    events::{
        Event, Gap, GapCause, HeldAddresses, InsideState, LostAgent, NodeRole, Payload, ProxyView, SeenAgain,
        SilentHost, Source, Trouble, Watched, Writable,
    },
};
use netsplit_spec::secrets::CONTAINER_STARTS;

/// How long one question waits until a new agent has seen everything.
const FIRST_LOOK: Duration = Duration::from_millis(250);

impl Link {
    /// Handles the end of a connection. Does nothing if the session has a newer one, or if that was done before.
    pub(super) fn handle_disconnect(&self, connection: usize) {
        let newest = lock(&self.newest);
        if *newest != connection || std::mem::replace(&mut lock(&self.inbox).ended, connection) == connection
        {
            return;
        }
        self.tell_late();
        let meaning = lock(&self.state).meaning_of_disconnect();
        match meaning {
            Disconnect::ServersDown => {
                self.tell_down(self.last());
                self.tell_silent_host(&SilentHost::Rebooted);
            }
            Disconnect::ServersUnseen => self.tell_unseen(),
            Disconnect::Lost => *lock(&self.lost) = Some(self.last()),
            Disconnect::Harmless => {}
        }
        drop(lock(&self.input).take());
        let mut waiting = self.waiting();
        waiting.answers.clear();
        waiting.times.clear();
    }

    /// Returns by when the connection was lost, and forgets it. Returns `None` if the record lacks nothing.
    pub(super) fn take_loss(&self) -> Option<BootInstant> {
        let since = lock(&self.lost).take()?;
        let mut state = lock(&self.state);
        state.release(Release::GivenUp);
        state.watch.owes_events().then_some(since)
    }

    /// Records a gap of those things that the agent has watched for a run. Returns whether there are any.
    pub(super) fn tell_gap(
        &self,
        (since, until): (BootInstant, Option<BootInstant>),
        why: String,
        is_missed: impl Fn(&Watched) -> bool,
    ) -> bool {
        let of: Vec<_> = lock(&self.watched).iter().filter(|one| is_missed(one)).cloned().collect();
        let is_gap = !of.is_empty();
        if is_gap {
            let gap = Gap { of, cause: GapCause::Connection, why, until };
            self.events.send(Event::now(None, Source::Agent, None, gap).seen_at(since));
        }
        is_gap
    }

    /// Returns the first moment of which the record may lack an event of an agent that sends no more.
    fn unreported(&self) -> BootInstant {
        let reported = lock(&self.inbox).reported;
        self.tell_dropped(reported);
        reported + Duration::from_nanos(1)
    }

    /// Asks a new agent until it has seen everything once, and records that. Its events come before its answer.
    pub(super) fn end_gaps_when_seen(&self, mut of: Vec<Watched>) {
        while self.ask(Request::Seen { within: FIRST_LOOK }, TO_THE_END).is_err() {
            if self.is_given_up() {
                return;
            }
            thread::sleep(GLANCE);
        }
        // The lock keeps the end of the connection, and the agent's own gaps, from overtaking this event.
        let inbox = lock(&self.inbox);
        // If the agent has begun a gap of its own, its end also ends the earlier one.
        of.retain(|one| !inbox.open_gaps.contains(one));
        let state = *lock(&self.state);
        if !of.is_empty() && !state.is_given_up() && !state.watch.was_asked_to_end() {
            // A gap of this agent would begin after its last report.
            let seen = Event::now(None, Source::Agent, None, SeenAgain { of });
            self.events.send(seen.seen_at(inbox.reported));
        }
    }

    /// Records that the host has run no server since its last sign of life, and at the latest since `latest`. Its clients and its view of
    /// other machines are missing.
    pub(super) fn tell_down(&self, latest: BootInstant) {
        let is_missed = |one: &Watched| !matches!(one, Watched::Node(_) | Watched::Log(_));
        let unreported = self.unreported();
        self.tell_gap((unreported, None), format!("{} went down", self.host), is_missed);
        let since = unreported.max(latest.min(*lock(&self.told_to_go_down)));
        let down = NodeRole::Down("its host went down".to_owned());
        self.tell_nodes(since, Source::Agent, &(InsideState::Silent, down, Writable::No));
        self.tell_addresses(since, Some(&HeldAddresses::default()));
        // The next agent does not know of that `HAProxy`, and reports it only if it answers.
        for machine in lock(&self.with_proxy).iter() {
            self.events
                .send(Event::now(Some(machine), Source::Agent, None, None::<ProxyView>).seen_at(since));
        }
    }

    pub(super) fn tell_silent_host(&self, what: &SilentHost) {
        let since = self.unreported();
        for node in self.nodes.iter().filter(|_| !self.is_pod) {
            self.events.send(Event::now(Some(node), Source::Agent, None, what.clone()).seen_at(since));
        }
    }

    /// Records that the container of a pod's node may run again, and that no agent sees it yet. The judge knows this gap by its
    /// source.
    pub(super) fn tell_starting(&self, since: BootInstant) {
        let why = || CONTAINER_STARTS.to_owned();
        let down = NodeRole::Down("its container starts".to_owned());
        self.tell_nodes(
            since,
            Source::Agent,
            &(InsideState::Unseen { unseen: why() }, down, Writable::Unknown(why())),
        );
    }

    /// Records which virtual addresses the host's machines hold, when its agent cannot say so.
    fn tell_addresses(&self, since: BootInstant, held: Option<&HeldAddresses>) {
        for machine in lock(&self.with_addresses).iter() {
            self.events.send(Event::now(Some(machine), Source::Agent, None, held.cloned()).seen_at(since));
        }
    }

    /// Records that the agent sends nothing more. Returns the description of that event.
    pub(super) fn tell_lost(&self, since: BootInstant) -> String {
        let lost = LostAgent { host: self.host.clone(), observer: self.has_client };
        let why = lost.in_words();
        self.events.send(Event::now(None, Source::Agent, None, lost).seen_at(since));
        why
    }

    /// Records that netsplit has seen nothing on the host since the agent's last report.
    pub(super) fn tell_unseen(&self) {
        let since = self.unreported();
        let why = self.tell_lost(since);
        // A live view has no gaps.
        if !self.tell_gap((since, None), why.clone(), |_| true) {
            self.trouble(why.clone());
        }
        let unseen = (
            InsideState::Unseen { unseen: why.clone() },
            NodeRole::Unknown(why.clone()),
            Writable::Unknown(why),
        );
        self.tell_nodes(since, Source::Postgres, &unseen);
        self.tell_addresses(since, None);
    }

    /// Records the state of the host's nodes when its agent cannot say it, in the events that their kind of system has.
    fn tell_nodes(
        &self,
        since: BootInstant,
        source: Source,
        (inside, role, writable): &(InsideState, NodeRole, Writable),
    ) {
        let system = self.system.as_ref();
        for node in self.nodes.iter().map(|node| Some(node.as_str())) {
            let tell = |event: Event| self.events.send(event.seen_at(since));
            let is_witness =
                system.is_some_and(|system| system.witnesses.iter().any(|it| Some(it.as_str()) == node));
            if system.is_none_or(|system| !system.kind.profile().is_probed_by_writes) {
                if !is_witness {
                    tell(Event::now(node, source, None, inside.clone()));
                }
            } else if system.is_some_and(|system| system.why_not_seen_writable().is_none()) {
                tell(Event::now(node, Source::Agent, None, writable.clone()));
            }
            if system.is_some_and(|system| system.roles) {
                tell(Event::now(node, Source::Agent, None, role.clone()));
            }
        }
    }

    pub(super) fn trouble(&self, words: String) {
        let node = self.nodes.first().map(String::as_str);
        self.events.send(Event::now(node, Source::Agent, None, Trouble(words)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::session::fake::order;

    #[test]
    fn a_host_is_down_from_its_last_sign_of_life_but_not_before_it_was_told() {
        let at = |second| BootInstant::default() + Duration::from_secs(second);
        for (told, down) in [(0, at(10) + Duration::from_nanos(1)), (11, at(11))] {
            let (order, recorded) = order();
            let link = Link::new(&order);
            lock(&link.inbox).reported = at(10);
            *lock(&link.told_to_go_down) = at(told);
            link.tell_down(at(14));
            let silent = recorded.try_iter().find(|event| event.after() == Some(&InsideState::Silent));
            assert_eq!(silent.unwrap().boot_ns, down);
        }
    }

    #[test]
    fn the_proxy_of_a_host_goes_down_with_it() {
        let (order, recorded) = order();
        let link = Link::new(&order);
        lock(&link.with_proxy).insert("db2".to_owned());
        link.tell_down(BootInstant::default());
        let silent = recorded.try_iter().find(|event| event.after() == Some(&None::<ProxyView>));
        assert_eq!(silent.unwrap().node.as_deref(), Some("db2"));
    }
}
