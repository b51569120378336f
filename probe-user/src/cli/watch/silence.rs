//! A host that has lost its power says nothing. So the live view must not take its last word for the present.

use std::{collections::BTreeMap, time::Duration};

use netsplit_model::{
    clock::BootInstant,
    cluster::{Inventory, Target},
    events::{Event, InsideState, Writable},
};

/// A host answers once a second.
const LONGEST_PAUSE: Duration = Duration::from_secs(4);

/// A host that is back needs this long to say what has changed.
const TO_CATCH_UP: Duration = Duration::from_secs(3);

const WHY: &str = "its host does not answer";

/// The nodes on other hosts, by name.
pub(super) struct SilentNodes(BTreeMap<String, RemoteNode>);

struct RemoteNode {
    host: Target,
    /// When its host last answered. `None` before the first answer.
    heard: Option<BootInstant>,
    /// Its last event that says whether it is writable.
    last_word: Option<Event>,
    state: Hearing,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Hearing {
    Heard,
    Silent,
    BackSince(BootInstant),
}

impl SilentNodes {
    pub(super) fn of(cluster: &Inventory) -> Self {
        let mut nodes = BTreeMap::new();
        for node in cluster.nodes.iter().filter(|node| !node.transport.is_here()) {
            let host = node.transport.host();
            nodes.insert(
                node.name.clone(),
                RemoteNode { host, heard: None, last_word: None, state: Hearing::Heard },
            );
        }
        Self(nodes)
    }

    pub(super) fn take(&mut self, event: &Event, now: BootInstant) {
        let is_about_writes = event.after::<InsideState>().is_some() || event.after::<Writable>().is_some();
        if let Some(node) =
            event.node.as_ref().and_then(|name| self.0.get_mut(name)).filter(|_| is_about_writes)
        {
            node.last_word = Some(event.clone());
            node.state = Hearing::Heard;
            node.heard = node.heard.and(Some(now));
        }
    }

    pub(super) fn hear(&mut self, host: &Target, now: BootInstant) {
        for node in self.0.values_mut().filter(|node| node.host == *host) {
            node.heard = Some(now);
            if node.state == Hearing::Silent {
                node.state = Hearing::BackSince(now);
            }
        }
    }

    /// Returns an event for each node that is no longer seen, and the last word of each one that is back without a new one.
    pub(super) fn events(&mut self, now: BootInstant) -> Vec<Event> {
        let mut events = Vec::new();
        for (name, node) in &mut self.0 {
            let (Some(heard), Some(last_word)) = (node.heard, &node.last_word) else { continue };
            let is_silent = now.since(heard) > LONGEST_PAUSE;
            match node.state {
                Hearing::Heard if is_silent => {
                    node.state = Hearing::Silent;
                    events.push(unseen(name, last_word).seen_at(now));
                }
                Hearing::BackSince(_) if is_silent => node.state = Hearing::Silent,
                Hearing::BackSince(back) if heard.since(back) >= TO_CATCH_UP => {
                    node.state = Hearing::Heard;
                    events.push(last_word.clone().seen_at(now));
                }
                _ => {}
            }
        }
        events
    }
}

fn unseen(node: &str, last_word: &Event) -> Event {
    let (node, source) = (Some(node), last_word.source);
    match last_word.after::<InsideState>() {
        Some(before) => {
            Event::now(node, source, Some(before.clone()), InsideState::Unseen { unseen: WHY.to_owned() })
        }
        None => Event::now(node, source, last_word.after().cloned(), Writable::Unknown(WHY.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_judge::record::{TransitionKind, story::boot};
    use netsplit_model::{
        cluster::{Node, Timings},
        events::Source,
    };
    use netsplit_report::screen::ClusterState;

    /// Returns when the live view says that two nodes are writable. `db2` becomes writable at 20 s, and `db1` never says that it stopped.
    fn alarms(is_db1_heard: impl Fn(u8) -> bool) -> Vec<u8> {
        let node = |last: u8| {
            Node::new(&format!("db{last}"), format!("ssh:db{last}").parse().unwrap(), [10, 0, 0, last].into())
        };
        let cluster = Inventory::new("main", Timings::DEFAULT, vec![node(1), node(2)]);
        let (mut silent, mut seen) =
            (SilentNodes::of(&cluster), ClusterState::new(&cluster, false, boot(0.0)));
        let writable: InsideState =
            serde_json::from_str(r#"{"in_recovery": false, "read_only": false, "timeline": 1}"#).unwrap();
        let mut alarms = Vec::new();
        for second in 0..60 {
            let now = boot(second.into());
            let speaker = [(0, "db1"), (20, "db2")].into_iter().find(|(at, _)| *at == second);
            if let Some((_, name)) = speaker {
                let event = Event::now(Some(name), Source::Postgres, None, writable.clone()).seen_at(now);
                silent.take(&event, now);
                seen.take(&event);
            }
            for heard in cluster.nodes.iter().filter(|node| node.name == "db2" || is_db1_heard(second)) {
                silent.hear(&heard.transport, now);
            }
            silent.events(now).iter().for_each(|event| seen.take(event));
            if seen.changed(now).iter().any(|change| change.what == TransitionKind::TwoPrimariesBegin) {
                alarms.push(second);
            }
        }
        alarms
    }

    #[test]
    fn a_node_counts_as_writable_only_while_its_host_answers() {
        assert_eq!(alarms(|_| true), [20]);
        assert!(alarms(|second| second < 5).is_empty());
        assert_eq!(alarms(|second| !(5..40).contains(&second)), [43]);
    }
}
