//! Tests that a cut counts as in force only where its programs run now. It does not matter that they were attached once.

use std::{
    os::fd::{AsRawFd, FromRawFd, OwnedFd},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use aya::programs::{ProgramInfo, loaded_links};
use netsplit_cut::cut::status;
use netsplit_protocol::cut::{Backend, BackendChoice, CutStatus, HookKind};
use netsplit_spec::{
    policy::{Action, PlannedRule},
    proof::EdgeVerdict,
};

use crate::{
    bpf,
    command::{revert, status_table},
    cut::traffic::{Met, NODE, Server, index_of_eth0, new_connection},
    harness::{Pair, at_once, cut, pins_of, port, request_by, rule, run, run_line},
};

/// Detaches a link with the calls of `bpf(2)` that `bpftool link detach` makes: `BPF_LINK_GET_FD_BY_ID` and `BPF_LINK_DETACH`.
fn detach(link: u32) {
    let bpf = |command, number: u32| bpf::call(command, &mut [number, 0, 0]);
    // SAFETY: the kernel has just made this descriptor for this process alone.
    let link = unsafe { OwnedFd::from_raw_fd(bpf(30, link)) };
    bpf(34, link.as_raw_fd().cast_unsigned());
}

/// Detaches every program of the node's datapath, but leaves the pins.
fn detach_all(pair: &Pair) {
    let folder = pins_of(&pair.node_target());
    let pinned = ["netsplit_xdp", "netsplit_in", "netsplit_out"].map(|name| folder.join(name));
    let ours: Vec<_> = pinned.iter().filter_map(|pin| Some(ProgramInfo::from_pin(pin).ok()?.id())).collect();
    let links = loaded_links().filter_map(Result::ok).filter(|link| ours.contains(&link.program_id()));
    let links: Vec<_> = links.map(|link| link.id()).collect();
    assert!(!links.is_empty());
    links.into_iter().for_each(detach);
}

fn apply(pair: &Pair, options: &str) -> String {
    pair.apply(&format!("--action drop --for 5m {options}")).id()
}

fn part(id: &str) -> CutStatus {
    status().unwrap().into_iter().find(|cut| cut.id.to_string() == id).unwrap()
}

fn verdicts(id: &str) -> Vec<EdgeVerdict> {
    part(id).edges.iter().map(|edge| edge.verdict).collect()
}

#[test]
fn a_detached_program_is_reported_and_attached_again_by_the_next_apply() {
    // The next cut uses another hook than these.
    let ways = [
        "--backend xdp --direction in",
        "--backend tc --direction out",
        "--backend tc --direction out --tc clsact",
    ];
    at_once(&ways, |way| {
        let pair = Pair::new();
        let _server = pair.serve();
        let first = apply(&pair, &format!("--ports 5432 {way}"));
        assert_eq!(pair.connect(), Met::Silence);
        assert_eq!(verdicts(&first), [EdgeVerdict::Confirmed]);

        if way.contains("clsact") {
            run("tc", &["-n", &pair.node, "qdisc", "del", "dev", "eth0", "clsact"]);
        } else {
            detach_all(&pair);
        }
        assert_eq!(pair.connect(), Met::Answer, "{way:?}");
        assert_eq!(verdicts(&first), [EdgeVerdict::Leaked], "{way:?}");
        let table = status_table();
        let row = table.split('─').find(|row| row.contains(&first)).unwrap();
        assert!(row.contains("DETACHED"), "{table}");
        assert!(table.lines().any(|line| line.contains(&first) && line.contains("not in force")), "{table}");

        let second = apply(&pair, "--ports 8008 --backend tc --direction in");
        assert_eq!(pair.connect(), Met::Silence, "{way:?}");
        assert_eq!(verdicts(&first), [EdgeVerdict::NoTraffic], "{way:?}: it was missing in between");
        assert!(part(&second).hooks.iter().all(|hook| !hook.detached), "{way:?}");
        for id in [first, second] {
            revert(&id);
        }
        assert_eq!(pair.connect(), Met::Answer, "{way:?}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{way:?}");
    });
}

/// Deletes the cable and lays another one, whose end at the node has this index.
fn make_again(pair: &Pair, index: u32) {
    pair.exec("ip link del eth0");
    run_line(&format!(
        "ip -n {} link add eth0 index {index} type veth peer name eth0 netns {}",
        pair.node, pair.peer
    ));
    pair.set_up_cable();
}

#[test]
fn a_cut_follows_an_interface_that_was_made_again() {
    let choices = [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft];
    let all = choices.map(|choice| [false, true].map(|same| (choice, same))).concat();
    at_once(&all, |&(choice, same)| {
        let case = format!("{choice:?}, the same index: {same}");
        let pair = Pair::new();
        let _server = pair.serve();
        let by = |rule| request_by(choice, pair.node_target(), vec![rule]);
        let on_eth0 = PlannedRule { interfaces: vec!["eth0".to_owned()], loopback: false, ..rule() };
        let first = cut(&by(on_eth0.clone()));
        assert_eq!(pair.connect(), Met::Silence, "{case}");

        let index = index_of_eth0(&pair.node_target());
        make_again(&pair, if same { index } else { index + 40 });
        let first = first.cut().unwrap().id.to_string();
        let in_force = pair.connect() == Met::Silence;
        let detached = part(&first).hooks.iter().any(|hook| hook.interface == "eth0" && hook.detached);
        assert_ne!(in_force, detached, "{case}: {:?}", part(&first));
        if choice == BackendChoice::Nft {
            return;
        }

        let _second = cut(&by(PlannedRule { ports: port(8008), ..on_eth0 }));
        assert_eq!(pair.connect(), Met::Silence, "{case}: {:?}", part(&first));
        assert!(
            part(&first).hooks.iter().all(|hook| hook.mode == "interrupted"),
            "{case}: {:?}",
            part(&first)
        );
    });
}

#[test]
fn xdp_answers_beside_a_drop_of_the_same_policy() {
    let pair = Pair::new();
    let _servers = [5432, 8008].map(|port| Server::start(&pair.node_target(), port));
    let reset = PlannedRule { ports: port(8008), action: Action::Reset, ..rule() };
    let _held = cut(&request_by(BackendChoice::Xdp, pair.node_target(), vec![rule(), reset]));
    assert_eq!(new_connection(&pair.peer_target(), (Pair::V4, 8008).into()), Met::Refused);
    assert_eq!(pair.connect(), Met::Silence);
}

/// Sends datagrams to the node as fast as possible while `work` runs, and returns how many arrive.
fn arrivals_during(pair: &Pair, work: impl FnOnce()) -> usize {
    let (server, client) = pair.udp_sockets();
    server.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        let sent = scope.spawn(|| {
            let mut sent = 0_usize;
            while !done.load(Ordering::Relaxed) {
                sent += usize::from(client.send_to(&[0], NODE).is_ok());
            }
            sent
        });
        work();
        done.store(true, Ordering::Relaxed);
        assert!(sent.join().unwrap() > 100);
    });
    let mut arrived = 0;
    while server.recv(&mut [0]).is_ok() {
        arrived += 1;
    }
    arrived
}

#[test]
fn a_first_answer_takes_xdp_to_generic_mode_and_no_earlier_cut_pauses() {
    // If XDP has let a packet pass, TC must not decide again whether a narrowed rule hits it.
    at_once([("", 0), ("--with from_packet=2", 1)], |(narrowed, passing)| {
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 8008);
        let first = apply(&pair, &format!("--ports 5432 --protocol udp --backend xdp {narrowed}"));
        let mode = |id: &str| {
            let mut hooks = part(id).hooks.into_iter();
            hooks.find(|hook| hook.interface == "eth0" && hook.hook == HookKind::Xdp).unwrap().mode
        };
        assert_eq!(mode(&first), "native");
        let mut second = String::new();
        let arrived = arrivals_during(&pair, || {
            thread::sleep(Duration::from_millis(50));
            second = pair.apply("--ports 8008 --action reset --backend xdp").id();
        });
        assert_eq!(arrived, passing, "only the first of a flow passes");
        assert_eq!(mode(&first), "generic");
        assert_eq!(
            part(&first).rules[0].backend,
            if narrowed.is_empty() { Backend::Xdp } else { Backend::Tc }
        );
        assert_eq!(new_connection(&pair.peer_target(), (Pair::V4, 8008).into()), Met::Refused);
        for id in [first, second] {
            revert(&id);
        }
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}
