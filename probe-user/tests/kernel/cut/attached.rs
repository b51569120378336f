//! Tests that a cut counts as in force only where its programs run now. It does not matter that they were attached once.

use std::{
    io,
    mem::size_of,
    net::{SocketAddr, UdpSocket},
    os::fd::{AsRawFd, FromRawFd, OwnedFd},
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use aya::programs::{ProgramInfo, loaded_links};
use netsplit_agent::{cut::status, host::within};
use netsplit_model::{
    cut::{Backend, BackendChoice, CutRequest, CutStatus, HookKind},
    policy::{PlannedRule, PortRange},
    proof::EdgeVerdict,
};

use crate::{
    cut::traffic::{Met, Server, new_connection},
    harness::{Pair, at_once, cut, netsplit, pin_folder, request, rule, run},
};

const NODE: SocketAddr = SocketAddr::new(Pair::V4, 5432);

/// Detaches a link with the calls of `bpf(2)` that `bpftool link detach` makes: `BPF_LINK_GET_FD_BY_ID` and `BPF_LINK_DETACH`.
fn detach(link: u32) {
    let bpf = |command: libc::c_int, number: u32| {
        let mut attributes = [number, 0, 0];
        // SAFETY: the attributes are of the size given and outlive the call.
        let result =
            unsafe { libc::syscall(libc::SYS_bpf, command, &raw mut attributes, size_of::<[u32; 3]>()) };
        assert!(result >= 0, "{}", io::Error::last_os_error());
        libc::c_int::try_from(result).unwrap()
    };
    // SAFETY: the kernel has just made this descriptor for this process alone.
    let link = unsafe { OwnedFd::from_raw_fd(bpf(30, link)) };
    bpf(34, link.as_raw_fd().cast_unsigned());
}

/// Detaches every program of the node's datapath, but leaves the pins.
fn detach_all(pair: &Pair) {
    let folder = Path::new("/sys/fs/bpf/netsplit").join(within(&pair.node_target(), pin_folder).unwrap());
    let pinned = ["netsplit_xdp", "netsplit_in", "netsplit_out"].map(|name| folder.join(name));
    let ours: Vec<_> = pinned.iter().filter_map(|pin| Some(ProgramInfo::from_pin(pin).ok()?.id())).collect();
    let links = loaded_links().filter_map(Result::ok).filter(|link| ours.contains(&link.program_id()));
    let links: Vec<_> = links.map(|link| link.id()).collect();
    assert!(!links.is_empty());
    links.into_iter().for_each(detach);
}

fn apply(pair: &Pair, port: &str, more: &[&str]) -> String {
    let target = pair.node_target().to_string();
    let apply = ["apply", "--ports", port, "--action", "drop", "--on", &target, "--for", "5m"];
    netsplit(&[&apply[..], more].concat()).data().trim().to_owned()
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
        &["--backend", "xdp", "--direction", "in"][..],
        &["--backend", "tc", "--direction", "out"],
        &["--backend", "tc", "--direction", "out", "--tc", "clsact"],
    ];
    at_once(&ways, |way| {
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 5432);
        let first = apply(&pair, "5432", way);
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Silence);
        assert_eq!(verdicts(&first), [EdgeVerdict::Confirmed]);

        if way.contains(&"clsact") {
            run("tc", &["-n", &pair.node, "qdisc", "del", "dev", "eth0", "clsact"]);
        } else {
            detach_all(&pair);
        }
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Answer, "{way:?}");
        assert_eq!(verdicts(&first), [EdgeVerdict::Leaked], "{way:?}");
        let table = netsplit(&["status"]).data();
        let row = table.split('─').find(|row| row.contains(&first)).unwrap();
        assert!(row.contains("DETACHED"), "{table}");
        assert!(table.lines().any(|line| line.contains(&first) && line.contains("not in force")), "{table}");

        let second = apply(&pair, "8008", &["--backend", "tc", "--direction", "in"]);
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Silence, "{way:?}");
        assert_eq!(verdicts(&first), [EdgeVerdict::Confirmed], "{way:?}");
        assert!(part(&second).hooks.iter().all(|hook| !hook.detached), "{way:?}");
        for id in [first, second] {
            netsplit(&["revert", &id]).data();
        }
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Answer, "{way:?}");
        assert_eq!(pair.traces(), Vec::<String>::new(), "{way:?}");
    });
}

/// Deletes the cable and lays another one, whose end at the node has this index.
fn make_again(pair: &Pair, index: &str) {
    run("ip", &["-n", &pair.node, "link", "del", "eth0"]);
    run(
        "ip",
        &[
            "-n", &pair.node, "link", "add", "eth0", "index", index, "type", "veth", "peer", "name", "eth0",
            "netns", &pair.peer,
        ],
    );
    pair.set_up_cable();
}

#[test]
fn a_cut_follows_an_interface_that_was_made_again() {
    let choices = [BackendChoice::Xdp, BackendChoice::Tc, BackendChoice::Nft];
    let all = choices.map(|choice| [false, true].map(|same| (choice, same))).concat();
    at_once(&all, |&(choice, same)| {
        let case = format!("{choice:?}, the same index: {same}");
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 5432);
        let by = |rule| CutRequest { choice, ..request(pair.node_target(), vec![rule]) };
        let on_eth0 = PlannedRule { interfaces: vec!["eth0".to_owned()], loopback: false, ..rule() };
        let first = cut(&by(on_eth0.clone()));
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Silence, "{case}");

        let index =
            within(&pair.node_target(), || netsplit_agent::backend::interfaces(None)).unwrap().unwrap();
        let index = index.iter().find(|interface| interface.name == "eth0").unwrap().index;
        make_again(&pair, &(if same { index } else { index + 40 }).to_string());
        let first = first.cut().unwrap().id.to_string();
        let in_force = new_connection(&pair.peer_target(), NODE) == Met::Silence;
        let detached = part(&first).hooks.iter().any(|hook| hook.interface == "eth0" && hook.detached);
        assert_ne!(in_force, detached, "{case}: {:?}", part(&first));
        if choice == BackendChoice::Nft {
            return;
        }

        let elsewhere = vec![PortRange { first: 8008, last: 8008 }];
        let _second = cut(&by(PlannedRule { ports: elsewhere, ..on_eth0 }));
        assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Silence, "{case}: {:?}", part(&first));
        assert!(part(&first).hooks.iter().all(|hook| !hook.detached), "{case}: {:?}", part(&first));
    });
}

#[test]
fn xdp_answers_beside_a_drop_of_the_same_policy() {
    let pair = Pair::new();
    let _servers = [5432, 8008].map(|port| Server::start(&pair.node_target(), port));
    let answered = vec![PortRange { first: 8008, last: 8008 }];
    let reset = PlannedRule { ports: answered, action: netsplit_model::policy::Action::Reset, ..rule() };
    let asked = CutRequest { choice: BackendChoice::Xdp, ..request(pair.node_target(), vec![rule(), reset]) };
    let _held = cut(&asked);
    assert_eq!(new_connection(&pair.peer_target(), (Pair::V4, 8008).into()), Met::Refused);
    assert_eq!(new_connection(&pair.peer_target(), NODE), Met::Silence);
}

/// Sends datagrams to the node as fast as possible while `work` runs, and returns how many arrive.
fn arrivals_during(pair: &Pair, work: impl FnOnce()) -> usize {
    let server = within(&pair.node_target(), || UdpSocket::bind(NODE)).unwrap().unwrap();
    server.set_read_timeout(Some(Duration::from_millis(200))).unwrap();
    let client = within(&pair.peer_target(), || UdpSocket::bind((Pair::PEER_V4, 0))).unwrap().unwrap();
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
    at_once(&[&[][..], &["--with", "from_packet=2"]], |narrowed| {
        let pair = Pair::new();
        let _server = Server::start(&pair.node_target(), 8008);
        let udp = ["--protocol", "udp", "--backend", "xdp"];
        let first = apply(&pair, "5432", &[&udp[..], narrowed].concat());
        let mode = |id: &str| {
            let hooks = part(id).hooks;
            hooks
                .into_iter()
                .find(|hook| hook.interface == "eth0" && hook.hook == HookKind::Xdp)
                .unwrap()
                .mode
        };
        assert_eq!(mode(&first), "native");
        let mut second = String::new();
        let arrived = arrivals_during(&pair, || {
            thread::sleep(Duration::from_millis(50));
            let target = pair.node_target().to_string();
            let apply =
                ["apply", "--ports", "8008", "--action", "reset", "--on", &target, "--backend", "xdp"];
            second = netsplit(&apply).data().trim().to_owned();
        });
        assert_eq!(arrived, narrowed.len() / 2, "only the first of a flow passes");
        assert_eq!(mode(&first), "generic");
        assert_eq!(
            part(&first).rules[0].backend,
            if narrowed.is_empty() { Backend::Xdp } else { Backend::Tc }
        );
        assert_eq!(new_connection(&pair.peer_target(), (Pair::V4, 8008).into()), Met::Refused);
        for id in [first, second] {
            netsplit(&["revert", &id]).data();
        }
        assert_eq!(pair.traces(), Vec::<String>::new());
    });
}
