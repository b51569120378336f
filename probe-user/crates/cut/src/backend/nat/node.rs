//! Says which backend suits a node with NAT, and what its rules miss.

use std::collections::BTreeSet;

use ipnet::IpNet;

use super::{
    Nat,
    detour::{detours, is_translated_on_lo, judged_targets, without_exceptions},
};
use crate::backend::{
    links::addresses,
    nft::{drops_input, read_nat},
};
use netsplit_host::within;
use netsplit_spec::{
    policy::{NodePlan, PlannedRule},
    proof::{CutDoubt, DoubtKind},
};

/// The most detours of a rule that netsplit names.
const MOST_DETOURS: usize = 5;

pub(in crate::backend) struct NodeWithNat<'a> {
    node: &'a NodePlan,
    nat: Nat,
    own: Vec<IpNet>,
    /// Whether a rule delays packets on `lo`, and the firewall may drop them when they come back.
    may_drop_delayed: bool,
}

impl<'a> NodeWithNat<'a> {
    /// Returns `None` if the node has no NAT.
    pub(in crate::backend) fn read(node: &'a NodePlan) -> Option<Self> {
        let read = || {
            let nat = read_nat()?;
            let own = addresses().unwrap_or_default().into_iter().map(|(_, address)| IpNet::from(address));
            let may_drop_delayed = node.rules.iter().any(delays_on_lo) && drops_input();
            Some(Self { node, nat, may_drop_delayed, own: own.chain("127.0.0.0/8".parse()).collect() })
        };
        within(&node.target, read).ok()?
    }

    /// Returns whether a rule does what it says only if netfilter enforces it.
    pub(in crate::backend) fn needs_nft(&self) -> bool {
        self.node.rules.iter().any(|rule| self.differs_by_ebpf(rule).is_some())
    }

    fn differs_by_ebpf(&self, rule: &PlannedRule) -> Option<&'static str> {
        if rule.narrowing.spares_forwarded() {
            Some(
                "sees arrivals before NAT, unlike iptables: it misses redirected ports, and cuts published ones",
            )
        } else if rule.action.answers() && is_translated_on_lo(&self.nat, rule, &self.own) {
            Some("cannot answer the connections on lo that NAT has changed, so they hang")
        } else {
            None
        }
    }

    /// Returns a doubt for each way in which NAT makes a rule differ from what it says.
    pub(in crate::backend) fn doubts(&self, by_nft: bool) -> Vec<CutDoubt> {
        let mut doubts = Vec::new();
        let whole_rules: Vec<_> = self.node.rules.iter().map(without_exceptions).collect();
        for (rule, whole) in self.node.rules.iter().zip(&whole_rules) {
            let mut warn = |kind: DoubtKind, what: &str| {
                doubts.push(kind.saying(format!("on {}, rule {} {what}", self.node.node, rule.origin + 1)));
            };
            if !by_nft && let Some(difference) = self.differs_by_ebpf(rule) {
                warn(
                    DoubtKind::InexactBesideNat,
                    &format!("{difference}; `--backend nft` is exact, for the rules that it can enforce"),
                );
            }
            if self.may_drop_delayed && delays_on_lo(rule) {
                warn(
                    DoubtKind::UntrackedOnLoopback,
                    "makes its packets on lo untracked, because of NAT. They are lost unless the firewall accepts all on lo",
                );
            }
            // Such a rule means the hooks of iptables, and the other one has no connections.
            if rule.narrowing.spares_forwarded() || rule.narrowing.pulls_cable() {
                continue;
            }
            if rule != whole {
                let targets = judged_targets(&self.nat, rule, &self.own);
                if rule.interfaces.is_empty() && !targets.is_empty() {
                    warn(
                        DoubtKind::JudgesNatTargets,
                        &format!(
                            "also judges the packets of {targets}, to which NAT leads. So it can cut connections that it excepts; \
                         a further exception with these `peers` spares them"
                        ),
                    );
                }
            }
            let found: BTreeSet<_> =
                detours(&self.nat, whole, &whole_rules, &self.own).iter().map(ToString::to_string).collect();
            for detour in found.iter().take(MOST_DETOURS) {
                warn(DoubtKind::NatDetour, detour);
            }
            // A rule that names only peers hits all their packets on the wire, whatever NAT does on this node.
            let names_ends =
                !(whole.ports.is_empty() && whole.peer_ports.is_empty() && whole.addresses.is_empty());
            if found.len() > MOST_DETOURS || self.nat.is_incomplete && names_ends {
                warn(
                    DoubtKind::UnlistedNat,
                    "may miss connections, because netsplit cannot list all of the node's NAT. It needs the program `nft` for that, and cannot follow maps or IPVS. \
                     Name arrivals as they are before NAT, \
                     and the node's own connections as they are after it; `conntrack -L` shows both",
                );
            }
        }
        doubts
    }
}

fn delays_on_lo(rule: &PlannedRule) -> bool {
    rule.delay.is_some() && rule.loopback
}
