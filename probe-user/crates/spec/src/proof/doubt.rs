//! The ways in which a cut may differ from what its policy means, each with its consequence.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::proof::{Edge, EdgeVerdict, PlannedEdge};
use netsplit_base::consequence::Consequence;

/// A way in which a cut may differ from what its policy means.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
pub struct CutDoubt {
    /// Which kind of doubt it is.
    pub kind: DoubtKind,
    /// What netsplit has found, and the fix if there is one.
    pub what: String,
}

/// A kind of doubt about a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DoubtKind {
    /// A rule names a machine, and leaves its further addresses open.
    OpenAddresses,
    /// A machine did not say which addresses it has.
    UnknownAddresses,
    /// It is unknown which Services lead to the nodes, or who holds the virtual address.
    UnknownWay,
    /// NAT leads connections around a rule.
    NatDetour,
    /// netsplit cannot list all NAT of a node.
    UnlistedNat,
    /// eBPF enforces a rule that only nft enforces exactly beside NAT.
    InexactBesideNat,
    /// A machine of a lab has NAT, or still knows a translated connection.
    NatInLab,
    /// nft lets the packets leave that a node forwards, such as those of its containers.
    ForwardedPacketsLeave,
    /// nft may let the packets leave whose priority a firewall sets.
    ClassifiedPacketsLeave,
    /// netsplit could not probe each pair of hosts before the cut ended.
    UnprobedPairs,
    /// nft may stop the frames that a bridge forwards for other hosts, without an answer.
    UnansweredFrames,
    /// A rule also judges the other hosts to which NAT leads connections.
    JudgesNatTargets,
    /// A firewall sees the delayed packets on `lo` as untracked.
    UntrackedOnLoopback,
    /// A node that is cut off can still claim the virtual address, as it can behind a router that drops.
    ClaimableAddress,
    /// netsplit's clients run on a node that the cut keeps from an address.
    ClientsLoseWay,
    /// A port or an address of the policy looks like a typo.
    LikelyTypo,
    /// Other cuts decided all packets of the cut.
    Hidden,
    /// A pulled cable spares the containers and virtual machines of its own host.
    SparedGuests,
    /// A pulled cable lets some ARP pass, so that the addresses which it spares stay reachable.
    PassingArp,
    /// All peers of a rule are its own node, and the rule leaves `lo` out.
    MissedLoopback,
    /// A rule cuts an SSH session, or may cut a tunnel to an address that is to stay reachable.
    CutsAccess,
    /// netsplit cannot read the cuts of a network namespace. Only `status` and `revert` ask about them.
    UnreadCuts,
}

impl DoubtKind {
    /// Returns what the doubt means for `apply --prove`, and for the verdict of a run.
    pub const fn consequence(self) -> Consequence {
        match self {
            // Packets may pass, and netsplit cannot see whether any do.
            Self::OpenAddresses
            | Self::UnknownAddresses
            | Self::UnknownWay
            | Self::NatDetour
            | Self::UnlistedNat
            | Self::InexactBesideNat
            | Self::NatInLab
            | Self::ForwardedPacketsLeave
            | Self::ClassifiedPacketsLeave
            | Self::UnprobedPairs => Consequence::Unknown,
            // No packet that the policy names gets through. Whether a rule has hit enough is judged by its counters.
            Self::UnansweredFrames
            | Self::JudgesNatTargets
            | Self::UntrackedOnLoopback
            | Self::ClaimableAddress
            | Self::ClientsLoseWay
            | Self::LikelyTypo
            | Self::Hidden
            | Self::SparedGuests
            | Self::PassingArp
            | Self::MissedLoopback
            | Self::CutsAccess
            | Self::UnreadCuts => Consequence::Note,
        }
    }

    /// Returns a doubt of this kind.
    pub fn saying(self, what: impl Into<String>) -> CutDoubt {
        CutDoubt { kind: self, what: what.into() }
    }

    /// Returns whether packets may get past a rule although each probe is hit.
    fn is_way_around(self) -> bool {
        self != Self::UnprobedPairs && self.consequence() != Consequence::Note
    }
}

impl CutDoubt {
    /// Notes a way around the cut in its planned edges, so that nothing confirms them.
    pub fn note_in<'e>(&self, edges: impl IntoIterator<Item = &'e mut PlannedEdge>) {
        if !self.kind.is_way_around() {
            return;
        }
        for edge in edges {
            edge.way_around.get_or_insert_with(|| self.clone());
        }
    }

    /// Takes back the confirmation of an edge, if the doubt is a way around the cut.
    pub fn withdraw_proof(&self, edge: &mut Edge) {
        if self.kind.is_way_around() && edge.verdict == EdgeVerdict::Confirmed {
            edge.verdict = EdgeVerdict::NoTraffic;
            edge.why = format!("{}, but {}", edge.why, self.what);
        }
    }
}

impl fmt::Display for CutDoubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_consequence_and_a_way_around_is_never_confirmed() {
        use Consequence::{Note, Unknown};
        use EdgeVerdict::{Confirmed, NoTraffic};
        for (kind, consequence, verdict) in [
            (DoubtKind::OpenAddresses, Unknown, NoTraffic),
            (DoubtKind::UnknownAddresses, Unknown, NoTraffic),
            (DoubtKind::UnknownWay, Unknown, NoTraffic),
            (DoubtKind::NatDetour, Unknown, NoTraffic),
            (DoubtKind::UnlistedNat, Unknown, NoTraffic),
            (DoubtKind::InexactBesideNat, Unknown, NoTraffic),
            (DoubtKind::NatInLab, Unknown, NoTraffic),
            (DoubtKind::ForwardedPacketsLeave, Unknown, NoTraffic),
            (DoubtKind::ClassifiedPacketsLeave, Unknown, NoTraffic),
            (DoubtKind::UnprobedPairs, Unknown, Confirmed),
            (DoubtKind::UnansweredFrames, Note, Confirmed),
            (DoubtKind::JudgesNatTargets, Note, Confirmed),
            (DoubtKind::UntrackedOnLoopback, Note, Confirmed),
            (DoubtKind::ClaimableAddress, Note, Confirmed),
            (DoubtKind::ClientsLoseWay, Note, Confirmed),
            (DoubtKind::LikelyTypo, Note, Confirmed),
            (DoubtKind::Hidden, Note, Confirmed),
            (DoubtKind::SparedGuests, Note, Confirmed),
            (DoubtKind::PassingArp, Note, Confirmed),
            (DoubtKind::MissedLoopback, Note, Confirmed),
            (DoubtKind::CutsAccess, Note, Confirmed),
            (DoubtKind::UnreadCuts, Note, Confirmed),
        ] {
            let (node, peer, why) = ("a".to_owned(), "b".to_owned(), String::new());
            let mut edge = Edge { node, rule: 0, peer, to: None, verdict: Confirmed, why };
            kind.saying("a doubt").withdraw_proof(&mut edge);
            assert_eq!((kind.consequence(), edge.verdict), (consequence, verdict), "{kind:?}");
        }
    }
}
