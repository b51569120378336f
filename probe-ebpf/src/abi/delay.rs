//! The types for delayed packets, which a process in user space (the holder) holds back.
//!
//! The TC program sends such packets to the holder's TAP device. It adds a VLAN tag (IEEE 802.1Q) that says
//! on which interface and in which direction it found the packet. The holder returns the frame with the same
//! tag, and changes nothing in it.

/// The maximum number of delayed rules in a namespace. A rule counts once for each interface and direction.
pub const MAX_DELAY_ROUTES: u32 = 4094;

/// The key of `LANES`: a delayed rule, and where it matched a packet.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DelayRouteKey {
    /// The rule's index in `COUNTERS`.
    pub counter: u32,
    pub ifindex: u32,
    /// The direction: a [`Way`](super::Way) as a number.
    pub way: u32,
}

/// The value of `LANES`: where to send the packets.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DelayRoute {
    /// The index of the holder's device.
    pub device: u32,
    /// The VLAN identifier that the packets get, from 1 to 4094.
    pub tag: u32,
}

/// The key of `ORIGINS`: the device and the VLAN identifier with which a packet returns. They are the same as
/// in its [`DelayRoute`].
pub type Return = DelayRoute;

/// The value of `ORIGINS`: the rule that has delayed a packet, and where the packet continues.
pub type Origin = DelayRouteKey;

const _: () = {
    assert!(size_of::<DelayRouteKey>() == 12);
    assert!(size_of::<DelayRoute>() == 8);
};
