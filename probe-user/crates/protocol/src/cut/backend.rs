//! The parts of the kernel that enforce cuts: the backends and their hooks.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The part of the kernel that enforces a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Backend {
    /// XDP. It sees only packets that arrive.
    Xdp,
    /// TC.
    Tc,
    /// netfilter, through `nft`.
    Nft,
}

/// A kind of hook where the kernel enforces rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub enum HookKind {
    /// XDP, for packets that arrive.
    #[serde(rename = "xdp")]
    Xdp,
    /// TC, for packets that arrive.
    #[serde(rename = "tc ingress")]
    TcIngress,
    /// TC, for packets that leave.
    #[serde(rename = "tc egress")]
    TcEgress,
    /// netfilter, for packets that arrive.
    #[serde(rename = "nft ingress")]
    NftIngress,
    /// netfilter, for packets that the node itself sends.
    #[serde(rename = "nft output")]
    NftOutput,
    /// netfilter, for packets that leave.
    #[serde(rename = "nft egress")]
    NftEgress,
}

impl HookKind {
    pub(super) fn backend(self) -> Backend {
        match self {
            Self::Xdp => Backend::Xdp,
            Self::TcIngress | Self::TcEgress => Backend::Tc,
            Self::NftIngress | Self::NftOutput | Self::NftEgress => Backend::Nft,
        }
    }

    /// Returns whether it sees packets that leave the node.
    pub(super) fn sees_departures(self) -> bool {
        match self {
            Self::Xdp | Self::TcIngress | Self::NftIngress => false,
            Self::TcEgress | Self::NftOutput | Self::NftEgress => true,
        }
    }
}

/// Prints the name as in JSON.
impl fmt::Display for Backend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Prints the name as in JSON, such as `tc ingress`.
impl fmt::Display for HookKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Why a backend cannot enforce a rule, and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("rule {} cannot be enforced by the {backend} backend: {why}; {fix}", .rule + 1)]
pub struct UnsupportedRule {
    /// The rule's place in the policy, from 0.
    pub rule: usize,
    pub backend: Backend,
    /// What the backend cannot do.
    pub why: String,
    pub fix: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_counts_rules_from_one() {
        let (why, fix) = ("it cannot".to_owned(), "use another".to_owned());
        let refusal = UnsupportedRule { rule: 0, backend: Backend::Nft, why, fix };
        assert_eq!(
            refusal.to_string(),
            "rule 1 cannot be enforced by the nft backend: it cannot; use another"
        );
    }

    #[test]
    fn hooks_have_the_names_that_scripts_know() {
        use HookKind::{NftEgress, NftIngress, NftOutput, TcEgress, TcIngress, Xdp};
        for (hook, name) in [
            (Xdp, "xdp"),
            (TcIngress, "tc ingress"),
            (TcEgress, "tc egress"),
            (NftIngress, "nft ingress"),
            (NftOutput, "nft output"),
            (NftEgress, "nft egress"),
        ] {
            assert_eq!(hook.to_string(), name);
            assert_eq!(serde_json::json!(hook), name);
            assert!(name.starts_with(&hook.backend().to_string()));
        }
    }
}
