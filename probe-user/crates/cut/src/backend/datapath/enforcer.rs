//! The backend that enforces cuts with eBPF programs.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use aya::{programs::ProgramType, sys::is_program_supported};

use super::{
    CutList, CutRecord, Datapath, DatapathError, Lock, Pins, RuleRecord, banks, connections, folder,
    hold::{self, Holder},
    meter::HitMeter,
    object,
    prepare::{compile_journal, prepare_rules, rules_for_loaded},
    rehearsal::rehearse,
    start::Armed,
    status::{last_status, seen_from_here, status_now},
    sweep, traffic,
};
use crate::backend::{
    BackendOptions, Capabilities, Cleared, CutError, CutNamespace, Enforcer, Held, HostId, Interface, Meter,
    NamespaceLock, POD_PRIVILEGE_FIX, PreparedNode, RevertScope, Stamp, check_ebpf_privilege,
    choice::choose_among, interfaces, links::Links, traffic::with_probes, warnings::warn_once,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::{isolation::is_isolated, missing_for_ebpf, pod::is_in_pod};
use netsplit_protocol::{
    cut::{Backend, BackendChoice, CutId, CutStatus, InForce, UnsupportedRule},
    traffic::CutTraffic,
};
use netsplit_spec::{
    cluster::Target,
    policy::{NodePlan, PlannedRule},
    proof::{DoubtKind, EdgeProbe},
};

/// The XDP and TC backend.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ebpf;

impl Ebpf {
    /// Returns why this process cannot load any eBPF program, or `None` if it can. Changes nothing.
    pub(crate) fn missing() -> Option<String> {
        let lacks = missing_for_ebpf();
        if !lacks.is_empty() {
            let fix = if is_in_pod() {
                format!(" ({POD_PRIVILEGE_FIX})")
            } else if is_isolated() {
                " (`sudo netsplit sandbox` and `sudo netsplit run` have it)".to_owned()
            } else {
                String::new()
            };
            return Some(format!("netsplit lacks {}, which eBPF needs{fix}", lacks.join(", ")));
        }
        object::allow_locked_memory();
        match is_program_supported(ProgramType::SchedClassifier) {
            Ok(true) => {}
            Ok(false) => return Some("this kernel knows no eBPF programs for TC".to_owned()),
            Err(error) => return Some(format!("the kernel refuses eBPF programs ({error})")),
        }
        let known = std::fs::read_to_string("/proc/filesystems").unwrap_or_default();
        let bpffs = known.lines().any(|line| line.split_whitespace().last() == Some("bpf"));
        (!bpffs).then(|| "this kernel has no bpffs, where programs would be pinned".to_owned())
    }
}

/// Returns whether this process lacks a capability to see and change datapaths. It may still cut by nft.
fn is_out_of_reach() -> bool {
    !missing_for_ebpf().is_empty()
}

/// The folder exists only while there is a datapath. On most hosts, only root can see whether it does.
fn may_have_datapaths() -> bool {
    folder::root().try_exists().unwrap_or(true) && !netsplit_host::is_in_user_namespace()
}

impl Enforcer for Ebpf {
    fn hooks_for(
        &self,
        choice: BackendChoice,
        rule: &PlannedRule,
        on: &[&Interface],
    ) -> Result<Vec<String>, UnsupportedRule> {
        // If the links cannot be read, the rehearsal says so.
        let enforcement = choose_among(&Links::read().unwrap_or_default(), choice, rule, on)?;
        Ok(enforcement.attachments.iter().map(|(_, attachment)| attachment.to_string()).collect())
    }

    fn interfaces(&self) -> Result<Vec<Interface>, CutError> {
        let ours = Datapath::of_this_namespace().ok().flatten().and_then(|it| it.xdp_program_id().ok()?);
        Ok(interfaces(ours).map_err(DatapathError::from)?)
    }

    fn rehearse(&self, node: &NodePlan, choice: BackendChoice) -> Result<(), CutError> {
        rehearse(node, choice)
    }

    fn repeats_chance(&self) -> bool {
        Capabilities::of(Backend::Tc).repeats_chance
    }

    fn is_idle(&self) -> bool {
        is_out_of_reach() || !Pins::any_exist()
    }

    fn lock_within(
        &self,
        _targets: &[&Target],
        patience: Duration,
    ) -> Result<Box<dyn NamespaceLock>, CutError> {
        check_ebpf_privilege()?;
        let lock = Lock::within(patience)?;
        Datapath::clear_remains(&lock)?;
        Ok(Box::new(lock))
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        let mut cuts = Vec::new();
        if is_out_of_reach() {
            return Ok(cuts);
        }
        for datapath in Datapath::all()? {
            match status_now(&datapath) {
                Ok(status) => cuts.extend(seen_from_here(&datapath, status)),
                // Another controller may be removing it at this moment.
                Err(error) if !datapath.is_whole() => {
                    tracing::debug!(%error, "a datapath is incomplete: another netsplit is creating or \
                        removing it");
                }
                // Another version of netsplit made it, or its pins were deleted by hand. The cuts in other datapaths are still reported.
                Err(error) => {
                    let what = format!("a datapath cannot be read: {}", in_a_line(&error));
                    warn_once(&DoubtKind::UnreadCuts.saying(what));
                }
            }
        }
        Ok(cuts)
    }

    fn cuts_here(&self) -> Result<Vec<CutStatus>, CutError> {
        if self.is_idle() {
            return Ok(Vec::new());
        }
        match Datapath::of_this_namespace()? {
            Some(datapath) => Ok(status_now(&datapath)?),
            None => Ok(Vec::new()),
        }
    }

    fn has_unreadable_cuts(&self) -> bool {
        if is_out_of_reach() {
            return may_have_datapaths();
        }
        let is_unreadable = |datapath: &Datapath| {
            let read = || banks::check_version(&datapath.pins).and_then(|()| datapath.journal());
            // Another controller may be changing or removing it at this moment.
            read().or_else(|_| read()).is_err() && datapath.is_whole()
        };
        Datapath::all().is_ok_and(|all| all.iter().any(is_unreadable))
    }

    fn has_unreadable_cuts_here(&self) -> bool {
        if is_out_of_reach() { may_have_datapaths() } else { self.cuts_here().is_err() }
    }

    fn traffic(&self) -> Result<CutTraffic, CutError> {
        let mut all = CutTraffic::default();
        if is_out_of_reach() {
            return Ok(all);
        }
        for datapath in Datapath::all()? {
            // `status` names a datapath that cannot be read.
            let Ok(journal) = banks::check_version(&datapath.pins).and_then(|()| datapath.journal()) else {
                continue;
            };
            for cut in &journal.cuts {
                match traffic::of_cut(&datapath.pins, cut) {
                    Ok(rules) => all.append(with_probes(cut, rules)),
                    // Another controller is removing it.
                    Err(_) if !datapath.is_whole() => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(all)
    }

    fn unlisted_hosts(&self) -> Result<BTreeSet<HostId>, CutError> {
        Ok(if is_out_of_reach() { BTreeSet::new() } else { sweep::other_hosts()? })
    }

    fn clear(&self, scope: RevertScope) -> Result<Cleared, CutError> {
        // Where only nft can cut, its cuts must end without an error.
        if let Some(why) = Self::missing()
            && !may_have_datapaths()
        {
            if !is_out_of_reach() {
                tracing::warn!("netsplit did not look for cuts by eBPF: {why}");
            }
            return Ok(Cleared::default());
        }
        check_ebpf_privilege()?;
        // Continues even without the lock: otherwise a stopped controller that holds the lock would keep every cut in
        // force.
        let lock = Lock::soon().inspect_err(|error| {
            tracing::warn!(error = in_a_line(error), "not waiting for the lock; every cut is ended anyway");
        });
        let mut cleared = Cleared::default();
        let mut failed = None;
        let all = Datapath::all().unwrap_or_else(|error| {
            tracing::debug!(%error, "no pin can be read");
            Vec::new()
        });
        for datapath in all {
            cleared.take(last_status(&datapath));
            // If one datapath cannot be removed, the others are still removed.
            if let Err(error) = datapath.remove() {
                tracing::debug!(
                    error = in_a_line(&error),
                    "a datapath could not be removed; the sweep tries again"
                );
                failed = failed.or(Some(error));
            }
        }
        let swept = sweep(scope);
        drop(lock);
        match (swept, failed) {
            // The sweep retries everything except qdiscs.
            (Ok(_), Some(error @ DatapathError::Clsact { .. }))
            | (Err(_), Some(error))
            | (Err(error), None) => Err(error.into()),
            (Ok(mut swept), failed) => {
                // The sweep also finds what could not be removed above.
                let known = &cleared.ended;
                let is_new =
                    |cut: &CutStatus| !known.iter().any(|known| known.id == cut.id && known.node == cut.node);
                swept.ended.retain(is_new);
                cleared.ended.append(&mut swept.ended);
                cleared.unlisted |= swept.unlisted && failed.is_none();
                Ok(Cleared { left_alone: swept.left_alone, ..cleared })
            }
        }
    }

    fn meters(&self, cut: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError> {
        if self.is_idle() {
            return Ok(Vec::new());
        }
        HitMeter::all_of(cut)
    }
}

impl NamespaceLock for Lock {
    fn prepare<'lock>(
        &'lock self,
        node: &NodePlan,
        options: BackendOptions,
    ) -> Result<Box<dyn PreparedNode + 'lock>, CutError> {
        let (datapath, mut journal) = Datapath::open_or_load(self).map_err(CutError::at(&node.target))?;
        let is_new = journal.cuts.is_empty();
        let (rules, holder) = match prepare_rules(self, &datapath, &mut journal, node, options) {
            Ok(prepared) => prepared,
            Err(error) => {
                abandon(datapath, is_new);
                return Err(error);
            }
        };
        Ok(Box::new(PreparedDatapath {
            is_new,
            holder,
            ..PreparedDatapath::new(self, node, datapath, journal, rules)
        }))
    }

    fn prepare_again<'lock>(&'lock self, nodes: &[NodePlan]) -> Option<Vec<Box<dyn PreparedNode + 'lock>>> {
        let mut loaded = BTreeMap::new();
        for datapath in self.all_pins().ok()?.into_iter().map(|pins| Datapath { pins }) {
            let installed = datapath.installation().ok()?;
            loaded.insert(installed.target.clone()?, (datapath, installed));
        }
        let mut ready: Vec<Box<dyn PreparedNode>> = Vec::new();
        for node in nodes {
            let (datapath, installed) = loaded.remove(&node.target)?;
            let mut journal = datapath.journal().ok()?;
            journal.forget_expired(BootInstant::now());
            let rules = rules_for_loaded(&datapath, &installed, &journal, node)?;
            ready.push(Box::new(PreparedDatapath::new(self, node, datapath, journal, rules)));
        }
        Some(ready)
    }

    fn separate(&self) -> Result<(), CutError> {
        Ok(Datapath::separate_all(self)?)
    }

    fn namespaces(&self) -> Result<Vec<Box<dyn CutNamespace + '_>>, CutError> {
        let namespace = |pins| {
            Box::new(EbpfNamespace { lock: self, datapath: Datapath { pins } }) as Box<dyn CutNamespace>
        };
        Ok(self.all_pins()?.into_iter().map(namespace).collect())
    }
}

/// A node whose programs are attached, and whose rules are ready to be staged.
struct PreparedDatapath<'lock> {
    lock: &'lock Lock,
    node: NodePlan,
    datapath: Datapath,
    /// Whether the datapath was loaded for this cut.
    is_new: bool,
    journal: CutList,
    rules: Vec<RuleRecord>,
    counters: Vec<u32>,
    holder: Option<Holder>,
    armed: Option<Armed>,
    /// The cut that the staged bank lacks.
    replaced: Option<CutRecord>,
}

impl<'lock> PreparedDatapath<'lock> {
    fn new(
        lock: &'lock Lock,
        node: &NodePlan,
        datapath: Datapath,
        journal: CutList,
        rules: Vec<RuleRecord>,
    ) -> Self {
        let (node, counters) = (node.clone(), rules.iter().map(|rule| rule.counter).collect());
        Self {
            lock,
            node,
            datapath,
            is_new: false,
            journal,
            rules,
            counters,
            holder: None,
            armed: None,
            replaced: None,
        }
    }
}

/// Undoes a failed apply: removes the datapath if it holds no cut. Packets have never used the staged banks.
fn abandon(datapath: Datapath, is_new: bool) {
    if is_new && let Err(error) = datapath.remove() {
        tracing::warn!(%error, "a prepared datapath stays; `netsplit revert --all` removes it");
    }
}

impl PreparedNode for PreparedDatapath<'_> {
    /// Writes the bank that packets do not use yet.
    fn stage(&mut self, stamp: &Stamp) -> Result<(), CutError> {
        let at = CutError::at(&self.node.target);
        banks::clear_counters(&self.datapath.pins, &self.counters).map_err(&at)?;
        traffic::keep_only(&self.datapath.pins, &self.journal).map_err(&at)?;
        self.replaced =
            self.journal.cuts.extract_if(.., |cut| stamp.replaces.as_ref() == Some(&cut.id)).next();
        if !self.rules.is_empty() {
            self.journal.cuts.push(stamp.record(&self.node.node, std::mem::take(&mut self.rules)));
        }
        let tables = compile_journal(&self.datapath, &self.node.target, &self.journal)?;
        banks::stage(self.lock, &self.datapath.pins, &tables, &self.journal).map_err(&at)?;
        match self.holder.take() {
            Some(holder) => holder.engage(stamp.deadline).map_err(|error| at(error.into())),
            None => Ok(()),
        }
    }

    fn join(&mut self) -> Result<(), CutError> {
        banks::join(self.lock, &self.datapath.pins).map_err(CutError::at(&self.node.target))
    }

    fn arm(&mut self, at: BootInstant) -> Result<(), CutError> {
        self.armed = Some(self.datapath.arm(self.lock, at).map_err(CutError::at(&self.node.target))?);
        Ok(())
    }

    fn look(&self, times: u16) {
        if let Some(armed) = &self.armed {
            armed.look(times);
        }
    }

    fn started(&self, committed: InForce) -> InForce {
        let seen = self.armed.as_ref().and_then(|armed| self.datapath.started(armed).ok());
        seen.unwrap_or(committed)
    }

    fn commit(&mut self) -> Result<(), CutError> {
        banks::commit(self.lock, &self.datapath.pins).map_err(CutError::at(&self.node.target))
    }

    fn clean_up(&mut self) -> Result<(), CutError> {
        let (pins, at) = (&self.datapath.pins, CutError::at(&self.node.target));
        if self.journal.cuts.is_empty() && !Datapath::stays_without_cuts() {
            return self.datapath.clone().remove().map_err(at);
        }
        let Some(replaced) = self.replaced.take() else { return Ok(()) };
        let ending = self.datapath.stop_holding(&replaced.delaying_counters()).map_err(&at)?;
        hold::end(pins, &ending).map_err(&at)?;
        connections::free_ended(pins, &self.journal).map_err(at)
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        status_now(&self.datapath).map_err(CutError::at(&self.node.target))
    }

    fn abandon(self: Box<Self>) {
        if self.armed.is_some()
            && let Err(error) = self.datapath.disarm()
        {
            tracing::warn!(%error, "a cut that was to start later cannot be cancelled; its time limit ends it");
        }
        let ended =
            self.datapath.stop_holding(&self.counters).and_then(|it| hold::end(&self.datapath.pins, &it));
        if let Err(error) = ended {
            tracing::warn!(%error, "the holder of delayed packets stays until the lease would have ended");
        }
        abandon(self.datapath, self.is_new);
    }
}

/// A datapath, with the lock that allows changes.
struct EbpfNamespace<'lock> {
    lock: &'lock Lock,
    datapath: Datapath,
}

impl EbpfNamespace<'_> {
    /// Returns the cuts here. An incomplete datapath may have no journal, and then stops no packets.
    fn journal(&self) -> Result<CutList, DatapathError> {
        match self.datapath.journal() {
            Err(_) if !self.datapath.is_whole() => Ok(CutList::default()),
            other => other,
        }
    }
}

impl CutNamespace for EbpfNamespace<'_> {
    fn target(&self) -> Option<Target> {
        self.datapath.installation().ok()?.target
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        Ok(seen_from_here(&self.datapath, status_now(&self.datapath)?).collect())
    }

    fn holds(&self, id: &CutId) -> Result<Option<Held>, CutError> {
        let journal = self.journal()?;
        let cut = journal.cuts.iter().find(|cut| cut.id == *id);
        Ok(cut.map(|cut| Held { nodes: cut.nodes, is_last: false }))
    }

    fn note(&mut self, id: &CutId, probes: &[EdgeProbe]) -> Result<bool, CutError> {
        let mut journal = self.journal()?;
        let Some(cut) = journal.cuts.iter_mut().find(|cut| cut.id == *id) else { return Ok(false) };
        if cut.note(probes) {
            // The journal and the rules switch banks together, so the same rules are written again.
            let target = self.datapath.installation()?.target.unwrap_or(Target::Local);
            let at = CutError::at(&target);
            let tables = compile_journal(&self.datapath, &target, &journal)?;
            banks::stage(self.lock, &self.datapath.pins, &tables, &journal).map_err(&at)?;
            banks::commit(self.lock, &self.datapath.pins).map_err(&at)?;
        }
        Ok(true)
    }

    fn revert(&mut self, id: &CutId) -> Result<Option<CutStatus>, CutError> {
        let whole = self.datapath.is_whole();
        let mut journal = self.journal()?;
        let Some(cut) = journal.cuts.iter().find(|cut| cut.id == *id) else { return Ok(None) };
        let delayed = cut.delaying_counters();
        let target = self.datapath.installation()?.target.unwrap_or(Target::Local);
        let at = CutError::at(&target);
        let status = status_now(&self.datapath).map_err(&at)?;
        journal.cuts.retain(|cut| cut.id != *id);
        journal.forget_expired(BootInstant::now());
        // An incomplete datapath was being removed, because no cut was to be left in it.
        if journal.cuts.is_empty() && !Datapath::stays_without_cuts() || !whole {
            // Packets pass as soon as the first program is detached. The counters were read before.
            self.datapath.clone().remove().map_err(&at)?;
        } else {
            let tables = compile_journal(&self.datapath, &target, &journal)?;
            // Done before the cut is removed: if this process is killed here, the cut can still be reverted.
            let ending = self.datapath.stop_holding(&delayed).map_err(&at)?;
            banks::stage(self.lock, &self.datapath.pins, &tables, &journal).map_err(&at)?;
            banks::commit(self.lock, &self.datapath.pins).map_err(&at)?;
            hold::end(&self.datapath.pins, &ending).map_err(&at)?;
            connections::free_ended(&self.datapath.pins, &journal).map_err(&at)?;
        }
        Ok(status.into_iter().find(|cut| cut.id == *id))
    }

    fn clear(self: Box<Self>) -> Result<(), CutError> {
        let target = self.target().unwrap_or(Target::Local);
        self.datapath.remove().map_err(CutError::at(&target))
    }
}
