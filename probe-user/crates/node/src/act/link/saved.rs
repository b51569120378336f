//! What the kernel forgets when a link goes down: routes, IPv6 addresses and permanent neighbours.
//!
//! They are kept as the kernel's own messages (rtnetlink(7)), and sent back to it. So attributes that netsplit does not know come back, too.

use std::{
    collections::BTreeSet,
    fmt, io, iter,
    net::IpAddr,
    thread,
    time::{Duration, Instant},
};

use libc::NETLINK_ROUTE;
use libc::{RTM_NEWADDR, RTM_NEWNEIGH, RTM_NEWROUTE};
use rtnetlink::packet_core::{
    DecodeError, EmitWriter, Emitable, EncodeError, NLM_F_ACK, NLM_F_APPEND, NLM_F_CREATE, NLM_F_DUMP,
    NetlinkDeserializable, NetlinkHeader, NetlinkMessagePayload,
};
use serde::{Deserialize, Serialize};

use super::network::{Link, Network, links, switch};
use crate::act::{notes::place_of, undo::Undone};
use netsplit_base::{errors::in_a_line, shell};
use netsplit_host::{ContainerError, NamespaceError, netlink::ask_of, revert_command, within};
use netsplit_protocol::events::LeftBehind;
use netsplit_spec::cluster::{Node, Target};

/// How long the kernel may refuse a route. It takes one with an IPv6 source only when it has found that address to be unique.
const ROUTE_TIMEOUT: Duration = Duration::from_secs(5);

/// The length of `ifaddrmsg`, and that of `rtmsg` and `ndmsg`.
const ADDRESS_HEADER: usize = 8;
const HEADER: usize = 12;

/// The attribute by which a route names a nexthop object. The kernel deletes these objects with their link.
const RTA_NH_ID: u16 = 30;

/// The flags of a next hop that a user sets: `RTNH_F_PERVASIVE` and `RTNH_F_ONLINK`. The kernel refuses the others.
const OWN_FLAGS: u8 = 2 | 4;

/// The routes that come back by themselves: `RTPROT_REDIRECT`, `RTPROT_KERNEL` and `RTPROT_RA`.
const AUTOMATIC: [u8; 3] = [1, 2, 9];

/// A link as it was before it went down.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedLink {
    node: String,
    pub(crate) place: Target,
    pub(crate) interface: String,
    index: u32,
    /// Addresses first, because routes need them.
    messages: Vec<Message>,
}

impl SavedLink {
    /// Saves a link of the calling thread's namespace. The `floating` address is left out, because another node may have it by then.
    pub(super) fn of(
        network: &Network,
        link: &Link,
        node: &Node,
        floating: Option<IpAddr>,
    ) -> io::Result<Self> {
        let lost = network.depending_on(link);
        let is_lost = |index: Option<u32>| index.is_some_and(|index| lost.contains(&index));
        let is_floating = |address: &Message| {
            let Some(IpAddr::V6(floating)) = floating else { return false };
            attributes(&address.bytes[ADDRESS_HEADER..]).any(|(_, whole)| whole[4..] == floating.octets())
        };
        let mut messages = dump(RTM_NEWADDR, ADDRESS_HEADER)?;
        // The kernel makes new temporary addresses (`IFA_F_TEMPORARY`). It lists the newest address first.
        messages
            .retain(|it| it.is_of(libc::AF_INET6) && it.bytes[2] & 1 == 0 && is_lost(number(&it.bytes, 4)));
        messages.retain(|address| !is_floating(address));
        messages.reverse();
        messages.extend(dump(RTM_NEWROUTE, HEADER)?.iter().filter_map(|it| route(it, &lost)));
        // `NUD_PERMANENT`
        let is_permanent = |it: &Message| u16::from_ne_bytes([it.bytes[8], it.bytes[9]]) & 0x80 != 0;
        let neighbours = dump(RTM_NEWNEIGH, HEADER)?.into_iter();
        messages.extend(neighbours.filter(|it| is_permanent(it) && is_lost(number(&it.bytes, 4))));
        let (place, interface) = (place_of(&node.transport), link.name.clone());
        Ok(Self { node: node.name.clone(), place, interface, index: link.index, messages })
    }

    pub(super) fn take_down(&self) -> io::Result<()> {
        switch(self.index, false)
    }

    /// Returns whether the link still exists, and is down.
    pub(super) fn is_down(&self) -> io::Result<bool> {
        Ok(links()?.iter().any(|link| link.index == self.index && link.name == self.interface && !link.is_up))
    }

    /// Brings the link up, and gives the kernel back what it has forgotten.
    pub(super) fn bring_up(&self) -> io::Result<()> {
        switch(self.index, true)?;
        let deadline = Instant::now() + ROUTE_TIMEOUT;
        let mut missing: Vec<&Message> = self.messages.iter().collect();
        loop {
            // A route may need another one that comes later in the list.
            let mut refusal = None;
            missing.retain(|message| {
                match ask_of(NETLINK_ROUTE, (*message).clone(), NLM_F_ACK | NLM_F_CREATE | NLM_F_APPEND) {
                    Err(error) if error.kind() != io::ErrorKind::AlreadyExists => refusal = Some(error),
                    _ => return false,
                }
                true
            });
            let Some(error) = refusal else { return Ok(()) };
            if Instant::now() >= deadline {
                let count = missing.len();
                return Err(io::Error::other(format!(
                    "it is up, but lacks {count} of its routes and addresses: {error}"
                )));
            }
            thread::sleep(Duration::from_millis(20));
        }
    }

    /// Brings the link up if it is down, from any namespace. Without `undo`, only says that it is down.
    pub(crate) fn recover(&self, undo: bool) -> Undone {
        let left =
            |what: String, command: String| LeftBehind { what, node: Some(self.node.clone()), command };
        let name = &self.interface;
        let was_down = within(&self.place, || {
            let is_down = self.is_down()?;
            if is_down && undo {
                self.bring_up()?;
            }
            io::Result::Ok(is_down)
        });
        match was_down {
            Ok(Ok(true)) if undo => Ok(Some(format!("{self} is up again"))),
            Ok(Ok(true)) => Err(left(
                format!("the link {name} is down: netsplit took it down, and could not bring it up"),
                revert_command(),
            )),
            Ok(Ok(false))
            | Err(NamespaceError::Container(
                ContainerError::Stopped { .. } | ContainerError::Unknown { is_gone: true, .. },
            )) => Ok(None),
            Err(NamespaceError::Open { source, .. }) if source.kind() == io::ErrorKind::NotFound => Ok(None),
            Ok(Err(error)) => Err(left(
                format!("the link {name} cannot be restored: {error}"),
                format!("ip link set {} up; ip route", shell::word(name)),
            )),
            Err(error) => {
                Err(left(format!("the link {name} may be down: {}", in_a_line(&error)), revert_command()))
            }
        }
    }
}

impl fmt::Display for SavedLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the link {} on {}", self.interface, self.node)
    }
}

/// Returns the request that adds a route again, if the route is lost with these links.
fn route(dumped: &Message, lost: &BTreeSet<u32>) -> Option<Message> {
    let (header, rest) = dumped.bytes.split_at(HEADER);
    let flags = number(header, 8)?;
    let is_ip = dumped.is_of(libc::AF_INET) || dumped.is_of(libc::AF_INET6);
    // A cached route (`RTM_F_CLONED`) is not a setting.
    if !is_ip || AUTOMATIC.contains(&header[5]) || flags & 0x200 != 0 {
        return None;
    }
    let mut bytes = [&header[..8], &(flags & u32::from(OWN_FLAGS)).to_ne_bytes()].concat();
    let mut is_lost = false;
    for (kind, whole) in attributes(rest).filter(|(kind, _)| *kind != RTA_NH_ID) {
        let start = bytes.len();
        bytes.extend(whole);
        if kind == libc::RTA_OIF {
            is_lost |= lost.contains(&number(whole, 4)?);
        } else if kind == libc::RTA_MULTIPATH {
            // Each `rtnexthop` begins with its length, as an attribute does. Its flags and its link follow.
            let mut at = start + 4;
            for (_, hop) in attributes(&whole[4..]) {
                is_lost |= lost.contains(&number(hop, 4)?);
                bytes[at + 2] &= OWN_FLAGS;
                at += hop.len();
            }
        }
    }
    is_lost.then_some(Message { kind: dumped.kind, bytes })
}

/// Returns the kind of each attribute, and its bytes with header and padding.
fn attributes(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    iter::from_fn(move || {
        let [a, b, c, d] = *rest.first_chunk()?;
        let length = usize::from(u16::from_ne_bytes([a, b])).max(4).next_multiple_of(4);
        let (whole, next) = rest.split_at_checked(length)?;
        rest = next;
        Some((u16::from_ne_bytes([c, d]), whole))
    })
}

fn number(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_ne_bytes(*bytes.get(at..)?.first_chunk()?))
}

/// Returns all addresses, routes or neighbours. Each has at least its `header`.
fn dump(kind: u16, header: usize) -> io::Result<Vec<Message>> {
    // `RTM_GET…` is `RTM_NEW…` plus two.
    let mut all = ask_of(NETLINK_ROUTE, Message { kind: kind + 2, bytes: vec![0; header] }, NLM_F_DUMP)?;
    all.retain(|message| message.kind == kind && message.bytes.len() >= header);
    Ok(all)
}

/// A message of rtnetlink that is not parsed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Message {
    kind: u16,
    bytes: Vec<u8>,
}

impl Message {
    fn is_of(&self, family: i32) -> bool {
        i32::from(self.bytes[0]) == family
    }
}

impl NetlinkMessagePayload for Message {
    fn message_type(&self) -> u16 {
        self.kind
    }
}

impl Emitable for Message {
    fn emit_value(&self, out: &mut EmitWriter<'_>) -> Result<(), EncodeError> {
        out.append(&self.bytes);
        Ok(())
    }
}

impl NetlinkDeserializable for Message {
    fn deserialize(header: &NetlinkHeader, payload: &[u8]) -> Result<Self, DecodeError> {
        Ok(Self { kind: header.message_type, bytes: payload.to_vec() })
    }
}
