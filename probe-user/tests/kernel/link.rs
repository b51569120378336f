//! Tests the process that keeps a link down.

use std::{
    io::{BufRead, BufReader, Write},
    process::Stdio,
    time::Duration,
};

use netsplit_host::within;
use rustix::process::Signal;
use serde_json::json;

use crate::harness::{Pair, netsplit_command, poll_until, signal};

#[test]
fn a_link_comes_up_however_its_keeper_ends() {
    let pair = Pair::new();
    let is_up = || pair.exec("ip link show eth0 up").contains("eth0");
    let index: u32 = pair.exec("cat /sys/class/net/eth0/ifindex").trim().parse().unwrap();
    let link = json!({"node": "pg1", "place": pair.node_target(), "interface": "eth0", "index": index, "messages": []});
    for (end, seconds) in [("the agent dies", 600), ("a signal", 600), ("the time is over", 0)] {
        let mut command = netsplit_command();
        command.arg("keep-link").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut keeper = within(&pair.node_target(), || command.spawn()).unwrap().unwrap();
        let mut input = keeper.stdin.take().unwrap();
        writeln!(input, "{}", json!({"link": link, "lease": Duration::from_secs(seconds)})).unwrap();
        let answer = BufReader::new(keeper.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        assert_eq!(answer, "down", "{end}");
        assert!(seconds == 0 || !is_up(), "{end}");
        match end {
            "the agent dies" => drop(input),
            "a signal" => signal(keeper.id(), Signal::TERM),
            _ => {}
        }
        poll_until(end, Duration::from_secs(30), is_up);
        assert!(keeper.wait().unwrap().success(), "{end}");
    }
}
