//! The request for a cut, and the agent's answer.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    time::Duration,
};

use serde::{Deserialize, Serialize};

use super::{CutId, CutStatus};
use netsplit_base::clock::BootInstant;
use netsplit_spec::{cluster::Protected, policy::Plan, proof::PlannedEdge};

pub const DEFAULT_LEASE: Duration = Duration::from_mins(10);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CutRequest {
    /// The cut's id, if the controller chooses it: a cut on several hosts has the same on all. Otherwise the agent does.
    pub id: Option<CutId>,
    pub plan: Plan,
    /// How long the kernel enforces it at most.
    pub lease: Duration,
    pub choice: BackendChoice,
    pub flavour: TcFlavour,
    /// Whether it may end the SSH session that this process was started from.
    pub cut_own_session: bool,
    /// Addresses that it must not touch.
    pub protect: Vec<Protected>,
    /// The edges that it cuts, stored with the cut to prove them later.
    pub edges: Vec<PlannedEdge>,
    /// The cut that ends on each node in the step in which this one begins. A node without rules only loses that cut.
    pub replaces: Option<CutId>,
}

/// The question whether the hosts would refuse a cut.
#[derive(Clone, Debug, PartialEq)]
pub struct CutRehearsal {
    pub plan: Plan,
    /// The backend that tries the rules. Without one, only the way in is checked.
    pub choice: Option<BackendChoice>,
    /// Whether the cut may end the SSH sessions that netsplit uses.
    pub cut_own_session: bool,
    /// Addresses that it must not touch.
    pub protect: Vec<Protected>,
}

/// The operator's choice of backend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum BackendChoice {
    /// XDP where it can enforce the rule exactly, else TC; nft where no eBPF program can be loaded.
    #[default]
    Auto,
    /// XDP: the earliest hook; sees only packets that arrive.
    Xdp,
    /// TC: TCX where the kernel has it, a clsact qdisc where it has not.
    Tc,
    /// nft: netfilter's own tables, where eBPF cannot be loaded.
    Nft,
}

/// Which flavour of TC to use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum TcFlavour {
    /// TCX where the kernel has it, clsact where it has not.
    #[default]
    Auto,
    /// TCX, Linux 6.6 and later.
    Tcx,
    /// A clsact qdisc.
    Clsact,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    pub id: CutId,
    /// When the kernel stops enforcing it.
    pub deadline: BootInstant,
    /// When it came into force. `None` if that was not measured.
    pub in_force: Option<InForce>,
    /// The largest possible error of `in_force` on one of its hosts, in microseconds, because their clocks were compared over the network.
    /// `None` if the cut is on one machine.
    pub clock_error_us: Option<u64>,
    pub nodes: Vec<CutStatus>,
    /// How many sockets were closed on each node where a rule says so.
    pub closed_sockets: BTreeMap<String, u64>,
}

/// The measured time at which a cut came into force, on the host's boot clock. It lies between two moments.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InForce {
    /// The last moment at which packets on all nodes surely met the old rules.
    pub after: BootInstant,
    /// The first moment at which packets on all nodes surely met the new ones.
    pub before: BootInstant,
}

impl InForce {
    /// Returns the time within which both came into force.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self { after: self.after.min(other.after), before: self.before.max(other.before) }
    }
}

impl Cut {
    /// Returns the measured time within which it came into force on all its nodes, in microseconds; `None` if it has only one.
    pub fn within_us(&self) -> Option<u64> {
        let InForce { after, before } = self.in_force.filter(|_| self.nodes.len() > 1)?;
        u64::try_from(before.since(after).as_micros()).ok()
    }
}

/// The hooks that would enforce one rule on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedHooks {
    /// The interfaces on which it is enforced.
    pub interfaces: Vec<String>,
    /// The hooks that enforce it, in words: `xdp in generic mode` says more than a `HookKind`.
    pub hooks: Vec<String>,
}

impl fmt::Display for PlannedHooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hooks: BTreeSet<&str> = self.hooks.iter().map(String::as_str).collect();
        let hooks: Vec<_> = hooks.into_iter().collect();
        write!(f, "{} on {}", hooks.join(" and "), self.interfaces.join(", "))
    }
}
