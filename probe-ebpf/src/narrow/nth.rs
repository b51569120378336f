//! One packet of every so many.

/// Hits one packet of every `every`.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Nth {
    /// The length of the cycle, in packets. 0 hits every packet.
    pub every: u32,
    /// The place in the cycle of the packet that is hit, from 0.
    pub packet: u32,
}

impl Nth {
    /// Returns whether the condition matches every packet.
    #[inline(always)]
    pub const fn is_open(self) -> bool {
        self.every == 0
    }

    /// Returns whether the packet that has so many before it is hit.
    #[inline(always)]
    pub fn hits(self, before: u64) -> bool {
        before.checked_rem(u64::from(self.every)).is_none_or(|place| place == u64::from(self.packet))
    }
}
