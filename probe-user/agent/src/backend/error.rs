//! Why a cut could not be applied, read or reverted.

use super::{NftError, PRIVILEGE_FIX, datapath::DatapathError, missing_capabilities};
use crate::host::NamespaceError;
use netsplit_model::{
    cluster::{Protected, Target},
    cut::{CutId, UnsupportedRule},
    tables::CompileError,
};

/// What failed, where, and the fix.
#[derive(Debug, thiserror::Error)]
pub enum CutError {
    /// The process lacks capabilities.
    #[error("netsplit lacks {}: {PRIVILEGE_FIX}", .0.join(", "))]
    Privilege(Vec<&'static str>),
    /// A namespace could not be entered.
    #[error(transparent)]
    Namespace(#[from] NamespaceError),
    /// The backend cannot enforce a rule.
    #[error(transparent)]
    Refused(#[from] UnsupportedRule),
    /// A rule names an interface that does not exist.
    #[error("rule {rule} names interface `{interface}`, and {target} has {}", .present.join(", "))]
    NoSuchInterface {
        /// The rule's number in the policy, from 1.
        rule: usize,
        /// The interface's name.
        interface: String,
        /// The network namespace.
        target: Target,
        /// The interfaces that exist there.
        present: Vec<String>,
    },
    /// A rule names no interface, and no interface is up.
    #[error(
        "rule {rule} has no interface to cut on: none in {target} is up; bring one up, or name it with \
         `interfaces`"
    )]
    NoInterfaceUp {
        /// The rule's number in the policy, from 1.
        rule: usize,
        /// The network namespace.
        target: Target,
    },
    /// The rules exceed what a node's tables can hold.
    #[error("the cut does not fit into {target}")]
    Compile {
        /// The network namespace.
        target: Target,
        /// The limit that they exceed.
        source: CompileError,
    },
    /// All counters are in use.
    #[error("{0} holds as many rules as it can; revert a cut first: `netsplit status` lists them")]
    NoCounter(Target),
    /// The plan names two nodes in one namespace.
    #[error("the plan names {0} twice; one namespace is one node")]
    TwiceTheSame(Target),
    /// The cut would end the SSH session in which the command runs.
    #[error(
        "rule {rule} would cut the SSH session that this command runs in, `{packet}`; leave its port or its \
         peer out, or allow it with `netsplit apply --cut-own-session`"
    )]
    OwnSession {
        /// The rule's number in the policy, from 1.
        rule: usize,
        /// A packet of the session that matches the rule.
        packet: String,
    },
    /// The cut would affect a protected address.
    #[error(
        "rule {rule} would cut the protected address {address}: `{packet}`; leave its port or its peer out, \
         or add --cut-protected"
    )]
    Protected {
        /// The rule's number in the policy, from 1.
        rule: usize,
        /// The entry in the list of protected addresses.
        address: Protected,
        /// A packet that matches the rule.
        packet: String,
    },
    /// A rule closes sockets, and the kernel cannot.
    #[error(
        "rule {rule} closes open sockets, but {target} cannot: leave `close_sockets` out, and connections \
         stay half-open instead"
    )]
    CannotClose {
        /// The rule's number in the policy, from 1.
        rule: usize,
        /// The network namespace.
        target: Target,
        /// The reason.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// Sockets could not be closed.
    #[error("the open sockets of {target} could not be closed, so netsplit reverted the cut")]
    Sockets {
        /// The network namespace.
        target: Target,
        /// The error.
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// The eBPF datapath failed.
    #[error("the datapath of {target} failed")]
    Datapath {
        /// The network namespace.
        target: Target,
        /// The error.
        source: Box<DatapathError>,
    },
    /// nft failed.
    #[error("the nft table of {target} failed")]
    Nft {
        /// The network namespace.
        target: Target,
        /// The error.
        source: Box<NftError>,
    },
    /// The moment for which a cut was to be armed has passed, or is too far away.
    #[error(
        "the cut was not armed: on this host's clock, the moment at which it should start has passed or is more \
         than a minute away; try again"
    )]
    Moment,
    /// No cut with this id is in force.
    #[error("no cut {0} is in force; `netsplit status` lists the cuts")]
    NoSuchCut(CutId),
}

impl CutError {
    /// Returns whether the host is at fault, not the request.
    pub fn is_hosts_fault(&self) -> bool {
        matches!(
            self,
            Self::Privilege(_)
                | Self::Namespace(_)
                | Self::CannotClose { .. }
                | Self::Sockets { .. }
                | Self::Datapath { .. }
                | Self::Nft { .. }
                | Self::Moment
        )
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

/// Returns an error if a capability is missing.
pub(crate) fn check_privilege() -> Result<(), CutError> {
    let missing = missing_capabilities();
    if missing.is_empty() { Ok(()) } else { Err(CutError::Privilege(missing)) }
}
