//! Why a cut could not be applied, read or reverted.

use super::{NftError, datapath::DatapathError, privilege_fix};
use netsplit_host::{NamespaceError, missing_capabilities, missing_for_ebpf};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    cut::{CutId, CutStatus, UnsupportedRule},
};
use netsplit_spec::{
    cluster::{Protected, Target},
    tables::CompileError,
};

/// What failed, where, and the fix. A `rule` is a number in the policy, from 1. A `packet` is one that matches the rule.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    #[error("netsplit lacks {}: {}", .0.join(", "), privilege_fix())]
    Privilege(Vec<&'static str>),
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    #[error(transparent)]
    Refused(#[from] UnsupportedRule),
    #[error("rule {rule} names interface `{interface}`, and {target} has {}", .present.join(", "))]
    NoSuchInterface { rule: usize, interface: String, target: Target, present: Vec<String> },
    #[error(
        "rule {rule} has no interface to cut on: none in {target} is up, and `lo` counts only with --loopback or \
         `loopback = true`; add that, or bring an interface up"
    )]
    NoInterfaceUp { rule: usize, target: Target },
    #[error("the cut does not fit into {target}")]
    Compile { target: Target, source: CompileError },
    #[error("{0} holds as many rules as it can; revert a cut first: `netsplit status` lists them")]
    NoCounter(Target),
    #[error("the plan names {0} twice; one namespace is one node")]
    TwiceTheSame(Target),
    #[error(
        "rule {rule} would cut the SSH session that this command needs, `{packet}`; leave its port or its peer out"
    )]
    OwnSession { rule: usize, packet: String },
    #[error("{}", would_cut_protected(*rule, address, packet, &address.exception()))]
    Protected { rule: usize, address: Protected, packet: String },
    #[error(
        "rule {rule} closes open sockets, but {target} cannot: leave `close_sockets` out, and connections \
         stay half-open instead"
    )]
    CannotClose { rule: usize, target: Target, source: Box<dyn std::error::Error + Send + Sync> },
    #[error("the open sockets of {target} could not be closed, so netsplit reverted the cut")]
    Sockets { target: Target, source: Box<dyn std::error::Error + Send + Sync> },
    #[error("the datapath of {target} failed")]
    Datapath { target: Target, source: Box<DatapathError> },
    #[error("the nft table of {target} failed")]
    Nft { target: Target, source: Box<NftError> },
    #[error("no backend can enforce it; eBPF: {ebpf}; nft: {nft}")]
    NoBackend { ebpf: String, nft: String },
    #[error(
        "the cut was not armed: on this host's clock, the moment at which it should start has passed or is more \
         than a minute away; try again"
    )]
    Moment,
    #[error("no cut {0} is in force; `netsplit status` lists the cuts")]
    NoSuchCut(CutId),
    #[error(
        "the cut {cut} has ended on {}, but it may still be in force on a node that cannot be read",
        nodes_of(ended)
    )]
    PartlyReverted { cut: CutId, ended: Vec<CutStatus>, source: Box<CutError> },
}

fn nodes_of(parts: &[CutStatus]) -> String {
    parts.iter().map(|part| part.node.as_str()).collect::<Vec<_>>().join(", ")
}

/// Returns the text of [`CutError::Protected`], with the key that spares the address.
pub(crate) fn would_cut_protected(rule: usize, address: &Protected, packet: &str, key: &str) -> String {
    format!(
        "rule {rule} would cut the protected address {address}: `{packet}`; add `{key}` to the rule, \
         or add --cut-protected (for an SSH connection of netsplit itself, `apply --cut-own-session`)"
    )
}

impl CutError {
    /// Returns whether the host is at fault, not the request.
    pub(crate) fn is_hosts_fault(&self) -> bool {
        matches!(
            self,
            Self::Privilege(_)
                | Self::Namespace(_)
                | Self::CannotClose { .. }
                | Self::Sockets { .. }
                | Self::Datapath { .. }
                | Self::Nft { .. }
                | Self::NoBackend { .. }
                | Self::Moment
                | Self::PartlyReverted { .. }
        )
    }

    /// Returns whether another netsplit process holds the lock.
    pub fn is_busy(&self) -> bool {
        match self {
            Self::Datapath { source, .. } => matches!(**source, DatapathError::Busy(_)),
            Self::Nft { source, .. } => matches!(**source, NftError::Busy(_)),
            _ => false,
        }
    }

    /// Returns a function that adds this target to an error.
    pub fn at(target: &Target) -> impl Fn(DatapathError) -> Self {
        let target = target.clone();
        move |source| Self::Datapath { target: target.clone(), source: Box::new(source) }
    }
}

impl From<DatapathError> for CutError {
    fn from(source: DatapathError) -> Self {
        Self::Datapath { target: Target::Local, source: Box::new(source) }
    }
}

impl From<NftError> for CutError {
    fn from(source: NftError) -> Self {
        Self::Nft { target: Target::Local, source: Box::new(source) }
    }
}

/// Returns an error if this thread has the capabilities for no backend.
pub(crate) fn check_privilege() -> Result<(), CutError> {
    refuse_without(missing_capabilities())
}

/// Returns an error if this thread lacks a capability that eBPF needs.
pub(crate) fn check_ebpf_privilege() -> Result<(), CutError> {
    refuse_without(missing_for_ebpf())
}

fn refuse_without(missing: Vec<&'static str>) -> Result<(), CutError> {
    if missing.is_empty() { Ok(()) } else { Err(CutError::Privilege(missing)) }
}

impl From<CutError> for Refused {
    fn from(error: CutError) -> Self {
        let reason = match &error {
            CutError::Refused(refusal) => RefusalReason::Rule(refusal.clone()),
            CutError::NoSuchCut(_) => RefusalReason::NoSuchCut,
            other if other.is_hosts_fault() => RefusalReason::Host,
            _ => RefusalReason::Request,
        };
        Self::because(reason, &error)
    }
}
