//! Hosts whose address is on another kind of interface than a plain cable.

use std::{
    fs::{File, OpenOptions},
    io::{Read, Write},
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    os::{fd::AsRawFd, unix::fs::OpenOptionsExt},
    time::Duration,
};

use netsplit_host::within;
use netsplit_spec::cluster::Target;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use crate::{
    background::Repeating,
    cut::traffic::{Met, new_connection, udp_socket},
    harness::{Pair, poll_until, run},
};

/// A pair whose ends also reach each other over their interfaces `top`.
pub(super) struct Shape {
    _tunnels: Vec<Repeating>,
    pub(super) pair: Pair,
    /// The node's address and the peer's, in each family that `top` carries.
    pub(super) ends: Vec<[IpAddr; 2]>,
}

/// Returns the script that makes `top`. `$OWN` and `$OTHER` are the last numbers of the cable's addresses.
fn script(kind: &str) -> &'static str {
    match kind {
        "bridge" => "ip link add top type bridge mcast_snooping 0; ip link set eth0 master top",
        "macvlan" => {
            "ip link add top link eth0 type macvlan mode bridge; sysctl -qw net.ipv4.conf.eth0.arp_ignore=1"
        }
        // The frames between these two do not pass the cable.
        "macvlan beside its peer" => {
            "[ $OWN = 2 ] || for at in $PEER $NODE; do
                ip link add top link eth0 type macvlan mode bridge; ip link set top netns $at
            done"
        }
        "vxlan" => "ip link add top type vxlan id 5 remote 10.99.0.$OTHER dstport 4789 dev eth0",
        // These two take the other end from the route.
        "external vxlan" => "ip link add top address 02:00:00:00:00:0$OWN up type vxlan external dstport 4789
            for to in 10.98.0.$OTHER fd98::$OTHER; do
                ip route add $to encap ip id 7 dst 10.99.0.$OTHER dev top; ip neigh add $to lladdr 02:00:00:00:00:0$OTHER dev top
            done",
        "ipip to anyone" => "ip link add top up type ipip local 10.99.0.$OWN
            ip route add 10.98.0.$OTHER via 10.99.0.$OTHER dev top onlink",
        "tun" => "ip tuntap add top mode tun",
        "ipvlan" => "ip link add top link eth0 type ipvlan mode l2",
        "vlan" => "ip link add top link eth0 type vlan id 7",
        "bond" => {
            "ip link add top type bond mode active-backup; ip link set eth0 down; ip link set eth0 master top"
        }
        "ipip" => "ip link add top type ipip local 10.99.0.$OWN remote 10.99.0.$OTHER",
        "wireguard" => {
            "ip link add top type wireguard
            key() { echo AAAA$1AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=; }
            key $OWN | wg set top listen-port 51820 private-key /dev/stdin \
                peer $(key $OTHER | wg pubkey) endpoint 10.99.0.$OTHER:51820 allowed-ips 0.0.0.0/0,::/0"
        }
        _ => panic!("{kind}"),
    }
}

impl Shape {
    pub(super) fn new(kind: &str) -> Self {
        Self::on(Pair::new(), kind)
    }

    pub(super) fn on(pair: Pair, kind: &str) -> Self {
        let mut tunnels = Vec::new();
        for (name, own, other) in [(&pair.node, 1, 2), (&pair.peer, 2, 1)] {
            let script = format!(
                "OWN={own} OTHER={other} NODE={} PEER={}; {}
                sysctl -qw net.ipv4.icmp_ratemask=0 net.ipv6.icmp.ratelimit=0 net.ipv6.conf.top.accept_dad=0
                ip addr add 10.98.0.$OWN/24 dev top; ip addr add fd98::$OWN/64 dev top nodad; ip link set top up",
                pair.node,
                pair.peer,
                script(kind)
            );
            run("ip", &["netns", "exec", name, "sh", "-ec", &script]);
            if kind == "tun" {
                tunnels.push(carry(&Target::Netns(name.clone()), other));
            }
        }
        let mut ends = vec![[1, 2].map(|last| Ipv4Addr::new(10, 98, 0, last).into())];
        if !kind.contains("ipip") {
            ends.push([1, 2].map(|last| Ipv6Addr::new(0xfd98, 0, 0, 0, 0, 0, 0, last).into()));
        }
        for [node, _] in &ends {
            let is_refused = || new_connection(&pair.peer_target(), (*node, 9).into()) == Met::Refused;
            poll_until(kind, Duration::from_secs(30), is_refused);
        }
        Self { _tunnels: tunnels, pair, ends }
    }
}

/// Carries the packets of a tun interface over the cable by UDP, as a VPN does.
fn carry(target: &Target, other: u8) -> Repeating {
    let (mut tun, socket) = (within(target, open_tun).unwrap(), udp_socket(target, "0.0.0.0:5555"));
    socket.set_nonblocking(true).unwrap();
    Repeating::start(move || {
        let mut both = [PollFd::new(&tun, PollFlags::IN), PollFd::new(&socket, PollFlags::IN)];
        let _ = poll(&mut both, Some(&Timespec { tv_sec: 0, tv_nsec: 100_000_000 }));
        let mut packet = [0; 2000];
        if let Ok(length) = tun.read(&mut packet) {
            let _ = socket.send_to(&packet[..length], (Ipv4Addr::new(10, 99, 0, other), 5555));
        }
        while let Ok(length) = socket.recv(&mut packet) {
            let _ = tun.write(&packet[..length]);
        }
    })
}

fn open_tun() -> File {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NONBLOCK)
        .open("/dev/net/tun")
        .unwrap();
    let mut request = [0; size_of::<libc::ifreq>()];
    request[..3].copy_from_slice(b"top");
    let flags = i16::try_from(libc::IFF_TUN | libc::IFF_NO_PI).unwrap();
    request[libc::IFNAMSIZ..][..2].copy_from_slice(&flags.to_ne_bytes());
    // SAFETY: the request has the size of an `ifreq`, and lives until the call returns.
    assert_eq!(unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, request.as_mut_ptr()) }, 0);
    file
}
