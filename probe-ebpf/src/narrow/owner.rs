//! The packets of one user's sockets, or of one cgroup's.

/// How many levels of cgroups are compared, from the one below the root.
pub const CGROUP_LEVELS: usize = 12;

/// Hits the packets of some sockets.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Owner {
    /// The id of the user, or of the cgroup.
    pub id: u64,
    /// [`Self::USER`] or [`Self::CGROUP`]. 0 hits every packet.
    pub kind: u32,
    /// Not 0 if the packets of all others are hit.
    pub others: u32,
}

/// The socket that has sent a packet.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Sender {
    /// The id of its user. [`u64::MAX`] if the packet has no socket.
    pub user: u64,
    /// The ids of its cgroup and of those above it. The others are 0.
    pub cgroups: [u64; CGROUP_LEVELS],
}

impl Owner {
    /// The kind that compares the socket's user.
    pub const USER: u32 = 1;
    /// The kind that compares the socket's cgroup, and those above it.
    pub const CGROUP: u32 = 2;

    /// Returns whether the rule hits a packet. As in iptables, one without a socket is of another user, and of no other cgroup.
    #[inline(always)]
    pub fn hits(&self, sender: &Sender) -> bool {
        match self.kind {
            Self::USER => (sender.user == self.id) == (self.others == 0),
            Self::CGROUP => {
                sender.user != u64::MAX && sender.cgroups.contains(&self.id) == (self.others == 0)
            }
            _ => true,
        }
    }
}
