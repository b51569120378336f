//! Tests that every report names an interface that came up during a cut.

use std::{net::TcpStream, time::Duration};

use netsplit_agent::Local;
use netsplit_host::within;
use netsplit_protocol::{
    agent::{Agent, Request, TO_THE_END},
    events::{Event, Unenforced},
};
use netsplit_run::recorder::Recorder;

use crate::harness::{Pair, netsplit, poll_until};

fn new_cable(pair: &Pair) -> String {
    format!("ip -n {} link add eth1 up type veth peer name eth1 netns {}", pair.node, pair.peer)
}

#[test]
fn status_and_the_record_name_an_open_interface() {
    let (pair, folder) = (Pair::new(), tempfile::tempdir().unwrap());
    let id = pair.apply("--ports 5432 --action drop").id();
    let recorder = Recorder::create(&folder.path().join("run")).unwrap();
    let agent = Local::without_cluster(recorder.sink());
    agent.ask(Request::Follow { cut: id.parse().unwrap(), edges: Vec::new() }, TO_THE_END).unwrap();
    let status =
        |format| netsplit(&["status", "--on", &pair.node_target().to_string(), "--format", format]).data();
    let connect = || TcpStream::connect_timeout(&(Pair::V4, 5432).into(), Duration::from_millis(100));
    poll_until("a hit confirms the cut", Duration::from_secs(30), || {
        within(&pair.peer_target(), connect).unwrap().is_err() && status("table").contains("CONFIRMED")
    });

    pair.exec(&new_cable(&pair));
    let table = status("table");
    assert!(
        table.contains("OPEN") && !["CONFIRMED", "LEAKED", "DETACHED"].iter().any(|it| table.contains(it)),
        "{table}"
    );
    for (format, words) in
        [("table", "eth1 is open"), ("json", "eth1 is open"), ("prometheus", "mode=\"open\"")]
    {
        assert!(status(format).contains(words), "{}", status(format));
    }
    poll_until("the record has it", Duration::from_secs(30), || {
        recorder
            .events()
            .iter()
            .filter_map(Event::after::<Unenforced>)
            .any(|it| it.open && it.interface == "eth1")
    });
    pair.exec("ip link del eth1");
    assert!(status("table").contains("CONFIRMED"));
}

#[test]
fn a_command_during_which_an_interface_came_up_has_no_valid_result() {
    let pair = Pair::new();
    pair.apply(&format!("--ports 5432 --action drop -- {}", new_cable(&pair))).assert_ends(4, "eth1 is open");
}
