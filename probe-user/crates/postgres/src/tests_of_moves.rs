//! Tests that running observers and clients follow pods to new addresses.

use std::{
    net::IpAddr,
    sync::mpsc::{self, Receiver},
    time::Duration,
};

use crate::{access::Access, observe::fakes};
use netsplit_agent::Local;
use netsplit_host::{Shell, address_in_inventory};
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END, Watching},
    events::{Event, EventSink, PortState, RestState},
};
use netsplit_spec::cluster::{Inventory, Node, Observer, PodAddresses, Target, Timings};

/// Waits until the observers say this of a node's REST API.
#[track_caller]
fn wait_for(events: &Receiver<Event>, node: &str, wanted: impl Fn(&RestState) -> bool) {
    loop {
        let event = events.recv_timeout(Duration::from_secs(20)).expect("the state is reported");
        if event.node.as_deref() == Some(node) && event.after().is_some_and(&wanted) {
            return;
        }
    }
}

/// One test has all of this, because a process has one table of addresses.
#[test]
fn observers_clients_and_commands_follow_a_pod() {
    let patroni =
        fakes::says_late(&[0], b"HTTP/1.0 200 OK\r\n\r\n{\"state\": \"running\", \"role\": \"primary\"}");
    let [of_a, of_b] = [[127, 35, 0, 1], [127, 35, 0, 2]].map(IpAddr::from);
    let port = patroni.address.port();
    let node = |name: &str, address| Node {
        rest_port: port,
        postgres_port: port,
        ..Node::new(name, format!("pod:{name}").parse().unwrap(), address)
    };
    let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![node("a", of_a), node("b", of_b)]);
    cluster.observer = Some(Observer { transport: Target::Local });
    let (sender, events) = mpsc::channel();
    let agent = Local::of(cluster.clone(), None, EventSink::new(sender));
    agent.ask(Request::Watch(Watching::Live { writes: false }), TO_THE_END).unwrap();
    wait_for(&events, "a", |state| *state == RestState::Silent(PortState::Refused));

    // The pod `b` takes the old address of `a`, which has none for the moment.
    let mut today = PodAddresses::of(&cluster);
    today.set("b", Some(of_a), false);
    agent.ask(Request::Moved(today.clone()), TO_THE_END).unwrap();
    wait_for(&events, "a", |state| *state == RestState::Silent(PortState::Unreachable));
    assert_eq!(address_in_inventory(of_a), of_b);

    today.set("a", Some(patroni.address.ip()), false);
    agent.ask(Request::Moved(today), TO_THE_END).unwrap();
    wait_for(&events, "a", |state| matches!(state, RestState::Answers { .. }));
    let hosts = Access::default().client(&cluster.written_to()).unwrap().0.each_host();
    let hosts: Vec<_> = hosts.into_iter().map(|(host, _)| host.name).collect();
    assert_eq!(hosts, ["127.0.0.1", "127.35.0.1"]);
    let shell = Shell::towards(&cluster, &cluster.nodes[1], &Target::Local);
    let printed =
        shell.succeed("echo $NETSPLIT_ADDRESS $NETSPLIT_MEMBERS", Duration::from_secs(20), &|| false);
    assert_eq!(printed.unwrap(), "127.35.0.1 a=127.0.0.1 b=127.35.0.1\n");

    drop(agent);
    assert_eq!(address_in_inventory(of_a), of_a);
}
