//! Splits the TCP packets of `lo`, which have up to 64 KiB, into those of a usual link. Pure.

use probe_ebpf::{
    bytes::Bytes,
    decode::{Family, Packet, decode, protocol::TCP, tcp_flag},
    reply::Checksum,
};

use super::device::VIRTIO_HEADER;

/// The longest IP packet on a usual link.
const USUAL_MTU: usize = 1500;

/// The beginning of a frame's header if its checksum is still to be computed, and it is one segment (`VIRTIO_NET_HDR_F_NEEDS_CSUM`).
const UNFINISHED: [u8; 2] = [1, 0];

/// One direction of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Connection {
    pub(super) addresses: [[u8; 16]; 2],
    pub(super) ports: [u16; 2],
}

#[derive(Debug)]
pub(super) struct Segment {
    pub(super) sequence: u32,
    /// The number of its data bytes, at least 1.
    pub(super) length: u32,
    /// The frame as the holder's device has it.
    pub(super) frame: Vec<u8>,
}

/// Returns the segments of a frame from the holder's device. Returns `None` if it has no data of a TCP stream.
pub(super) fn split(frame: &[u8]) -> Option<(Connection, Vec<Segment>)> {
    let (header, frame) = frame.split_at_checked(VIRTIO_HEADER)?;
    let packet = decode(frame).ok()??;
    let is_plain = packet.protocol == TCP && packet.tcp_flags & (tcp_flag::SYN | tcp_flag::RST) == 0;
    if !is_plain || !header.starts_with(&UNFINISHED) || packet.data >= packet.end {
        return None;
    }
    let size = USUAL_MTU.checked_sub(packet.data - packet.network)?.max(1);
    let mut segments = Vec::new();
    for (index, data) in frame.get(packet.data..packet.end)?.chunks(size).enumerate() {
        let piece = piece(frame, &packet, index * size, data)?;
        segments.push(Segment {
            sequence: piece.u32_at(packet.transport + 4)?,
            length: u32::try_from(data.len()).ok()?,
            frame: [header, &piece].concat(),
        });
    }
    let addresses = [packet.source(frame)?, packet.destination(frame)?];
    Some((Connection { addresses, ports: [packet.source_port, packet.destination_port] }, segments))
}

/// Returns a frame with the data that stand at `offset` in the packet's own.
fn piece(frame: &[u8], packet: &Packet, offset: usize, data: &[u8]) -> Option<Vec<u8>> {
    let mut piece = [&frame[..packet.data], data].concat();
    let mut write = |at: usize, bytes: &[u8]| piece[at..at + bytes.len()].copy_from_slice(bytes);
    let (ip, tcp) = (packet.network, packet.transport);
    let removed = u16::try_from(packet.end - packet.data - data.len()).ok()?;
    let without_removed = |sum: u16| Checksum::default().word(sum).word(!removed).finish();
    let length = if packet.family == Family::V4 { ip + 2 } else { ip + 4 };
    write(length, &frame.u16_at(length)?.checked_sub(removed)?.to_be_bytes());
    if packet.family == Family::V4 {
        write(ip + 10, &without_removed(!frame.u16_at(ip + 10)?));
    }
    let sequence = frame.u32_at(tcp + 4)?.wrapping_add(u32::try_from(offset).ok()?);
    write(tcp + 4, &sequence.to_be_bytes());
    if packet.data + offset + data.len() < packet.end {
        write(tcp + 13, &[packet.tcp_flags & !tcp_flag::FIN]);
    }
    // An unfinished checksum is the plain sum of the pseudo-header, which has the length.
    write(tcp + 16, &without_removed(frame.u16_at(tcp + 16)?).map(|byte| !byte));
    Some(piece)
}
