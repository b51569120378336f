//! Compiles ranked rules into the tables that the kernel reads. Pure.

use std::{
    collections::{BTreeMap, HashMap},
    net::IpAddr,
};

use ipnet::{IpNet, Ipv6Net};
use probe_ebpf::abi::{
    self, Carries, Entry, Hook, LOOPBACK_IFINDEX, MAX_CLASSES, MAX_DEADLINES, MAX_NARROWED, MAX_PEERS,
    MAX_RULES, NEVER_NS, RuleMask, Ruleset, Way, situation,
};

use crate::policy::{Action, Direction, Flows, PlannedRule, PortRange, Protocol, narrow::Narrowing};
use netsplit_base::clock::BootInstant;

/// A rule in its place among all rules of a namespace.
#[derive(Clone, Debug)]
pub struct RankedRule<'a> {
    pub rule: &'a PlannedRule,
    /// When its cut came into force.
    pub since: BootInstant,
    pub deadline: BootInstant,
    pub counter: u32,
    /// The hook that enforces it on arriving packets; for leaving packets it is always TC.
    pub ingress: Hook,
    /// The interfaces that it is bound to; empty if it names none.
    pub bound_to: Vec<u32>,
}

impl<'a> RankedRule<'a> {
    /// Returns a rule that is always in force. One index represents every interface that it names, except `lo`.
    pub fn in_force(counter: u32, rule: &'a PlannedRule) -> Self {
        let index = |name: &String| if name == "lo" { LOOPBACK_IFINDEX } else { LOOPBACK_IFINDEX + 1 };
        Self {
            rule,
            since: BootInstant::default(),
            deadline: BootInstant { ns: u64::MAX },
            counter,
            ingress: Hook::Tc,
            bound_to: rule.interfaces.iter().map(index).collect(),
        }
    }
}

/// The contents of one bank of the datapath.
pub struct Tables {
    /// The part of fixed size.
    pub ruleset: Box<Ruleset>,
    /// IPv6 prefixes, and IPv4 prefixes mapped into IPv6, with the peer-bound rules that each matches.
    pub peers: BTreeMap<Ipv6Net, RuleMask>,
    /// The same for the node's own addresses.
    pub addresses: BTreeMap<Ipv6Net, RuleMask>,
    /// Interface indexes with the interface-bound rules that each matches.
    pub interfaces: BTreeMap<u32, RuleMask>,
}

impl Tables {
    /// Compiles rules that are always in force. A rule's counter is its place in the list.
    pub fn in_force(rules: &[PlannedRule]) -> Result<Self, CompileError> {
        let ranked = (0..).zip(rules).map(|(counter, rule)| RankedRule::in_force(counter, rule));
        compile(&ranked.collect::<Vec<_>>())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompileError {
    #[error(
        "the namespace would hold {0} rules, but its tables have room for {MAX_RULES} (a rule of direction \
         `both` takes two); merge rules, or revert a cut first"
    )]
    TooManyRules(usize),
    #[error(
        "the namespace would hold {0} rules that are narrowed (by `probability`, `flap` and the like; one \
         of direction `both` counts twice), but at most {MAX_NARROWED} fit; revert a cut first"
    )]
    TooManyNarrowed(usize),
    #[error("the namespace would hold cuts with {0} different deadlines, more than fit; revert a cut first")]
    TooManyDeadlines(usize),
    #[error(
        "the rules' ports fall into {0} different sets, but the tables have room for {MAX_CLASSES}; use port \
         ranges, or revert a cut first"
    )]
    TooManyPorts(usize),
    #[error(
        "the rules name {0} peer prefixes, but the tables have room for {limit}; use shorter prefixes",
        limit = MAX_PEERS / 2
    )]
    TooManyPeers(usize),
}

/// One entry of the ruleset: a rule in one direction.
struct Entrant<'a> {
    ranked: &'a RankedRule<'a>,
    way: Way,
}

/// Compiles the rules of several cuts. A packet that a rule lets through meets the next cut.
pub fn compile_cuts(cuts: &[Vec<RankedRule<'_>>]) -> Result<Tables, CompileError> {
    let mut tables = compile(&cuts.concat())?;
    let (mut ranks, mut passed) = (0.., RuleMask::EMPTY);
    for cut in cuts {
        let entrants = cut.iter().map(|ranked| ways(ranked.rule.direction).len()).sum();
        ranks.by_ref().take(entrants).for_each(|rank| passed.insert(rank));
        for ranked in cut.iter().filter(|ranked| !ranked.rule.action.stops()) {
            if let Some(of_rule) = tables.ruleset.passed.get_mut(ranked.counter as usize) {
                *of_rule = passed;
            }
            tables.ruleset.is_thorough = 1;
        }
    }
    Ok(tables)
}

/// Compiles rules. If several match a packet, the first one decides.
pub fn compile(rules: &[RankedRule<'_>]) -> Result<Tables, CompileError> {
    let entrants: Vec<_> = rules
        .iter()
        .flat_map(|ranked| ways(ranked.rule.direction).iter().map(move |&way| Entrant { ranked, way }))
        .collect();
    if entrants.len() > MAX_RULES {
        return Err(CompileError::TooManyRules(entrants.len()));
    }
    let mut ruleset = Box::new(Ruleset::EMPTY);
    let mut interfaces = BTreeMap::<u32, RuleMask>::new();
    for (rank, Entrant { ranked, way }) in entrants.iter().enumerate() {
        // This names every term, so that a new one does not compile until the tables enforce it.
        let PlannedRule {
            protocol,
            flows,
            ports,
            peer_ports,
            peers,
            addresses,
            reject_with,
            loopback,
            narrowing,
            action: acts,
            // `ways` and `bound_to` come from these.
            direction: _,
            interfaces: _,
            spared_interfaces: _,
            // A plan has no exceptions.
            except: _,
            // The process that holds packets reads the delay. The others match no packets.
            delay: _,
            close_sockets: _,
            origin: _,
            surroundings: _,
        } = ranked.rule;
        ruleset.entries[rank] = Entry {
            counter: ranked.counter,
            action: action(*acts) as u8,
            hook: match way {
                Way::Ingress => ranked.ingress as u8,
                Way::Egress => Hook::Tc as u8,
            },
            icmp_codes: reject_with.unwrap_or_default().codes(),
        };
        ruleset.named_ports[rank] = ranked.rule.named_ports();
        if narrowing.pulls_cable() {
            ruleset.neighbours.insert(rank);
            ruleset.is_thorough = 1;
        } else if ports.is_empty() && peer_ports.is_empty() {
            ruleset.portless.insert(rank);
        } else if action(*acts) == abi::Action::Delay {
            ruleset.hold_by_port.insert(rank);
        }
        for &carries in payloads(*protocol, *flows) {
            // A connection that begins is not forgotten.
            if carries != Carries::TcpNew || !narrowing.tracks_connections() {
                ruleset.situations[situation(*way, carries)].insert(rank);
            }
        }
        let names_lo = ranked.bound_to.contains(&LOOPBACK_IFINDEX);
        if *loopback || names_lo {
            ruleset.loopback.insert(rank);
        }
        ruleset.wire.insert(rank);
        if peers.is_empty() {
            ruleset.any_peer.insert(rank);
        }
        if addresses.is_empty() {
            ruleset.any_address.insert(rank);
        }
        if ranked.bound_to.is_empty() {
            ruleset.any_interface.insert(rank);
        }
        if narrowing.spares_forwarded() {
            ruleset.spare_forwarded.insert(rank);
            ruleset.is_thorough = 1;
        }
        if !narrowing.is_open() {
            add_conditions(&mut ruleset, rank, ranked, *way);
        }
        for &ifindex in &ranked.bound_to {
            interfaces.entry(ifindex).or_default().insert(rank);
        }
    }
    let narrowed = entrants.iter().filter(|entrant| !entrant.ranked.rule.narrowing.is_open()).count();
    if narrowed > MAX_NARROWED {
        return Err(CompileError::TooManyNarrowed(narrowed));
    }
    set_deadlines(&entrants, &mut ruleset)?;
    let own = entrants.iter().map(|entrant| entrant.ranked.rule.ports.as_slice());
    classify(own, &mut ruleset.own_class, &mut ruleset.own_ports)?;
    let peer = entrants.iter().map(|entrant| entrant.ranked.rule.peer_ports.as_slice());
    classify(peer, &mut ruleset.peer_class, &mut ruleset.peer_ports)?;
    let addresses = peers(entrants.iter().map(|entrant| entrant.ranked.rule.addresses.as_slice()))?;
    let peers = peers(entrants.iter().map(|entrant| entrant.ranked.rule.peers.as_slice()))?;
    // Both are in one map.
    if peers.len() + addresses.len() > MAX_PEERS as usize / 2 {
        return Err(CompileError::TooManyPeers(peers.len() + addresses.len()));
    }
    Ok(Tables { ruleset, peers, addresses, interfaces })
}

/// Adds the extra conditions of a rule in one direction.
fn add_conditions(ruleset: &mut Ruleset, rank: usize, ranked: &RankedRule<'_>, way: Way) {
    let PlannedRule { narrowing, direction, action, .. } = ranked.rule;
    let has_only_byte =
        narrowing.of_own_packets() == Narrowing::with(|it| it.from_byte = narrowing.from_byte);
    let mut sieve = narrowing.sieve();
    sieve.since_ns = ranked.since.ns;
    sieve.shortens = (has_only_byte && *action == Action::Reset && *direction == Direction::Both).into();
    ruleset.sieves[rank] = sieve;
    ruleset.narrowed.insert(rank);
    ruleset.has_owners |= u64::from(narrowing.process.is_some());
    if way == Way::Ingress && ranked.ingress == Hook::Xdp {
        ruleset.narrowed_by_xdp.insert(rank);
    }
    if narrowing.tracks_connections() {
        // A rule for both directions has a rank for each.
        let tracked = if *direction == Direction::Both { &[way] } else { ways(Direction::Both) };
        for way in tracked {
            ruleset.tracking[*way as usize].insert(rank);
        }
    }
}

fn ways(direction: Direction) -> &'static [Way] {
    match direction {
        Direction::In => &[Way::Ingress],
        Direction::Out => &[Way::Egress],
        Direction::Both => &[Way::Ingress, Way::Egress],
    }
}

fn payloads(protocol: Protocol, flows: Flows) -> &'static [Carries] {
    use Carries::{Icmp, Other, TcpEstablished, TcpFragment, TcpNew, Udp};
    match (protocol, flows) {
        (Protocol::Any, Flows::All) => &[TcpNew, TcpEstablished, TcpFragment, Udp, Icmp, Other],
        (Protocol::Icmp, _) => &[Icmp],
        (Protocol::Other, _) => &[Other],
        (Protocol::Udp, _) => &[Udp],
        (_, Flows::New) => &[TcpNew],
        (_, Flows::Established) => &[TcpEstablished],
        (Protocol::Tcp, Flows::All) => &[TcpNew, TcpEstablished, TcpFragment],
    }
}

pub fn action(action: Action) -> abi::Action {
    match action {
        Action::Drop => abi::Action::Drop,
        Action::Reject => abi::Action::Reject,
        Action::Reset => abi::Action::Reset,
        Action::Delay | Action::Throttle => abi::Action::Delay,
        Action::Duplicate => abi::Action::Duplicate,
        Action::Corrupt => abi::Action::Corrupt,
    }
}

fn set_deadlines(entrants: &[Entrant<'_>], ruleset: &mut Ruleset) -> Result<(), CompileError> {
    let of = |entrant: &Entrant<'_>| entrant.ranked.deadline.ns.min(NEVER_NS - 1);
    let mut deadlines: Vec<u64> = entrants.iter().map(of).collect();
    deadlines.sort_unstable();
    deadlines.dedup();
    if deadlines.len() >= MAX_DEADLINES {
        return Err(CompileError::TooManyDeadlines(deadlines.len()));
    }
    ruleset.first_deadline_ns = deadlines.first().copied().unwrap_or(NEVER_NS);
    ruleset.deadlines_ns[..deadlines.len()].copy_from_slice(&deadlines);
    for (passed, live) in ruleset.live.iter_mut().take(deadlines.len()).enumerate() {
        for (rank, entrant) in entrants.iter().enumerate() {
            if of(entrant) >= deadlines[passed] {
                live.insert(rank);
            }
        }
    }
    Ok(())
}

/// Sorts the ports into classes: ports that are named by the same rules share a class.
fn classify<'a>(
    rules: impl Iterator<Item = &'a [PortRange]>,
    class_of: &mut [u16; 65536],
    masks: &mut [RuleMask; MAX_CLASSES],
) -> Result<(), CompileError> {
    let mut everywhere = RuleMask::EMPTY;
    let mut named = Vec::new();
    for (rank, ranges) in rules.enumerate() {
        if ranges.is_empty() {
            everywhere.insert(rank);
        } else {
            named.push((rank, ranges));
        }
    }
    masks[0] = everywhere;
    let mut boundaries: Vec<u32> = named
        .iter()
        .flat_map(|(_, ranges)| ranges.iter())
        .flat_map(|range| [u32::from(range.first), u32::from(range.last) + 1])
        .chain([0, 65536])
        .collect();
    boundaries.sort_unstable();
    boundaries.dedup();
    let mut classes = HashMap::from([(mask_key(&everywhere), 0_u16)]);
    for pair in boundaries.windows(2) {
        let (first, end) = (pair[0], pair[1]);
        let mut mask = everywhere;
        for (rank, ranges) in &named {
            if ranges.iter().any(|range| u32::from(range.first) <= first && first <= u32::from(range.last)) {
                mask.insert(*rank);
            }
        }
        let next = classes.len();
        let class =
            *classes.entry(mask_key(&mask)).or_insert_with(|| u16::try_from(next).unwrap_or(u16::MAX));
        if let Some(slot) = masks.get_mut(usize::from(class)) {
            *slot = mask;
            // Each port begins in class 0.
            if class != 0 {
                class_of[first as usize..end as usize].fill(class);
            }
        }
    }
    if classes.len() > MAX_CLASSES {
        return Err(CompileError::TooManyPorts(classes.len()));
    }
    Ok(())
}

/// Returns a mask as a value that can be hashed.
fn mask_key(mask: &RuleMask) -> Vec<usize> {
    let mut rest = *mask;
    std::iter::from_fn(move || rest.pop()).collect()
}

/// Gives each prefix its own rules and those of all wider prefixes, so that the longest match alone is enough.
fn peers<'a>(rules: impl Iterator<Item = &'a [IpNet]>) -> Result<BTreeMap<Ipv6Net, RuleMask>, CompileError> {
    let mut v4 = BTreeMap::<Ipv6Net, RuleMask>::new();
    let mut v6 = BTreeMap::<Ipv6Net, RuleMask>::new();
    for (rank, prefixes) in rules.enumerate() {
        for prefix in prefixes {
            let (family, prefix) = match prefix {
                IpNet::V4(_) => (&mut v4, mapped(prefix)),
                IpNet::V6(prefix) => (&mut v6, prefix.trunc()),
            };
            family.entry(prefix).or_default().insert(rank);
        }
    }
    inherit(&mut v4);
    inherit(&mut v6);
    // In the trie, a wide IPv6 prefix also contains the mapped IPv4 addresses, but its rules must not apply to them.
    if !v6.is_empty() {
        let all_v4 = mapped(&IpNet::V4(ipnet::Ipv4Net::default()));
        v4.entry(all_v4).or_default();
    }
    v6.append(&mut v4);
    if v6.len() > MAX_PEERS as usize / 2 {
        return Err(CompileError::TooManyPeers(v6.len()));
    }
    Ok(v6)
}

/// Returns an IPv4 prefix mapped into IPv6 (RFC 4291 2.5.5.2), and an IPv6 prefix as it is.
pub(super) fn mapped(prefix: &IpNet) -> Ipv6Net {
    let (address, length) = match prefix.network() {
        IpAddr::V4(address) => (address.to_ipv6_mapped(), 96 + prefix.prefix_len()),
        IpAddr::V6(address) => (address, prefix.prefix_len()),
    };
    Ipv6Net::new_assert(address, length)
}

/// Adds to each prefix the rules of the prefixes that contain it.
fn inherit(family: &mut BTreeMap<Ipv6Net, RuleMask>) {
    // The map is sorted by address, then by length, so a prefix comes after all that contain it.
    let mut containing: Vec<(Ipv6Net, RuleMask)> = Vec::new();
    for (prefix, mask) in family.iter_mut() {
        while containing.last().is_some_and(|(wider, _)| !wider.contains(prefix)) {
            containing.pop();
        }
        if let Some((_, inherited)) = containing.last() {
            *mask = mask.or(inherited);
        }
        containing.push((*prefix, *mask));
    }
}

#[cfg(test)]
mod tests;
