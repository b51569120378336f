//! The network of a lab or a sandbox: a named namespace for each machine, a bridge, and a veth pair from each machine to it.

use std::{
    fs::{self, File},
    io,
    net::Ipv4Addr,
    os::fd::AsRawFd,
    path::Path,
};

use ipnet::Ipv4Net;
use rtnetlink::{
    LinkBridge, LinkUnspec,
    packet_core::{NLM_F_ACK, NLM_F_CREATE, NLM_F_EXCL, NLM_F_REPLACE},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        address::{AddressAttribute, AddressMessage},
        link::{InfoData, InfoKind, InfoVeth, LinkAttribute, LinkFlags, LinkInfo, LinkMessage},
        neighbour::{NeighbourAddress, NeighbourAttribute, NeighbourMessage, NeighbourState},
    },
};
use rustix::{
    io::Errno,
    mount::{MountPropagationFlags, UnmountFlags, mount_bind, mount_bind_recursive, mount_change, unmount},
};

use crate::{netlink::ask, within, within_new};
use netsplit_spec::cluster::Target;

/// The interface of each machine.
pub const INTERFACE: &str = "eth0";

pub const BRIDGE: &str = "br0";

/// Creates a named network namespace, as `ip netns add` does.
pub fn add_namespace(target: &Target) -> io::Result<()> {
    within_new(|| name_namespace(&Target::Local.namespace_path(), target))?
}

/// Gives a name to the network namespace of a file in `/proc`. It then lasts until the name is removed.
pub(crate) fn name_namespace(namespace: &Path, target: &Target) -> io::Result<()> {
    let path = target.namespace_path();
    if let Some(folder) = path.parent() {
        share(folder)?;
    }
    File::create_new(&path)?;
    mount_bind(namespace, &path).map_err(io::Error::from).inspect_err(|_| drop(fs::remove_file(&path)))
}

/// Makes the folder of the names a shared mount, so that other mount namespaces see each name come and go. `ip` takes the same lock.
fn share(folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let lock = File::open(folder)?;
    lock.lock()?;
    let make_shared = || mount_change(folder, MountPropagationFlags::SHARED | MountPropagationFlags::REC);
    if make_shared() == Err(Errno::INVAL) {
        // It is no mount yet.
        mount_bind_recursive(folder, folder)?;
    }
    Ok(make_shared()?)
}

/// Removes the name of a network namespace. A missing one is no error.
pub fn remove_namespace(target: &Target) -> io::Result<()> {
    let path = target.namespace_path();
    // It is no mount if its maker was killed early. After any other error, the file cannot be removed either.
    let _ = unmount(&path, UnmountFlags::DETACH);
    match fs::remove_file(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Creates the bridge in a network namespace. With an address, that namespace can talk to the machines.
pub fn add_bridge(switch: &Target, address: Option<Ipv4Net>, mtu: u32) -> io::Result<()> {
    inside(switch, || {
        let mut bridge = LinkBridge::new(BRIDGE).mtu(mtu).up().build();
        // Otherwise it takes the address of a port, which changes when ports come and go.
        bridge.attributes.extend(address.map(|own| LinkAttribute::Address(hardware_address(own.addr()))));
        create(RouteNetlinkMessage::NewLink(bridge))?;
        address.map_or(Ok(()), |address| add_address(BRIDGE, address))
    })
}

/// Connects a machine to the bridge. `port` names the bridge's end of the veth pair. Neither end appears in the caller's own namespace.
pub fn connect(machine: &Target, address: Ipv4Net, switch: &Target, port: &str, mtu: u32) -> io::Result<()> {
    let namespace = File::open(machine.namespace_path())?;
    let mut own_end = LinkUnspec::new_with_name(INTERFACE).mtu(mtu).build();
    own_end.attributes.push(LinkAttribute::Address(hardware_address(address.addr())));
    own_end.attributes.push(LinkAttribute::NetNsFd(namespace.as_raw_fd()));
    inside(switch, || {
        let mut pair = LinkUnspec::new_with_name(port).mtu(mtu).up().build();
        let veth = vec![
            LinkInfo::Kind(InfoKind::Veth),
            LinkInfo::Data(InfoData::Veth(vec![InfoVeth::Peer(own_end)])),
        ];
        pair.attributes.push(LinkAttribute::LinkInfo(veth));
        pair.attributes.push(LinkAttribute::Controller(link(BRIDGE)?.header.index));
        create(RouteNetlinkMessage::NewLink(pair))
    })?;
    inside(machine, || {
        add_address(INTERFACE, address)?;
        set_link(INTERFACE, true)?;
        set_link("lo", true)
    })?;
    // The kernel notices a carrier up to a second late, unless a program asks for the link.
    inside(machine, || link(INTERFACE))?;
    inside(switch, || link(port).and_then(|_| link(BRIDGE)).map(drop))
}

/// Deletes a machine's veth pair.
pub fn disconnect(machine: &Target) -> io::Result<()> {
    let message = LinkUnspec::new_with_name(INTERFACE).build();
    inside(machine, || ask(RouteNetlinkMessage::DelLink(message), NLM_F_ACK).map(drop))
}

/// Brings an interface up or down. It keeps its address.
pub fn switch_link(machine: &Target, interface: &str, up: bool) -> io::Result<()> {
    inside(machine, || set_link(interface, up))
}

pub fn is_up(machine: &Target, interface: &str) -> io::Result<bool> {
    inside(machine, || Ok(link(interface)?.header.flags.contains(LinkFlags::Up)))
}

/// Tells a machine the hardware addresses of others for good, so that it needs no ARP for them.
pub fn fix_neighbours(machine: &Target, neighbours: &[Ipv4Addr]) -> io::Result<()> {
    inside(machine, || {
        let ifindex = link(INTERFACE)?.header.index;
        for &address in neighbours {
            let mut entry = NeighbourMessage::default();
            (entry.header.family, entry.header.ifindex) = (AddressFamily::Inet, ifindex);
            entry.header.state = NeighbourState::Permanent;
            entry.attributes.push(NeighbourAttribute::Destination(NeighbourAddress::Inet(address)));
            entry.attributes.push(NeighbourAttribute::LinkLayerAddress(hardware_address(address)));
            ask(RouteNetlinkMessage::NewNeighbour(entry), NLM_F_ACK | NLM_F_CREATE | NLM_F_REPLACE)?;
        }
        Ok(())
    })
}

/// Returns a locally administered Ethernet address that contains the IP address.
fn hardware_address(address: Ipv4Addr) -> Vec<u8> {
    [&[0x02, 0x6e][..], &address.octets()].concat()
}

fn inside<T: Send>(target: &Target, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    within(target, work).map_err(io::Error::other)?
}

fn link(name: &str) -> io::Result<LinkMessage> {
    let answers = ask(RouteNetlinkMessage::GetLink(LinkUnspec::new_with_name(name).build()), NLM_F_ACK)?;
    match answers.into_iter().next() {
        Some(RouteNetlinkMessage::NewLink(link)) => Ok(link),
        _ => Err(Errno::NODEV.into()),
    }
}

fn set_link(name: &str, up: bool) -> io::Result<()> {
    let link = LinkUnspec::new_with_name(name);
    let message = if up { link.up() } else { link.down() }.build();
    ask(RouteNetlinkMessage::NewLink(message), NLM_F_ACK).map(drop)
}

fn add_address(interface: &str, address: Ipv4Net) -> io::Result<()> {
    let mut message = AddressMessage::default();
    (message.header.family, message.header.prefix_len) = (AddressFamily::Inet, address.prefix_len());
    message.header.index = link(interface)?.header.index;
    message.attributes.push(AddressAttribute::Local(address.addr().into()));
    create(RouteNetlinkMessage::NewAddress(message))
}

fn create(message: RouteNetlinkMessage) -> io::Result<()> {
    ask(message, NLM_F_ACK | NLM_F_CREATE | NLM_F_EXCL).map(drop)
}
