//! Tests what is special about nft: what it refuses, probabilities, the order of rules for leaving packets, controllers that
//! race, and hosts without eBPF.

use std::{
    fs, io,
    os::unix::{fs::PermissionsExt, process::CommandExt},
    process::Command,
    time::Duration,
};

use netsplit_base::errors::in_a_line;
use netsplit_cut::{
    HitCount,
    cut::{Guard, apply},
};
use netsplit_host::within;
use netsplit_protocol::{
    cut::{BackendChoice, CutRequest},
    events::{EventSink, HitSummary},
};
use netsplit_spec::policy::{Action, Direction, PlannedRule, Protocol, narrow::Narrowing};

use crate::{
    command::revert,
    cut::traffic::{Met, NODE, Server, new_connection, udp_socket},
    harness::{
        CommandOutput, Pair, at_once, cut, netsplit_command, output_of, packets, port, request_by, rule,
        words,
    },
};

fn by_nft(pair: &Pair, rules: Vec<PlannedRule>) -> CutRequest {
    request_by(BackendChoice::Nft, pair.node_target(), rules)
}

fn narrowing(json: &str) -> Narrowing {
    serde_json::from_str(json).unwrap()
}

#[test]
fn a_share_of_the_packets_is_lost() {
    let pair = Pair::new();
    let narrowing = narrowing(r#"{"probability": 0.5}"#);
    let guard = cut(&by_nft(&pair, vec![PlannedRule { narrowing, protocol: Protocol::Udp, ..rule() }]));
    let socket = udp_socket(&pair.peer_target(), "0.0.0.0:0");
    for _ in 0..400 {
        socket.send_to(b"x", NODE).or_else(refused).unwrap();
    }
    // These limits are eight standard deviations from the mean.
    let lost = packets(&guard);
    assert!((120..=280).contains(&lost), "{lost} of 400");
}

/// Accepts that a datagram is refused. No server listens, so the kernel refuses the datagrams that pass.
fn refused(error: io::Error) -> io::Result<usize> {
    if error.kind() == io::ErrorKind::ConnectionRefused { Ok(0) } else { Err(error) }
}

#[test]
fn rules_that_nft_cannot_enforce_are_refused_with_a_fix() {
    let pair = Pair::new();
    let chance = narrowing(r#"{"probability": 0.5}"#);
    let seeded = narrowing(r#"{"probability": 0.5, "seed": 7}"#);
    let nth = narrowing(r#"{"from_packet": 10}"#);
    let long = narrowing(r#"{"longer_than": 1400}"#);
    for (asked, why) in [
        (PlannedRule { narrowing: seeded, ..rule() }, "seed"),
        (PlannedRule { narrowing: chance, direction: Direction::Out, ..rule() }, "random"),
        (PlannedRule { narrowing: nth, ..rule() }, "flow"),
        (PlannedRule { narrowing: long, ..rule() }, "segment"),
        (PlannedRule { action: Action::Duplicate, ..rule() }, "copy"),
        (PlannedRule { action: Action::Corrupt, ..rule() }, "change"),
    ] {
        let error = in_a_line(&apply(&by_nft(&pair, vec![asked])).unwrap_err());
        assert!(error.contains("nft") && error.contains(why) && error.contains("--backend tc"), "{error}");
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn the_first_rule_decides_between_answering_and_dropping_a_departure() {
    for (first, second, met) in
        [(Action::Drop, Action::Reset, Met::Silence), (Action::Reset, Action::Drop, Met::Refused)]
    {
        let pair = Pair::new();
        let _server = Server::start(&pair.peer_target(), 5432);
        let out = |action| PlannedRule {
            direction: Direction::Out,
            ports: vec![],
            peer_ports: port(5432),
            action,
            ..rule()
        };
        let guards = [first, second].map(|action| cut(&by_nft(&pair, vec![out(action)])));
        assert_eq!(new_connection(&pair.node_target(), (Pair::PEER_V4, 5432).into()), met, "{first:?}");
        assert!(packets(&guards[0]) > 0);
        assert_eq!(packets(&guards[1]), 0, "{second:?}");
    }
}

#[test]
fn hits_of_nft_cuts_are_reported_from_counters() {
    let pair = Pair::new();
    let cut = apply(&by_nft(&pair, vec![PlannedRule { action: Action::Reset, ..rule() }])).unwrap();
    let (sender, events) = std::sync::mpsc::channel();
    let counting = HitCount::start(&cut.id, EventSink::new(sender)).unwrap();
    let _guard = Guard::new(cut);
    assert_eq!(pair.connect(), Met::Refused);
    let event = events.recv_timeout(Duration::from_secs(30)).unwrap();
    let hit: &HitSummary = event.after().unwrap();
    drop(counting);
    assert_eq!((hit.packets, &hit.example), (1, &None));
    assert!(hit.first.is_some() && hit.first == hit.last);
}

#[test]
fn controllers_that_race_do_not_damage_each_others_cuts() {
    let pair = Pair::new();
    let _server = pair.serve();
    let held = cut(&by_nft(&pair, vec![PlannedRule { action: Action::Reset, ..rule() }]));
    at_once(&[8001, 8002, 8003, 8004], |port| {
        for _ in 0..5 {
            revert(
                &pair
                    .apply(&format!("--ports {port} --action drop --direction both --for 60s --backend nft"))
                    .id(),
            );
        }
    });
    assert_eq!(pair.connect(), Met::Refused);
    assert_eq!(held.revert().unwrap()[0].rules[0].packets, 1);
    assert_eq!(pair.connect(), Met::Answer);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn nft_cuts_need_no_names_of_protocols() {
    let pair = Pair::new();
    let _server = pair.serve();
    let target = pair.node_target().to_string();
    let nameless =
        "if [ -e /etc/protocols ]; then mount --bind /dev/null /etc/protocols; fi && exec \"$0\" \"$@\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", nameless, env!("CARGO_BIN_EXE_netsplit"), "apply", "--on", &target]);
    command.args(words("--protocol any --ports 5432 --action reject --direction both --backend nft"));
    let id = output_of(&mut command).id();
    assert_eq!(pair.connect(), Met::Refused);
    revert(&id);
    assert_eq!(pair.traces(), Vec::<String>::new());
}

/// Runs the real command where the kernel refuses `bpf(2)` and bpffs is not mounted.
pub(crate) fn without_ebpf(arguments: &[&str]) -> CommandOutput {
    without_ebpf_after("true", arguments)
}

/// Does the same after a line for the shell.
fn without_ebpf_after(line: &str, arguments: &[&str]) -> CommandOutput {
    let hidden = &format!("mount -t tmpfs none /sys/fs/bpf && {line} && exec \"$0\" \"$@\"");
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", hidden, env!("CARGO_BIN_EXE_netsplit")]).args(arguments);
    command.env("NO_COLOR", "1");
    // SAFETY: between fork and exec, the function makes two system calls and allocates nothing.
    unsafe { command.pre_exec(refuse_bpf) };
    output_of(&mut command)
}

/// Installs a seccomp filter (`seccomp(2)`). `bpf` fails with EPERM, and all other system calls are allowed.
fn refuse_bpf() -> io::Result<()> {
    const LOAD_NUMBER: u16 = 0x20;
    const IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    let line = |code, jt, jf, k| libc::sock_filter { code, jt, jf, k };
    let mut filter = [
        line(LOAD_NUMBER, 0, 0, 0),
        line(IF_EQUAL, 0, 1, u32::try_from(libc::SYS_bpf).unwrap_or(0)),
        line(RETURN, 0, 0, libc::SECCOMP_RET_ERRNO | u32::try_from(libc::EPERM).unwrap_or(0)),
        line(RETURN, 0, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog { len: 4, filter: filter.as_mut_ptr() };
    // SAFETY: the filter lives until the calls return.
    let set = unsafe {
        libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
            && libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program) == 0
    };
    if set { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[test]
fn auto_uses_nft_if_ebpf_cannot_be_loaded_and_says_why() {
    let pair = Pair::new();
    let _server = pair.serve();
    let target = pair.node_target().to_string();
    let asked = ["apply", "--ports", "5432", "--action", "reset", "--on", &target, "--for", "60s"];

    let planned = without_ebpf(&[&asked[..], &["--dry-run"]].concat());
    assert_eq!(planned.code, Some(0), "{planned:?}");
    assert!(
        planned.err.contains("nft enforces it: ") && planned.err.contains("by nft ingress on"),
        "{planned:?}"
    );
    assert_eq!(pair.traces(), Vec::<String>::new());

    let applied = without_ebpf(&asked);
    assert!(applied.err.contains("nft enforces it: "), "{applied:?}");
    let id = applied.id();
    assert_eq!(pair.connect(), Met::Refused);
    let status = without_ebpf(&["status"]).data();
    assert!(status.contains(&id) && status.contains("nft ingress"), "{status}");
    assert_eq!(without_ebpf(&["revert", &id]).code, Some(0));
    assert_eq!(pair.connect(), Met::Answer);
    assert_eq!(pair.traces(), Vec::<String>::new());

    let tc = without_ebpf(&[&asked[..], &["--backend", "tc"]].concat());
    assert_eq!(tc.code, Some(3), "{tc:?}");

    let doctor = without_ebpf(&["doctor", "--format", "json"]);
    assert_eq!(doctor.code, Some(0), "cuts can be made by nft: {doctor:?}");
    assert!(doctor.out.contains("seccomp") && !doctor.out.contains("CONFIG_BPF_SYSCALL"), "{doctor:?}");

    let hidden = "nft=$(command -v nft) && mount -t tmpfs none ${nft%/*} && PATH=/nowhere";
    let without_nft = |arguments: &[&str]| without_ebpf_after(hidden, arguments);
    let doctor = without_nft(&["doctor"]);
    assert!(doctor.code == Some(3) && doctor.out.contains("no cut can be made: cut by auto"), "{doctor:?}");
    without_nft(&[&asked[..], &["--dry-run"]].concat()).assert_ends(3, "`nft` is not installed");
}

#[test]
fn nft_is_started_only_where_a_cut_is() {
    // The node's namespace has a cut, and the namespace of its peer has no cut.
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let id = pair.apply("--ports 5432 --action drop --backend nft --for 5m").id();
    // This stand-in for nft records the namespace in which it is started.
    let (log, nft) = (folder.path().join("log"), folder.path().join("nft"));
    let path = std::env::var("PATH").unwrap() + ":/usr/sbin";
    let script =
        format!("#!/bin/sh\nreadlink /proc/self/ns/net >>{}\nPATH={path}\nexec nft \"$@\"\n", log.display());
    fs::write(&nft, script).unwrap();
    fs::set_permissions(&nft, fs::Permissions::from_mode(0o755)).unwrap();
    let with_it = format!("{}:{path}", folder.path().display());
    output_of(netsplit_command().args(["revert", &id]).env("PATH", with_it)).data();
    let started = fs::read_to_string(&log).unwrap();
    let node = within(&pair.node_target(), || fs::read_link("/proc/thread-self/ns/net")).unwrap().unwrap();
    let node = node.to_str().unwrap();
    // Other tests cut other nodes at the same time, but no test cuts this peer.
    let peer = within(&pair.peer_target(), || fs::read_link("/proc/thread-self/ns/net")).unwrap().unwrap();
    assert!(started.contains(node) && !started.contains(peer.to_str().unwrap()), "{started}");
    assert_eq!(pair.traces(), Vec::<String>::new());
}

#[test]
fn cuts_are_listed_and_ended_where_nft_crashes() {
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let _server = pair.serve();
    let ids = ["drop --backend tc", "drop --backend nft", "reset --backend nft"]
        .map(|way| pair.apply(&format!("--ports 5432 --direction both --action {way}")).id());
    let nft = folder.path().join("nft");
    fs::write(&nft, "#!/bin/sh\nexit 139\n").unwrap();
    fs::set_permissions(&nft, fs::Permissions::from_mode(0o755)).unwrap();
    let on = pair.node_target().to_string();
    let broken =
        |line: &str| output_of(netsplit_command().args(words(line)).env("PATH", folder.path())).data();
    for (id, afterwards) in ids.iter().zip([Met::Silence, Met::Refused, Met::Answer]) {
        let status = broken(&format!("status --on {on}"));
        assert!(status.contains(id) && !status.contains("CHANGED"), "{status}");
        broken(&format!("revert --on {on} {id}"));
        assert_eq!(pair.connect(), afterwards);
    }
    assert_eq!(pair.traces(), Vec::<String>::new());
}
