//! Sets of numbers, and addresses as such numbers.

use std::net::{IpAddr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// A set of numbers: ranges with both ends included, in ascending order, with gaps between them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Set(Vec<(u128, u128)>);

/// The IPv4 addresses, mapped into IPv6 (RFC 4291 2.5.5.2).
const IPV4: (u128, u128) = (0xffff_0000_0000, 0xffff_ffff_ffff);

impl Set {
    pub(super) fn of(ranges: impl IntoIterator<Item = (u128, u128)>) -> Self {
        let mut ranges: Vec<_> = ranges.into_iter().filter(|(first, last)| first <= last).collect();
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1.saturating_add(1);
            if touches {
                kept.1 = kept.1.max(next.1);
            }
            touches
        });
        Self(ranges)
    }

    pub(super) fn each(numbers: impl IntoIterator<Item = u128>) -> Self {
        Self::of(numbers.into_iter().map(|number| (number, number)))
    }

    pub(super) fn all() -> Self {
        Self(vec![(0, u128::MAX)])
    }

    pub(super) fn ranges(&self) -> &[(u128, u128)] {
        &self.0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, number: u128) -> bool {
        self.0.iter().any(|&(first, last)| (first..=last).contains(&number))
    }

    pub(super) fn overlaps(&self, other: &Self) -> bool {
        let (few, many) =
            if self.0.len() < other.0.len() { (&self.0, &other.0) } else { (&other.0, &self.0) };
        if let ([one], [other]) = (&few[..], &many[..]) {
            return one.0 <= other.1 && other.0 <= one.1;
        }
        few.iter().any(|&(first, last)| {
            many.get(many.partition_point(|it| it.1 < first)).is_some_and(|it| it.0 <= last)
        })
    }

    /// Takes out the numbers that the other set has, too, and returns them.
    pub(super) fn take(&mut self, other: &Self) -> Self {
        let mut taken = Vec::new();
        for &(first, last) in &other.0 {
            let met = self.0.partition_point(|it| it.1 < first)..self.0.partition_point(|it| it.0 <= last);
            if met.is_empty() {
                continue;
            }
            let (lowest, highest) = (self.0[met.start].0, self.0[met.end - 1].1);
            let rest = [
                (lowest < first).then(|| (lowest, first - 1)),
                (last < highest).then(|| (last + 1, highest)),
            ];
            taken.extend(
                self.0.splice(met, rest.into_iter().flatten()).map(|it| (it.0.max(first), it.1.min(last))),
            );
        }
        Self(taken)
    }

    fn others(&self) -> Self {
        let (mut gaps, mut next) = (Vec::new(), Some(0));
        for &(first, last) in &self.0 {
            gaps.extend(next.zip(first.checked_sub(1)));
            next = last.checked_add(1);
        }
        gaps.extend(next.map(|first| (first, u128::MAX)));
        Self(gaps)
    }

    fn or(&self, other: &Self) -> Self {
        Self::of(self.0.iter().chain(&other.0).copied())
    }

    pub(super) fn without(&self, other: &Self) -> Self {
        self.others().or(other).others()
    }

    pub(super) fn and(&self, other: &Self) -> Self {
        self.without(&other.others())
    }

    pub(super) fn of_prefixes(prefixes: &[IpNet]) -> Self {
        let (mut v4, mut v6) = (Vec::new(), Vec::new());
        for prefix in prefixes {
            match prefix {
                IpNet::V4(net) => v4.push((
                    net.network().to_ipv6_mapped().to_bits(),
                    net.broadcast().to_ipv6_mapped().to_bits(),
                )),
                IpNet::V6(net) => v6.push((net.network().to_bits(), net.broadcast().to_bits())),
            }
        }
        Self::of(v6).without(&Self::of([IPV4])).or(&Self::of(v4))
    }

    /// Returns the fewest prefixes with these addresses, those of IPv4 first.
    pub(super) fn prefixes(&self) -> Vec<IpNet> {
        let ipv4 = Self::of([IPV4]);
        // An IPv6 prefix never matches IPv4 packets, so it need not go around the mapped addresses.
        let v6 = if self.has(IPV4.0 - 1) { self.or(&ipv4) } else { self.without(&ipv4) };
        let v4 = self.and(&ipv4).blocks().into_iter().filter_map(|(address, length)| {
            Some(IpNet::V4(Ipv4Net::new_assert(address.to_ipv4_mapped()?, length - 96)))
        });
        v4.chain(v6.blocks().into_iter().map(|(address, length)| Ipv6Net::new_assert(address, length).into()))
            .collect()
    }

    /// Divides the ranges into prefixes: each is an address and a length.
    fn blocks(&self) -> Vec<(Ipv6Addr, u8)> {
        let mut blocks = Vec::new();
        for &(first, last) in &self.0 {
            let mut next = Some(first);
            while let Some(at) = next.filter(|at| *at <= last) {
                let host = |length: u8| u128::MAX.checked_shr(length.into()).unwrap_or(0);
                let host_bits = at.trailing_zeros().min((last - at).checked_add(1).map_or(128, u128::ilog2));
                let length = u8::try_from(128 - host_bits).unwrap_or(128);
                blocks.push((Ipv6Addr::from_bits(at), length));
                next = (at | host(length)).checked_add(1);
            }
        }
        blocks
    }
}

/// Returns all addresses that are in none of these prefixes.
pub(in crate::policy) fn other_addresses(prefixes: &[IpNet]) -> Vec<IpNet> {
    Set::of_prefixes(prefixes).others().prefixes()
}

/// Returns the addresses from `first` to `last`, both included. There are none if the two belong to different families.
pub(in crate::policy) fn addresses_between(first: IpAddr, last: IpAddr) -> Vec<IpNet> {
    match (first, last) {
        (IpAddr::V4(first), IpAddr::V4(last)) => {
            Set::of([(first.to_ipv6_mapped().to_bits(), last.to_ipv6_mapped().to_bits())]).prefixes()
        }
        (IpAddr::V6(first), IpAddr::V6(last)) => {
            Set::of([(first.to_bits(), last.to_bits())]).without(&Set::of([IPV4])).prefixes()
        }
        _ => Vec::new(),
    }
}

/// Returns the prefixes that remain of some without others. As in a rule, an empty list of `prefixes` means every address.
pub fn addresses_without(prefixes: &[IpNet], others: &[IpNet]) -> Vec<IpNet> {
    let whole = if prefixes.is_empty() { Set::all() } else { Set::of_prefixes(prefixes) };
    whole.without(&Set::of_prefixes(others)).prefixes()
}
