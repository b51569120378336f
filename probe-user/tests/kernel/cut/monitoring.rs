//! Tests that the counters tell netsplit's own monitoring from real traffic.

use std::{fs, sync::mpsc};

use netsplit_cut::{
    HitCount,
    cut::{Guard, apply},
};
use netsplit_host::within;
use netsplit_protocol::{
    cut::BackendChoice,
    events::{Event, EventSink, HitSummary},
};
use netsplit_spec::policy::{Action, PlannedRule};

use crate::{
    cut::traffic::Met,
    harness::{Pair, request_by, rule},
};

const CLIENT: u16 = 40_000;
const OBSERVER: u16 = PlannedRule::FIRST_OBSERVER_PORT;

/// Returns the rule's counters after one connection from near each of these ports.
fn counters(backend: BackendChoice, rule: PlannedRule, sources: &[u16]) -> HitSummary {
    let pair = Pair::new();
    let rules = vec![PlannedRule { action: Action::Reset, ..rule }];
    let cut = apply(&request_by(backend, pair.node_target(), rules)).unwrap();
    let (sender, events) = mpsc::channel();
    let counting = HitCount::start(&cut.id, EventSink::new(sender)).unwrap();
    let _guard = Guard::new(cut);
    for first in sources {
        let set_ports =
            || fs::write("/proc/sys/net/ipv4/ip_local_port_range", format!("{first} {}", first + 99));
        within(&pair.peer_target(), set_ports).unwrap().unwrap();
        assert_eq!(pair.connect(), Met::Refused);
    }
    drop(counting);
    let events: Vec<_> = events.try_iter().collect();
    events.iter().rev().find_map(Event::after::<HitSummary>).unwrap().clone()
}

#[test]
fn packets_of_observers_are_counted_apart() {
    let one_host = vec![Pair::PEER_V4.into()];
    for backend in [BackendChoice::Tc, BackendChoice::Nft] {
        for (peers, sources, expected) in [
            (Vec::new(), [CLIENT, CLIENT], (None, None)),
            (Vec::new(), [OBSERVER, OBSERVER], (None, Some(0))),
            (Vec::new(), [OBSERVER, CLIENT], (None, Some(1))),
            (one_host.clone(), [OBSERVER, CLIENT], (Some(1), None)),
        ] {
            let hit = counters(backend, PlannedRule { peers, ..rule() }, &sources);
            assert_eq!(hit.packets, 2, "{backend:?} {sources:?}");
            assert_eq!((hit.of_others, hit.without_observers), expected, "{backend:?} {sources:?}");
        }
    }
}
