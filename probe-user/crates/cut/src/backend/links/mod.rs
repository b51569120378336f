//! How the interfaces of a namespace stand on each other, and where a cut meets a packet only once.
//!
//! A packet for an address on a bridge passes a port and then the bridge. That does no harm to a cut that stops every packet
//! that it matches, so such a cut applies on both. Any other cut would lose, delay or copy twice as much. It applies on one:
//!
//! | Upper interface | The cut applies on | Because |
//! |---|---|---|
//! | bridge, VRF | the ports | frames between two ports do not pass the upper interface |
//! | bond, team | the upper interface | all frames pass it, and a throttle gets one queue |
//! | VLAN | the lower interface | all frames pass it |
//! | macvlan, ipvlan | both, with a [`Branch`] | frames between two of them do not pass the lower interface |
//!
//! A tunnel stands on nothing: its outer packet is another one than its inner packet.

mod guests;
mod read;
#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, net::IpAddr};

use probe_ebpf::abi::LOOPBACK_IFINDEX;

use netsplit_spec::policy::PlannedRule;
pub(super) use read::addresses;

/// The highest index, which the kernel would give last.
const NO_INTERFACE: u32 = i32::MAX.unsigned_abs();

/// The interfaces of a namespace, without the devices of holders.
#[derive(Clone, Debug, Default)]
pub(super) struct Links(Vec<Link>);

#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    pub(super) index: u32,
    pub(super) name: String,
    /// Whether its packets have no Ethernet header, as those of tun, `WireGuard` and ipip.
    pub(super) is_bare: bool,
    pub(super) is_up: bool,
    pub(super) remote_end: RemoteEnd,
    kind: Kind,
    /// The interface whose port this one is.
    pub(super) master: Option<u32>,
    /// The interface that this one is made from, if it is in the same namespace.
    lower: Option<u32>,
    mac: [u8; 6],
}

/// How an interface knows where to send a packet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum RemoteEnd {
    /// From its own settings, or from the frame.
    #[default]
    Known,
    /// From the next hop of the packet's route, as `tunl0`.
    InRoute,
    /// From what a route, a bridge or a program has attached to the packet, as a VXLAN with `external`.
    InMetadata,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
enum Kind {
    /// It passes frames between its ports.
    Switch,
    /// Its ports are one link.
    Bond,
    /// All its frames pass the lower interface.
    Vlan,
    /// The lower interface gives it the frames for these addresses.
    Branch(Vec<OwnAddress>),
    /// An `ifb`, which sees only the packets of other interfaces.
    Mirror,
    /// A veth, a netkit or a tap: its other end is on this machine.
    Virtual,
    #[default]
    Other,
}

/// The address of the node's end of a frame: the destination of one that arrives, and the source of one that leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OwnAddress {
    Mac([u8; 6]),
    Ip(IpAddr),
}

/// The frames on `lower` that also pass `upper`. A rule that is bound to both skips them on `lower`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Branch {
    pub(super) lower: u32,
    pub(super) upper: u32,
    pub(super) address: OwnAddress,
}

/// Returns whether a cut with these rules would do more to a packet that it meets twice.
pub(super) fn needs_once<'a>(mut cut: impl Iterator<Item = &'a PlannedRule>) -> bool {
    cut.any(|rule| !rule.action.stops() || !rule.narrowing.is_open())
}

impl Links {
    /// Returns whether another interface stands on this one.
    pub(super) fn is_lower(&self, link: &Link) -> bool {
        link.master.is_some() || self.iter().any(|it| it.lower == Some(link.index))
    }

    /// Returns whether frames for other hosts can pass between the ports of a bridge.
    pub(super) fn has_switch(&self) -> bool {
        self.iter().any(|link| link.kind == Kind::Switch && self.below(link).len() > 1)
    }

    /// Returns whether frames for the node can arrive with another link-layer address than that of their first interface.
    pub(super) fn has_upper_address(&self) -> bool {
        self.iter().any(|link| self.below(link).iter().any(|lower| lower.mac != link.mac))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Link> {
        self.0.iter()
    }

    /// Returns the indexes of the interfaces that a rule is bound to. An empty list means every interface. `once` is the result of
    /// [`needs_once`] for its cut.
    pub(super) fn bound_to(&self, rule: &PlannedRule, once: bool) -> Vec<u32> {
        let meant = self.meant(rule);
        let places = if once { self.one_of_each_stack(rule, &meant) } else { meant };
        let is_everywhere = rule.interfaces.is_empty()
            && rule.spared_interfaces.is_empty()
            && self.iter().all(|link| link.index == LOOPBACK_IFINDEX || places.contains(&link.index))
            && (!once || self.branches().is_empty());
        match (is_everywhere, places.is_empty()) {
            (true, _) => Vec::new(),
            (false, true) => vec![NO_INTERFACE],
            (false, false) => places.into_iter().collect(),
        }
    }

    /// Returns the interfaces over which packets escape a rule. `is_enforced` says whether the kernel enforces it on an interface.
    pub(super) fn open(&self, rule: &PlannedRule, is_enforced: impl Fn(&Link) -> bool) -> Vec<&Link> {
        let needed = self.one_of_each_stack(rule, &self.meant(rule));
        let is_open =
            |link: &&Link| link.is_up && needed.contains(&link.index) && !self.is_covered(link, &is_enforced);
        self.iter().filter(is_open).collect()
    }

    /// Returns an interface that a rule is about, and one on top of it that the rule is not about. eBPF sees the packets of the upper one on both.
    pub(super) fn divided_stack(&self, rule: &PlannedRule) -> Option<(&Link, &Link)> {
        let meant = self.meant(rule);
        for upper in self.iter().filter(|link| link.is_up && !meant.contains(&link.index)) {
            if matches!(upper.kind, Kind::Switch | Kind::Bond | Kind::Vlan | Kind::Branch(_))
                && let Some(lower) = self.below(upper).into_iter().find(|lower| meant.contains(&lower.index))
            {
                return Some((lower, upper));
            }
        }
        None
    }

    /// Returns where the frames of each macvlan and ipvlan also pass.
    pub(super) fn branches(&self) -> Vec<Branch> {
        let mut branches = Vec::new();
        for upper in self.iter().filter(|link| link.is_up) {
            let Kind::Branch(addresses) = &upper.kind else { continue };
            let mut rest = self.below(upper);
            while let Some(lower) = rest.pop() {
                let branch = |&address| Branch { lower: lower.index, upper: upper.index, address };
                branches.extend(addresses.iter().map(branch));
                rest.extend(self.below(lower));
            }
        }
        branches
    }

    /// Returns the interfaces whose packets a rule is about.
    fn meant(&self, rule: &PlannedRule) -> BTreeSet<u32> {
        let is_meant = |link: &&Link| {
            if !rule.interfaces.is_empty() {
                return rule.is_on(Some(&link.name));
            }
            // Only the upper interface knows which frames of its ports are the node's own.
            let is_left_to_master = rule.narrowing.spares_forwarded()
                && self.get(link.master).is_some_and(|master| master.is_up && master.kind == Kind::Switch);
            // The ports of a spared interface are spared with it.
            let mut upwards = std::iter::successors(Some(*link), |link| self.get(link.master));
            upwards.all(|link| rule.is_on(Some(&link.name)))
                && !is_left_to_master
                && link.kind != Kind::Mirror
                && (link.index != LOOPBACK_IFINDEX || rule.loopback)
        };
        self.iter().filter(is_meant).map(|link| link.index).collect()
    }

    /// Leaves out the interfaces whose packets pass another one of them.
    fn one_of_each_stack(&self, rule: &PlannedRule, meant: &BTreeSet<u32>) -> BTreeSet<u32> {
        let is_meant = |link: &Link| meant.contains(&link.index);
        let is_left_to_lower = |link: &Link| {
            let below = self.below(link);
            // The lower interface takes the frames for another address than its own for forwarded ones.
            let is_foreign = rule.narrowing.spares_forwarded() && below.iter().any(|it| it.mac != link.mac);
            matches!(link.kind, Kind::Switch | Kind::Vlan)
                && !is_foreign
                && !below.is_empty()
                && below.iter().all(|lower| self.is_covered(lower, &is_meant))
        };
        let is_left_to_master = |link: &Link| {
            self.get(link.master).is_some_and(|master| {
                matches!(master.kind, Kind::Switch | Kind::Bond)
                    && is_meant(master)
                    && !is_left_to_lower(master)
            })
        };
        let stays = |link: &&Link| is_meant(link) && !is_left_to_lower(link) && !is_left_to_master(link);
        self.iter().filter(stays).map(|link| link.index).collect()
    }

    /// Returns whether each frame of an interface passes one of some interfaces: itself, or those below it.
    fn is_covered(&self, link: &Link, is_one: &impl Fn(&Link) -> bool) -> bool {
        let has_no_way_of_its_own =
            matches!(link.kind, Kind::Switch | Kind::Bond) || link.kind == Kind::Vlan && link.lower.is_some();
        is_one(link)
            || has_no_way_of_its_own
                && self.below(link).iter().all(|lower| !lower.is_up || self.is_covered(lower, is_one))
    }

    /// Returns the interfaces on which one stands. The kernel allows no circle among them.
    fn below(&self, link: &Link) -> Vec<&Link> {
        self.iter()
            .filter(|other| other.master == Some(link.index) || link.lower == Some(other.index))
            .collect()
    }

    fn get(&self, index: Option<u32>) -> Option<&Link> {
        index.and_then(|index| self.iter().find(|link| link.index == index))
    }
}
