//! Compares the computed times with real sockets, whose packets iptables takes away on another host.

use std::{env, process::Command};

use netsplit_base::threads::at_once;
use netsplit_host::within;

use super::{User, cases, echo};
use crate::harness::{Pair, output_of};

/// With `CUT`, it runs that at the moment, and prints when the kernel gave up.
const CLIENT: &str = "
import os, sys, time
from socket import *
host, port, moment, keepalive, limit = sys.argv[1:]
def reach(now):
    global began
    if now == moment and 'CUT' in os.environ:
        idle = time.monotonic()
        assert os.system(os.environ['CUT']) == 0
        began = idle if now == 'wait' else time.monotonic()
        return True
s = socket(AF_INET6 if ':' in host else AF_INET)
s.setsockopt(SOL_SOCKET, SO_KEEPALIVE, int(keepalive))
s.setsockopt(IPPROTO_TCP, TCP_USER_TIMEOUT, int(limit))
try:
    reach('connect'); s.connect((host, int(port)))
    reach('send'); s.send(b'x'); s.recv(1)
    if reach('wait'): s.recv(1)
except OSError: print(time.monotonic() - began)
";

/// With `LINUX_DEFAULTS` set, only keepalive is shortened, and the test takes 16 minutes.
#[test]
fn the_kernel_gives_up_when_netsplit_says() {
    let (pair, user) = (Pair::new(), User::new());
    pair.exec(
        "sysctl net.ipv4.tcp_keepalive_time=8 net.ipv4.tcp_keepalive_intvl=2 net.ipv4.tcp_keepalive_probes=2",
    );
    if env::var_os("LINUX_DEFAULTS").is_none() {
        pair.exec("sysctl net.ipv4.tcp_syn_retries=3 net.ipv4.tcp_retries2=5");
    }
    // The moment, the action, the server, and the socket's keepalive and TCP_USER_TIMEOUT.
    let rows = [
        ("connect", "drop", Pair::PEER_V4, "0", "0"),
        ("connect", "drop", Pair::PEER_V6, "0", "13000"),
        ("send", "drop", Pair::PEER_V4, "1", "0"),
        ("send", "reject", Pair::PEER_V6, "0", "0"),
        ("send", "drop", Pair::PEER_V4, "0", "16000"),
        ("wait", "drop", Pair::PEER_V4, "1", "0"),
        ("wait", "reject", Pair::PEER_V4, "1", "15000"),
        ("wait", "reset", Pair::PEER_V6, "1", "0"),
    ];
    at_once(rows.into_iter().zip(7000..), |(row @ (moment, action, host, keepalive, limit), port)| {
        within(&pair.peer_target(), || [port, port + 100].map(|port| echo((host, port)))).unwrap();
        let on_node = |command: &mut Command, port: u16| {
            command.args(["-Sc", CLIENT, &host.to_string(), &port.to_string(), moment, keepalive, limit]);
            within(&pair.node_target(), || output_of(command)).unwrap()
        };
        let to = std::net::SocketAddr::new(host, port);
        let options = format!("--to {to} --moment {moment} --action {action} --within 3s --format json");
        let target = if action == "reset" {
            "REJECT --reject-with tcp-reset".to_owned()
        } else {
            action.to_uppercase()
        };
        let iptables = if host.is_ipv4() { "iptables" } else { "ip6tables" };
        let mut alone = Command::new("/usr/bin/python3");
        alone.env(
            "CUT",
            format!(
                "nsenter --net=/run/netns/{} {iptables} -w -A INPUT -p tcp --dport {} -j {target}",
                pair.peer,
                port + 100
            ),
        );
        let both = [(user.client(&options, &["python3"]), port), (alone, port + 100)];
        let mut outputs = at_once(both, |(mut command, port)| on_node(&mut command, port));
        let real: f64 = outputs.remove(1).data().trim().parse().unwrap();
        let computed = cases(&outputs[0], 1, "w")[0]["kernel_gives_up"].as_f64().unwrap();
        println!("{row:?}: computed {computed} s, measured {real:.1} s");
        assert!((computed / real - 1.0).abs() < 0.1, "{row:?}");
    });
}
