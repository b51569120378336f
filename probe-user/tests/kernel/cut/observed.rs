//! Tests how soon observers see that a cut is over.

use std::{
    io::{Read, Write},
    thread,
    time::{Duration, Instant},
};

use netsplit_agent::observe::Watch;
use netsplit_protocol::{
    agent::Watching,
    cut::{CutRequest, DEFAULT_LEASE},
    events::{Event, EventKind, PortState},
};
use netsplit_run::recorder::Recorder;
use netsplit_spec::cluster::Inventory;

use crate::{
    cut::{proof::cluster, traffic::listen},
    harness::{Pair, cut, poll_until, request, rule},
};

/// Starts a server that asks for no password: it answers everything with `AuthenticationOk`.
fn postgres(pair: &Pair) {
    let listener = listen(&pair.node_target(), "0.0.0.0:5432");
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            // The client may have closed the connection.
            let _ = stream.read(&mut [0; 4096]).and_then(|_| stream.write_all(b"R\0\0\0\x08\0\0\0\0"));
        }
    });
}

#[test]
fn a_port_that_answers_again_is_seen_before_the_kernel_repeats_a_syn() {
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    postgres(&pair);
    let outside = cluster(&pair, false).replace("\"local\"", &format!("\"{}\"", pair.peer_target()));
    let inventory = Inventory::parse(&outside, "x.toml").unwrap();
    let recorder = Recorder::create(&folder.path().join("run")).unwrap();
    let _watch =
        Watch::start(&inventory, recorder.sink(), Watching::Live { writes: false }, &|| None).unwrap();
    let port_is = |state: PortState| {
        let events = recorder.events();
        let mut ports = events.iter().rev().filter(|event| event.kind() == EventKind::Port);
        let last = ports.find(|event| event.node.as_deref() == Some("pg1"));
        last.and_then(Event::after) == Some(&state)
    };
    let took = || {
        poll_until("the port accepts", Duration::from_secs(20), || port_is(PortState::Accepts));
        let guard = cut(&CutRequest { lease: DEFAULT_LEASE, ..request(pair.node_target(), vec![rule()]) });
        poll_until("the port is silent", Duration::from_secs(20), || port_is(PortState::TimesOut));
        // During this pause, the next SYN is lost, too.
        thread::sleep(Duration::from_millis(100));
        let over = Instant::now();
        drop(guard);
        poll_until("the port accepts again", Duration::from_secs(20), || port_is(PortState::Accepts));
        over.elapsed()
    };
    // A busy machine may delay some of the rounds, but not all of them.
    assert!((0..15).any(|_| took() < Duration::from_millis(800)), "no round was quick");
}
