//! The interfaces of a network namespace, read with rtnetlink.

use std::io;

use rtnetlink::{
    LinkUnspec,
    packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_DUMP, NLM_F_EXCL},
    packet_route::{
        RouteNetlinkMessage,
        link::{LinkAttribute, LinkExtMask, LinkFlags, LinkInfo, LinkMessage, LinkXdp},
    },
};

use netsplit_host::netlink::ask;
use netsplit_spec::policy::PlannedRule;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    pub name: String,
    pub index: u32,
    /// Administratively up.
    pub up: bool,
    /// The kind of a virtual interface, such as `veth` or `bridge`; `None` for hardware and `lo`.
    pub kind: Option<String>,
    pub xdp: XdpState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XdpState {
    Free,
    Ours(XdpMode),
    Foreign {
        /// The program's id, as in `bpftool prog show`.
        program: u32,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum XdpMode {
    Native,
    /// In the stack, on an `skb`.
    Generic,
}

#[derive(Debug, thiserror::Error)]
pub enum InterfaceError {
    #[error("the kernel did not list its interfaces")]
    List(#[source] io::Error),
    #[error("the kernel did not change the interface")]
    Change(#[source] io::Error),
}

/// Lists the interfaces of the calling thread's network namespace. An XDP program whose id is in `ours`
/// counts as netsplit's.
pub fn interfaces(ours: Option<u32>) -> Result<Vec<Interface>, InterfaceError> {
    Ok(link_messages()?.iter().map(|message| interface(message, ours)).collect())
}

/// Returns what the kernel says of each interface of the calling thread's network namespace.
pub(super) fn link_messages() -> Result<Vec<LinkMessage>, InterfaceError> {
    let mut question = LinkMessage::default();
    // Statistics would be most of the answer, and are not needed.
    question.attributes.push(LinkAttribute::ExtMask(LinkExtMask::SkipStats));
    let answers = ask(RouteNetlinkMessage::GetLink(question), NLM_F_DUMP).map_err(InterfaceError::List)?;
    let links = answers.into_iter().filter_map(|answer| match answer {
        RouteNetlinkMessage::NewLink(link) => Some(link),
        _ => None,
    });
    Ok(links.collect())
}

/// Brings an interface of the calling thread's network namespace up.
pub fn bring_up(name: &str) -> Result<(), InterfaceError> {
    change(LinkUnspec::new_with_name(name).up().build())
}

/// Changes an interface of the calling thread's network namespace.
pub(super) fn change(message: LinkMessage) -> Result<(), InterfaceError> {
    ask(RouteNetlinkMessage::NewLink(message), NLM_F_ACK).map(drop).map_err(InterfaceError::Change)
}

/// Creates an interface in the calling thread's network namespace.
pub(crate) fn link(message: LinkMessage) -> Result<(), InterfaceError> {
    let flags = NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL;
    ask(RouteNetlinkMessage::NewLink(message), flags).map(drop).map_err(InterfaceError::Change)
}

pub(super) fn interface(message: &LinkMessage, ours: Option<u32>) -> Interface {
    let mut interface = Interface {
        name: String::new(),
        index: message.header.index,
        up: message.header.flags.contains(LinkFlags::Up),
        kind: None,
        xdp: XdpState::Free,
    };
    for attribute in &message.attributes {
        match attribute {
            LinkAttribute::IfName(name) => interface.name.clone_from(name),
            LinkAttribute::LinkInfo(infos) => {
                interface.kind = infos.iter().find_map(|info| match info {
                    LinkInfo::Kind(kind) => Some(kind.to_string()),
                    _ => None,
                });
            }
            LinkAttribute::Xdp(xdp) => interface.xdp = xdp_state(xdp, ours),
            _ => {}
        }
    }
    interface
}

fn xdp_state(attributes: &[LinkXdp], ours: Option<u32>) -> XdpState {
    let mut program = None;
    let mut mode = XdpMode::Native;
    for attribute in attributes {
        match attribute {
            LinkXdp::ProgId(id) => program = program.or(Some(*id)),
            LinkXdp::SkbProgId(id) => {
                program = Some(*id);
                mode = XdpMode::Generic;
            }
            LinkXdp::DrvProgId(id) | LinkXdp::HwProgId(id) => program = Some(*id),
            _ => {}
        }
    }
    match program {
        None => XdpState::Free,
        Some(id) if Some(id) == ours => XdpState::Ours(mode),
        Some(program) => XdpState::Foreign { program },
    }
}

/// Returns the interfaces that a rule names, if they exist. A rule that spares some names all others.
pub(super) fn named<'a>(
    rule: &'a PlannedRule,
    present: &'a [Interface],
) -> impl Iterator<Item = &'a Interface> {
    let is_bound = !rule.interfaces.is_empty() || !rule.spared_interfaces.is_empty();
    let is_spared_lo =
        |interface: &Interface| interface.name == "lo" && rule.interfaces.is_empty() && !rule.loopback;
    present
        .iter()
        .filter(move |interface| is_bound && rule.is_on(Some(&interface.name)) && !is_spared_lo(interface))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn xdp_programs_are_distinguished() {
        for (attributes, state) in [
            (vec![], XdpState::Free),
            (vec![LinkXdp::ProgId(3), LinkXdp::DrvProgId(3)], XdpState::Ours(XdpMode::Native)),
            (vec![LinkXdp::ProgId(3), LinkXdp::SkbProgId(3)], XdpState::Ours(XdpMode::Generic)),
            (vec![LinkXdp::ProgId(4), LinkXdp::DrvProgId(4)], XdpState::Foreign { program: 4 }),
        ] {
            assert_eq!(xdp_state(&attributes, Some(3)), state, "{attributes:?}");
        }
    }
}
