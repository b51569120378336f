//! Tests that a rule behind NAT cuts what it names, or names the rule that does.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use rustix::process::Signal;

use crate::{
    command::revert,
    cut::{
        adding_up::hits,
        firewalls::load,
        traffic::{Met, Server, new_connection},
    },
    harness::{Pair, at_once, holder, output_of, signal},
};

const LOCALHOST: [IpAddr; 2] = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];

/// Port 80 leads to the node's own 5432, and its port 81 to the peer's.
const NAT: &str = "table inet nat {
    chain both { tcp dport 80 redirect to :5432; ip daddr 10.99.0.1 tcp dport 81 dnat ip to 10.99.0.2:5432; }
    chain pre { type nat hook prerouting priority -100; jump both; }
    chain out { type nat hook output priority -100; jump both; }
}";

fn with_nat() -> (Pair, [Server; 2]) {
    let pair = Pair::new();
    load(&pair, NAT);
    let servers = [pair.serve(), Server::start(&pair.peer_target(), 5432)];
    (pair, servers)
}

#[test]
fn a_line_of_iptables_does_what_iptables_does_behind_nat() {
    let lines = [
        "INPUT -p tcp --dport 5432 -j DROP",
        "INPUT -p tcp --dport 80 -j DROP",
        "INPUT -p tcp --dport 5432 -j REJECT",
        "INPUT -p tcp --dport 5432 -j REJECT --reject-with tcp-reset",
        "OUTPUT -p tcp --dport 5432 -j REJECT --reject-with tcp-reset",
        "OUTPUT -p tcp --sport 5432 -j DROP",
        "OUTPUT -p tcp --dport 81 -j DROP",
    ];
    at_once(lines, |line| {
        let (pair, _servers) = with_nat();
        let ways = [(pair.peer_target(), 80), (pair.node_target(), 80), (pair.node_target(), 81)];
        let met = || at_once(&ways, |(from, port)| new_connection(from, (Pair::V4, *port).into()));
        let id = output_of(pair.apply_command("--iptables").arg(format!("iptables -A {line}"))).id();
        let by_netsplit = met();
        revert(&id);
        pair.exec(&format!("iptables -A {line}"));
        assert_eq!(by_netsplit, met(), "{line}");
    });
}

#[test]
fn the_rule_that_a_warning_names_cuts_the_connection() {
    let cases = [
        ("--ports 5432 --addresses 10.99.0.1", false, 80),
        ("--ports 80 --loopback", true, 80),
        ("--ports 5432 --loopback --direction out --peers 10.99.0.1", true, 80),
        ("--peer-ports 5432 --loopback", true, 80),
        ("--peer-ports 80 --direction out", true, 80),
        ("--ports 81 --loopback", true, 81),
        ("--peer-ports 81 --direction out", true, 81),
    ];
    at_once(cases, |(options, is_own_client, port)| {
        for backend in ["tc", "nft"] {
            let (pair, _servers) = with_nat();
            let client = if is_own_client { pair.node_target() } else { pair.peer_target() };
            let connect = || new_connection(&client, (Pair::V4, port).into());
            let said = pair.apply(&format!("{options} --action drop --backend {backend}")).err;
            assert_eq!(connect(), Met::Answer, "{said}");
            for rest in said.split("a rule with `").skip(1) {
                let advice = rest.split('`').next().unwrap();
                pair.apply(&format!("{advice} --action drop --backend {backend}")).id();
            }
            assert_eq!(connect(), Met::Silence, "{said}");
        }
    });
}

#[test]
fn each_action_works_on_lo_behind_nat() {
    let actions = [
        ("--action drop", Met::Silence),
        ("--action reject", Met::Refused),
        ("--action reset", Met::Refused),
        ("--action duplicate", Met::Answer),
        ("--delay 20ms", Met::Answer),
        ("--rate 10Mbit", Met::Answer),
    ];
    at_once(actions, |(action, met)| {
        let (pair, _servers) = with_nat();
        for traffic in ["--ports 5432", "--peer-ports 5432 --direction out", "--direction both"] {
            let id = pair.apply(&format!("{traffic} --loopback {action}")).id();
            let both = at_once(LOCALHOST, |to| new_connection(&pair.node_target(), (to, 80).into()));
            assert_eq!(both, [met; 2], "{traffic} {action}");
            assert!(hits(&id)[0] > 0, "{traffic} {action}");
            if let Some((_, pid)) = holder(&pair.node)
                && traffic == "--ports 5432"
            {
                signal(pid, Signal::KILL);
            }
            revert(&id);
            assert_eq!(pair.traces(), Vec::<String>::new(), "{traffic} {action}");
        }
    });
}

#[test]
fn a_reset_of_departures_follows_the_route_after_nat() {
    // NAT leads the first from the cable to `lo`, and the second from `lo` to the cable.
    for (options, to) in [("--loopback", (Pair::PEER_V4, 80)), ("--backend nft", (Pair::V4, 81))] {
        let (pair, _servers) = with_nat();
        pair.apply(&format!("--direction out --peer-ports 5432 --action reset {options}")).id();
        assert_eq!(new_connection(&pair.node_target(), to.into()), Met::Refused, "{options}");
    }
}

#[test]
fn apply_warns_where_nat_makes_a_rule_cut_more() {
    let (pair, _servers) = with_nat();
    load(&pair, "table inet wall { chain input { type filter hook input priority 0; policy drop; }; }");
    pair.apply("--action drop --with except={ports=[81]} --dry-run")
        .assert_ends(0, "also judges the packets of 10.99.0.2");
    pair.apply("--ports 9 --loopback --delay 1ms --dry-run")
        .assert_ends(0, "unless the firewall accepts all on lo");
}

#[test]
fn a_delay_on_lo_needs_its_table_beside_nat() {
    let (pair, _servers) = with_nat();
    let mut apply = pair
        .apply_command(&format!("--ports 5432 --loopback --delay 1ms -- ip netns exec {} nft", pair.node));
    output_of(apply.arg(format!("flush ruleset\n{NAT}"))).assert_ends(4, "changed netsplit's rules of nft");
}
