//! Checks that the loaded programs give the same verdicts as the model for the same frames.

use std::time::Duration;

use aya::maps::{Map, MapData, PerCpuArray};
use netsplit_base::clock::BootInstant;
use netsplit_cut::{
    HitCount,
    backend::{Capabilities, datapath::Datapath, interfaces},
    cut::{Guard, apply},
};
use netsplit_protocol::{
    cut::{Backend, BackendChoice, CutRequest},
    events::{EventSink, HitSummary},
};
use netsplit_spec::{
    cluster::Target,
    policy::{
        Direction, PlannedRule, Protocol,
        narrow::{LongerThan, Narrowing},
    },
};
use probe_ebpf::{
    abi::{DatapathEvent, Way},
    decode::tcp_flag::SYN,
    frames::Frame,
};
use proptest::prelude::*;

use crate::{
    datapath::{
        corpus,
        rules::{any_rule, runner},
        test_run::Loaded,
    },
    harness::{cut, cut_here, in_fresh_namespace, poll_until, port, request_by, rule, run},
};
use netsplit_fakes::datapath::{Outcome, outcome};

/// Adds a veth pair to this namespace, and returns the index of one end.
fn cable() -> u32 {
    run("ip", &["link", "add", "a0", "type", "veth", "peer", "name", "a1"]);
    for end in ["a0", "a1"] {
        run("ip", &["link", "set", end, "up"]);
    }
    interfaces(None).unwrap().into_iter().find(|interface| interface.name == "a0").unwrap().index
}

/// Compares the loaded programs with the model under these rules, on a cable and on `lo`.
fn hold(
    corpus: &[Frame],
    rules: &[PlannedRule],
    choice: BackendChoice,
    cable: u32,
) -> Result<(), TestCaseError> {
    let _guard = cut_here(choice, rules.to_vec());
    let decided = |frame, way, loopback| outcome(rules, frame, way, loopback);
    if choice == BackendChoice::Xdp {
        let program = Loaded::of(BackendChoice::Xdp);
        for frame in corpus {
            let expected = decided(frame, Way::Ingress, true);
            prop_assert_eq!(program.outcome(frame), expected, "xdp on lo: {:?} {:?}", frame, rules);
        }
        return Ok(());
    }
    for (name, way) in [("netsplit_in", Way::Ingress), ("netsplit_out", Way::Egress)] {
        let program = Loaded::find(name);
        for (frame, (ifindex, loopback)) in
            corpus.iter().flat_map(|frame| [(cable, false), (1, true)].map(|place| (frame, place)))
        {
            let expected = decided(frame, way, loopback);
            // A program that is not loaded lets every frame pass.
            let met = program.as_ref().map_or(Outcome::Passes, |program| {
                let output = program.ask(&frame.bytes(), Some(ifindex));
                match program.meaning(output.verdict) {
                    // A redirect to nowhere drops a departure.
                    Outcome::Answered if way == Way::Egress && output.frame == frame.bytes() => {
                        Outcome::Vanishes
                    }
                    Outcome::Vanishes if way == Way::Egress => {
                        panic!("the sender learns of the drop: {frame:?}")
                    }
                    outcome => outcome,
                }
            });
            prop_assert_eq!(met, expected, "{} lo {}: {:?} {:?}", name, loopback, frame, rules);
        }
    }
    Ok(())
}

#[test]
fn the_loaded_programs_mean_what_the_policy_says() {
    let corpus = corpus::frames();
    in_fresh_namespace(|| {
        let cable = cable();
        let rules = prop::collection::vec(any_rule(), 1..6);
        runner(40)
            .run(&(rules, any::<bool>()), |(rules, by_xdp)| {
                // XDP sees only arriving packets. TC sees both directions, and enforces the same rules.
                let by_xdp =
                    by_xdp && rules.iter().all(|rule| Capabilities::of(Backend::Xdp).check(rule).is_ok());
                hold(&corpus, &rules, if by_xdp { BackendChoice::Xdp } else { BackendChoice::Tc }, cable)
            })
            .unwrap_or_else(|error| panic!("{error}"));
    });
}

#[test]
fn lengths_are_distinguished_to_a_byte() {
    let corpus = corpus::lengths();
    in_fresh_namespace(|| {
        let cable = cable();
        // The lengths of a segment without data over IPv4, of one over IPv6, of one with 512 bytes over IPv4, and of one that
        // nearly fills a link.
        for limit in [40, 60, 552, 1427] {
            let longer_than = Some(LongerThan(limit));
            let narrowing = Narrowing::with(|it| it.longer_than = longer_than);
            let (direction, protocol) = (Direction::Both, Protocol::Any);
            let long = PlannedRule { direction, protocol, ports: vec![], narrowing, ..rule() };
            hold(&corpus, &[long], BackendChoice::Tc, cable).unwrap_or_else(|error| panic!("{error}"));
        }
    });
}

/// Returns a request that XDP enforces, also on `lo`. With `auto`, TC would enforce it there.
fn by_xdp(rules: Vec<PlannedRule>) -> CutRequest {
    request_by(BackendChoice::Xdp, Target::Local, rules)
}

#[test]
fn each_cut_has_a_deadline_of_its_own() {
    in_fresh_namespace(|| {
        let on = |number, lease_ms| CutRequest {
            lease: Duration::from_millis(lease_ms),
            ..by_xdp(vec![PlannedRule { ports: port(number), ..rule() }])
        };
        // The cut with the short lease comes last. Its lease is long enough for a busy machine.
        let _long = cut(&on(8008, 60_000));
        let program = Loaded::of(BackendChoice::Xdp);
        let _short = cut(&on(5432, 3_000));
        let verdict = |port| program.ask(&Frame::tcp(40000, port, SYN).bytes(), None).verdict;
        assert_eq!((verdict(5432), verdict(8008)), (1, 1));
        poll_until("the short lease ends", Duration::from_secs(30), || verdict(5432) == 2);
        assert_eq!(verdict(8008), 1);
    });
}

#[test]
fn packets_that_cannot_be_parsed_pass_and_are_counted() {
    in_fresh_namespace(|| {
        let _guard = cut(&by_xdp(vec![PlannedRule { protocol: Protocol::Any, ports: vec![], ..rule() }]));
        let datapath = Datapath::of_this_namespace().unwrap().unwrap();
        let map = MapData::from_pin(datapath.pins().path("OBSERVED")).unwrap();
        let observed = PerCpuArray::<_, u64>::try_from(Map::PerCpuArray(map)).unwrap();
        let unparsed = || observed.get(&(DatapathEvent::Unparsed as u32), 0).unwrap().iter().sum::<u64>();
        let before = unparsed();
        let program = Loaded::of(BackendChoice::Xdp);
        let mut bytes = Frame::tcp(40000, 5432, SYN).bytes();
        assert_eq!(program.ask(&bytes, None).verdict, 1);
        bytes[14] = 0x43;
        assert_eq!(program.ask(&bytes, None).verdict, 2);
        assert_eq!(unparsed(), before + 1);
    });
}

#[test]
fn counters_tell_packets_bytes_and_moments() {
    in_fresh_namespace(|| {
        let guard = cut(&by_xdp(vec![rule()]));
        let program = Loaded::of(BackendChoice::Xdp);
        let frame = Frame { data: 100, ..Frame::tcp(40000, 5432, SYN) }.bytes();
        let before = BootInstant::now();
        for _ in 0..3 {
            program.ask(&frame, None);
        }
        let cuts = guard.revert().unwrap();
        let rule = &cuts[0].rules[0];
        assert_eq!((rule.packets, rule.bytes), (3, 3 * frame.len() as u64));
        let (first, last) = (rule.first.unwrap(), rule.last.unwrap());
        assert!(before <= first && first <= last && last <= BootInstant::now());
    });
}

#[test]
fn hits_are_reported_while_a_process_records() {
    in_fresh_namespace(|| {
        let (sender, events) = std::sync::mpsc::channel();
        let cut = apply(&by_xdp(vec![rule()])).unwrap();
        let counting = HitCount::start(&cut.id, EventSink::new(sender)).unwrap();
        let _guard = Guard::new(cut);
        Loaded::of(BackendChoice::Xdp).ask(&Frame::tcp(40000, 5432, SYN).bytes(), None);
        let event = events.recv_timeout(Duration::from_secs(30)).expect("a hit is reported");
        drop(counting);
        let hit: &HitSummary = event.after().unwrap();
        assert_eq!(hit.packets, 1);
        assert_eq!(hit.example.as_deref(), Some("tcp 10.0.0.2:40000 > 10.0.0.1:5432 syn"));
    });
}
