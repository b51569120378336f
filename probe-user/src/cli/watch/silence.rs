//! A host that has lost its power says nothing. So the live view must not take its last word for the present.

use std::{collections::BTreeMap, time::Duration};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, EventKind, HeldAddresses, InsideState, Writable};
use netsplit_spec::cluster::{Inventory, Target};

/// A host answers once a second.
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

/// A host that is back needs this long to say what has changed.
const TO_CATCH_UP: Duration = Duration::from_secs(3);

const WHY: &str = "its host does not answer";

/// Stands between the observers and the live view.
///
/// A machine of a silent host becomes unknown. An event that says that a machine is writable, or holds an address, waits until each other
/// machine that said so has answered again or is unknown. Later such events of the same machine wait behind it.
pub(super) struct SilentHosts {
    /// The machines on other hosts, by name.
    machines: BTreeMap<String, RemoteMachine>,
    /// The events that have not been passed on, each with its arrival.
    waiting: Vec<(Event, BootInstant)>,
}

struct RemoteMachine {
    host: Target,
    /// When its host last answered. `None` before the first answer.
    heard: Option<BootInstant>,
    /// Its last events that say whether it is writable, and which addresses it holds.
    last_words: BTreeMap<EventKind, Event>,
    state: Hearing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Hearing {
    Heard,
    Silent,
    BackSince(BootInstant),
}

impl SilentHosts {
    pub(super) fn new(cluster: &Inventory) -> Self {
        let mut machines = BTreeMap::new();
        for machine in cluster.machines().iter().filter(|machine| !machine.transport.is_here()) {
            let host = machine.transport.host();
            machines.insert(
                machine.name.clone(),
                RemoteMachine { host, heard: None, last_words: BTreeMap::new(), state: Hearing::Heard },
            );
        }
        Self { machines, waiting: Vec::new() }
    }

    pub(super) fn take(&mut self, event: Event, now: BootInstant) {
        self.waiting.push((event, now));
    }

    pub(super) fn hear(&mut self, host: &Target, now: BootInstant) {
        for machine in self.machines.values_mut().filter(|machine| machine.host == *host) {
            machine.hear(now);
        }
    }

    /// Returns the events that the live view may take now.
    pub(super) fn events(&mut self, now: BootInstant) -> Vec<Event> {
        let mut events: Vec<_> =
            self.machines.values_mut().flat_map(|machine| machine.changes(now)).collect();
        for (event, arrived) in std::mem::take(&mut self.waiting) {
            let is_behind = claims(&event).is_some()
                && self.waiting.iter().any(|(earlier, _)| earlier.node == event.node);
            if is_behind || self.has_unconfirmed_rival(&event, arrived) {
                self.waiting.push((event, arrived));
                continue;
            }
            if let Some(machine) = event.node.as_ref().and_then(|name| self.machines.get_mut(name))
                && claims(&event).is_some()
            {
                machine.last_words.insert(event.kind(), event.clone());
                if machine.state == Hearing::Silent {
                    machine.hear(now);
                }
            }
            events.push(event);
        }
        events
    }

    /// Returns whether another machine has claimed the same as this event, and its host has not answered since the event arrived.
    fn has_unconfirmed_rival(&self, event: &Event, arrived: BootInstant) -> bool {
        let mut others = self.machines.iter().filter(|(name, _)| event.node.as_ref() != Some(name));
        claims(event) == Some(true)
            && others.any(|(_, other)| {
                other.state != Hearing::Silent
                    && other.heard.is_some_and(|heard| heard <= arrived)
                    && other.last_words.get(&event.kind()).and_then(claims) == Some(true)
            })
    }
}

impl RemoteMachine {
    fn hear(&mut self, now: BootInstant) {
        self.heard = Some(now);
        if self.state == Hearing::Silent {
            self.state = Hearing::BackSince(now);
        }
    }

    /// Returns that it is unknown if its host has fallen silent, and its last words if the host is back without new ones.
    fn changes(&mut self, now: BootInstant) -> Vec<Event> {
        let Some(heard) = self.heard else { return Vec::new() };
        let is_silent = now.since(heard) > LONGEST_PAUSE;
        match self.state {
            Hearing::Heard | Hearing::BackSince(_) if is_silent => {
                self.state = Hearing::Silent;
                return self.last_words.values().map(|word| unknown_after(word).seen_at(now)).collect();
            }
            Hearing::BackSince(back) if heard.since(back) >= TO_CATCH_UP => {
                self.state = Hearing::Heard;
                return self.last_words.values().map(|word| word.clone().seen_at(now)).collect();
            }
            _ => {}
        }
        Vec::new()
    }
}

/// Returns whether an event says that its machine is writable, or holds an address. `None` if it is about neither.
fn claims(event: &Event) -> Option<bool> {
    if let Some(state) = event.after::<InsideState>() {
        return Some(matches!(state, InsideState::Answers(inside) if inside.writable()));
    }
    if let Some(state) = event.after::<Writable>() {
        return Some(*state == Writable::Yes);
    }
    let held = event.after::<Option<HeldAddresses>>()?;
    Some(held.as_ref().is_some_and(|held| !held.0.is_empty()))
}

fn unknown_after(last_word: &Event) -> Event {
    let (node, source) = (last_word.node.as_deref(), last_word.source);
    if let Some(before) = last_word.after::<InsideState>() {
        Event::now(node, source, Some(before.clone()), InsideState::Unseen { unseen: WHY.to_owned() })
    } else if let Some(before) = last_word.after::<Writable>() {
        Event::now(node, source, Some(before.clone()), Writable::Unknown(WHY.to_owned()))
    } else {
        Event::now(node, source, last_word.after().cloned(), None::<HeldAddresses>)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_history::TransitionKind;
    use netsplit_protocol::events::{EtcdState, OfKind, Source};
    use netsplit_report::screen::ClusterState;
    use netsplit_spec::cluster::{Node, Timings};
    use netsplit_stories::boot;

    /// Returns when the live view raises an alarm. `db1` claims something at 0 s and never takes it back, and `db2` claims it at 20 s.
    fn alarms(claim: &impl OfKind, is_db1_heard: impl Fn(u8) -> bool) -> Vec<u8> {
        let node = |last: u8| {
            Node::new(&format!("db{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
        };
        let cluster = Inventory::new("main", Timings::DEFAULT, vec![node(1), node(2)]);
        let (mut silent, mut seen) =
            (SilentHosts::new(&cluster), ClusterState::new(&cluster, false, boot(0.0)));
        let mut alarms = Vec::new();
        for second in 0..60 {
            let now = boot(second.into());
            let speaker = [(0, "db1"), (20, "db2")].into_iter().find(|(at, _)| *at == second);
            if let Some((_, name)) = speaker {
                silent.take(Event::now(Some(name), Source::Postgres, None, claim.clone()).seen_at(now), now);
            }
            silent.take(Event::now(None, Source::Etcd, None, EtcdState::Reachable).seen_at(now), now);
            for heard in cluster.nodes.iter().filter(|node| node.name == "db2" || is_db1_heard(second)) {
                silent.hear(&heard.transport, now);
            }
            silent.events(now).iter().for_each(|event| seen.take(event));
            let kinds = [TransitionKind::TwoPrimariesBegin, TransitionKind::TwoHoldersBegin];
            if seen.changed(now).iter().any(|change| kinds.contains(&change.what)) {
                alarms.push(second);
            }
        }
        alarms
    }

    #[test]
    fn a_node_counts_as_writable_only_while_its_host_answers() {
        let writable: InsideState =
            serde_json::from_str(r#"{"in_recovery": false, "read_only": false, "timeline": 1}"#).unwrap();
        assert_eq!(alarms(&writable, |_| true), [21]);
        assert!(alarms(&writable, |second| second < 5).is_empty());
        assert!(alarms(&writable, |second| second < 20).is_empty());
        assert!(alarms(&Writable::Yes, |second| second < 20).is_empty());
        assert_eq!(alarms(&writable, |second| !(19..22).contains(&second)), [22]);
        assert_eq!(alarms(&writable, |second| !(5..40).contains(&second)), [43]);
    }

    #[test]
    fn a_machine_holds_an_address_only_while_its_host_answers() {
        let held = Some(HeldAddresses([[10, 0, 0, 100].into()].into()));
        assert_eq!(alarms(&held, |_| true), [22]);
        assert!(alarms(&held, |second| second < 20).is_empty());
    }
}
