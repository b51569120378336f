//! Tests what must work on the oldest kernel and with the oldest nft, and in containers with few privileges.

use std::{net::IpAddr, process::Command};

use netsplit_host::within;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::policy::{Action, Direction, PlannedRule};

use crate::{
    command::revert,
    cut::traffic::{Met, Server, new_connection},
    harness::{
        CommandOutput, Pair, at_once, cut, json, kernel_has, output_of, port, request_by, rule, run, words,
    },
};

#[test]
fn each_backend_drops_rejects_and_resets_in_both_directions() {
    let actions =
        [(Action::Drop, Met::Silence), (Action::Reject, Met::Refused), (Action::Reset, Met::Refused)];
    let ways =
        [Direction::In, Direction::Out].into_iter().flat_map(|way| actions.map(|action| (way, action)));
    let cases: Vec<_> = (7001..).zip(ways).collect();
    let rule_for = |&(number, (direction, (action, _))): &(u16, _)| {
        let (ports, peer_ports) =
            if direction == Direction::In { (port(number), vec![]) } else { (vec![], port(number)) };
        PlannedRule { direction, action, ports, peer_ports, loopback: false, ..rule() }
    };
    let pair = Pair::new();
    // Returns the client's namespace, the server's, and the server's addresses.
    let ends = |direction| -> (_, _, [IpAddr; 2]) {
        match direction {
            Direction::In => (pair.peer_target(), pair.node_target(), [Pair::V4, Pair::V6]),
            _ => (pair.node_target(), pair.peer_target(), [Pair::PEER_V4, Pair::PEER_V6]),
        }
    };
    let _servers: Vec<_> =
        cases.iter().map(|(number, (way, _))| Server::start(&ends(*way).1, *number)).collect();
    let clients_meet = |choice, in_force: bool| {
        at_once(&cases, |&(number, (direction, (action, met)))| {
            let (client, _, addresses) = ends(direction);
            for to in addresses {
                let expected = if in_force { met } else { Met::Answer };
                let met = new_connection(&client, (to, number).into());
                assert_eq!(met, expected, "{choice:?} {direction:?} {action:?} {to}");
            }
        });
    };
    for choice in [BackendChoice::Auto, BackendChoice::Tc, BackendChoice::Nft] {
        // The cuts of both directions share what they need in the namespace.
        let guards = [&cases[..3], &cases[3..]]
            .map(|cases| cut(&request_by(choice, pair.node_target(), cases.iter().map(rule_for).collect())));
        clients_meet(choice, true);
        for guard in guards {
            let [part] = &guard.revert().unwrap()[..] else { panic!("one node") };
            assert!(part.rules.iter().all(|rule| rule.packets > 0), "{choice:?}: {part:?}");
        }
        clients_meet(choice, false);
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn a_new_namespace_does_not_inherit_the_cuts_of_a_deleted_one() {
    let deleted = Pair::new();
    let old = deleted.apply("--ports 5432 --action reset --for 5m --backend tc").id();
    run("ip", &["netns", "del", &deleted.node]);
    // The kernel usually gives the node the inode number that has just become free.
    let pair = Pair::new();
    let _server = pair.serve();
    let new = pair.apply("--ports 8008 --action drop --for 5m --backend tc").id();
    assert_eq!(pair.connect(), Met::Answer);
    revert(&new);
    revert(&old);
}

#[test]
fn auto_enforces_an_extra_condition_by_nft_if_the_verifier_refuses_it() {
    let pair = Pair::new();
    let _server = pair.serve();
    let options = "--ports 5432 --action reset --with probability=0.999999 --for 5m";
    let (planned, applied) = (pair.apply(&format!("{options} --dry-run")), pair.apply(options));
    let by_nft = !kernel_has("conditions by TC");
    for output in [&planned, &applied] {
        assert!(output.err.contains(if by_nft { "nft ingress" } else { "tc ingress" }), "{output:?}");
        assert_eq!(output.err.contains("verifier refuses"), by_nft, "{output:?}");
        assert!(output.err.lines().count() < 10, "{output:?}");
    }
    assert_eq!(pair.connect(), Met::Refused);
    revert(&applied.id());
    assert_eq!(pair.traces(), Vec::<String>::new());
}

/// Runs netsplit as a container would: in the node's network namespace, with a read-only `/sys`, and with these capabilities.
pub(crate) fn in_a_container(pair: &Pair, capabilities: &str, line: &str) -> CommandOutput {
    let script = format!(
        "mount -t sysfs -o ro sys /sys && exec setpriv --bounding-set=-all,{capabilities} --inh-caps=-all \"$0\" \"$@\""
    );
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_netsplit")]).args(words(line));
    within(&pair.node_target(), || output_of(command.env("NO_COLOR", "1"))).unwrap()
}

#[test]
fn nft_needs_only_cap_net_admin_and_no_sys_that_can_be_written() {
    let pair = Pair::new();
    let _server = pair.serve();
    let netsplit = |line: &str| in_a_container(&pair, "+net_admin", line);
    let apply = "apply --ports 5432 --action reset --direction both --for 5m";
    let applied = netsplit(apply);
    assert!(applied.err.contains("nft enforces it: netsplit lacks CAP_BPF"), "{applied:?}");
    let id = applied.id();
    assert_eq!(pair.connect(), Met::Refused);
    let status = netsplit("status");
    assert!(status.err.contains("sees only cuts by nft") && status.data().contains(&id));
    netsplit(&format!("revert {id}")).data();
    assert_eq!(pair.connect(), Met::Answer);

    netsplit(&format!("{apply} --backend tc --dry-run")).assert_ends(3, "CAP_BPF");
    netsplit("apply --ports 5432 --action duplicate --dry-run").assert_ends(3, "no backend can enforce it");
    let doctor = json(&netsplit("doctor --format json").data());
    let verdict = |what| crate::doctor::finding(&doctor, what)["verdict"].clone();
    assert_eq!(["privileges", "drop by TC", "cut by auto"].map(verdict), ["lacking", "lacking", "works"]);

    // With this capability, netsplit can mount the namespace's sysfs, and finds it read-only.
    let id = in_a_container(&pair, "+net_admin,+sys_admin", &format!("{apply} --backend nft")).id();
    assert_eq!(pair.connect(), Met::Refused);
    revert(&id);
    assert_eq!(pair.traces(), Vec::<String>::new());
}
