//! Tests maps on labs: the flows of a cluster whose connections are known, and the links of etcd.

use std::{fs, path::Path};

use netsplit_run::map::{CutHarm, MapResult, Tier};
use netsplit_scenario::Scenario;

use crate::{
    fixture::{Name, result, write},
    harness::{CommandOutput, netsplit_command, output_of},
};
use netsplit_history::Harm;

fn map(name: &Name, system: &Path, more: &[&str]) -> CommandOutput {
    output_of(netsplit_command().args(["map", "--name", name.0.as_str(), "--system"]).arg(system).args(more))
}

/// Clients use port 7000, and each write makes a short connection to port 7001 of each follower. Followers send datagrams to the leader's
/// port 7002, which answers. Each node asks itself on port 7003. Only `role` and `ready` use port 7004.
const KNOWN_FLOWS: &str = r#"
[system]
kind = "commands"
failover = "5s"
role = """bash -c ': </dev/tcp/127.0.0.1/7004' && if [ $NETSPLIT_INDEX = 1 ]; then echo leader; else echo follower; fi"""
ready = """bash -c ': </dev/tcp/$NETSPLIT_FIRST/7004'"""
lookup = "echo $NETSPLIT_FIRST"
write = """bash -c ': </dev/tcp/$NETSPLIT_ADDRESS/7000'"""
read = "true"

[system.server.toy]
start = """exec python3 -c '
import os, select, socket, time
nodes, leads = os.environ["NETSPLIT_NODES"].split(), os.environ["NETSPLIT_INDEX"] == "1"
listeners = [socket.create_server(("", port)) for port in (7000, 7001, 7003, 7004)]
server, own = socket.socket(type=socket.SOCK_DGRAM), socket.socket(type=socket.SOCK_DGRAM)
server.bind(("", 7002))
def touch(host, port):
    with socket.socket() as one:
        one.connect_ex((host, port))
last = 0
while True:
    for ready in select.select(listeners + [server], [], [], 0.1)[0]:
        if ready is server:
            server.sendto(*server.recvfrom(9))
            continue
        ready.accept()[0].close()
        for follower in nodes[1:] if ready is listeners[0] else []:
            touch(follower, 7001)
    if time.time() > last + 0.5:
        last = time.time()
        touch("127.0.0.1", 7003)
        leads or own.sendto(b"here", (nodes[0], 7002))
'"""
"#;

#[test]
fn the_list_has_short_connections_datagrams_and_lo_but_no_observer() {
    let (name, folder) = (Name::new("flows"), tempfile::tempdir().unwrap());
    write(folder.path(), "events.jsonl", "{}\n");
    let taken = folder.path().to_str().unwrap();
    let output = map(&name, &write(folder.path(), "known.toml", KNOWN_FLOWS), &["--list", "--out", taken]);
    assert_eq!(output.code, Some(0), "{output:?}");
    let flows =
        output.out.lines().filter(|line| line.starts_with("  ") && line.contains('→') && !line.contains('*'));
    let flows: Vec<_> = flows.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    let expected = [
        "client → leader:7000 drop, reject, reset",
        "follower → leader:7002/udp drop, reject",
        "leader → leader:7003 (lo) drop, reject, reset",
        "leader → follower:7001 drop, reject, reset",
        "follower → follower:7003 (lo) drop, reject, reset",
    ];
    assert_eq!(flows, expected, "{output:?}");
    for words in
        ["netsplit has seen no failover", "* → leader:7002/udp", "Links: 4 cuts", "Expected time: about"]
    {
        assert!(output.out.contains(words), "{words}: {output:?}");
    }
    assert_eq!(name.labs(), [], "labs stay");
}

/// A follower that does not hear its leader serves no client (etcd's issue 8129). Raft survives the other cuts.
#[test]
fn the_links_of_etcd_strand_a_follower_and_lose_nothing() {
    let (name, folder) = (Name::new("map"), tempfile::tempdir().unwrap());
    // With slow clients, other tests can have the processors.
    let mut text = include_str!("../../../policies/systems/etcd.toml").to_owned();
    for (shipped, own) in [(r#"every = "200ms""#, "every = '700ms'"), (r#"timeout = "1s""#, "timeout = '2s'")]
    {
        assert!(text.contains(shipped), "{shipped}");
        text = text.replace(shipped, own);
    }
    let (system, out) = (write(folder.path(), "etcd.toml", &text), folder.path().join("out"));
    let output = map(&name, &system, &["--tiers", "links", "--labs", "1", "--out", out.to_str().unwrap()]);
    assert_eq!(output.code, Some(1), "{output:?}");
    let result: MapResult = result(&out);
    // The name depends on the node that the client has used.
    let cells: Vec<_> = result
        .cuts_of(Tier::Links)
        .map(|cut| (cut.title.replace("all others", "the other machines"), cut.harm.as_deref()))
        .collect();
    let expected = [
        ("leader ✂ the other machines", Some(&[][..])),
        ("follower ✂ the other machines", Some(&[])),
        ("leader ✂ follower", Some(&[CutHarm::new(Harm::PartialOutage)])),
        ("follower ✂ other follower", Some(&[])),
    ];
    assert_eq!(cells, expected.map(|(title, harm)| (title.to_owned(), harm)), "{output:?}");
    assert!(result.has_seen_a_failover && result.complete == [Tier::Links], "{output:?}");
    assert!(
        result.cuts_of(Tier::Flows).any(|cut| cut.title == "follower → leader:2380" && cut.harm.is_none())
    );
    let text = fs::read_to_string(out.join("cuts/links-03.toml")).unwrap();
    assert!(Scenario::parse("links-03.toml", "links-03", &text).unwrap().accept.stranded.is_some(), "{text}");
    assert_eq!(name.labs(), [], "labs stay");
}
