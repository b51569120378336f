//! Tests that no cut blocks the way in: protected addresses and SSH sessions.

use std::{
    fs,
    net::{SocketAddr, TcpStream},
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use netsplit_cut::{backend::CutError, cut::apply};
use netsplit_host::within;
use netsplit_spec::cluster::Protected;

use crate::{
    command::revert,
    cut::traffic::Server,
    harness::{Pair, output_of, poll_until, request, rule, words},
};

#[test]
fn a_protected_address_is_refused_and_nothing_is_made() {
    let pair = Pair::new();
    let mut asked = request(pair.node_target(), vec![rule()]);
    asked.protect = vec!["10.99.0.2:5432".parse().unwrap()];
    let Err(CutError::Protected { rule: 1, packet, .. }) = apply(&asked) else {
        panic!("it was not refused")
    };
    assert_eq!(packet, format!("tcp 10.99.0.2:40000 > {}:5432 syn", pair.node_target()));
    assert!(pair.traces().is_empty(), "{:?}", pair.traces());

    let with = |more: &str, variable: &str| {
        let options = format!("--ports 5432 --peers 10.99.0.2 --action drop --for 30s {more}");
        output_of(pair.apply_command(&options).env("NETSPLIT_PROTECT", variable))
    };
    for refused in [with("--protect 10.99.0.0/24,192.0.2.1", ""), with("", "192.0.2.1, 10.99.0.0/24")] {
        refused.assert_ends(2, "tcp 10.99.0.2:40000 >");
        refused.assert_ends(2, "--cut-protected");
    }
    with("", "nobody").assert_ends(2, "NETSPLIT_PROTECT");
    assert!(pair.traces().is_empty(), "{:?}", pair.traces());
    revert(&with("--protect 10.99.0.2 --cut-protected", "").id());
    revert(&with("--protect 10.99.0.2:22", "").id());
}

#[test]
fn a_rule_on_the_node_of_a_protected_address_is_refused_and_the_fix_spares_the_port() {
    const PORT: u16 = 7724;
    let pair = Pair::new();
    let _server = Server::start(&pair.node_target(), PORT);
    let own = SocketAddr::from(([10, 99, 0, 1], PORT));
    let connects = || {
        let connect = || TcpStream::connect_timeout(&own, Duration::from_secs(2));
        within(&pair.peer_target(), connect).unwrap().is_ok()
    };
    let cut = |options: &str| format!("--protocol any --action drop --for 30s {options}");
    pair.exec("ip addr add 10.97.0.1/32 dev lo scope host");
    pair.exec("ip link add vpn up type veth peer name other-end");
    pair.exec("ip addr add 10.98.0.1/24 dev vpn scope link");

    // The node has 10.99.0.1, and its peer has 10.99.0.2.
    for (protected, peers, advice) in [
        ("10.99.0.1:7724", "--peers 10.99.0.2", None),
        ("10.99.0.1:7724", "", None),
        ("10.99.0.1", "", Some("so protect only `10.99.0.1:22`")),
        ("10.99.0.0/31:7724", "--peers 10.99.0.2", None),
        ("10.99.0.0/31", "--peers 10.99.0.2", Some("so protect only `10.99.0.0/31:22`")),
        ("10.97.0.0/24:7724", "--peers 10.99.0.2", None),
        ("10.98.0.1:7724", "--peers 10.99.0.2", None),
    ] {
        let cut = cut(&format!("--protect {protected} {peers}"));
        let refusal = format!("rule 1 would cut the protected address {protected}");
        pair.apply(&format!("{cut} --dry-run")).assert_ends(2, &refusal);
        let refused = pair.apply(&cut);
        refused.assert_ends(2, &refusal);
        assert!(pair.traces().is_empty(), "{:?}", pair.traces());
        let said = refused.complaint();
        assert!(advice.map_or(!said.contains("protect only"), |advice| said.contains(advice)), "{said}");

        let (_, fix) = said.split_once("; add `").unwrap();
        let key: String = fix.split('`').next().unwrap().split_whitespace().collect();
        let spared = pair.apply(&format!("{cut} --with {key}"));
        assert_eq!((spared.err.contains("protected"), connects()), (false, true), "{spared:?}");
        revert(&spared.id());
    }

    for allowed in [
        cut("--protect 10.99.0.1:7724 --peers 10.99.0.2 --cut-protected"),
        cut("--protect 10.98.0.0/24 --peers 10.99.0.2"),
        "--protect 10.99.0.0/24:22 --ports 5432 --action drop --for 30s".to_owned(),
    ] {
        let said = pair.apply(&format!("{allowed} --dry-run"));
        assert_eq!((said.code, said.err.contains("protected")), (Some(0), false), "{allowed}: {said:?}");
    }
}

/// Returns a command that runs as if in an SSH session. A shell with the name `sshd` holds a connection from the node to its
/// peer, and starts the command.
fn under_sshd(pair: &Pair, folder: &Path, port: u16, command: &str) -> Command {
    let sshd = folder.join("sshd");
    if !sshd.exists() {
        fs::copy("/bin/bash", &sshd).unwrap();
    }
    let mut shell = Command::new("nsenter");
    let script = format!("exec 3<>/dev/tcp/10.99.0.2/{port}; {command}; exit $?");
    shell.arg(format!("--net=/run/netns/{}", pair.node)).arg(sshd).args(["-c", &script]);
    shell.env("NO_COLOR", "1").env_remove("SSH_CONNECTION").env_remove("NETSPLIT_LOG");
    shell
}

fn cut_of(pair: &Pair, port: u16, more: &str) -> String {
    let netsplit = env!("CARGO_BIN_EXE_netsplit");
    let on = pair.node_target();
    format!("{netsplit} apply --peer-ports {port} --action drop --for 30s --on {on} {more}")
}

#[test]
fn the_session_is_found_by_its_process_whatever_the_environment_says() {
    const PORT: u16 = 7722;
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let _server = Server::start(&pair.peer_target(), PORT);
    let in_session = |command: &str| output_of(&mut under_sshd(&pair, folder.path(), PORT, command));
    let refused = in_session(&cut_of(&pair, PORT, ""));
    refused.assert_ends(2, &format!("tcp 10.99.0.2:{PORT} > 10.99.0.1:"));
    let complaint = refused.complaint();
    let (_, from_own_port) = complaint.split_once("> 10.99.0.1:").unwrap();
    let own_port: String = from_own_port.chars().take_while(char::is_ascii_digit).collect();
    // If the tests run in a real SSH session, its port comes first.
    refused.assert_ends(2, &format!("{own_port}] }}, {{ peer_ports = ["));
    assert!(pair.traces().is_empty(), "{:?}", pair.traces());
    // A cut of another port does not affect the session, and neither does a cut of the same port in another namespace.
    revert(&in_session(&cut_of(&pair, PORT + 1, "")).id());
    revert(&in_session(&cut_of(&pair, PORT, "").replace(&pair.node, &pair.peer)).id());
    let asked_for = in_session(&cut_of(&pair, PORT, "--cut-own-session"));
    asked_for.assert_ends(0, "this command runs in");
    revert(&asked_for.id());
}

#[test]
fn the_session_of_another_user_is_reported() {
    const PORT: u16 = 7723;
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let _server = Server::start(&pair.peer_target(), PORT);
    let ready = folder.path().join("ready");
    let wait = format!("touch {}; read -t 60", ready.display());
    let mut other = under_sshd(&pair, folder.path(), PORT, &wait).stdin(Stdio::piped()).spawn().unwrap();
    poll_until("the other session is there", Duration::from_secs(30), || ready.exists());
    let applied = output_of(Command::new("sh").args(["-c", &cut_of(&pair, PORT, "")]).env("NO_COLOR", "1"));
    // The other session ends when its input ends.
    drop(other.stdin.take());
    other.wait().unwrap();
    applied.assert_ends(0, "another SSH session");
    applied.assert_ends(0, &format!(":{PORT} > 10.99.0.1:"));
    revert(&applied.id());
}

#[test]
fn a_way_in_through_a_tunnel_is_protected_with_its_outer_packets() {
    let pair = Pair::new();
    let ip = |lines: &[&str]| lines.iter().for_each(|line| drop(pair.exec(&format!("ip {line}"))));
    // The exit code, and whether netsplit names a tunnel.
    let (refused, warned, silent) = ((Some(2), true), (Some(0), true), (Some(0), false));
    let check = |options: &str, expected| {
        let said = pair.apply(&format!("--action drop --dry-run --protect 10.5.0.2:22 {options}"));
        assert_eq!((said.code, said.err.contains("tunnel")), expected, "{options}: {said:?}");
    };
    ip(&["link add vx0 up type vxlan id 5 remote 10.99.0.2 dstport 4789", "addr add 10.5.0.1/24 dev vx0"]);
    check("--protocol udp --ports 4789", refused);
    check("--protocol udp --ports 4789 --direction out", silent);
    check("--protocol udp --ports 40000 --direction out", warned);
    check("--protocol udp --interfaces vx0", silent);
    check("--protocol any --peers 10.99.0.3", silent);
    check("--peers 10.99.0.2", silent);
    let outer = "--protocol any --peers 10.99.0.2";
    pair.apply(&format!("--action drop {outer} --protect 10.4.0.0/15")).assert_ends(2, "10.99.0.2:4789");
    let fix = "10.99.0.2:4789".parse::<Protected>().unwrap().exception().replace(' ', "");
    check(&format!("--protocol udp --ports 4789 --peers 10.99.0.0/24 --with {fix}"), silent);

    let mut session = Command::new("nsenter");
    session.arg(format!("--net=/run/netns/{}", pair.node)).arg(env!("CARGO_BIN_EXE_netsplit"));
    session
        .args(words("apply --dry-run --action drop --protocol udp"))
        .env("SSH_CONNECTION", "10.5.0.2 50000 10.5.0.1 22");
    output_of(&mut session).assert_ends(2, "vx0");
    output_of(session.arg("--cut-own-session")).data();

    ip(&[
        "addr flush vx0",
        "link add br0 up type bridge",
        "link set vx0 master br0",
        "addr add 10.5.0.1/24 dev br0",
    ]);
    check(outer, refused);
    pair.exec("bridge fdb append 00:00:00:00:00:00 dev vx0 dst 10.99.0.3");
    check("--protocol any --peers 10.99.0.3", warned);

    ip(&["link del br0", "tuntap add tun0 mode tun", "link set tun0 up", "addr add 10.5.0.1/24 dev tun0"]);
    check(outer, warned);
    check("--protocol any --peers 10.5.0.3", silent);
}
