//! A cable between a node and its peer, and the sockets at both ends.

use std::{
    fs::File,
    net::{Ipv4Addr, Ipv6Addr, SocketAddrV4, SocketAddrV6},
    os::fd::{AsFd, AsRawFd, OwnedFd},
};

use probe_ebpf::{abi::Way, frames::Frame};
use rustix::{
    io::Errno,
    net::{AddressFamily, RecvFlags, SendFlags, SocketType, ipproto, netdevice, recv, send, sendto, sockopt},
};

use super::story::Story;
use crate::harness::{in_fresh_namespace, packet_socket, run, run_line};

/// The offset of the IP packet in a frame without tags.
const NETWORK: usize = 14;

/// A cable between a node and its peer. The node's end, `node`, is in the calling thread's namespace. The peer's end, `wire`,
/// is in a namespace of its own. The node's kernel answers no packet itself, but it has a route for each of netsplit's answers.
pub(super) struct Cable {
    way: Way,
    wire: Tap,
    lo: Tap,
    v4: OwnedFd,
    v6: OwnedFd,
}

impl Cable {
    /// Makes a cable on which the frames of the corpus go this way. The node either receives them or sends them.
    pub(super) fn new(way: Way) -> Self {
        let wire = lay(way);
        let raw = |family| rustix::net::socket(family, SocketType::RAW, Some(ipproto::RAW)).unwrap();
        let cable = Self {
            way,
            wire,
            lo: Tap::on("lo"),
            v4: raw(AddressFamily::INET),
            v6: raw(AddressFamily::INET6),
        };
        // The node gets no copies of the multicast packets that it sends. They would be arriving packets for it.
        sockopt::set_ipv6_multicast_loop(&cable.v6, false).unwrap();
        cable
    }

    pub(super) fn way(&self) -> Way {
        self.way
    }

    /// Returns whether a frame can be sent at all.
    ///
    /// Leaving packets are sent by sockets that bring their own IP header, so that they pass the output hook. A packet socket
    /// bypasses that hook. But such a socket cannot put a VLAN tag in front of the header: that needs a VLAN interface. It
    /// cannot choose the link-layer address either: that comes from the neighbour table. And it cannot send an IPv4 header that
    /// is too short, or longer than the packet (EINVAL), but the corpus has no malformed frames.
    pub(super) fn carries(&self, frame: &Frame) -> bool {
        self.way == Way::Ingress || (frame.tags.is_empty() && frame.to == Frame::tcp(0, 0, 0).to)
    }

    /// Sends a frame. Returns whether the kernel refused it with EPERM.
    pub(super) fn send(&self, bytes: &[u8]) -> bool {
        if self.way == Way::Ingress {
            send(self.wire.socket.as_fd(), bytes, SendFlags::empty()).unwrap();
            return false;
        }
        // For such a socket, the kernel writes the total length and the checksum of an IPv4 header, and an IP id if it is 0.
        // These fields are already right. The sender must write the transport checksums.
        let packet = &bytes[NETWORK..];
        let sent = if packet[0] >> 4 == 4 {
            let to = <[u8; 4]>::try_from(&packet[16..20]).map(Ipv4Addr::from).unwrap();
            // The header names the receiver, and `hop` is the next host. Packets to a loopback address must go over the cable,
            // too.
            let hop = if to.is_loopback() { Ipv4Addr::new(10, 0, 0, 1) } else { to };
            sendto(&self.v4, packet, SendFlags::empty(), &SocketAddrV4::new(hop, 0))
        } else {
            let to = <[u8; 16]>::try_from(&packet[24..40]).map(Ipv6Addr::from).unwrap();
            let interface = netdevice::name_to_index(&self.v6, "node").unwrap();
            sendto(&self.v6, packet, SendFlags::empty(), &SocketAddrV6::new(to, 0, 0, interface))
        };
        match sent {
            Ok(_) => false,
            Err(Errno::PERM) => true,
            Err(error) => panic!("{packet:?} cannot be sent: {error}"),
        }
    }

    /// Sends a frame from the node through a packet socket, which bypasses the output hook. Returns the sender's error.
    pub(super) fn send_around(bytes: &[u8]) -> Option<Errno> {
        send(&Tap::on("node").socket, bytes, SendFlags::empty()).err()
    }

    /// Adds to a story what has arrived since the last call.
    pub(super) fn listen(&self, story: &mut Story) {
        let is_answer = |frame: &Vec<u8>, to| self.way == to && is_answer(frame);
        let (answers, left): (Vec<_>, Vec<_>) =
            self.wire.received().into_iter().partition(|frame| is_answer(frame, Way::Ingress));
        story.answers += answers.len();
        story.left.extend(left.into_iter().map(|frame| frame[NETWORK..].to_vec()));
        // The sender is on the node itself, so it gets its answers there.
        story.answers += self.lo.received().iter().filter(|frame| is_answer(frame, Way::Egress)).count();
    }
}

/// Returns a frame that leaves the node as the peer sees it, from the IP header on.
pub(super) fn packet(frame: &Frame) -> Vec<u8> {
    frame.bytes()[NETWORK..].to_vec()
}

/// A raw socket that receives all frames that arrive at an interface of the calling thread's namespace.
struct Tap {
    socket: OwnedFd,
}

impl Tap {
    fn on(interface: &str) -> Self {
        const ETH_P_ALL: u16 = 3;
        let socket = packet_socket(interface, ETH_P_ALL).unwrap();
        // The buffer is large enough for all frames that arrive before the test reads them.
        sockopt::set_socket_recv_buffer_size_force(&socket, 16 << 20).unwrap();
        // The socket ignores outgoing frames, because it would receive frames on `lo` twice.
        let (fd, option, yes) = (socket.as_raw_fd(), libc::PACKET_IGNORE_OUTGOING, 1_i32);
        // SAFETY: the option is an int, which has four bytes and outlives the call.
        let result = unsafe { libc::setsockopt(fd, libc::SOL_PACKET, option, (&raw const yes).cast(), 4) };
        assert_eq!(result, 0, "{}", std::io::Error::last_os_error());
        Self { socket }
    }

    fn received(&self) -> Vec<Vec<u8>> {
        let mut buffer = [0; 2048];
        let mut frames = Vec::new();
        while let Ok((length, _)) = recv(self.socket.as_fd(), &mut buffer[..], RecvFlags::DONTWAIT) {
            frames.push(buffer[..length].to_vec());
        }
        frames
    }
}

/// Returns whether a frame is a reset or a port unreachable. In these tests, only netsplit sends such frames.
fn is_answer(frame: &[u8]) -> bool {
    if frame.len() < 54 {
        return false;
    }
    match (&frame[12..14], frame[23], frame[20]) {
        ([0x08, 0x00], 6, _) => frame[47] & 0x04 != 0,
        ([0x08, 0x00], 1, _) => frame[34..36] == [3, 3],
        ([0x86, 0xdd], _, 6) => frame[67] & 0x04 != 0,
        ([0x86, 0xdd], _, 58) => frame[54..56] == [1, 4],
        _ => false,
    }
}

/// Lays the cable, and returns the peer's end. The peer's namespace disappears with that end.
fn lay(way: Way) -> Tap {
    let namespace = File::open("/proc/thread-self/ns/net").unwrap();
    let here = format!("/proc/{}/fd/{}", std::process::id(), namespace.as_raw_fd());
    let sample = Frame::tcp(0, 0, 0);
    // Both ends have the addresses of the corpus's frames, so that the frames are the same on the wire as in the corpus.
    let (node, peer) = match way {
        Way::Ingress => (sample.to, sample.from),
        Way::Egress => (sample.from, sample.to),
    };
    let mac = |address: [u8; 6]| address.map(|byte| format!("{byte:02x}")).join(":");
    let (node, peer) = (mac(node), mac(peer));
    let tap = in_fresh_namespace(|| {
        run_line(&format!(
            "ip link add wire address {peer} type veth peer name node address {node} netns {here}"
        ));
        run("sysctl", &["-q", "-w", "net.ipv6.conf.wire.disable_ipv6=1"]);
        run("ip", &["link", "set", "wire", "up"]);
        Tap::on("wire")
    });
    for setting in [
        "net.ipv6.conf.node.accept_dad=0",
        "net.ipv4.icmp_ratelimit=0",
        "net.ipv4.icmp_ratemask=0",
        "net.ipv6.icmp.ratelimit=0",
        "net.ipv6.icmp.ratemask=2",
        "net.ipv4.conf.all.rp_filter=0",
    ] {
        run("sysctl", &["-q", "-w", setting]);
    }
    // All arriving frames are counted, and dropped after netsplit has judged them. The node must not send the messages about
    // multicast groups and routers that a kernel sends over IPv6 when a link comes up (MLDv2, RFC 9777; RFC 4861).
    run(
        "nft",
        &["table inet quiet {
            chain arriving {
                type filter hook prerouting priority -400; policy drop;
            }
            chain own {
                type filter hook output priority -400; policy accept;
                icmpv6 type { 133, 143 } drop
            }
        }
        table netdev quiet {
            counter arrived { }
            chain counted {
                type filter hook ingress device \"node\" priority -600; policy accept;
                counter name arrived
            }
        }"],
    );
    run("ip", &["link", "set", "node", "up"]);
    let (own, neighbours): (&[_], &[_]) = match way {
        Way::Ingress => (&["10.0.0.1/24", "fd00::1/64"], &["10.0.0.2", "192.0.2.9", "fd00::2"]),
        Way::Egress => (&["10.0.0.2/24", "192.0.2.9/32", "fd00::2/64"], &["10.0.0.1", "fd00::1"]),
    };
    for address in own {
        let nodad = if address.contains(':') { "nodad" } else { "" };
        run_line(&format!("ip addr add {address} dev node {nodad}"));
    }
    for beyond in ["192.0.2.0/24", "224.0.0.0/4"] {
        run("ip", &["route", "add", beyond, "dev", "node"]);
    }
    for neighbour in neighbours {
        run_line(&format!("ip neigh replace {neighbour} lladdr {peer} dev node nud permanent"));
    }
    tap
}
