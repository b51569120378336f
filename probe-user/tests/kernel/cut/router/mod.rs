//! Tests that both ends of a flow meet the same under a cut as behind a router that does the fault.
//!
//! Each enforcer has a network of its own. In it, each fault has its own ports, so all flows run side by side.

mod connections;
mod fault;
mod flow;
mod network;

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use libc::{ECONNREFUSED, ECONNRESET, ETIMEDOUT};
use netsplit_cut::backend::kernels::Release;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::harness::at_once;
use fault::{Action, Direction, Enforcer, Fault, Side};
use flow::{Event, Flow, Outcome, Socket};
use network::{Family, Network};

/// A sender that takes a drop for local congestion gives up within this time.
const CUT: Duration = Duration::from_secs(12);

/// TCP doubles its pauses, so a flow can need as long again as the cut has lasted. A busy machine reverts late.
const RECOVERY: Duration = Duration::from_secs(75);

type Cell = (Fault, Socket, Family);
type Outcomes = BTreeMap<Cell, Outcome>;

#[test]
fn both_ends_meet_the_same_as_behind_a_router() {
    let router = compare(&Fault::all(), &Socket::ALL, &[Enforcer::Xdp, Enforcer::Tc, Enforcer::Nft]);
    assert_known_outcomes(&router);
}

/// This part is small enough for an emulated processor.
#[test]
#[ignore = "`cargo xtask kernels` runs it; on this kernel, the test above has its cells"]
fn a_dropped_departure_is_silent() {
    let fault = Fault { side: Side::Client, direction: Direction::Out, action: Action::Drop };
    let sockets = [Socket::Connect, Socket::Unacknowledged, Socket::Keepalive, Socket::UdpWithErrors];
    compare(&[fault], &sockets, &[Enforcer::Tc, Enforcer::Nft]);
}

/// Fails with each cell in which a backend differs from its reference. Returns the outcomes behind the router.
fn compare(faults: &[Fault], sockets: &[Socket], backends: &[Enforcer]) -> Outcomes {
    let files = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: files.maximum, ..files }).unwrap();
    let enforcers = [Enforcer::Router, Enforcer::Iptables].iter().chain(backends);
    let mut all = at_once(enforcers, |by| outcomes(*by, faults, sockets));
    let (router, iptables) = (all.remove(0), all.remove(0));
    let mut differences = Vec::new();
    for (by, outcomes) in backends.iter().zip(all) {
        for (cell @ (fault, socket, _), outcome) in &outcomes {
            // netfilter tells the sender of a datagram that it has dropped it, except at the egress hook.
            let is_told = *by == Enforcer::Nft
                && socket.is_udp()
                && (fault.action != Action::Drop || Release::running().unwrap() < Release(5, 17))
                && fault.direction != Direction::In;
            let reference = if is_told { &iptables[cell] } else { &router[cell] };
            if outcome != reference {
                differences.push(format!("{by:?}, {cell:?}\n  met {outcome:?}\n  not {reference:?}"));
            }
        }
    }
    assert!(differences.is_empty(), "{} cells differ:\n{}", differences.len(), differences.join("\n"));
    router
}

/// Runs a flow for each cell that the enforcer can cut.
fn outcomes(by: Enforcer, faults: &[Fault], sockets: &[Socket]) -> Outcomes {
    let network = Network::new();
    let faults: Vec<_> = faults.iter().copied().filter(|fault| by.can_do(*fault)).collect();
    let mut flows = BTreeMap::new();
    for &fault in &faults {
        let sockets = sockets.iter().filter(|socket| !socket.is_udp() || fault.action != Action::Reset);
        for (&socket, port) in sockets.zip(fault.ports()) {
            for family in Family::ALL {
                let server = (family.address_of(Side::Server), port).into();
                flows.insert((fault, socket, family), Flow::open(&network, socket, server));
            }
        }
    }
    assert!(advance(&mut flows, RECOVERY, Flow::is_settled), "{by:?}: a flow does not work before the cut");
    by.during(&network, &faults, || {
        flows.values_mut().for_each(Flow::meet_the_cut);
        advance(&mut flows, CUT, |_| false);
    });
    flows.values_mut().for_each(Flow::go_on);
    let is_settled = advance(&mut flows, RECOVERY, Flow::is_settled);
    // A flow that hangs under a backend shows as a difference.
    assert!(is_settled || by != Enforcer::Router, "a flow hangs behind the router");
    flows.into_iter().map(|(cell, flow)| (cell, flow.outcome())).collect()
}

/// Lets the flows work until all are done, or `limit` has passed. The last round begins after the limit, however late this thread is.
fn advance(flows: &mut BTreeMap<Cell, Flow>, limit: Duration, is_done: fn(&Flow) -> bool) -> bool {
    let deadline = Instant::now() + limit;
    loop {
        let is_last = Instant::now() >= deadline;
        flows.values_mut().for_each(Flow::advance);
        let are_done = flows.values().all(is_done);
        if are_done || is_last {
            return are_done;
        }
        thread::sleep(Duration::from_millis(200));
    }
}

/// Checks the reference itself, with the faults for packets from the client.
fn assert_known_outcomes(router: &Outcomes) {
    use Event::{All, Connected, Data, Error};
    let (goes_on, is_reset): (&[_], &[_]) = (&[Data, All], &[Error(ECONNRESET)]);
    // Each row has what the client meets during the cut, and what the server meets after it.
    let known: [(_, _, &[_], &[_]); 14] = [
        (Action::Drop, Socket::Connect, &[], &[Connected, Data, All]),
        (Action::Drop, Socket::Unacknowledged, &[], goes_on),
        (Action::Drop, Socket::PendingAnswer, goes_on, goes_on),
        (Action::Drop, Socket::Keepalive, &[Error(ETIMEDOUT)], is_reset),
        (Action::Drop, Socket::UserTimeout, &[Error(ETIMEDOUT)], is_reset),
        (Action::Drop, Socket::Bulk, &[], goes_on),
        (Action::Drop, Socket::UdpWithErrors, &[Data], &[Data]),
        (Action::Reject, Socket::Connect, &[Error(ECONNREFUSED)], &[]),
        (Action::Reject, Socket::Unacknowledged, &[], goes_on),
        (Action::Reject, Socket::UserTimeout, &[Error(ECONNREFUSED)], is_reset),
        (Action::Reject, Socket::Udp, &[Data, Error(ECONNREFUSED)], &[Data]),
        (Action::Reset, Socket::Connect, &[Error(ECONNREFUSED)], &[]),
        (Action::Reset, Socket::Keepalive, is_reset, is_reset),
        (Action::Reset, Socket::Bulk, is_reset, is_reset),
    ];
    for (action, socket, during, after) in known {
        for family in Family::ALL {
            let cell = (Fault { side: Side::Client, direction: Direction::Out, action }, socket, family);
            let outcome @ Outcome { client, server } = &router[&cell];
            assert!(
                client.during.iter().eq(during) && server.after.iter().eq(after),
                "{cell:?}: {outcome:?}"
            );
        }
    }
}
