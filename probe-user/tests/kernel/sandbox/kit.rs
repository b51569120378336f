//! Calls each method of the kit's `Sandbox`.

use std::{env, net::TcpStream, process::Command, time::Duration};

use netsplit_kit::Sandbox;

use crate::harness::{netsplit_command, output_of, poll_until};

/// Starts itself again in a sandbox.
#[test]
fn a_rust_test_partitions_its_processes() {
    if env::var_os("NETSPLIT_SANDBOX").is_none() {
        assert!(Sandbox::connect().unwrap_err().to_string().contains("netsplit sandbox -- cargo test"));
        let mut again = netsplit_command();
        again.args(["sandbox", "--"]).arg(env::current_exe().unwrap());
        again.args(["--exact", "--nocapture", "sandbox::kit::a_rust_test_partitions_its_processes"]);
        return assert!(output_of(&mut again).data().contains("1 passed"));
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
