//! What `apply --prove` has found, and what that means for its exit code.

use std::{collections::BTreeSet, fmt};

use netsplit_base::consequence::Consequence;
use netsplit_protocol::cut::{CutId, CutStatus, HookStatus, Lapse};
use netsplit_spec::{document::counted, proof::EdgeVerdict};

/// A reason for which a cut is not proven.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Flaw {
    /// Other cuts decide all packets of a rule.
    Hidden,
    /// This other cut decides some packets first, with another action.
    Overridden(CutId),
    /// A part of the cut is broken.
    Broken,
    /// The number of edges on which a probe got through, or met another fault.
    Leaked(usize),
    /// The number of edges of which nothing is proven, or around which there is a way.
    Unproven(usize),
    /// A rule separates its node from no host, so there is nothing to probe.
    RuleWithoutEdge { node: String, rule: usize },
    /// The cut ended on a node before its probes were read.
    Ended,
}

impl Flaw {
    /// Returns the flaws of a cut that was planned for this many nodes. Without any, each edge is confirmed.
    pub(super) fn all_of(parts: &[CutStatus], planned_nodes: usize) -> Vec<Self> {
        let mut flaws = Vec::new();
        if parts.iter().any(|part| !part.hidden_rules().is_empty()) {
            flaws.push(Self::Hidden);
        }
        let count = |verdict| {
            parts.iter().flat_map(|part| &part.edges).filter(|edge| edge.verdict == verdict).count()
        };
        let (leaked, unproven) = (count(EdgeVerdict::Leaked), count(EdgeVerdict::NoTraffic));
        if leaked > 0 {
            flaws.push(Self::Leaked(leaked));
        } else if parts.iter().any(is_broken) {
            flaws.push(Self::Broken);
        }
        if unproven > 0 {
            flaws.push(Self::Unproven(unproven));
        }
        for part in parts {
            let rules: BTreeSet<_> = part.rules.iter().map(|status| status.rule.origin).collect();
            for rule in rules {
                if part.edges.iter().all(|edge| edge.rule != rule) {
                    flaws.push(Self::RuleWithoutEdge { node: part.node.clone(), rule });
                }
            }
        }
        if parts.len() < planned_nodes {
            flaws.push(Self::Ended);
        }
        flaws
    }

    pub(super) fn consequence(&self) -> Consequence {
        match self {
            Self::Hidden | Self::Overridden(_) | Self::Broken | Self::Leaked(_) => Consequence::Invalid,
            Self::Unproven(_) | Self::RuleWithoutEdge { .. } | Self::Ended => Consequence::Unknown,
        }
    }
}

fn is_broken(part: &CutStatus) -> bool {
    let needed = part.hooks.iter().filter(|hook| part.rules.iter().any(|rule| hook.enforces(rule)));
    !part.expired && needed.filter_map(HookStatus::lapse).any(Lapse::breaks_cut)
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hidden => f.write_str("a rule is hidden"),
            Self::Overridden(id) => {
                write!(f, "the cut {id} decides some of its packets first, with another action")
            }
            Self::Broken => f.write_str("a part of it is broken"),
            Self::Leaked(edges) => write!(f, "{} leaked", counted(*edges, "pair")),
            Self::Unproven(edges) => write!(f, "netsplit could not confirm {}", counted(*edges, "pair")),
            Self::RuleWithoutEdge { node, rule } => {
                write!(f, "rule {} separates {node} from no host that netsplit knows", rule + 1)
            }
            Self::Ended => f.write_str("it ended on a node during the probes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::ExitCode;
    use netsplit_spec::proof::Edge;

    fn part(verdicts: &[EdgeVerdict]) -> CutStatus {
        let edge = |&verdict| {
            let (node, peer, why) = ("pg1".to_owned(), "pg2".to_owned(), String::new());
            Edge { node, rule: 0, peer, to: None, verdict, why }
        };
        CutStatus { edges: verdicts.iter().map(edge).collect(), ..CutStatus::sample() }
    }

    #[test]
    fn the_exit_code_is_0_only_if_each_edge_is_confirmed() {
        use EdgeVerdict::{Confirmed, Leaked, NoTraffic};
        let mut hidden = part(&[NoTraffic]);
        hidden.rules[0].hidden_by = vec!["c0ffee".parse().unwrap()];
        let mut broken = part(&[NoTraffic]);
        broken.hooks[1].add_lapse(Lapse::Detached);
        for (part, planned_nodes, code) in [
            (part(&[Confirmed, Confirmed]), 1, 0),
            (part(&[Confirmed, NoTraffic]), 1, 3),
            (part(&[]), 1, 3),
            (part(&[Confirmed]), 2, 3),
            (part(&[NoTraffic, Leaked]), 1, 4),
            (hidden, 1, 4),
            (broken, 1, 4),
        ] {
            let flaws = Flaw::all_of(&[part], planned_nodes);
            assert_eq!(ExitCode::of_findings(flaws.iter().map(Flaw::consequence)) as u8, code, "{flaws:?}");
        }
    }
}
