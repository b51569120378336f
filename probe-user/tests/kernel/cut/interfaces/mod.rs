//! Tests that every kind of interface is cut, and once.

mod forwarded;
mod shapes;

use std::{fmt::Write, net::SocketAddr};

use netsplit_cut::cut::parts_of;
use shapes::Shape;

use crate::{
    command::revert,
    cut::{
        adding_up::{arrivals, hits},
        traffic::{Met, Server, new_connection},
    },
    harness::{Pair, at_once, kernel_has},
};

/// What a rule does to connections, or how many of 20 datagrams it hits, and how many arrive.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Effect {
    Connection(Met),
    Datagrams { hit: u64, arrived: usize },
}

fn faults(backend: &str, direction: &str) -> Vec<(&'static str, Effect)> {
    let mut faults = vec![
        ("action = 'drop'", Effect::Connection(Met::Silence)),
        ("action = 'reject'", Effect::Connection(Met::Refused)),
        ("action = 'reset'", Effect::Connection(Met::Refused)),
    ];
    if backend == "tc" {
        faults.extend([
            ("action = 'delay', delay = '5ms'", Effect::Connection(Met::Answer)),
            ("protocol = 'udp', action = 'delay', delay = '5ms'", Effect::Datagrams { hit: 20, arrived: 20 }),
            ("protocol = 'udp', action = 'duplicate'", Effect::Datagrams { hit: 20, arrived: 40 }),
        ]);
    }
    if backend == "tc" && kernel_has("conditions by TC") || backend == "nft" && direction == "in" {
        let half = Effect::Datagrams { hit: 10, arrived: 10 };
        faults.extend([
            ("protocol = 'udp', action = 'drop', nth.every = 2", half),
            ("protocol = 'udp', action = 'drop', nth.every = 2, forwarded = false", half),
        ]);
    }
    faults
}

/// Gives each fault, direction and family a port and a rule of one cut. Returns what is not as it should be.
fn mistakes(kind: &str) -> Vec<String> {
    let shape = Shape::new(kind);
    let (pair, mut mistakes) = (&shape.pair, Vec::new());
    for (backend, first_port) in [("tc", 9000), ("nft", 9100)] {
        let (mut policy, mut cells) = (String::new(), Vec::new());
        for (direction, key, end) in [("in", "ports", 0), ("out", "peer_ports", 1)] {
            for (terms, effect) in faults(backend, direction) {
                for ends in &shape.ends {
                    let port = first_port + u16::try_from(cells.len()).unwrap();
                    writeln!(
                        policy,
                        "{{ node = 'local', direction = '{direction}', {key} = {port}, {terms} }},"
                    )
                    .unwrap();
                    let name = format!("{kind}, {backend}, {direction}, to {}, {terms}", ends[end]);
                    cells.push((name, end, SocketAddr::new(ends[end], port), effect));
                }
            }
        }
        let file = tempfile::NamedTempFile::with_suffix(".toml").unwrap();
        std::fs::write(&file, format!("rule = [\n{policy}]")).unwrap();
        let id = pair.apply(&format!("{} --backend {backend} --for 10m", file.path().display())).id();
        let targets = [pair.node_target(), pair.peer_target()];
        let send = |(_, end, to, effect): &(String, usize, SocketAddr, Effect)| {
            let (receiver, sender) = (&targets[*end], &targets[1 - end]);
            if let Effect::Datagrams { arrived, .. } = effect {
                return Effect::Datagrams {
                    hit: 0,
                    arrived: arrivals(sender, receiver, *to, *arrived).len(),
                };
            }
            let _server = Server::start(receiver, to.port());
            Effect::Connection(new_connection(sender, *to))
        };
        let met = at_once(&cells, send);
        for (((name, _, _, effect), mut met), hits) in cells.iter().zip(met).zip(hits(&id)) {
            if let Effect::Datagrams { hit, .. } = &mut met {
                *hit = hits;
            }
            if met != *effect || hits == 0 {
                mistakes.push(format!("{name}: {met:?} with {hits} hits"));
            }
        }
        mistakes.extend(open(&id).iter().map(|name| format!("{kind}, {backend}: {name} is called open")));
        revert(&id);
    }
    mistakes
}

fn assert_cut_once(kinds: &[&str]) {
    let mistakes: Vec<_> = kinds.iter().flat_map(|kind| mistakes(kind)).collect();
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

/// Returns the interfaces that the status names as open.
fn open(id: &str) -> Vec<String> {
    let hooks = parts_of(&id.parse().unwrap()).unwrap().into_iter().flat_map(|part| part.hooks);
    hooks.filter_map(|hook| hook.is_open().then_some(hook.interface)).collect()
}

#[test]
fn stacked_interfaces_are_cut_once() {
    assert_cut_once(&["bridge", "macvlan", "macvlan beside its peer"]);
}

#[test]
fn tunnels_are_cut_once() {
    assert_cut_once(&["tun", "vxlan"]);
}

#[test]
#[ignore = "`cargo xtask kernels` runs it, because not every machine has these modules"]
fn interfaces_of_modules_are_cut_once() {
    assert_cut_once(&["wireguard", "ipip", "vlan", "bond", "ipvlan"]);
    assert_delayed(&Shape::new("ipip to anyone"));
}

fn assert_delayed(shape: &Shape) {
    let _server = shape.pair.serve();
    let id = shape.pair.apply("--ports 5432 --direction both --delay 5ms").id();
    for [node, _] in &shape.ends {
        assert_eq!(new_connection(&shape.pair.peer_target(), (*node, 5432).into()), Met::Answer, "{node}");
    }
    assert!(hits(&id)[0] > 0);
    revert(&id);
}

#[test]
fn a_delay_on_a_tunnel_with_metadata_works_or_is_refused() {
    let shape = Shape::new("external vxlan");
    assert_delayed(&shape);
    shape.pair.exec("ip link add vx1 up type vxlan external dstport 4790");
    for more in ["", "--dry-run"] {
        let refused = shape.pair.apply(&format!("--direction out --delay 5ms {more}"));
        assert!(refused.code != Some(0) && refused.complaint().contains("metadata on vx1"), "{refused:?}");
    }
    revert(&shape.pair.apply("--direction out --delay 5ms --with except={interfaces=['vx1']}").id());
}

#[test]
fn a_reject_by_nft_reaches_the_client_of_a_macvlan() {
    let shape = Shape::new("macvlan");
    let _server = shape.pair.serve();
    shape.pair.apply("--ports 5432 --action reject --backend nft").id();
    for [node, _] in &shape.ends {
        assert_eq!(new_connection(&shape.pair.peer_target(), (*node, 5432).into()), Met::Refused, "{node}");
    }
}

#[test]
fn an_interface_that_appears_is_cut_or_named_as_open() {
    at_once([("tc", "vxlan"), ("nft", "vxlan"), ("xdp", "vxlan"), ("tc", "bridge")], |(backend, kind)| {
        let pair = Pair::new();
        let id = pair.apply(&format!("--ports 5432 --action drop --backend {backend} --for 5m")).id();
        let shape = Shape::on(pair, kind);
        let _server = shape.pair.serve();
        let met = new_connection(&shape.pair.peer_target(), (shape.ends[0][0], 5432).into());
        let expected: &[&str] = if met == Met::Silence { &[] } else { &["top"] };
        assert_eq!(open(&id), expected, "{backend} {kind}: {met:?}");
    });
}

#[test]
fn xdp_refuses_an_interface_that_it_cannot_read() {
    let shape = Shape::new("tun");
    for more in ["", "--dry-run"] {
        let output = shape.pair.apply(&format!("--ports 5432 --action drop --backend xdp {more}"));
        assert!(
            output.code != Some(0) && output.complaint().contains("top have no Ethernet header"),
            "{output:?}"
        );
    }
    revert(&shape.pair.apply("--ports 5432 --action drop --backend xdp --interfaces eth0").id());
}
