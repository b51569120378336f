//! What the command keeps of its surroundings, what stays after it, and cuts without root.

use std::{
    fs::{self, File},
    io::{Read, Write},
    net::{TcpListener, TcpStream, UdpSocket},
    process::Command,
    thread,
    time::Duration,
};

use netsplit_host::{begin_of, within};
use rustix::process::Signal;

use super::{User, beside_servers, cases, echo};
use crate::{
    background::KillOnDrop,
    harness::{Pair, in_fresh_namespace, output_of, poll_until, run_line, signal, words},
};

const QUICK: &str = "--moment connect --action reset --format json";

/// Answers each question for an IPv4 address with that of the peer (RFC 1035, 4.1).
fn name_server() {
    let socket = UdpSocket::bind("[::]:53").unwrap();
    thread::spawn(move || {
        let mut question = [0; 512];
        while let Ok((length, from)) = socket.recv_from(&mut question) {
            let mut answer = question[..length].to_vec();
            answer[2..4].copy_from_slice(&[0x81, 0x80]);
            if answer.ends_with(&[0, 1, 0, 1]) {
                answer[7] = 1;
                answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 10, 99, 0, 2]);
            }
            socket.send_to(&answer, from).unwrap();
        }
    });
}

#[test]
fn the_command_keeps_its_user_folder_environment_input_and_names_also_under_sudo() {
    let (pair, user) = (Pair::new(), User::new());
    within(&pair.peer_target(), || (name_server(), echo((Pair::PEER_V4, 80)))).unwrap();
    let file = |name| user.folder.path().join(name);
    run_line(&format!("ip -n {} addr add fe80::53/64 dev eth0 nodad", pair.peer));
    pair.exec("ip addr add fe80::1/64 dev eth0 nodad");
    let by_index = format!("fe80::53%{}", pair.exec("cat /sys/class/net/eth0/ifindex").trim());
    fs::write(file("input"), "piped").unwrap();
    let script = ": >/dev/stdout >/dev/stderr && echo $(id -un) $OWN $(cat /dev/stdin) $(grep CapEff /proc/self/status) >>log; : </dev/tcp/db1.test/80";
    let (as_user, by_sudo) =
        ("setpriv --reuid=nobody --regid=nogroup --clear-groups", "env SUDO_UID=65534 SUDO_GID=65534");
    for (how, name_server) in [(as_user, "10.99.0.2"), (as_user, "fe80::53%eth0"), (by_sudo, &by_index)] {
        fs::write(file("resolv.conf"), format!("nameserver {name_server}\n")).unwrap();
        let line = format!(
            "mount --bind resolv.conf /etc/resolv.conf && exec {how} ./netsplit client --to db1.test:80 {QUICK} -- bash -c \"$0\""
        );
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &line, script]).current_dir(&user.folder);
        command.env("OWN", "kept").env("SUDO_COMMAND", &line).stdin(File::open(file("input")).unwrap());
        cases(&within(&pair.node_target(), || output_of(&mut command)).unwrap(), 0, "f");
    }
    assert_eq!(
        fs::read_to_string(file("log")).unwrap(),
        "nobody kept piped CapEff: 0000000000000000\n".repeat(6)
    );
}

#[test]
fn missing_servers_are_named_and_left_alone() {
    let (pair, user) = (Pair::new(), User::new());
    let other = within(&pair.peer_target(), || TcpListener::bind("[::]:81").unwrap()).unwrap();
    other.set_nonblocking(true).unwrap();
    within(&pair.node_target(), || {
        echo("127.0.0.1:7000");
        let script = "
own = create_server(('127.0.0.1', 3000)); connect(3000); ask(connect())
for host in '10.99.0.2', 'fd99::2', '::1', '127.0.0.1':
    try: create_connection((host, 81))
    except ConnectionRefusedError: pass
sys.exit(1)";
        user.python("", script)
            .assert_ends(2, "add: --also 10.99.0.2:81 --also 127.0.0.1:81 --also '[fd99::2]:81' If");
        let datagram = "socket(AF_INET, SOCK_DGRAM).sendto(b'x', ('127.0.0.1', 7000))";
        user.python("", datagram).assert_ends(2, "UDP to 127.0.0.1:7000. netsplit cannot help");
        let second_host = user.python(QUICK, "try: connect()\nexcept OSError: connect(7001)").json();
        assert_eq!(second_host["wanted"]["tcp"][0], "127.0.0.1:7001");
    })
    .unwrap();
    assert!(other.accept().is_err());
}

#[test]
fn a_check_of_owners_fails_with_its_true_cause() {
    beside_servers(&[|user| {
        let as_ssh = "assert os.stat('/etc').st_uid == 0, 'Bad owner or permissions'";
        user.python("", as_ssh).assert_ends(2, "Put `sudo` before netsplit");
    }]);
}

#[test]
fn other_programs_notice_nothing_and_nothing_stays_after_a_signal() {
    in_fresh_namespace(|| {
        let user = User::new();
        echo("127.0.0.1:7000");
        for (ending, code) in [(Signal::INT, Some(130)), (Signal::KILL, None)] {
            let script = "(setsid sleep 600 & echo $! $$ $PPID >>pids); : </dev/tcp/127.0.0.1/7000";
            let mut command =
                user.client("--to 127.0.0.1:7000 --action drop --within 5m", &["bash", "-c", script]);
            let (mut netsplit, file) =
                (KillOnDrop(command.spawn().unwrap()), user.folder.path().join("pids"));
            let pids = || fs::read_to_string(&file).unwrap_or_default();
            poll_until("the case runs", Duration::from_secs(30), || pids().lines().count() == 2);
            let mut other = TcpStream::connect("127.0.0.1:7000").unwrap();
            other.write_all(b"x").and_then(|()| other.read_exact(&mut [0])).unwrap();
            signal(netsplit.0.id(), ending);
            assert_eq!(netsplit.0.wait().unwrap().code(), code);
            poll_until("all processes have ended", Duration::from_secs(10), || {
                words(&pids()).iter().all(|pid| begin_of(pid.parse().unwrap()).is_none())
            });
            fs::remove_file(file).unwrap();
        }
    });
}

#[test]
fn forbidden_user_namespaces_are_named() {
    let line = "echo 0 >/proc/sys/user/max_user_namespaces && exec setpriv --bounding-set=-all ./netsplit client --to 127.0.0.1:7000 -- true";
    let output = output_of(User::new().command("unshare").args(["-Urn", "sh", "-c", line]));
    output.assert_ends(3, "this machine forbids user namespaces");
    output.assert_ends(3, "put `sudo` before this command");
}

#[test]
fn cuts_begin_and_end_in_a_user_namespace() {
    // So root has pins, which this user cannot read.
    let pair = Pair::new();
    let of_root = pair.apply("--ports 1 --action drop --for 1m").id();
    let script = "
        ip link set lo up
        cut='./netsplit apply --ports 9000 --loopback --action drop'
        knock() { timeout $1 bash -c ': </dev/tcp/127.0.0.1/9000' 2>/dev/null || echo $?; }
        id=$($cut); knock 1; ./netsplit status | grep -c $id
        ./netsplit revert $id; knock 9
        $cut -- bash -c '! timeout 1 bash -c \": </dev/tcp/127.0.0.1/9000\"'; knock 9
        id=$($cut); ./netsplit revert --all; knock 9; ./netsplit status";
    let output = output_of(User::new().command("unshare").args(["-Urn", "bash", "-ec", script]));
    crate::command::revert(&of_root);
    assert_eq!(output.data(), "124\n1\n1\n1\n1\n");
}
