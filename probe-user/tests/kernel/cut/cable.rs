//! Compares a pulled cable with a port of a switch that forwards nothing.

use std::{
    fs,
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, TcpStream},
    process::{Command, Stdio},
    time::Duration,
};

use netsplit_host::within;
use tempfile::TempDir;

use crate::{
    background::KillOnDrop,
    command::{Files, inventory, revert},
    cut::traffic::{Met, Server, new_connection, new_connection_from},
    harness::{Pair, at_once, poll_until, run, run_line},
};

const PATIENCE: Duration = Duration::from_mins(1);
const VIRTUAL: Ipv4Addr = Ipv4Addr::new(10, 99, 0, 100);

fn on_peer(pair: &Pair, script: &str) {
    run("ip", &["netns", "exec", &pair.peer, "sh", "-ec", script]);
}

/// Returns whether the peer gets "No route to host", and does not hang.
fn has_no_route(pair: &Pair, to: IpAddr) -> bool {
    let connect = || TcpStream::connect_timeout(&(to, 5432).into(), Duration::from_secs(8));
    within(&pair.peer_target(), connect).unwrap().unwrap_err().kind() == ErrorKind::HostUnreachable
}

/// keepalived on the node of a pair. Its process for VRRP ends with the one that the test starts.
struct Router {
    _keepalived: KillOnDrop,
    _folder: TempDir,
}

impl Router {
    fn start(pair: &Pair, priority: u8) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let settings = format!(
            "vrrp_instance one {{\ninterface eth0\nvirtual_router_id 7\npriority {priority}\ngarp_master_refresh {}\n\
             garp_master_delay 0\nvirtual_ipaddress {{\n{VIRTUAL}/24\n}}\n}}\n",
            u8::from(priority < 200)
        );
        fs::write(folder.path().join("settings"), settings).unwrap();
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &pair.node, "keepalived", "--dont-fork", "--vrrp", "--no-syslog"]);
        for (option, file) in [("--use-file", "settings"), ("--pid", "pid"), ("--vrrp_pid", "vrrp")] {
            command.arg(option).arg(folder.path().join(file));
        }
        Self {
            _keepalived: KillOnDrop::spawn(command.stdout(Stdio::null()).stderr(Stdio::null())),
            _folder: folder,
        }
    }
}

fn wait_for_address(pair: &Pair) {
    poll_until("keepalived takes the address", PATIENCE, || {
        pair.exec("ip addr").contains(&VIRTUAL.to_string())
    });
}

#[test]
fn a_backup_of_keepalived_takes_the_address_behind_a_router_but_not_behind_a_dead_port() {
    // Each fault, whether clients still reach the master, and whether they get "No route to host" for the backup.
    let faults = [
        ("the switch", Met::Answer, true),
        ("--pull-cable", Met::Answer, true),
        ("--pull-cable --with except={ports=[22]}", Met::Answer, false),
        ("--action drop --protocol any --direction both", Met::Silence, false),
    ];
    at_once(faults, |(fault, at_master, is_unreachable)| {
        // The backup's peer is the switch and the client.
        let (backup, master) = (Pair::new(), Pair::new());
        master.exec("ip addr flush eth0");
        master.exec("ip addr add 10.99.0.3/24 dev eth0");
        run_line(&format!("ip -n {} link set eth0 netns {} name eth1", master.peer, backup.peer));
        on_peer(
            &backup,
            "ip addr flush eth0; ip link add br0 up type bridge; ip addr add 10.99.0.2/24 dev br0
             ip link set eth0 master br0; ip link set eth1 master br0 up",
        );
        backup.exec("ip neigh flush all");
        let (_server, _first) = (master.serve(), Router::start(&master, 200));
        wait_for_address(&master);
        let _second = Router::start(&backup, 100);
        let connect = || new_connection(&backup.peer_target(), (VIRTUAL, 5432).into());
        poll_until("the master answers", PATIENCE, || connect() == Met::Answer);

        if fault == "the switch" {
            on_peer(&backup, "bridge link set dev eth0 state 0");
        } else {
            backup.apply(fault).id();
        }
        wait_for_address(&backup);
        on_peer(&backup, "ip neigh flush to 10.99.0.1");
        assert_eq!(has_no_route(&backup, Pair::V4), is_unreachable, "{fault}");
        assert_eq!(connect(), at_master, "{fault}");
    });
}

#[test]
fn a_peer_that_knows_the_node_loses_it_and_a_spared_one_finds_it() {
    let cuts = ["--peers 10.99.0.2,fd99::2", "--with except={peers=['10.99.0.7','fd99::7'],ports=[5432]}"];
    at_once(cuts, |options| {
        let pair = Pair::new();
        let _server = pair.serve();
        on_peer(
            &pair,
            "for ip in ipv4 ipv6; do cd /proc/sys/net/$ip/neigh/eth0; echo 500 >base_reachable_time_ms; echo 1 >delay_first_probe_time; done
             ip neigh flush all",
        );
        for to in [Pair::V4, Pair::V6] {
            assert_eq!(new_connection(&pair.peer_target(), (to, 5432).into()), Met::Answer);
        }
        let id = pair.apply(&format!("--pull-cable {options}")).id();
        at_once([Pair::V4, Pair::V6], |to| poll_until(options, PATIENCE, || has_no_route(&pair, to)));
        on_peer(&pair, "ip addr add 10.99.0.7/24 dev eth0; ip addr add fd99::7/64 dev eth0 nodad");
        for (from, to) in [("10.99.0.7", Pair::V4), ("fd99::7", Pair::V6)] {
            let connect =
                || new_connection_from(&pair.peer_target(), from.parse().unwrap(), (to, 5432).into());
            poll_until(from, PATIENCE, || connect() == Met::Answer);
        }
        revert(&id);
    });
}

#[test]
fn a_spared_port_and_a_spared_address_behind_the_gateway_stay_reachable() {
    for (except, warning) in
        [("peers=['10.5.0.7']", "gateway 10.99.0.2"), ("ports=[5432]", "present addresses")]
    {
        let pair = Pair::new();
        let _server = pair.serve();
        pair.exec("ip route add default via 10.99.0.2");
        pair.apply(&format!("--pull-cable --with except={{{except}}}")).assert_ends(0, warning);
        pair.exec("ip neigh flush all");
        on_peer(
            &pair,
            "ip addr add 10.5.0.7 dev lo; sysctl -q net.ipv4.conf.eth0.arp_announce=2; ip neigh flush all",
        );
        let met = new_connection_from(&pair.peer_target(), [10, 5, 0, 7].into(), (Pair::V4, 5432).into());
        assert_eq!(met, Met::Answer, "{except}");
    }
}

#[test]
fn a_probe_that_finds_no_neighbour_is_no_leak() {
    let pair = Pair::new();
    let nodes = [("one", pair.node_target(), "10.99.0.1"), ("two", pair.peer_target(), "10.99.0.2")];
    let policy = "topology = [{ kind = 'isolate', node = 'one', action = 'drop', pull_cable = true }]";
    on_peer(&pair, "ip neigh flush all");
    Files::new(&inventory(&nodes), policy).run("apply", &["--prove"]).assert_ends(0, "CONFIRMED");
    let _server = Server::start(&pair.node_target(), 5432);
    poll_until("the peer has no route", PATIENCE, || has_no_route(&pair, Pair::V4));
}

#[test]
fn a_spared_address_on_lo_stays_reachable() {
    let pair = Pair::new();
    let _server = pair.serve();
    pair.exec("ip addr add 10.5.0.1 dev lo");
    pair.apply("--pull-cable --with except={addresses=['10.5.0.1']}").assert_ends(0, "present addresses");
    on_peer(&pair, "ip route add 10.5.0.1 via 10.99.0.1; ip neigh flush all");
    assert_eq!(new_connection(&pair.peer_target(), ([10, 5, 0, 1], 5432).into()), Met::Answer);
}

#[test]
fn a_router_that_asks_from_another_address_than_the_gateway_finds_the_node() {
    for options in ["--with except={peers=['10.5.0.7']}", "--peers 10.99.0.0/25", "--peers 10.99.0.2"] {
        let pair = Pair::new();
        let _server = pair.serve();
        on_peer(
            &pair,
            "ip addr add 10.99.0.254/24 dev eth0; ip addr add 10.5.0.7 dev lo; sysctl -q net.ipv4.conf.eth0.arp_announce=2",
        );
        pair.exec("ip route add default via 10.99.0.254");
        pair.apply(&format!("--pull-cable --protect 10.5.0.7 {options}")).assert_ends(0, "VRRP");
        pair.exec("ip neigh flush all");
        on_peer(&pair, "ip neigh flush all");
        let met = new_connection_from(&pair.peer_target(), [10, 5, 0, 7].into(), (Pair::V4, 5432).into());
        assert_eq!((met, pair.connect()), (Met::Answer, Met::Silence), "{options}");
    }
}

#[test]
fn a_router_keeps_its_arp_whatever_the_route_to_it_is() {
    for gateway in ["10.7.0.1 dev eth0 onlink", "inet6 fe80::1 dev eth0"] {
        let pair = Pair::new();
        pair.exec(&format!("ip -4 route add default via {gateway}"));
        for peers in ["10.99.0.2", "10.99.0.0/25"] {
            pair.apply(&format!("--pull-cable --protect 10.5.0.7 --peers {peers}")).assert_ends(0, "VRRP");
        }
    }
    let pair = Pair::new();
    pair.exec("ip -6 route add default via fe80::1 dev eth0");
    let refused = pair.apply("--pull-cable --protect fd05::7 --peers fe80::2");
    assert!(refused.code != Some(0) && refused.complaint().contains("link-local"), "{refused:?}");
}

#[test]
fn a_host_still_reaches_its_own_container() {
    at_once([false, true], |has_card_in_bridge| {
        let (host, container) = (Pair::new(), Pair::new());
        let _servers = (host.serve(), container.serve());
        container.exec("ip addr flush eth0");
        container.exec("ip addr add 172.17.0.2/16 dev eth0");
        run_line(&format!("ip -n {} link set eth0 netns {} name guest", container.peer, host.node));
        let mut lines = vec![
            "link add br0 up type bridge",
            "addr add 172.17.0.1/16 dev br0",
            "link set guest master br0 up",
        ];
        if has_card_in_bridge {
            lines.extend(["addr flush eth0", "link set eth0 master br0", "addr add 10.99.0.1/24 dev br0"]);
        }
        for line in lines {
            host.exec(&format!("ip {line}"));
        }
        on_peer(&host, "ip neigh flush all");
        let inside = || new_connection(&host.node_target(), ([172, 17, 0, 2], 5432).into());
        poll_until("the bridge forwards", PATIENCE, || {
            inside() == Met::Answer && host.connect() == Met::Answer
        });
        host.apply("--pull-cable").assert_ends(0, "own containers");
        host.exec("ip neigh flush all");
        assert_eq!((inside(), host.connect()), (Met::Answer, Met::Silence));
        host.exec("ip route add default via 172.17.0.2");
        let status = crate::harness::netsplit(&["status", "--on", &host.node_target().to_string()]).data();
        assert_eq!(status.contains("the interface guest is open"), !has_card_in_bridge, "{status}");
    });
}
