//! Sends a flood of UDP packets, either as a driver would send them or through packet sockets.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, UdpSocket},
    os::fd::{AsRawFd, OwnedFd},
    time::{Duration, Instant},
};

use netsplit_host::within;
use netsplit_spec::cluster::Target;
use probe_ebpf::frames::{Frame, Network, Transport};

use super::contender::{MISSED_PORT, PORT};
use crate::{
    Explain, Failure,
    harness::{self, Pair},
    kernel::{Kind, load, send_frames},
};

/// The fields in which the frames of the flood differ.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Template {
    pub(crate) source: Ipv4Addr,
    pub(crate) port: u16,
}

/// The end of the cable that sends.
pub(crate) struct Sender {
    peer: Target,
    ifindex: u32,
    to: [u8; 6],
    from: [u8; 6],
    program: OwnedFd,
    sockets: Vec<OwnedFd>,
    // Nothing reads from these sockets. They only keep the ports open.
    _receivers: Vec<UdpSocket>,
}

impl Sender {
    pub(crate) fn new(pair: &Pair) -> Result<Self, Failure> {
        let program = load(Kind::Xdp, Kind::Xdp.answers()).explain("a sender")?;
        let bind = |target: &Target, address: IpAddr, port: u16| {
            let bound = within(target, || UdpSocket::bind((address, port))).explain("a namespace")?;
            bound.explain("a UDP socket")
        };
        let receivers = [PORT, MISSED_PORT].map(|port| bind(&pair.node_target(), Pair::V4, port));
        let (_, to) = link(&pair.node)?;
        let (ifindex, from) = link(&pair.peer)?;
        let open = || (0..2).map(|_| harness::packet_socket("eth0", 0)).collect::<io::Result<Vec<_>>>();
        let sockets = within(&pair.peer_target(), open).explain("the peer's namespace")?;
        let sockets = sockets.explain("a packet socket")?;
        let receivers = receivers.into_iter().collect::<Result<Vec<_>, _>>()?;
        Ok(Self { peer: pair.peer_target(), ifindex, to, from, program, sockets, _receivers: receivers })
    }

    /// Sends copies of each template in turn, as a driver would, for about as long as `slice`. Returns how many frames were
    /// sent, and how many seconds that took. Some kernels refuse this, even to root.
    pub(crate) fn by_frames(&self, templates: &[Template], slice: Duration) -> Result<(u64, f64), Failure> {
        const FEW: f64 = 1024.0;
        const MANY: f64 = 65_536.0;
        let (mut sent, mut took, mut count) = (0, 0.0, FEW);
        for template in templates {
            let frame = self.frame(*template);
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "between few and many"
            )]
            let copies = count as u32;
            let ns = within(&self.peer, || send_frames(&self.program, self.ifindex, &frame, copies))
                .explain("the peer's namespace")?
                .explain("this kernel sends no live frames (BPF_F_TEST_XDP_LIVE_FRAMES)")?;
            let each = f64::from(ns) / 1e9;
            sent += u64::from(copies);
            took += each * f64::from(copies);
            // The time of these copies decides how many copies of the next template fit into the slice.
            count = (slice.as_secs_f64() / each.max(1e-9) / 4.0).clamp(FEW, MANY);
        }
        Ok((sent, took))
    }

    fn frame(&self, template: Template) -> Vec<u8> {
        let IpAddr::V4(node) = Pair::V4 else { return Vec::new() };
        let network =
            Network::V4 { source: template.source.octets(), destination: node.octets(), options: 0 };
        let transport = Transport::Udp { source: 40000, destination: template.port };
        Frame { to: self.to, from: self.from, network, transport, data: 18, ..Frame::tcp(0, 0, 0) }.bytes()
    }

    /// Sends copies of the templates in turn for as long as `slice`, with a thread for each socket.
    pub(crate) fn by_sockets(&self, templates: &[Template], slice: Duration) -> Result<(), Failure> {
        let frames: Vec<_> = templates.iter().map(|template| self.frame(*template)).collect();
        let until = Instant::now() + slice;
        let ended = harness::at_once(&self.sockets, |socket| send_until(socket, &frames, until));
        ended.into_iter().try_for_each(|ended| ended.explain("sendmmsg"))
    }
}

/// Sends the frames in turn until the given moment, many with each call (`sendmmsg(2)`).
fn send_until(socket: &OwnedFd, frames: &[Vec<u8>], until: Instant) -> io::Result<()> {
    const AT_ONCE: u32 = 64;
    let mut pieces: Vec<_> = frames
        .iter()
        .map(|frame| libc::iovec { iov_base: frame.as_ptr().cast_mut().cast(), iov_len: frame.len() })
        .collect();
    // SAFETY: zeros are a message without address, control data and flags.
    let empty: libc::mmsghdr = unsafe { std::mem::zeroed() };
    let mut messages = [empty; AT_ONCE as usize];
    for (message, at) in messages.iter_mut().zip((0..pieces.len()).cycle()) {
        message.msg_hdr.msg_iov = &raw mut pieces[at];
        message.msg_hdr.msg_iovlen = 1;
    }
    while Instant::now() < until {
        // SAFETY: the messages and the frames that they point at outlive the call.
        let sent = unsafe { libc::sendmmsg(socket.as_raw_fd(), messages.as_mut_ptr(), AT_ONCE, 0) };
        if sent < 0 {
            let error = io::Error::last_os_error();
            // ENOBUFS means that the receiver's queue is full. The flood continues nevertheless.
            if error.raw_os_error() != Some(libc::ENOBUFS) {
                return Err(error);
            }
        }
    }
    Ok(())
}

/// Returns the index and the hardware address of a namespace's end of the cable.
fn link(namespace: &str) -> Result<(u32, [u8; 6]), Failure> {
    let output = harness::run("ip", &["-n", namespace, "-j", "link", "show", "eth0"]);
    let output: serde_json::Value = serde_json::from_str(&output).explain("the interface")?;
    let index = output[0]["ifindex"].as_u64().and_then(|index| u32::try_from(index).ok());
    let bytes = output[0]["address"].as_str().map(|address| {
        address.split(':').filter_map(|byte| u8::from_str_radix(byte, 16).ok()).collect::<Vec<_>>()
    });
    let address = bytes.and_then(|bytes| <[u8; 6]>::try_from(bytes).ok());
    index.zip(address).ok_or_else(|| Failure::new("the interface has no index, or no address"))
}
