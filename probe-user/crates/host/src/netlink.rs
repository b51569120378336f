//! Requests to the kernel by netlink, from the calling thread's network namespace.

use std::{
    io,
    time::{Duration, Instant},
};

use libc::NETLINK_ROUTE;
use rtnetlink::{
    packet_core::{
        Emitable, NLM_F_DUMP_INTR, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
        NetlinkMessagePayload, NetlinkPayload,
    },
    packet_route::RouteNetlinkMessage,
    sys::{Socket, SocketAddr},
};

/// How long an interrupted dump is repeated.
const PATIENCE: Duration = Duration::from_secs(10);

/// Asks about interfaces, addresses, routes or qdiscs (rtnetlink(7)), or changes them. Otherwise like [`ask_of`].
pub fn ask(message: RouteNetlinkMessage, flags: u16) -> io::Result<Vec<RouteNetlinkMessage>> {
    ask_of(NETLINK_ROUTE, message, flags)
}

/// Sends a message and reads answers until the kernel has finished, acknowledged or refused. So `flags` must contain
/// `NLM_F_DUMP` or `NLM_F_ACK`. Repeats a dump that a change has interrupted, because it can lack objects that did not change.
pub fn ask_of<M: NetlinkMessagePayload + NetlinkDeserializable>(
    protocol: i32,
    message: M,
    flags: u16,
) -> io::Result<Vec<M>> {
    let mut question = NetlinkMessage::new(NetlinkHeader::default(), NetlinkPayload::InnerMessage(message));
    question.header.flags = NLM_F_REQUEST | flags;
    let mut bytes = Vec::new();
    question.emit(&mut bytes).map_err(io::Error::other)?;
    let began = Instant::now();
    while began.elapsed() < PATIENCE {
        if let Some(answers) = ask_once(protocol, &bytes)? {
            return Ok(answers);
        }
    }
    Err(io::Error::other("another program changed the list each time that netsplit read it; try again"))
}

/// Returns `None` if a change has interrupted the dump.
fn ask_once<M: NetlinkDeserializable>(protocol: i32, bytes: &[u8]) -> io::Result<Option<Vec<M>>> {
    let socket = Socket::new(protocol)?;
    let kernel = SocketAddr::new(0, 0);
    socket.send_to(bytes, &kernel, 0)?;
    let mut answers = Vec::new();
    loop {
        let (datagram, _) = socket.recv_from_full()?;
        let mut rest = datagram.as_slice();
        while !rest.is_empty() {
            let answer = NetlinkMessage::deserialize(rest).map_err(io::Error::other)?;
            if answer.header.flags & NLM_F_DUMP_INTR != 0 {
                return Ok(None);
            }
            match answer.payload {
                NetlinkPayload::InnerMessage(message) => answers.push(message),
                NetlinkPayload::Error(error) if error.code != 0 => return Err(error.to_io()),
                // An error message with the code 0 is an acknowledgement.
                NetlinkPayload::Error(_) | NetlinkPayload::Done(_) => return Ok(Some(answers)),
                _ => {}
            }
            // Messages begin at multiples of four (`NLMSG_ALIGN`).
            let length = (answer.header.length as usize).next_multiple_of(4);
            rest = rest.get(length..).unwrap_or_default();
        }
    }
}
