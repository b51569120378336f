//! The interface and the list of all backends. The code that applies, reverts and reads cuts knows nothing of eBPF or netfilter.
//!
//! CONTRIBUTING.md says how to add a backend behind one of the [`ENFORCERS`].

use std::{
    collections::{BTreeSet, HashMap},
    fmt,
    time::Duration,
};

use jiff::Timestamp;
use probe_ebpf::abi::Hit;

use super::{
    CutError, HostId, Interface, PATIENCE, RevertScope,
    datapath::{CutRecord, Ebpf, RuleRecord},
    nft::Nft,
};
use netsplit_base::clock::BootInstant;
use netsplit_host::within;
use netsplit_protocol::{
    cut::{BackendChoice, CutId, CutStatus, InForce, TcFlavour, UnsupportedRule},
    traffic::{CutTraffic, RuleTraffic},
};
use netsplit_spec::{
    cluster::Target,
    policy::{NodePlan, PlannedRule},
    proof::{EdgeProbe, PlannedEdge},
};

/// All enforcers. One of them enforces a cut on all its nodes.
pub const ENFORCERS: [&dyn Enforcer; 2] = [&Ebpf, &Nft];

/// Returns the enforcer that is tried first for this choice.
pub fn enforcer(choice: BackendChoice) -> &'static dyn Enforcer {
    match choice {
        BackendChoice::Nft => &Nft,
        BackendChoice::Auto if why_nft().is_some() => &Nft,
        BackendChoice::Xdp | BackendChoice::Tc | BackendChoice::Auto => &Ebpf,
    }
}

/// Returns why `auto` uses nft for every cut on this host, or `None` if it tries eBPF first.
pub fn why_nft() -> Option<String> {
    Ebpf::missing()
}

/// A backend that can enforce cuts in the network namespaces of this machine.
pub trait Enforcer: fmt::Debug + Sync {
    /// Returns the hooks that would enforce a rule on these interfaces, or why none can. Changes nothing.
    fn hooks_for(
        &self,
        choice: BackendChoice,
        rule: &PlannedRule,
        on: &[&Interface],
    ) -> Result<Vec<String>, UnsupportedRule>;

    /// Returns the interfaces of the calling thread's network namespace, with netsplit's own programs marked as such.
    fn interfaces(&self) -> Result<Vec<Interface>, CutError>;

    /// Does what applying a node's rules does, except the last step, and returns its error. No packet is affected, and the
    /// node's network namespace does not change.
    fn rehearse(&self, node: &NodePlan, choice: BackendChoice) -> Result<(), CutError> {
        let lock = self.lock(&[&node.target])?;
        within(&node.target, || stage_and_abandon(lock.as_ref(), node, choice))?
    }

    /// Returns whether a seed repeats its random choices.
    fn repeats_chance(&self) -> bool;

    /// Returns whether it has nothing to remove on this machine.
    fn is_idle(&self) -> bool;

    /// Waits until no other netsplit process changes these namespaces, and locks them.
    fn lock(&self, targets: &[&Target]) -> Result<Box<dyn NamespaceLock>, CutError> {
        self.lock_within(targets, PATIENCE)
    }

    /// Does the same, but waits only for `patience`.
    fn lock_within(
        &self,
        targets: &[&Target],
        patience: Duration,
    ) -> Result<Box<dyn NamespaceLock>, CutError>;

    /// Returns every cut that it enforces on this machine.
    fn status(&self) -> Result<Vec<CutStatus>, CutError>;

    /// Returns the cuts that it enforces in the calling thread's network namespace.
    fn cuts_here(&self) -> Result<Vec<CutStatus>, CutError>;

    /// Returns whether it may enforce cuts that [`Self::status`] does not list, because they cannot be read.
    fn has_unreadable_cuts(&self) -> bool;

    /// Returns the same for the calling thread's network namespace.
    fn has_unreadable_cuts_here(&self) -> bool;

    /// Returns whom the rules of these cuts have hit.
    fn traffic(&self) -> Result<CutTraffic, CutError>;

    /// Returns the other hosts whose cuts it sees on this kernel, and [`Self::status`] does not list. There are none if that lists every
    /// cut that it sees.
    fn unlisted_hosts(&self) -> Result<BTreeSet<HostId>, CutError> {
        Ok(BTreeSet::new())
    }

    /// Removes everything that it put on this kernel for the hosts in scope, whatever its state. An error does not
    /// stop it: it continues to the end.
    fn clear(&self, scope: RevertScope) -> Result<Cleared, CutError>;

    /// Returns the counters of a cut, one entry for each of its nodes.
    fn meters(&self, cut: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError>;
}

/// Prepares and stages a node's rules in the calling thread's network namespace, and undoes that.
pub(super) fn stage_and_abandon(
    lock: &dyn NamespaceLock,
    node: &NodePlan,
    choice: BackendChoice,
) -> Result<(), CutError> {
    let mut prepared = lock.prepare(node, BackendOptions { choice, flavour: TcFlavour::Auto })?;
    // nft lets the kernel check only a cut that starts later.
    let since = BootInstant::now() + Duration::from_secs(5);
    let staged = prepared.stage(&Stamp {
        id: CutId::random(),
        description: "a rehearsal".to_owned(),
        since,
        deadline: since + Duration::from_secs(10),
        edges: Vec::new(),
        nodes: 1,
        last: None,
        replaces: None,
    });
    prepared.abandon();
    staged
}

/// What [`Enforcer::clear`] did.
#[derive(Debug, Default)]
pub struct Cleared {
    /// The cuts that it removed, as far as it could read them.
    pub ended: Vec<CutStatus>,
    /// Whether it also removed rules that were in force, and could not read which cuts they belonged to.
    pub unlisted: bool,
    /// The other hosts whose cuts it left alone.
    pub left_alone: BTreeSet<HostId>,
}

impl Cleared {
    /// Adds the cuts of one datapath; `None` if they cannot be read.
    pub(super) fn take(&mut self, cuts: Option<Vec<CutStatus>>) {
        match cuts {
            Some(cuts) => self.ended.extend(cuts),
            None => self.unlisted = true,
        }
    }
}

/// The exclusive right to change namespaces, held until it is dropped.
pub trait NamespaceLock: Sync {
    /// Prepares the calling thread's network namespace for a node's rules. All errors should occur here. After an error
    /// the node is as it was.
    fn prepare<'lock>(
        &'lock self,
        node: &NodePlan,
        options: BackendOptions,
    ) -> Result<Box<dyn PreparedNode + 'lock>, CutError>;

    /// Prepares nodes from any namespace, if earlier cuts have left all that their rules need. The rules must be those of a
    /// [`PeerCut`](super::PeerCut). It looks at no interface, so only a sandbox can rely on it.
    fn prepare_again<'lock>(&'lock self, _nodes: &[NodePlan]) -> Option<Vec<Box<dyn PreparedNode + 'lock>>> {
        None
    }

    /// Separates nodes that an earlier commit has joined, so that nodes can [join](PreparedNode::join) again.
    fn separate(&self) -> Result<(), CutError> {
        Ok(())
    }

    /// Returns the calling thread's network namespace, if that is much quicker than [`namespaces`](Self::namespaces).
    fn own_namespace(&self) -> Option<Box<dyn CutNamespace + '_>> {
        None
    }

    /// Returns every network namespace of this machine in which it enforces something, including incomplete ones.
    fn namespaces(&self) -> Result<Vec<Box<dyn CutNamespace + '_>>, CutError>;
}

/// The operator's options.
#[derive(Clone, Copy, Debug)]
pub struct BackendOptions {
    pub choice: BackendChoice,
    pub flavour: TcFlavour,
}

/// The data that is the same on every node of a cut.
#[derive(Clone, Debug)]
pub struct Stamp {
    pub id: CutId,
    pub description: String,
    /// When the cut comes into force.
    pub since: BootInstant,
    pub deadline: BootInstant,
    /// The edges that it cuts, on all nodes.
    pub edges: Vec<PlannedEdge>,
    /// The number of its nodes on this machine.
    pub nodes: usize,
    /// The target that is committed last, if the cut has several nodes.
    pub last: Option<Target>,
    /// The cut that ends with the commit.
    pub replaces: Option<CutId>,
}

impl Stamp {
    /// Returns the record of the cut for one node's journal.
    pub fn record(&self, node: &str, rules: Vec<RuleRecord>) -> CutRecord {
        CutRecord {
            id: self.id.clone(),
            node: node.to_owned(),
            description: self.description.clone(),
            applied: Timestamp::now(),
            since: self.since,
            deadline: self.deadline,
            nodes: Some(self.nodes),
            rules,
            edges: self.edges.iter().filter(|edge| edge.node == node).cloned().collect(),
            probes: Vec::new(),
        }
    }
}

/// A node that is prepared for its part of a cut. The calling thread can be in any namespace. Packets are not affected
/// before the commit.
pub trait PreparedNode: Send + Sync {
    /// Does everything except the last step.
    fn stage(&mut self, stamp: &Stamp) -> Result<(), CutError>;

    /// Joins a staged node with the others of the cut: the first commit among them then commits all. Does nothing if
    /// the backend does not support it.
    fn join(&mut self) -> Result<(), CutError> {
        Ok(())
    }

    /// Makes the kernel put the joined nodes in force by itself at this moment. Does nothing if the backend does not
    /// support it: then the cut starts with the commit.
    fn arm(&mut self, _at: BootInstant) -> Result<(), CutError> {
        Ok(())
    }

    /// Lets the kernel record several times, from now on, whether packets already meet the rules of an armed node.
    fn look(&self, _times: u16) {}

    /// Returns when packets began to meet the rules. `committed` is when all nodes were committed.
    fn started(&self, committed: InForce) -> InForce {
        committed
    }

    /// Performs the last step: the whole cut is in force at once. An armed node is committed after it has started.
    fn commit(&mut self) -> Result<(), CutError>;

    /// Removes what the replaced cut has left. Call it when all nodes are committed.
    fn clean_up(&mut self) -> Result<(), CutError> {
        Ok(())
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError>;

    /// Undoes the preparation of a cut that is not committed, also if it was armed and has started.
    fn abandon(self: Box<Self>);
}

/// What a network namespace knows of a cut that it enforces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Held {
    /// See [`CutRecord::nodes`].
    pub nodes: Option<usize>,
    /// Whether it must be reverted last: without it, the cut's other nodes look as if their `apply` had been killed.
    pub is_last: bool,
}

/// A network namespace in which cuts are enforced.
pub trait CutNamespace {
    /// Returns the target's name, or `None` if it cannot be read.
    fn target(&self) -> Option<Target>;

    /// Returns its cuts. Each names its target as the caller does.
    fn status(&self) -> Result<Vec<CutStatus>, CutError>;

    fn holds(&self, cut: &CutId) -> Result<Option<Held>, CutError>;

    /// Stores the probes' results with the cut if the cut is here, and returns whether it is. Does not affect packets,
    /// counters or the lease.
    fn note(&mut self, cut: &CutId, probes: &[EdgeProbe]) -> Result<bool, CutError>;

    /// Keeps a cut in force here although it is about to end where it [is last](Held::is_last). Does nothing if the backend never says that.
    fn keep_without_last(&mut self, _cut: &CutId) -> Result<(), CutError> {
        Ok(())
    }

    /// Removes one cut if it is here, and returns its final counters.
    fn revert(&mut self, cut: &CutId) -> Result<Option<CutStatus>, CutError>;

    /// Removes everything, whatever its state.
    fn clear(self: Box<Self>) -> Result<(), CutError>;
}

/// The counters of one cut on one node.
pub trait Meter: Send {
    fn record(&self) -> &CutRecord;

    fn read(&mut self) -> Result<CounterValues, CutError>;

    /// Returns whom each rule has hit.
    fn traffic(&self) -> Result<Vec<RuleTraffic>, CutError>;

    /// Ends the reports of example packets, if the backend has them.
    fn stop(&mut self) {}
}

/// The values of counters, by the counters' numbers.
#[derive(Debug, Default)]
pub struct CounterValues {
    pub sums: HashMap<u32, CounterSum>,
    /// One packet for each counter that has increased since the last read, if the backend reports packets.
    pub examples: HashMap<u32, Hit>,
}

/// A rule's counters, added up over all processors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CounterSum {
    pub packets: u64,
    /// Those of the packets that have a port of netsplit's observers.
    pub of_observers: u64,
    pub bytes: u64,
    /// The first hit, if the backend knows it.
    pub first: Option<BootInstant>,
    /// The last hit, if the backend knows it.
    pub last: Option<BootInstant>,
}
