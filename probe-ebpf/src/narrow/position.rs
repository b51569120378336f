//! Hits only later packets of a flow, for example to cut a connection in the middle of a transaction.

/// Hits the packets of a flow from a certain packet or byte on. Only packets since the rule came into force
/// count, and only those in its direction.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The number of the first packet that is hit, counted from 1. 0 sets no limit.
    pub packet: u64,
    /// The number of the first byte whose packet is hit, counted from 1 and including IP headers. 0 sets no
    /// limit.
    pub byte: u64,
}

/// The length of a flow so far, including the current packet.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FlowLength {
    /// The number of packets.
    pub packets: u64,
    /// The bytes of these packets, including their IP headers.
    pub bytes: u64,
}

impl Position {
    #[inline(always)]
    pub(super) const fn is_open(&self) -> bool {
        self.packet == 0 && self.byte == 0
    }

    #[inline(always)]
    pub(super) const fn hits(&self, flow: FlowLength) -> bool {
        flow.packets >= self.packet && flow.bytes >= self.byte
    }
}
