//! Tests armed cuts. A cut starts by itself at the moment for which it is armed, on all its nodes at once.

use std::{thread, time::Duration};

use netsplit_agent::Local;
use netsplit_base::clock::BootInstant;
use netsplit_cut::{
    backend::CutError,
    cut::{Guard, Ready, status},
};
use netsplit_protocol::{
    agent::{Agent, RefusalReason, Request, TO_THE_END},
    cut::{BackendChoice, CutRequest, InForce},
    events::EventSink,
};
use netsplit_spec::{
    cluster::Target,
    policy::{Action, NodePlan, Plan, PlannedRule, Protocol},
};

use crate::{
    command::revert,
    cut::{
        killed::with_own_bpffs,
        several::apply_joined,
        traffic::{Met, NODE, flows_again},
    },
    harness::{Pair, at_once, poll_until, request, rule},
};
use netsplit_protocol::agent::WhenBusy;

/// How long before its start each cut here is armed, at first.
const AHEAD: Duration = Duration::from_secs(1);

/// Repeats an attempt with more time ahead if it returns `None`: a busy machine has not done in time what must come before the start.
fn in_time<T>(attempt: impl Fn(Duration) -> Option<T>) -> T {
    [1, 3, 9, 9].into_iter().find_map(|times| attempt(times * AHEAD)).expect("no attempt was in time")
}

/// Arms a cut, and returns its moment. Returns `None` if the moment came first.
fn armed(ready: &mut Ready, ahead: Duration) -> Option<BootInstant> {
    let at = BootInstant::now() + ahead;
    match ready.arm(at) {
        Err(CutError::Moment) if BootInstant::now() >= at => None,
        armed => armed.map(|()| Some(at)).unwrap(),
    }
}

/// Prepares a cut that refuses connections to the nodes, and drops datagrams.
fn prepared(choice: BackendChoice, pairs: &[Pair]) -> Ready {
    let rules = vec![
        PlannedRule { action: Action::Reset, ..rule() },
        PlannedRule { origin: 1, protocol: Protocol::Udp, ..rule() },
    ];
    let node =
        |pair: &Pair| NodePlan { node: pair.node.clone(), target: pair.node_target(), rules: rules.clone() };
    let plan = Plan { description: String::new(), nodes: pairs.iter().map(node).collect() };
    Ready::prepare(CutRequest { plan, choice, ..request(Target::Local, Vec::new()) }).unwrap()
}

fn met(pairs: &[Pair]) -> Vec<Met> {
    at_once(pairs, Pair::connect)
}

fn wait_until(moment: BootInstant) {
    thread::sleep(moment.since(BootInstant::now()));
}

/// Sends datagrams to the nodes while `work` runs.
fn flooded<T>(pairs: &[Pair], work: impl FnOnce() -> T) -> T {
    let _floods: Vec<_> = pairs.iter().map(|pair| pair.flood(5432, Duration::from_micros(50))).collect();
    work()
}

/// Starts a cut on all nodes at one moment. Returns that moment, when the agent measured that the cut came into force, and the
/// first hit on each node.
fn start_at(choice: BackendChoice, pairs: &[Pair]) -> (BootInstant, InForce, Vec<Option<BootInstant>>) {
    // A hit before the moment would be counted, too.
    let (at, guard) = flooded(pairs, || {
        let (at, before, ready) = in_time(|ahead| {
            let mut ready = prepared(choice, pairs);
            let (at, before) = (armed(&mut ready, ahead)?, met(pairs));
            (BootInstant::now() < at).then_some((at, before, ready))
        });
        assert_eq!(before, vec![Met::Answer; pairs.len()]);
        let guard = Guard::new(ready.commit().unwrap());
        poll_until("datagrams are hit on each node", Duration::from_secs(30), || {
            let parts = status().unwrap().into_iter().filter(|part| part.id == guard.cut().unwrap().id);
            parts.filter(|part| part.rules[1].packets > 0).count() == pairs.len()
        });
        (at, guard)
    });
    assert!(BootInstant::now() >= at);
    assert_eq!(met(pairs), vec![Met::Refused; pairs.len()]);
    let in_force = guard.cut().unwrap().in_force.unwrap();
    let nodes = guard.revert().unwrap();
    assert_eq!(met(pairs), vec![Met::Answer; pairs.len()]);
    (at, in_force, nodes.iter().map(|node| node.rules[1].first).collect())
}

#[test]
fn a_cut_starts_on_all_nodes_at_its_moment() {
    let pairs = [Pair::new(), Pair::new()];
    let _servers = pairs.each_ref().map(Pair::serve);
    let is_close = |nodes: &[Pair]| {
        let (at, InForce { after, before }, first) = start_at(BackendChoice::Tc, nodes);
        let first: Vec<_> = first.into_iter().map(Option::unwrap).collect();
        let spread = first.iter().max().unwrap().since(*first.iter().min().unwrap());
        eprintln!(
            "in force between {:?} before and {:?} after the moment; the first hits of {} nodes are {spread:?} apart",
            at.since(after),
            before.since(at),
            nodes.len()
        );
        assert!(after <= at && at <= before && first.iter().all(|&hit| hit >= at), "{at:?}: {first:?}");
        before.since(after).max(spread) < Duration::from_millis(100)
    };
    // One node alone can be armed, too. A busy machine may delay a sender in some rounds, but not in all of them.
    for nodes in [&pairs[..], &pairs[..1]] {
        assert!((0..5).any(|_| is_close(nodes)), "{} nodes", nodes.len());
    }
    assert!(pairs.iter().all(|pair| pair.traces().is_empty()));
}

#[test]
fn nft_puts_a_cut_in_force_when_its_moment_has_come() {
    let pairs = [Pair::new(), Pair::new()];
    let _servers = pairs.each_ref().map(Pair::serve);
    let (at, InForce { after, before }, _) = start_at(BackendChoice::Nft, &pairs);
    assert!(after >= at && before > after);
}

#[test]
fn an_abandoned_cut_does_not_start_or_ends() {
    at_once(&[BackendChoice::Tc, BackendChoice::Nft], |&choice| {
        let pairs = [Pair::new(), Pair::new()];
        let _servers = pairs.each_ref().map(Pair::serve);
        let at = in_time(|ahead| {
            let at = armed(&mut prepared(choice, &pairs), ahead)?;
            (BootInstant::now() < at).then_some(at)
        });
        wait_until(at);
        assert_eq!(met(&pairs), [Met::Answer; 2], "{choice:?}");

        let ready = in_time(|ahead| {
            let mut ready = prepared(choice, &pairs);
            armed(&mut ready, ahead).map(|_| ready)
        });
        poll_until("the cut starts by itself", Duration::from_secs(30), || met(&pairs) == [Met::Refused; 2]);
        drop(ready);
        assert_eq!(met(&pairs), [Met::Answer; 2], "{choice:?}");

        // Such a cut is refused, because it would not start together with the others.
        let late = prepared(choice, &pairs).arm(BootInstant::now()).unwrap_err();
        assert!(matches!(late, CutError::Moment), "{late}");
        assert_eq!(met(&pairs), [Met::Answer; 2], "{choice:?}");
        assert!(pairs.iter().all(|pair| pair.traces().is_empty()), "{choice:?}");
    });
}

#[test]
fn a_cut_whose_agent_is_killed_starts_and_ends_on_all_nodes_or_not_at_all() {
    // Each test has a bpffs of its own. Otherwise, the next command of any other test would end what the killed agent has
    // armed.
    at_once(&[false, true], |&another_command| {
        in_time(|ahead| with_own_bpffs(|| start_without_agent(another_command, ahead.max(6 * AHEAD))));
    });
}

/// Returns `None` if the machine was too slow to look before the cut's start, or before its end.
fn start_without_agent(another_command: bool, ahead: Duration) -> Option<()> {
    let pairs = [Pair::new(), Pair::new()];
    let _servers = pairs.each_ref().map(Pair::serve);
    let lease = ahead / 2;
    let at = apply_joined(BackendChoice::Tc, ahead, lease, &pairs, |stamp, ready| {
        for node in ready {
            node.arm(stamp.since).unwrap();
        }
    })
    .since;
    let before = met(&pairs);
    let cut_and_revert = |pair: &Pair| revert(&pair.apply("--ports 8008 --action drop").id());
    if another_command {
        cut_and_revert(&pairs[0]);
    }
    (BootInstant::now() < at).then_some(())?;
    assert_eq!(before, [Met::Answer; 2]);
    wait_until(at);
    let during = met(&pairs);
    (BootInstant::now() < at + lease).then_some(())?;
    let begun = if another_command { Met::Answer } else { Met::Silence };
    assert_eq!(during, [begun; 2], "{another_command}");
    for pair in &pairs {
        flows_again(&pair.peer_target(), NODE, Duration::from_secs(30));
        // The next cut on a node removes what is left there.
        cut_and_revert(pair);
    }
    assert!(pairs.iter().all(|pair| pair.traces().is_empty()), "{another_command}");
    Some(())
}

#[test]
fn a_host_with_a_prepared_cut_tells_other_controllers_at_once_that_it_is_busy() {
    let pair = Pair::new();
    for choice in [BackendChoice::Tc, BackendChoice::Nft] {
        let ready = prepared(choice, std::slice::from_ref(&pair));
        let other = CutRequest { choice, ..request(pair.node_target(), vec![rule()]) };
        let agent = Local::without_cluster(EventSink::discard());
        let refused = agent.ask(Request::Prepare(Box::new(other), WhenBusy::Refuse), TO_THE_END).unwrap_err();
        assert_eq!(refused.reason, RefusalReason::Busy, "{choice:?}: {refused}");
        drop(ready);
    }
}
