//! Tests the fields of a RST. `probe-user/testing/fuzz` checks whole answers with an independent decoder.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

use probe_ebpf::{
    decode::{Packet, decode, tcp_flag},
    frames::Frame,
    reply::reset,
};

fn decoded(bytes: &[u8]) -> Packet {
    decode(bytes).unwrap().unwrap()
}

#[test]
fn resets_follow_rfc_9293() {
    use tcp_flag::{ACK, FIN, RST, SYN};
    // In all segments, SEG.SEQ is 0x11223344 and SEG.ACK is 0x55667788.
    for (flags, data, sequence, acknowledgment, answer) in [
        (SYN, 0, 0, 0x1122_3345, RST | ACK),
        (SYN, 10, 0, 0x1122_334f, RST | ACK),
        (FIN, 3, 0, 0x1122_3348, RST | ACK),
        (0, 0, 0, 0x1122_3344, RST | ACK),
        (ACK, 0, 0x5566_7788, 0, RST),
        (ACK | FIN, 20, 0x5566_7788, 0, RST),
        (SYN | ACK, 0, 0x5566_7788, 0, RST),
    ] {
        let bytes = Frame { data, ..Frame::tcp(40000, 5432, flags) }.bytes();
        let reset = reset(bytes.as_slice(), &decoded(&bytes)).unwrap();
        assert_eq!((reset.source_port, reset.destination_port), (5432, 40000));
        assert_eq!((reset.sequence, reset.acknowledgment, reset.flags), (sequence, acknowledgment, answer));
    }
}

#[test]
fn padding_does_not_count_as_data() {
    let bytes = Frame { padding: 6, ..Frame::tcp(40000, 5432, tcp_flag::SYN) }.bytes();
    assert_eq!(reset(bytes.as_slice(), &decoded(&bytes)).unwrap().acknowledgment, 0x1122_3345);
}

#[test]
fn the_acknowledgment_number_wraps_around() {
    let mut frame = Frame::tcp(40000, 5432, tcp_flag::SYN);
    if let probe_ebpf::frames::Transport::Tcp { sequence, .. } = &mut frame.transport {
        *sequence = u32::MAX;
    }
    let bytes = frame.bytes();
    assert_eq!(reset(bytes.as_slice(), &decoded(&bytes)).unwrap().acknowledgment, 0);
}
