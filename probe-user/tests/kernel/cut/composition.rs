//! Tests several cuts at once, and cuts of several nodes.

use std::{net::Ipv6Addr, time::Duration};

use netsplit_base::errors::in_a_line;
use netsplit_cut::cut::{Guard, apply, status};
use netsplit_protocol::cut::{BackendChoice, CutRequest, CutStatus, TcFlavour};
use netsplit_spec::policy::{Action, PlannedRule};

use crate::{
    background::Repeating,
    cut::{
        foreign::ForeignXdp,
        traffic::{Met, new_connection},
    },
    harness::{Pair, at_once, cut, port, request, request_by, rule, tcx},
};

fn of(guard: &Guard) -> CutStatus {
    let id = &guard.cut().unwrap().id;
    status().unwrap().into_iter().find(|cut| cut.id == *id).unwrap()
}

#[test]
fn the_first_of_two_overlapping_cuts_decides_and_either_can_end_first() {
    let all = [BackendChoice::Auto, BackendChoice::Nft]
        .map(|choice| [true, false].map(|first| (choice, first)))
        .concat();
    at_once(&all, |&(choice, first_goes_first)| {
        let pair = Pair::new();
        let _server = pair.serve();
        let by = |rule| request_by(choice, pair.node_target(), vec![rule]);
        let dropping = cut(&by(rule()));
        let resetting = cut(&by(PlannedRule { action: Action::Reset, ..rule() }));
        assert_eq!(pair.connect(), Met::Silence);
        assert_eq!(of(&resetting).rules[0].packets, 0, "the first cut decides");
        let dropped = of(&dropping).rules[0].packets;
        assert!(dropped > 0);

        if first_goes_first {
            let ended = dropping.revert().unwrap();
            assert!(ended[0].rules[0].packets >= dropped);
            assert_eq!(pair.connect(), Met::Refused);
            let ended = resetting.revert().unwrap();
            assert_eq!(ended[0].rules[0].packets, 1);
        } else {
            let ended = resetting.revert().unwrap();
            assert_eq!(ended[0].rules[0].packets, 0);
            assert_eq!(pair.connect(), Met::Silence);
            assert!(dropping.revert().unwrap()[0].rules[0].packets > dropped);
        }
        assert_eq!(pair.connect(), Met::Answer);
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}

#[test]
fn a_cut_by_xdp_and_one_by_tc_hold_side_by_side() {
    at_once(&[Action::Drop, Action::Reset], |&action| {
        let pair = Pair::new();
        let _server = pair.serve();
        let by = |choice, rule| cut(&request_by(choice, pair.node_target(), vec![rule]));
        let _xdp = by(BackendChoice::Xdp, PlannedRule { ports: port(8008), action, ..rule() });
        let _tc = by(BackendChoice::Tc, PlannedRule { action: Action::Reset, ..rule() });
        for (client, to) in [
            (pair.peer_target(), Pair::V4),
            (pair.peer_target(), Pair::V6),
            (pair.node_target(), Pair::V4),
            (pair.node_target(), Ipv6Addr::LOCALHOST.into()),
        ] {
            let met = new_connection(&client, (to, 5432).into());
            assert_eq!(met, Met::Refused, "{action:?} {client} > {to}");
        }
    });
}

#[test]
fn counters_go_on_when_another_cut_comes_and_goes() {
    at_once(&[BackendChoice::Auto, BackendChoice::Nft], |&choice| {
        let pair = Pair::new();
        let _server = pair.serve();
        let reset = PlannedRule { action: Action::Reset, ..rule() };
        let asked = request_by(choice, pair.node_target(), vec![reset]);
        let guard = cut(&asked);
        for round in 1..=3 {
            assert_eq!(pair.connect(), Met::Refused);
            assert_eq!(of(&guard).rules[0].packets, round, "{choice:?}");
            let other = cut(&asked);
            assert_eq!(of(&other).rules[0].packets, 0, "a new cut begins at zero");
            other.revert().unwrap();
        }
    });
}

/// Requests `rule()` on the first pair's node, and `there` on the second pair's node.
fn on_both(first: &Pair, second: &Pair, there: PlannedRule, choice: BackendChoice) -> CutRequest {
    let mut asked = request_by(choice, first.node_target(), vec![rule()]);
    asked.plan.nodes.extend(request(second.node_target(), vec![there]).plan.nodes);
    asked
}

#[test]
fn when_one_node_cannot_be_cut_none_is() {
    for flavour in [tcx(), TcFlavour::Clsact] {
        let (first, second) = (Pair::new(), Pair::new());
        let _server = first.serve();
        let missing = PlannedRule { interfaces: vec!["eth9".into()], ..rule() };
        let mut asked = on_both(&first, &second, missing, BackendChoice::Tc);
        asked.flavour = flavour;
        let error = in_a_line(&apply(&asked).unwrap_err());
        assert!(error.contains("eth9"), "{error}");
        assert_eq!(first.connect(), Met::Answer);
        assert_eq!([first.traces(), second.traces()].concat(), Vec::<String>::new());
    }
}

#[test]
fn when_a_foreign_program_is_in_the_way_of_one_node_none_is_cut() {
    let (first, second) = (Pair::new(), Pair::new());
    let foreign = ForeignXdp::on(&second.node_target(), "eth0");
    let _server = first.serve();
    let asked = on_both(&first, &second, rule(), BackendChoice::Xdp);
    let error = in_a_line(&apply(&asked).unwrap_err());
    assert!(error.contains(&format!("id {}", foreign.id)) && error.contains("--backend tc"), "{error}");
    assert_eq!(first.connect(), Met::Answer);
    assert_eq!(first.traces(), Vec::<String>::new());
    assert!(foreign.is_there());
}

#[test]
fn a_cut_of_two_nodes_is_one_cut_and_ends_on_both() {
    for choice in [BackendChoice::Auto, BackendChoice::Nft] {
        let (first, second) = (Pair::new(), Pair::new());
        let _servers = [&first, &second].map(Pair::serve);
        let reset = PlannedRule { action: Action::Reset, ..rule() };
        let mut asked = on_both(&first, &second, reset.clone(), choice);
        asked.plan.nodes[0].rules = vec![reset];
        asked.lease = Duration::from_secs(30);
        let guard = cut(&asked);
        for pair in [&first, &second] {
            assert_eq!(pair.connect(), Met::Refused, "{choice:?}");
        }
        let ended = guard.revert().unwrap();
        assert_eq!(ended.iter().map(|cut| cut.rules[0].packets).collect::<Vec<_>>(), [1, 1]);
        for pair in [&first, &second] {
            assert_eq!(pair.connect(), Met::Answer);
            assert_eq!(pair.traces(), Vec::<String>::new());
        }
    }
}

/// `status` removes what killed applies have left. It must not remove a cut that is being reverted.
#[test]
fn a_look_at_the_cuts_does_not_disturb_a_revert() {
    let (first, second) = (Pair::new(), Pair::new());
    let _looking = Repeating::start(|| drop(status()));
    // Each of the nodes is the last to get the cut in half of the rounds.
    for (one, other) in [(&first, &second), (&second, &first)].repeat(10) {
        let ended = cut(&on_both(one, other, rule(), BackendChoice::Nft)).revert().unwrap();
        assert_eq!(ended.len(), 2, "{ended:?}");
    }
}
