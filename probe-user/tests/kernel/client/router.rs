//! Holds the tables of services beside a router that really drops and rejects, by iptables.

use std::{fs, process::Command, thread::sleep, time::Duration};

use netsplit_base::threads::at_once;
use netsplit_host::within;
use serde_json::Value;

use super::{User, echo};
use crate::{
    background::KillOnDrop,
    harness::{Pair, json, output_of, poll_until, run, run_line},
};

const SERVER: &str = "10.98.0.2";

/// Has a worker for each timeout, and notes each one's first answer in a file.
const SERVICE: &str = "
import socket, sys, threading, time
host, port, pause, *timeouts = sys.argv[1:]
def work(timeout):
    while True:
        try:
            with socket.create_connection((host, port), float(timeout) or None) as s:
                s.send(b'x'); s.recv(1); print(file=open(port, 'a'))
                while True: time.sleep(float(pause)); s.send(b'x'); s.recv(1)
        except OSError: time.sleep(0.2)
for timeout in timeouts: threading.Thread(target=work, args=[timeout]).start()
";

/// The pause and the timeouts of a busy service, a busy one with a timeout, an idle one, and a pool.
const SERVICES: [&[&str]; 4] = [&["0.002", "0"], &["0.002", "1"], &["600", "0"], &["0.05", "1", "0", "0"]];

const TARGETS: [&str; 3] = ["DROP", "REJECT", "REJECT --reject-with tcp-reset"];

#[derive(Debug, PartialEq)]
enum Cell {
    GivesUp,
    Retransmits,
    WaitsForEver,
}

fn cell_of_netsplit(case: &Value) -> Cell {
    match &case["kernel_gives_up"] {
        _ if case["outcome"] == "ended" => Cell::GivesUp,
        never if never == "never" => Cell::WaitsForEver,
        seconds if seconds.as_f64() > Some(900.0) => Cell::Retransmits,
        _ => panic!("{case}"),
    }
}

fn cell_of_router(client: &Pair, port: usize) -> Cell {
    match client.exec(&format!("ss -Htno state established dport {port}")) {
        sockets if sockets.trim().is_empty() => Cell::GivesUp,
        sockets if sockets.contains("timer:(on") => Cell::Retransmits,
        _ => Cell::WaitsForEver,
    }
}

#[test]
fn busy_idle_and_pooled_services_have_the_cells_of_a_router() {
    let (client, server, user) = (Pair::new(), Pair::new(), User::new());
    let on_router = |line: &str| run("ip", &["netns", "exec", &client.peer, "sh", "-ec", line]);
    run_line(&format!("ip -n {} link set eth0 netns {} name eth1", server.peer, client.peer));
    on_router(
        "ip addr add 10.98.0.1/24 dev eth1; ip link set eth1 up; sysctl net.ipv4.ip_forward=1 net.ipv4.icmp_ratelimit=0",
    );
    for line in ["addr flush eth0", "addr add 10.98.0.2/24 dev eth0", "route add default via 10.98.0.1"] {
        server.exec(&format!("ip {line}"));
    }
    client.exec("ip route add default via 10.99.0.2");
    let serve = |port: usize| within(&server.node_target(), || echo(format!("{SERVER}:{port}"))).unwrap();
    let with_service = |mut command: Command, port: usize, settings: &[&str]| {
        serve(port);
        command.args(["-Sc", SERVICE, SERVER, &port.to_string()]).args(settings);
        command
    };

    let port_of = |service: usize, action: usize| 7000 + 10 * action + service;
    let mut running = Vec::new();
    for (service, settings) in SERVICES.iter().enumerate() {
        for port in [0, 1, 2].map(|action| port_of(service, action)) {
            let mut command = with_service(user.command("python3"), port, settings);
            running.push(within(&client.node_target(), || KillOnDrop::spawn(&mut command)).unwrap());
            poll_until("each worker has an answer", Duration::from_secs(30), || {
                fs::read(user.folder.path().join(port.to_string()))
                    .is_ok_and(|lines| lines.len() >= settings.len() - 1)
            });
        }
    }
    for (action, target) in TARGETS.iter().enumerate() {
        let ports = format!("70{action}0:70{action}9");
        on_router(&format!("iptables -w -A FORWARD -p tcp --dport {ports} -j {target}"));
    }
    on_router("iptables -w -A FORWARD -p tcp --sport 7000:7099 -j DROP");
    sleep(Duration::from_secs(3));
    let real =
        [0, 1, 2, 3].map(|service| [0, 1, 2].map(|action| cell_of_router(&client, port_of(service, action))));
    drop(running);
    assert_eq!(real[0], [Cell::Retransmits, Cell::Retransmits, Cell::GivesUp]);

    at_once(SERVICES.into_iter().zip(real).zip(8000..), |((settings, real), port)| {
        let options = format!("--to {SERVER}:{port} --after 2s --within 3s --format json");
        let mut command = with_service(user.client(&options, &["python3"]), port, settings);
        let output = within(&client.node_target(), || output_of(&mut command)).unwrap();
        let cases = &json(&output.out)["cases"];
        assert_eq!([0, 1, 2].map(|action| cell_of_netsplit(&cases[action])), real, "{settings:?} {cases}");
        let passes = real.iter().all(|cell| *cell == Cell::GivesUp);
        assert_eq!(output.code, Some(i32::from(!passes)), "{settings:?} {cases}");
    });
}
