//! The digest, by which a run decides, beside the whole record.

use std::time::Duration;

use netsplit_history::{Coverage, Digest, in_order, outages, transitions_of_all};
use netsplit_protocol::events::Event;
use netsplit_simulator::{Case, night, simulate};

/// Returns the digest when all these events are old.
fn digest(events: &[Event]) -> Digest {
    let mut digest = Digest::default();
    for some in events.chunks(50) {
        digest.extend(some.to_vec(), some[0].boot_ns);
    }
    digest.extend(Vec::new(), events[0].boot_ns + Duration::from_hours(1));
    digest
}

#[test]
fn it_has_the_transitions_outages_and_gaps_of_the_whole_record() {
    let seen = |events: &[Event]| {
        let ordered = in_order(events);
        (transitions_of_all(events), outages(&ordered), Coverage::of(&ordered).all().to_vec())
    };
    for seed in 0..60 {
        let events = simulate(Case::draw(seed)).events;
        assert_eq!(seen(digest(&events).events()), seen(&events), "--seed {seed}");
    }
}

#[test]
fn it_does_not_grow_while_nothing_changes() {
    let [short, long] = [1, 3].map(|minutes| night(minutes).events);
    assert!(long.len() > 2 * short.len());
    assert_eq!(digest(&long).events().len(), digest(&short).events().len());
}
