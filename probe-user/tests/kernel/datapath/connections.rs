//! Tests the tracking of connections, segment by segment.

use std::{thread, time::Duration};

use netsplit_cut::cut::{Guard, parts_of};
use netsplit_fakes::datapath::Outcome;
use netsplit_protocol::cut::{BackendChoice, Lapse};
use netsplit_spec::policy::{
    Flows, PlannedRule,
    narrow::{Idle, Narrowing, OnlyOpen, Probability, Share},
};
use probe_ebpf::{
    abi::MAX_CONNECTIONS,
    decode::tcp_flag::{ACK, RST, SYN},
    frames::{Frame, Network},
};

use crate::{
    datapath::test_run::Loaded,
    harness::{cut_here, in_fresh_namespace, port, rule},
};

fn narrowed(set: impl FnOnce(&mut Narrowing)) -> PlannedRule {
    PlannedRule { narrowing: Narrowing::with(set), ..rule() }
}

fn only_open() -> PlannedRule {
    narrowed(|it| it.only_open = Some(OnlyOpen(true)))
}

/// Returns the cut, and a function that says whether a segment of the client with this number is dropped.
fn cut(rules: Vec<PlannedRule>) -> (Guard, impl Fn(u32, u8) -> bool) {
    let guard = cut_here(BackendChoice::Auto, rules);
    let program = Loaded::of(BackendChoice::Tc);
    let is_dropped = move |client: u32, flags: u8| {
        let mut frame = Frame::tcp(40000, 5432, flags);
        if let Network::V4 { source, .. } = &mut frame.network {
            *source = (0x0a40_0000 + client).to_be_bytes();
        }
        program.outcome(&frame) == Outcome::Vanishes
    };
    (guard, is_dropped)
}

fn lapse(guard: &Guard) -> Option<Lapse> {
    parts_of(&guard.cut().unwrap().id).unwrap()[0].hooks[0].lapse()
}

#[test]
fn each_condition_chooses_whole_connections() {
    in_fresh_namespace(|| {
        let (guard, is_dropped) = cut(vec![only_open()]);
        let met = [ACK, RST, ACK, SYN, ACK, RST, ACK].map(|flags| is_dropped(1, flags));
        assert_eq!(
            met,
            [true, true, true, false, false, false, false],
            "a new connection has the ports of an old one"
        );
        drop(guard);

        let (guard, is_dropped) = cut(vec![narrowed(|it| it.idle = Some(Idle { time_ns: 2_000_000_000 }))]);
        assert_eq!([SYN, ACK].map(|flags| is_dropped(1, flags)), [false; 2]);
        thread::sleep(Duration::from_millis(2100));
        assert_eq!([1, 1, 2].map(|client| is_dropped(client, ACK)), [true; 3]);
        drop(guard);

        let (_guard, is_dropped) = cut(vec![narrowed(|it| it.share = Probability::new(0.25).map(Share))]);
        let [first, later] =
            [SYN, ACK].map(|flags| (0..400).filter(|client| is_dropped(*client, flags)).collect::<Vec<_>>());
        assert!(first == later && (70..130).contains(&first.len()), "{first:?} {later:?}");
    });
}

#[test]
fn a_syn_that_an_earlier_rule_decides_still_begins_a_connection() {
    in_fresh_namespace(|| {
        let (_guard, is_dropped) = cut(vec![PlannedRule { flows: Flows::New, ..rule() }, only_open()]);
        assert_eq!([SYN, ACK].map(|flags| is_dropped(1, flags)), [true, false]);
    });
}

#[test]
fn only_open_connections_take_room_and_a_full_table_is_a_lapse() {
    in_fresh_namespace(|| {
        // This cut keeps the datapath, and with it the table.
        let _other = cut(vec![PlannedRule { ports: port(1), ..rule() }]);
        let (guard, is_dropped) = cut(vec![only_open()]);
        let old = 9 * MAX_CONNECTIONS;
        assert!(
            (MAX_CONNECTIONS..2 * MAX_CONNECTIONS)
                .all(|client| !is_dropped(client, SYN) && !is_dropped(client, RST))
        );
        assert!((0..MAX_CONNECTIONS).all(|client| !is_dropped(client, SYN)));
        assert_eq!((lapse(&guard), is_dropped(old, ACK)), (None, true));
        assert_eq!([SYN, ACK].map(|flags| is_dropped(old + 1, flags)), [false; 2]);
        assert_eq!((lapse(&guard), is_dropped(0, ACK)), (Some(Lapse::Full), false));
        drop(guard);

        let (guard, is_dropped) = cut(vec![only_open()]);
        assert_eq!((is_dropped(old, SYN), is_dropped(0, ACK), lapse(&guard)), (false, true, None));
    });
}
