//! Tests cuts by nft beside the rules of other programs.

use std::sync::Once;

use libc::NETLINK_NETFILTER;
use netsplit_host::netlink::ask_of;
use rtnetlink::packet_core::{
    DecodeError, EmitWriter, Emitable, EncodeError, NLM_F_DUMP, NetlinkDeserializable, NetlinkHeader,
    NetlinkMessagePayload,
};

use crate::{
    command::revert,
    cut::traffic::{Met, OpenConnection, Server, new_connection},
    harness::{Pair, at_once, in_fresh_namespace, run, run_line},
};

/// As ufw with `default deny` in both directions.
const UFW: &str = "table inet ufw {
    chain allowed { ct state established,related accept; icmpv6 type 133-137 accept; ct state invalid drop; tcp dport 7000-7100 accept; }
    chain input { type filter hook input priority 0; policy drop; jump allowed; }
    chain output { type filter hook output priority 0; policy drop; jump allowed; }
}";

/// As firewalld, which drops `INVALID`.
const FIREWALLD: &str = "table inet firewalld {
    chain input { type filter hook input priority 10; ct state invalid drop; }
    chain output { type filter hook output priority 10; ct state invalid drop; }
}";

/// As kube-proxy, which drops for one bit of the mark, and masquerades for another.
pub(super) const KUBE_PROXY: &str = "table inet kube {
    chain input { type filter hook input priority 0; meta mark & 0x8000 != 0 drop; }
    chain output { type filter hook output priority 0; meta mark & 0x8000 != 0 drop; }
    chain post { type nat hook postrouting priority 100; meta mark & 0x4000 != 0 meta mark set meta mark ^ 0x4000 masquerade; }
}";

/// As Docker, with one published port.
const DOCKER: &str = "table ip docker {
    chain pre { type nat hook prerouting priority -100; tcp dport 7001 dnat to 172.17.0.2; }
    chain post { type nat hook postrouting priority 100; ip saddr 172.17.0.0/16 masquerade; }
}";

pub(super) fn load(pair: &Pair, ruleset: &str) {
    run("ip", &["netns", "exec", &pair.node, "nft", ruleset]);
}

fn beside(ruleset: &str) -> Pair {
    let pair = Pair::new();
    pair.exec("sysctl -q net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0");
    load(&pair, ruleset);
    pair
}

#[test]
fn answers_reach_the_client_beside_a_firewall() {
    at_once([UFW, FIREWALLD, KUBE_PROXY], |firewall| {
        let pair = beside(firewall);
        let (node, peer) = (pair.node_target(), pair.peer_target());
        let _servers = [&node, &peer].map(|target| Server::start(target, 7000));
        let ways = [
            ("--ports 7000", &peer, [Pair::V4, Pair::V6]),
            ("--peer-ports 7000 --direction out", &node, [Pair::PEER_V4, Pair::PEER_V6]),
        ];
        for (way, client, addresses) in ways {
            for kind in ["forwarded=true", "forwarded=false", "process={user=0}"] {
                for action in ["reject", "reset"] {
                    let open = addresses.map(|to| (to, OpenConnection::open(client, (to, 7000).into())));
                    let options = format!("{way} --with {kind} --action {action} --backend nft --for 5m");
                    let id = pair.apply(&options).id();
                    for (to, mut open) in open {
                        assert_eq!(
                            new_connection(client, (to, 7000).into()),
                            Met::Refused,
                            "{options} {to} {firewall}"
                        );
                        if action == "reset" {
                            assert_eq!(open.send(), Met::Reset, "{options} {to} {firewall}");
                        }
                    }
                    revert(&id);
                }
            }
        }
    });
}

#[test]
fn the_earlier_cut_decides_although_its_hook_comes_later() {
    at_once(["forwarded=true", "forwarded=false"], |kind| {
        let pair = beside(FIREWALLD);
        let _server = pair.serve();
        let [first, second] = [&format!("reset --with {kind}"), "drop"]
            .map(|action| pair.apply(&format!("--ports 5432 --action {action} --backend nft --for 5m")).id());
        assert_eq!(pair.connect(), Met::Refused, "{kind}");
        revert(&first);
        assert_eq!(pair.connect(), Met::Silence, "{kind}");
        revert(&second);
    });
}

#[test]
fn a_rule_for_a_port_and_another_interface_cuts_what_comes_by_the_port() {
    let pair = beside(FIREWALLD);
    let _server = pair.serve();
    for line in [
        "addr flush dev eth0",
        "link add br0 up type bridge",
        "link set eth0 master br0",
        "link add eth1 up type veth peer name eth2",
        &format!("addr add {}/32 dev eth1", Pair::V4),
        &format!("route add {} dev br0", Pair::PEER_V4),
    ] {
        pair.exec(&format!("ip {line}"));
    }
    assert_eq!(pair.connect(), Met::Answer);
    let id = pair.apply("--ports 5432 --action reset --interfaces eth0,eth1 --backend nft --for 5m").id();
    assert_ne!(pair.connect(), Met::Answer);
    revert(&id);
}

#[test]
fn containers_behind_nat_are_cut_unless_the_rule_spares_forwarded_packets() {
    let (pair, container) = (beside(DOCKER), Pair::new());
    load(&pair, FIREWALLD);
    container.exec("ip link del eth0");
    pair.exec(&format!("ip link add docker0 type veth peer name docker0 netns {}", container.node));
    for (end, last) in [(&pair, 1), (&container, 2)] {
        end.exec(&format!("ip addr add 172.17.0.{last}/16 dev docker0"));
        end.exec("ip link set docker0 up");
    }
    container.exec("ip route add default via 172.17.0.1");
    run_line(&format!("ip -n {} route add default via {}", pair.peer, Pair::V4));
    pair.exec("sysctl -q net.ipv4.ip_forward=1");
    let (node, peer, inner) = (pair.node_target(), pair.peer_target(), container.node_target());
    let _servers = [(&node, 7000), (&inner, 7001), (&peer, 7002)].map(|(at, port)| Server::start(at, port));
    // The node's own port, the published one, and a masqueraded connection.
    let flows = [(&peer, Pair::V4, 7000), (&peer, Pair::V4, 7001), (&inner, Pair::PEER_V4, 7002)];
    for (options, expected) in [
        ("drop --direction both --with forwarded=false", [Met::Silence, Met::Answer, Met::Answer]),
        ("drop --direction out --with forwarded=false", [Met::Silence, Met::Answer, Met::Answer]),
        ("drop --direction out --backend nft", [Met::Silence; 3]),
        ("reject --backend nft", [Met::Refused; 3]),
        ("reset --backend nft", [Met::Refused; 3]),
    ] {
        let id = pair.apply(&format!("--ports 1-65535 --for 5m --action {options}")).id();
        let met = at_once(flows, |(from, to, port)| new_connection(from, (to, port).into()));
        assert_eq!(met, expected, "{options}");
        revert(&id);
    }
    pair.apply("--ports 7001 --action drop --with forwarded=false --backend tc --dry-run")
        .assert_ends(0, "before NAT");
    pair.apply("--direction out --action reset --backend nft --dry-run")
        .assert_ends(0, "lets forwarded packets leave");
}

/// A request for all counters, or one of them. While the first one is read, another program deletes a table.
struct Counter;

impl NetlinkMessagePayload for Counter {
    /// `NFNL_SUBSYS_NFTABLES` and `NFT_MSG_GETOBJ`.
    fn message_type(&self) -> u16 {
        0x0a13
    }
}

impl Emitable for Counter {
    fn emit_value(&self, out: &mut EmitWriter<'_>) -> Result<(), EncodeError> {
        out.append(&[0; 4]);
        Ok(())
    }
}

impl NetlinkDeserializable for Counter {
    fn deserialize(_: &NetlinkHeader, _: &[u8]) -> Result<Self, DecodeError> {
        static CHANGE: Once = Once::new();
        CHANGE.call_once(|| drop(run_line("nft delete table inet going")));
        Ok(Self)
    }
}

#[test]
fn a_dump_that_another_program_interrupts_is_repeated() {
    in_fresh_namespace(|| {
        // The kernel needs several datagrams for the first table.
        let counters: Vec<_> = (0..2000).map(|it| format!("counter c{it} {{ }}\n")).collect();
        for (table, count) in [("going", 2000), ("staying", 3)] {
            run("nft", &[&format!("table inet {table} {{\n{}}}", counters[..count].concat())]);
        }
        assert_eq!(ask_of(NETLINK_NETFILTER, Counter, NLM_F_DUMP).unwrap().len(), 3);
    });
}
