//! A system that commands describe, and the events that its observers send.

use std::{sync::mpsc, time::Duration};

use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Event, Gap};
use netsplit_spec::cluster::{Inventory, Node, Target, Timings};

/// Returns a cluster of the nodes `a` and `b` on this machine. `keys` are added to its `[system]`.
pub fn system(keys: &str) -> Inventory {
    let node = |name, last| Node::new(name, Target::Local, [127, 0, 0, last].into());
    let system = toml::from_str(&format!("kind = 'commands'\nfailover = '5s'\n{keys}")).unwrap();
    Inventory {
        system: Some(system),
        ..Inventory::new("", Timings::none(), vec![node("a", 1), node("b", 2)])
    }
}

/// Waits for an event, and returns all that have arrived by then.
pub async fn next_events(events: &mpsc::Receiver<Event>) -> Vec<Event> {
    for _ in 0..6000 {
        let all: Vec<_> = events.try_iter().collect();
        if !all.is_empty() {
            return all;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("no event for a minute");
}

/// Takes all events that have arrived, and returns the gaps among them, each with its beginning.
pub fn gaps(events: &mpsc::Receiver<Event>) -> Vec<(BootInstant, Gap)> {
    events.try_iter().filter_map(|event| Some((event.boot_ns, event.after().cloned()?))).collect()
}
