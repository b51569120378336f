//! The TAP device that carries packets to their holder and back (Linux, `Documentation/networking/tuntap.rst`).

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read, Write},
    mem,
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd},
        unix::fs::OpenOptionsExt,
    },
    path::Path,
    time::Duration,
};

use probe_ebpf::decode::{ETHERTYPE_VLAN, VLAN_IDENTIFIER};
use rtnetlink::{
    LinkUnspec,
    packet_core::NLM_F_ACK,
    packet_route::{RouteNetlinkMessage, link::LinkMessage},
};

use super::{DEVICE, Ending, is_device};
use crate::backend::{
    Interface, InterfaceError, RevertScope,
    datapath::{DatapathError, Pins},
    interface::change,
    interfaces,
    nft::untracked,
};
use netsplit_base::clock::wait_until;
use netsplit_host::{namespace_files, netlink::ask, within_file};

/// The size of `struct virtio_net_hdr` of `linux/virtio_net.h`, which comes before each frame. It says what the kernel
/// leaves to the device: segmentation and a checksum. The holder sends it back unchanged.
pub(super) const VIRTIO_HEADER: usize = 10;

/// The offset of a frame's VLAN tag, after the two link-layer addresses.
const TAG: usize = VIRTIO_HEADER + 12;

/// The offset of a frame's IP header, after the tag and the type.
pub(super) const BEFORE_IP: usize = TAG + 6;

/// The largest read: a frame of segments, with its headers.
pub(super) const LONGEST: usize = 1 << 17;

/// How many packets can wait for the holder to read them.
const QUEUE_PACKETS: u32 = 4096;

/// How long a holder may take to send on what it holds.
const FLUSHED_WITHIN: Duration = Duration::from_millis(800);

/// The segments that our device accepts without splitting: all kinds that the kernel sends (`TUN_F_CSUM`, `TSO4`,
/// `TSO6`, `TSO_ECN` of `linux/if_tun.h`), and those of UDP, which exist since Linux 6.2 (`USO4`, `USO6`).
const SEGMENTS: libc::c_ulong = 0x0f;
const DATAGRAM_SEGMENTS: libc::c_ulong = 0x60;
const CHECKSUM: libc::c_ulong = 0x01;

/// A TAP device. Dropping it removes the device.
#[derive(Debug)]
pub struct Device {
    file: File,
    name: String,
}

impl Device {
    /// Creates the device in the calling thread's network namespace. It is down.
    pub fn new() -> io::Result<Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).custom_flags(libc::O_NONBLOCK);
        let file = options.open("/dev/net/tun")?;
        let name = format!("{DEVICE}{}", std::process::id());
        // SAFETY: all zeroes are a valid `ifreq`.
        let mut request: libc::ifreq = unsafe { mem::zeroed() };
        for (to, from) in request.ifr_name.iter_mut().zip(name.bytes()) {
            // A C character is signed on some architectures only.
            *to = libc::c_char::from_ne_bytes([from]);
        }
        let flags = libc::IFF_TAP | libc::IFF_NO_PI | libc::IFF_VNET_HDR;
        request.ifr_ifru.ifru_flags = i16::try_from(flags).map_err(io::Error::other)?;
        // SAFETY: the request is an `ifreq`, and lives until the call returns.
        if unsafe { libc::ioctl(file.as_raw_fd(), libc::TUNSETIFF, &raw mut request) } < 0 {
            return Err(io::Error::last_os_error());
        }
        let device = Self { file, name };
        device.offload(SEGMENTS | DATAGRAM_SEGMENTS).or_else(|_| device.offload(SEGMENTS))?;
        Ok(device)
    }

    /// Makes the kernel hand over each segment as a frame of its own, as the wire has it.
    pub(super) fn split_segments(&self) -> io::Result<()> {
        self.offload(CHECKSUM)
    }

    fn offload(&self, what: libc::c_ulong) -> io::Result<()> {
        // SAFETY: the argument is a number.
        let result = unsafe { libc::ioctl(self.file.as_raw_fd(), libc::TUNSETOFFLOAD, what) };
        if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Moves the device into the network namespace of this file. The device's file descriptor still belongs to the old
    /// namespace, so the process that holds it does not keep the new namespace alive.
    pub(super) fn send_to(&self, namespace: BorrowedFd<'_>) -> Result<(), InterfaceError> {
        change(LinkUnspec::new_with_name(&self.name).setns_by_fd(namespace.as_raw_fd()).build())
    }

    /// Brings the device up in its current namespace, and returns its index there.
    pub(super) fn bring_up(&self) -> Result<u32, InterfaceError> {
        // Without an address, the kernel does not search for neighbours or routers. Without IPv6, the file does not
        // exist.
        let _ = fs::write(format!("/proc/sys/net/ipv6/conf/{}/disable_ipv6", self.name), "1");
        let up = LinkUnspec::new_with_name(&self.name).txqueuelen(QUEUE_PACKETS).up().build();
        change(up)?;
        let found = interfaces(None)?.into_iter().find(|interface| interface.name == self.name);
        found
            .map(|interface| interface.index)
            .ok_or_else(|| InterfaceError::List(io::Error::other("the device went at once")))
    }

    /// Reads a frame with its header. Returns the frame's VLAN tag (0 without a tag) and the frame. Returns `None` if no frame is waiting.
    pub(super) fn read<'b>(&mut self, buffer: &'b mut [u8]) -> io::Result<Option<(u16, &'b [u8])>> {
        match self.file.read(buffer) {
            Ok(length) => {
                let frame = &buffer[..length];
                Ok(Some((tag(frame), frame)))
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Sends a frame back, exactly as it was read.
    pub(super) fn write(&mut self, frame: &[u8]) -> io::Result<()> {
        self.file.write(frame).map(drop)
    }
}

impl AsFd for Device {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

/// Returns the VLAN identifier of a frame, or 0 if it has none.
fn tag(frame: &[u8]) -> u16 {
    match frame.get(TAG..TAG + 4) {
        Some(&[a, b, c, d]) if [a, b] == ETHERTYPE_VLAN.to_be_bytes() => {
            u16::from_be_bytes([c, d]) & VLAN_IDENTIFIER
        }
        _ => 0,
    }
}

/// Waits until the holders of these devices have sent on their packets and ended. Then removes the remaining devices,
/// so that a stopped holder cannot keep them.
pub(in crate::backend::datapath) fn end(pins: &Pins, devices: &Ending) -> Result<(), DatapathError> {
    if devices.is_empty() {
        return Ok(());
    }
    // If the namespace no longer exists, neither do its devices.
    let Some(home) = pins.home() else { return Ok(()) };
    within_file(&home, || {
        let there = || {
            let left = ours()?.into_iter().map(|device| device.index).filter(|index| devices.contains(index));
            Ok::<_, InterfaceError>(left.collect::<Vec<_>>())
        };
        wait_until(FLUSHED_WITHIN, Duration::from_millis(10), || !there().is_ok_and(|left| !left.is_empty()));
        there()?.into_iter().try_for_each(remove)?;
        Ok(remove_orphaned_tables()?)
    })
    .unwrap_or(Ok(()))
}

/// Removes the devices of all holders that are processes of the hosts in scope.
pub(in crate::backend::datapath) fn sweep(scope: RevertScope) -> Result<(), InterfaceError> {
    let mut failed = None;
    for file in namespace_files() {
        if let Err(error) = sweep_one(&file, scope) {
            failed = failed.or(Some(error));
        }
    }
    failed.map_or(Ok(()), Err)
}

fn sweep_one(namespace: &Path, scope: RevertScope) -> Result<(), InterfaceError> {
    let is_within = |device: &Interface| scope == RevertScope::EveryHost || is_held_here(&device.name);
    let sweep = || {
        ours()?.iter().filter(|device| is_within(device)).try_for_each(|device| remove(device.index))?;
        remove_orphaned_tables()
    };
    // A namespace that cannot be entered has just been deleted.
    within_file(namespace, sweep).unwrap_or(Ok(()))
}

/// Removes the tables of nft that killed holders have left in the calling thread's namespace.
fn remove_orphaned_tables() -> Result<(), InterfaceError> {
    // The tables are read first, because a new holder makes its device before its table.
    for table in untracked::devices() {
        if !ours()?.iter().any(|device| device.index == table) {
            untracked::remove(table);
        }
    }
    Ok(())
}

/// Returns whether the holder of a device is a process of this host. The device has its id, and does not outlive it.
fn is_held_here(device: &str) -> bool {
    let pid = device.strip_prefix(DEVICE).unwrap_or_default();
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| words.starts_with(b"netsplit\0hold\0"))
}

/// Returns the holders' devices in the calling thread's network namespace.
fn ours() -> Result<Vec<Interface>, InterfaceError> {
    let all = interfaces(None)?.into_iter();
    Ok(all.filter(|found| found.kind.as_deref() == Some("tun") && is_device(&found.name)).collect())
}

fn remove(index: u32) -> Result<(), InterfaceError> {
    let mut link = LinkMessage::default();
    link.header.index = index;
    match ask(RouteNetlinkMessage::DelLink(link), NLM_F_ACK) {
        // Its holder has already removed it.
        Err(error) if error.raw_os_error() == Some(libc::ENODEV) => Ok(()),
        other => other.map(drop).map_err(InterfaceError::Change),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_vlan_tag_of_a_frame_is_read() {
        let mut frame = vec![0; TAG];
        frame.extend([0x81, 0x00, 0x60, 0x07, 0x08, 0x00]);
        assert_eq!(tag(&frame), 7);
        assert_eq!(tag(&frame[..TAG + 3]), 0);
        frame[TAG] = 0x86;
        assert_eq!(tag(&frame), 0);
    }

    #[test]
    fn devices_are_known_by_their_names() {
        for (name, ours) in [("nsplit-1", true), ("nsplit-", false), ("nsplit-x", false), ("eth0", false)] {
            assert_eq!(is_device(name), ours, "{name}");
        }
    }
}
