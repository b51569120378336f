//! Enforces a cut that only names whole nodes. A change is one transaction by netlink, and starts no `nft`.
//!
//! A node has two sets of peers, and for each a chain for each kind of fault. A new cut fills the set that packets do not use, and
//! replaces the rule that calls a chain. So a packet meets the old cut or the new one. Each element counts its hits, and ends with the
//! lease.

use std::{fmt::Write, net::IpAddr, time::Duration};

use jiff::Timestamp;

use super::{
    super::{
        NftError,
        batch::{Change, Verb},
        netlink::{attribute, elements_in, name, nested, number},
    },
    FAMILY, SandboxTable, TABLE, element,
};
use crate::backend::{
    CounterSum,
    datapath::{CutRecord, RuleRecord},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::{Backend, CutId, CutStatus, HookKind, HookStatus, Lapse};
use netsplit_spec::{
    cluster::Target,
    policy::{
        Action, Direction, NodePlan, PlannedRule, Protocol,
        narrow::{Narrowing, Probability},
    },
};

/// A fault for which each node has chains.
#[derive(Debug, PartialEq, Eq)]
struct PreparedFault {
    direction: Direction,
    protocol: Protocol,
    action: Action,
}

/// What topologies resolve to.
const FAULTS: [PreparedFault; 5] = [
    PreparedFault { direction: Direction::In, protocol: Protocol::Any, action: Action::Drop },
    PreparedFault { direction: Direction::In, protocol: Protocol::Any, action: Action::Reject },
    PreparedFault { direction: Direction::In, protocol: Protocol::Tcp, action: Action::Reset },
    PreparedFault { direction: Direction::Out, protocol: Protocol::Any, action: Action::Reject },
    PreparedFault { direction: Direction::Out, protocol: Protocol::Tcp, action: Action::Reset },
];

/// The base chains. They come just before those of other cuts.
const ARRIVING: &str = "arriving";
const SENDING: &str = "sending";

impl PreparedFault {
    fn chain(&self, set: usize) -> String {
        format!("{}_{}_{set}", self.direction, self.action)
    }

    fn arrives(&self) -> bool {
        self.direction == Direction::In
    }
}

fn set_name(set: usize) -> String {
    format!("peers_{set}")
}

/// Returns the sets and chains, in the form that a table's braces need. `arriving` is the hook for arrivals.
///
/// The kernel checks whether a hook can reject only if a rule leads there. So the first rule does, with an empty set.
pub(super) fn chains(arriving: &str) -> String {
    let mut text = format!(
        "chain {ARRIVING} {{ type filter hook {arriving} priority -501; jump {}; }}
        chain {SENDING} {{ type filter hook output priority 899; }}\n",
        FAULTS[1].chain(0)
    );
    for set in [0, 1] {
        let peers = set_name(set);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "set {peers} {{ typeof ip saddr; flags timeout; counter; }}");
        for fault in &FAULTS {
            let (protocol, verdict) = match fault.action {
                Action::Reject => ("", "reject with icmp type port-unreachable"),
                Action::Reset => ("meta l4proto 6", "reject with tcp reset"),
                _ => ("", "drop"),
            };
            let end = if fault.arrives() { "saddr" } else { "daddr" };
            let _ =
                writeln!(text, "chain {} {{ {protocol} ip {end} @{peers} {verdict}; }}", fault.chain(set));
        }
    }
    text
}

/// A node's part of a cut that the prepared chains can enforce.
#[derive(Debug)]
pub struct PeerCut {
    node: NodePlan,
    fault: &'static PreparedFault,
    /// The share of the packets that it hits, if not all.
    share: Option<f64>,
}

impl PeerCut {
    /// Returns `None` unless all rules do the same to all packets of single IPv4 peers.
    pub fn of_node(node: &NodePlan) -> Option<Self> {
        let first = node.rules.first()?;
        let wanted =
            PreparedFault { direction: first.direction, protocol: first.protocol, action: first.action };
        let fault = FAULTS.iter().find(|fault| **fault == wanted)?;
        let probability = first.narrowing.probability;
        for rule in &node.rules {
            let plain = PlannedRule {
                origin: rule.origin,
                direction: fault.direction,
                protocol: fault.protocol,
                action: fault.action,
                ports: Vec::new(),
                peers: rule.peers.clone(),
                loopback: false,
                narrowing: Narrowing::with(|narrowing| narrowing.probability = probability),
                surroundings: rule.surroundings.clone(),
                ..PlannedRule::sample()
            };
            let names_nodes = rule.peers.iter().all(|peer| peer.addr().is_ipv4() && peer.prefix_len() == 32);
            if *rule != plain || rule.peers.is_empty() || !names_nodes {
                return None;
            }
        }
        Some(Self { node: node.clone(), fault, share: probability.map(Probability::share) })
    }
}

#[derive(Debug)]
pub(super) struct PlacedCut {
    record: CutRecord,
    target: Target,
    fault: &'static PreparedFault,
    share: Option<f64>,
    set: usize,
}

impl SandboxTable {
    /// Puts a cut in force. The cut that it `replaces` ends in the same transaction. At most one other cut may be in force.
    pub fn begin(
        &mut self,
        (id, description): (&CutId, &str),
        cut: PeerCut,
        lease: Duration,
        replaces: Option<&CutId>,
    ) -> Result<(), NftError> {
        let PeerCut { node, fault, share } = cut;
        let set = set_name(self.free_set);
        let mut changes = vec![Change::new(Verb::DeleteElements, FAMILY, TABLE, &[name(2, &set)])];
        // `NFTA_SET_ELEM_TIMEOUT`
        let timeout = [attribute(4, &u64::try_from(lease.as_millis()).unwrap_or(u64::MAX).to_be_bytes())];
        for peer in node.rules.iter().flat_map(|rule| &rule.peers) {
            if let IpAddr::V4(address) = peer.addr() {
                changes.push(element(Verb::AddElements, &set, &address.octets(), &timeout));
            }
        }
        let since = BootInstant::now();
        let record_of = |(counter, rule)| RuleRecord { rule, xdp: false, counter, bound_to: Vec::new() };
        let record = CutRecord {
            id: id.clone(),
            node: node.node,
            description: description.to_owned(),
            applied: Timestamp::now(),
            since,
            deadline: since + lease,
            nodes: None,
            rules: (0..).zip(node.rules).map(record_of).collect(),
            edges: Vec::new(),
            probes: Vec::new(),
        };
        let new = PlacedCut { record, target: node.target, fault, share, set: self.free_set };
        let stays = |cut: &PlacedCut| Some(&cut.record.id) != replaces;
        changes.extend(calls_of(self.cuts.iter().filter(|cut| stays(cut)).chain([&new])));
        self.transactions.commit(&changes)?;
        self.cuts.retain(stays);
        self.cuts.push(new);
        self.free_set = 1 - self.free_set;
        Ok(())
    }

    /// Ends a cut, if it is here.
    pub fn end(&mut self, id: &CutId) -> Result<(), NftError> {
        let Some(place) = self.cuts.iter().position(|cut| cut.record.id == *id) else { return Ok(()) };
        self.transactions.commit(&calls_of(self.cuts.iter().filter(|cut| cut.record.id != *id)))?;
        let ended = self.cuts.remove(place);
        if !self.cuts.is_empty() {
            self.free_set = ended.set;
        }
        Ok(())
    }

    pub fn has_cuts(&self) -> bool {
        !self.cuts.is_empty()
    }

    /// Reads its cuts from the kernel. Call it in the table's network namespace.
    pub fn status(&self, interface: &str) -> Result<Vec<CutStatus>, NftError> {
        self.cuts.iter().map(|cut| cut.status(interface)).collect()
    }
}

impl PlacedCut {
    fn status(&self, interface: &str) -> Result<CutStatus, NftError> {
        let mut elements = elements_in(FAMILY, TABLE, &set_name(self.set))?;
        let kind = if self.fault.arrives() { HookKind::NftIngress } else { HookKind::NftOutput };
        let mut hook = HookStatus {
            interface: interface.to_owned(),
            hook: kind,
            mode: FAMILY.to_owned(),
            detached: false,
        };
        if elements.is_empty() && self.record.deadline > BootInstant::now() {
            hook.add_lapse(Lapse::Changed);
        }
        let mut sums = Vec::new();
        for RuleRecord { rule, .. } in &self.record.rules {
            let is_named = |key: &[u8]| {
                rule.peers
                    .iter()
                    .any(|peer| matches!(peer.addr(), IpAddr::V4(address) if address.octets() == key))
            };
            // The first rule that names a peer has its hits.
            let mut sum = CounterSum::default();
            for element in elements.extract_if(.., |element| is_named(&element.key)) {
                sum.packets += element.packets;
                sum.bytes += element.bytes;
            }
            sums.push(sum);
        }
        Ok(self.record.status(self.target.clone(), vec![hook], |_| Backend::Nft, sums, BootInstant::now()))
    }

    /// Returns the rule that calls its chain: `numgen random mod 1000000 < SHARE jump CHAIN`.
    fn call(&self) -> Change {
        const REGISTER: u32 = 1;
        const MILLION: u32 = 1_000_000;
        let expression =
            |kind: &str, attributes: &[Vec<u8>]| nested(1, &[name(1, kind), nested(2, attributes)]);
        let mut expressions = Vec::new();
        if let Some(share) = self.share {
            #[expect(
                clippy::cast_possible_truncation,
                clippy::cast_sign_loss,
                reason = "a share is from 0 to 1"
            )]
            let limit = (share * f64::from(MILLION)).round() as u32;
            // `NFT_NG_RANDOM`, `NFT_BYTEORDER_HTON` of four bytes, and `NFT_CMP_LT`.
            expressions.extend([
                expression("numgen", &[number(1, REGISTER), number(2, MILLION), number(3, 1)]),
                expression(
                    "byteorder",
                    &[number(1, REGISTER), number(2, REGISTER), number(3, 1), number(4, 4), number(5, 4)],
                ),
                expression("cmp", &[number(1, REGISTER), number(2, 2), nested(3, &[number(1, limit)])]),
            ]);
        }
        let jump =
            nested(2, &[number(1, libc::NFT_JUMP.cast_unsigned()), name(2, &self.fault.chain(self.set))]);
        expressions.push(expression("immediate", &[number(1, 0), nested(2, &[jump])]));
        let base = if self.fault.arrives() { ARRIVING } else { SENDING };
        Change::new(Verb::AddRule, FAMILY, TABLE, &[name(2, base), nested(4, &expressions)])
    }
}

/// Returns the changes after which the base chains call these cuts in this order, and no others.
fn calls_of<'a>(cuts: impl DoubleEndedIterator<Item = &'a PlacedCut>) -> Vec<Change> {
    let flushed =
        [ARRIVING, SENDING].map(|chain| Change::new(Verb::DeleteRules, FAMILY, TABLE, &[name(2, chain)]));
    // The kernel puts each new rule first.
    flushed.into_iter().chain(cuts.rev().map(PlacedCut::call)).collect()
}
