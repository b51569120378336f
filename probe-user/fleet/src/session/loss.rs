//! What the record says of a host whose agent can no longer speak for it.

use std::sync::atomic::Ordering;

use super::Link;
use netsplit_model::{
    clock::BootInstant,
    events::{
        CONTAINER_STARTS, Event, HeldAddresses, InsideState, LostAgent, NodeRole, Payload, Source, Trouble,
        Writable,
    },
    lock,
};

impl Link {
    /// Returns since when the record lacks what the agent saw, and forgets it. Returns `None` if the record lacks nothing.
    pub(super) fn take_loss(&self) -> Option<BootInstant> {
        lock(&self.lost).take().filter(|_| self.watches.load(Ordering::Relaxed))
    }

    pub(super) fn tell_silent(&self, since: BootInstant) {
        let down = NodeRole::Down("its host went down".to_owned());
        self.tell_nodes(since, Source::Agent, &(InsideState::Silent, down, Writable::No));
        self.tell_addresses(since, Some(&HeldAddresses::default()));
    }

    /// Records that the container of a pod's node may run again, and that no agent sees it yet.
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

    pub(super) fn tell_unseen(&self, since: BootInstant) {
        let why = self.tell_lost(since);
        self.trouble(why.clone());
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
            if system.is_none_or(|system| system.kind.has_sql()) {
                tell(Event::now(node, source, None, inside.clone()));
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
