//! Calls each method of the kit's `Sandbox`.

use std::{
    env,
    net::{Ipv4Addr, TcpStream},
    process::Command,
    time::Duration,
};

use netsplit_kit::Sandbox;
use netsplit_spec::cluster::Target;

use crate::{
    cut::traffic::{Met, Server, new_connection},
    harness::{netsplit_command, output_of, poll_until},
};

/// Outside a sandbox, runs the test with this name in one, and returns false.
fn is_inside(test: &str) -> bool {
    if env::var_os("NETSPLIT_SANDBOX").is_some() {
        return true;
    }
    assert!(Sandbox::connect().unwrap_err().to_string().contains("netsplit sandbox -- cargo test"));
    let mut again = netsplit_command();
    again.args(["sandbox", "--"]).arg(env::current_exe().unwrap());
    again.args(["--exact", "--nocapture", &format!("sandbox::kit::{test}")]);
    assert!(output_of(&mut again).data().contains("1 passed"));
    false
}

/// It needs no program but `nft`, so it also runs on old kernels.
#[test]
fn each_fault_by_each_backend() {
    if !is_inside("each_fault_by_each_backend") {
        return;
    }
    let mut sandbox = Sandbox::connect().unwrap();
    let [a, b] = ["a", "b"].map(|name| Target::Netns(name.to_owned()));
    sandbox.start("a", &["true"], &[]).unwrap();
    sandbox.start("b", &["true"], &[7002]).unwrap();
    let _server = Server::start(&b, 7002);
    let connect = || new_connection(&a, (Ipv4Addr::LOCALHOST, 7002).into());
    for backend in ["nft", "auto"] {
        assert_eq!(connect(), Met::Answer, "{backend}");
        for kind in ["edge", "one-way"] {
            for (action, met) in [("drop", Met::Silence), ("reject", Met::Refused), ("reset", Met::Refused)] {
                sandbox.partition(&[kind, "a", "b", "--action", action, "--backend", backend]).unwrap();
                assert_eq!(connect(), met, "{kind} {action} by {backend}");
                assert!(sandbox.hits().unwrap() > 0, "{kind} {action} by {backend}");
            }
        }
        sandbox.partition(&["edge", "a", "b", "--loss", "99.9999%", "--backend", backend]).unwrap();
        assert_eq!(connect(), Met::Silence, "{backend}");
        sandbox.heal().unwrap();
    }
}

#[test]
fn a_rust_test_partitions_its_processes() {
    if !is_inside("a_rust_test_partitions_its_processes") {
        return;
    }
    let listens = |port: u16| TcpStream::connect(("127.0.0.1", port)).is_ok();
    let pings = |mut in_node: Command| {
        in_node.args(["redis-cli", "-p", "7001", "ping"]).output().unwrap().stdout == b"PONG\n"
    };
    // The second round needs the names and the ports of the first.
    for names in [["a", "b"], ["b", "a"]] {
        let [server, client] = names;
        let mut sandbox = Sandbox::connect().unwrap();
        assert!(
            sandbox.start(server, &["no-such-program"], &[]).is_err() && sandbox.command(server).is_err()
        );
        sandbox.start(server, &["redis-server", "--port", "7001", "--save", ""], &[7001]).unwrap();
        sandbox.start(client, &["redis-server", "--port", "7002", "--save", ""], &[7002]).unwrap();
        poll_until("the servers", Duration::from_secs(30), || listens(7001) && listens(7002));

        sandbox.partition(&["edge", "a", "b", "--action", "reset"]).unwrap();
        assert!(!pings(sandbox.command(client).unwrap()) && listens(7001));
        let hits = sandbox.hits().unwrap();
        assert!(hits > 0 && sandbox.heal().unwrap() == hits);
        assert!(pings(sandbox.command(client).unwrap()));

        sandbox.kill(client).unwrap();
        assert!(!listens(7002));
        sandbox.apply(&["--on", &format!("netns:{server}"), "--ports", "7001", "--action", "reset"]).unwrap();
        assert!(!listens(7001));
    }
}
