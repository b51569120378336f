//! What the programs must know of unusual interfaces.

/// The maximum number of entries in `LINKS`.
pub const MAX_LINKS: u32 = 4096;

/// The key of `LINKS`. With an address, it stands for the frames of a macvlan or an ipvlan on an interface below it, and the value is
/// the index of that upper interface.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkKey {
    ifindex: u32,
    kind: u32,
    address: [u8; 16],
}

impl LinkKey {
    /// Returns the key that is there if the interface's packets have no Ethernet header.
    #[inline(always)]
    pub const fn bare(ifindex: u32) -> Self {
        Self { ifindex, kind: 0, address: [0; 16] }
    }

    /// Returns the key that is there if the interface is a tunnel that takes its other end from each packet's route.
    #[inline(always)]
    pub const fn routed(ifindex: u32) -> Self {
        Self { ifindex, kind: 3, address: [0; 16] }
    }

    /// Returns the key for the frames that have this link-layer address at the node's end.
    #[inline(always)]
    pub fn of_mac(ifindex: u32, mac: [u8; 6]) -> Self {
        let mut address = [0; 16];
        address[..6].copy_from_slice(&mac);
        Self { ifindex, kind: 1, address }
    }

    /// Does the same for an IP address. IPv4 addresses are mapped into IPv6.
    #[inline(always)]
    pub const fn of_ip(ifindex: u32, address: [u8; 16]) -> Self {
        Self { ifindex, kind: 2, address }
    }
}

const _: () = assert!(size_of::<LinkKey>() == 24);
