//! Captures the SYNs and datagrams of a network namespace, on all its interfaces.

use std::{
    io::{self, Read},
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use super::Opening;
use netsplit_protocol::agent::Transport;

/// `ETH_P_ALL`, in the order of the network.
const EVERY_PROTOCOL: u16 = 3_u16.to_be();

/// The bytes of a packet that are kept: the longest header of IPv4, and the flags of TCP.
const HEAD: u8 = 80;

/// A program in classic BPF that keeps UDP, VRRP, and TCP with SYN. All other traffic of a busy server stays in the kernel.
const FILTER: [SockFilter; 16] = [
    SockFilter::new(0x30, 0, 0, 0),           //  0: load the first byte
    SockFilter::new(0x74, 0, 0, 4),           //  1: take its IP version
    SockFilter::new(0x15, 0, 3, 4),           //  2: if it is not 4, go to 6
    SockFilter::new(0x30, 0, 0, 9),           //  3: load the protocol
    SockFilter::new(0xb1, 0, 0, 0),           //  4: X is the length of the header
    SockFilter::new(0x05, 0, 0, 3),           //  5: go to 9
    SockFilter::new(0x15, 0, 8, 6),           //  6: drop, unless the version is 6
    SockFilter::new(0x30, 0, 0, 6),           //  7: load the next header
    SockFilter::new(0x01, 0, 0, 40),          //  8: X is the length of the header
    SockFilter::new(0x15, 4, 0, 17),          //  9: keep UDP
    SockFilter::new(0x15, 3, 0, 112),         // 10: keep VRRP
    SockFilter::new(0x15, 0, 3, 6),           // 11: drop, unless it is TCP
    SockFilter::new(0x50, 0, 0, 13),          // 12: load the flags, at X + 13
    SockFilter::new(0x45, 0, 1, 0x02),        // 13: drop, unless SYN is set
    SockFilter::new(0x06, 0, 0, HEAD as u32), // 14: keep
    SockFilter::new(0x06, 0, 0, 0),           // 15: drop
];

pub struct Capture(Socket);

impl Capture {
    /// Begins to capture in the namespace of the calling thread.
    pub fn open() -> io::Result<Self> {
        // A datagram socket leaves out the header of the link, whatever the interface is.
        let socket =
            Socket::new(Domain::PACKET, Type::DGRAM, Some(Protocol::from(i32::from(EVERY_PROTOCOL))))?;
        socket.attach_filter(&FILTER)?;
        socket.set_read_timeout(Some(Duration::from_millis(100)))?;
        Ok(Self(socket))
    }

    /// Reads one packet. Returns `None` if it opens nothing, or if none comes soon.
    pub fn next_opening(&mut self) -> io::Result<Option<Opening>> {
        let mut head = [0; HEAD as usize];
        match self.0.read(&mut head) {
            Ok(length) => Ok(decode(&head[..length])),
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

fn decode(packet: &[u8]) -> Option<Opening> {
    let (protocol, from, to, rest) = match packet.first()? >> 4 {
        4 => {
            // Only the first fragment has ports.
            if u16::from_be_bytes(bytes(packet, 6)?) & 0x1fff != 0 {
                return None;
            }
            let address = |at| bytes::<4>(packet, at).map(IpAddr::from);
            (*packet.get(9)?, address(12)?, address(16)?, packet.get(4 * usize::from(packet[0] & 0xf)..)?)
        }
        6 => {
            let address = |at| bytes::<16>(packet, at).map(IpAddr::from);
            (*packet.get(6)?, address(8)?, address(24)?, packet.get(40..)?)
        }
        _ => return None,
    };
    let transport = match protocol {
        // SYN without ACK.
        6 if rest.get(13)? & 0x12 == 0x02 => Transport::Tcp,
        17 => Transport::Udp,
        112 => {
            return Some(Opening { transport: Transport::Vrrp, from: (from, 0).into(), to: (to, 0).into() });
        }
        _ => return None,
    };
    let end = |address, at| Some(SocketAddr::new(address, u16::from_be_bytes(bytes(rest, at)?)));
    Some(Opening { transport, from: end(from, 0)?, to: end(to, 2)? })
}

fn bytes<const N: usize>(packet: &[u8], at: usize) -> Option<[u8; N]> {
    packet.get(at..)?.first_chunk().copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_syn_vrrp_or_a_first_fragment_of_udp_opens_something() {
        let packet = |protocol, fragment, flags| {
            // The header has one word of options.
            let ip =
                [0x46, 0, 0, 0, 0, 0, 0, fragment, 64, protocol, 0, 0, 10, 0, 0, 1, 10, 0, 0, 2, 1, 1, 1, 1];
            [&ip[..], &[0x9c, 0x40, 0x15, 0x38, 0, 0, 0, 0, 0, 0, 0, 0, 0x50, flags]].concat()
        };
        let (from, to) = ("10.0.0.1:40000".parse().unwrap(), "10.0.0.2:5432".parse().unwrap());
        assert_eq!(decode(&packet(6, 0, 0x02)), Some(Opening { transport: Transport::Tcp, from, to }));
        assert_eq!(decode(&packet(17, 0, 0)), Some(Opening { transport: Transport::Udp, from, to }));
        assert_eq!(
            decode(&packet(112, 0, 0)).map(|it| (it.transport, it.to.port())),
            Some((Transport::Vrrp, 0))
        );
        assert_eq!(decode(&packet(6, 0, 0x12)), None);
        assert_eq!(decode(&packet(17, 185, 0)), None);
        assert_eq!(decode(&packet(6, 0, 0x02)[..30]), None);
    }
}
