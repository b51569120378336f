//! Tests which rules cut the packets that a node passes on.

use std::{net::IpAddr, time::Duration};

use crate::{
    command::revert,
    cut::traffic::{Met, Server, new_connection},
    harness::{Pair, at_once, poll_until, run},
};

const ROUTER: &str = "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    ip addr add 10.97.0.1/24 dev inner; ip addr add fd97::1/64 dev inner nodad
    ip -n $BEHIND addr add 10.97.0.3/24 dev eth0; ip -n $BEHIND addr add fd97::3/64 dev eth0 nodad
    for via in 10.97.0.1 fd97::1; do ip -n $BEHIND route add default via $via; done
    for via in 10.99.0.1 fd99::1; do ip -n $PEER route add default via $via; done";

const BRIDGE: &str = "ip link add br0 up type bridge mcast_snooping 0; ip addr flush eth0
    for port in eth0 inner; do ip link set $port master br0; done
    ip addr add 10.99.0.1/24 dev br0; ip addr add fd99::1/64 dev br0 nodad; ip -n $PEER neigh flush all
    ip -n $BEHIND addr add 10.99.0.3/24 dev eth0; ip -n $BEHIND addr add fd99::3/64 dev eth0 nodad";

#[test]
fn only_a_rule_that_says_so_spares_forwarded_packets() {
    let shapes = [(ROUTER, ["10.97.0.3", "fd97::3"]), (BRIDGE, ["10.99.0.3", "fd99::3"])];
    let ways = [("xdp", "in"), ("tc", "in"), ("tc", "out"), ("nft", "in"), ("nft", "out")];
    at_once(
        shapes.iter().flat_map(|shape| ways.map(|way| (shape, way))),
        |((script, far), (backend, direction))| {
            let (pair, behind) = (Pair::new(), Pair::new());
            let script = format!(
            "PEER={} BEHIND={}; ip -n $BEHIND link del eth0
            ip link add inner up type veth peer name eth0 netns $BEHIND; ip -n $BEHIND link set eth0 up; {script}",
            pair.peer, behind.node
        );
            run("ip", &["netns", "exec", &pair.node, "sh", "-ec", &script]);
            let _servers: [Server; 2] = [pair.serve(), behind.serve()];
            let [v4, v6]: [IpAddr; 2] = far.map(|it| it.parse().unwrap());
            let met = || {
                at_once([Pair::V4, Pair::V6, v4, v6], |to| {
                    new_connection(&pair.peer_target(), (to, 5432).into())
                })
            };
            poll_until("all are reached", Duration::from_secs(30), || met() == [Met::Answer; 4]);
            let rule = format!("--ports 5432 --direction {direction} --backend {backend} --for 5m");
            // A packet that comes back from a holder is still the node's own, or still forwarded.
            let delay = (backend == "tc")
                .then(|| pair.apply(&format!("{rule} --action delay --with delay=1ms")).id());
            for (more, forwarded) in [("", Met::Silence), ("--with forwarded=false", Met::Answer)] {
                let id = pair.apply(&format!("{rule} --action drop {more}")).id();
                assert_eq!(met(), [Met::Silence, Met::Silence, forwarded, forwarded], "{v4} {rule} {more}");
                revert(&id);
            }
            delay.inspect(|id| revert(id));
        },
    );
}
