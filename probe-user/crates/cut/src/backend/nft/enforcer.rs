//! The backend that enforces cuts with nft.

use std::{io, path::PathBuf, time::Duration};

use super::{
    NftError,
    hook::Hook,
    layout::Layout,
    listing::{Known, check_json, has_unreadable_journal, journals},
    lock::Lock,
    process::{self, OpenSocket},
    record::{NftCutRecord, NftHookPoint},
    reload::{self, is_reloaded},
    removal, script,
    status::{CounterMeter, cuts_of, interrupted},
    surroundings::Surroundings,
    table::{self, families, inside},
    traffic,
};
use crate::backend::{
    BackendOptions, Capabilities, Cleared, CutError, CutNamespace, Enforcer, Held, HostId, Interface, Meter,
    NamespaceLock, PreparedNode, RevertScope, Stamp,
    datapath::RuleRecord,
    holds_on, interfaces,
    links::{Links, needs_once},
    traffic::with_probes,
};
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::{
    namespace_file, namespace_files, namespace_id, namespace_of, target_of, within, within_each,
};
use netsplit_protocol::{
    cut::{Backend, BackendChoice, CutId, CutStatus, UnsupportedRule},
    traffic::CutTraffic,
};
use netsplit_spec::{
    cluster::Target,
    policy::{NodePlan, PlannedRule},
    proof::EdgeProbe,
};

#[derive(Clone, Copy, Debug)]
pub struct Nft;

fn at(target: &Target) -> impl Fn(NftError) -> CutError {
    let target = target.clone();
    move |source| CutError::Nft { target: target.clone(), source: Box::new(source) }
}

/// Returns a file for each network namespace of this machine that has a table of netsplit's.
fn tables() -> Vec<PathBuf> {
    let holds_one = |(file, found): &(PathBuf, io::Result<Result<Vec<String>, NftError>>)| match found {
        Ok(Ok(families)) => !families.is_empty(),
        Ok(Err(error)) => {
            tracing::debug!(?file, error = in_a_line(error), "nothing is known of a namespace's tables");
            false
        }
        // The namespace has just been deleted, or may not be entered.
        Err(error) => {
            tracing::debug!(?file, %error, "a namespace cannot be entered");
            false
        }
    };
    let files = namespace_files();
    let found = within_each(&files, families);
    files.into_iter().zip(found).filter(holds_one).map(|(file, _)| file).collect()
}

/// Returns whether the calling thread's network namespace has a table of netsplit's.
fn has_own_table() -> bool {
    families().is_ok_and(|families| !families.is_empty())
}

/// Reads the tables only if they have a counter of this cut. So a search starts no nft in the namespaces of other cuts.
fn read_if_here(id: &CutId) -> Result<Known, NftError> {
    let is_here = table::counters()?.keys().any(|name| script::is_of_cut(name, id));
    if is_here { table::read() } else { Ok(Known::default()) }
}

/// Waits a moment for the lock on the calling thread's namespace. Continues without it: otherwise a stopped controller that
/// holds the lock would keep its cuts in force.
fn lock_if_possible() -> Option<Lock> {
    let lock = Lock::soon([Target::Local.namespace_path()]);
    lock.inspect_err(|error| {
        tracing::warn!(error = in_a_line(error), "not waiting for the lock; every cut is ended anyway");
    })
    .ok()
}

/// Ends the cuts in scope in the calling thread's namespace. Removes the tables, too, unless other hosts have cuts
/// there. Tables that cannot be read are removed with the cuts of all hosts.
fn clear_here(scope: RevertScope) -> Result<Cleared, NftError> {
    let is_others = |record: &NftCutRecord| !scope.includes(record.host);
    let seen = table::read().unwrap_or_default();
    if !seen.records.is_empty() && seen.records.iter().all(is_others) {
        // Needs no lock, so this host does not wait for the others.
        let left_alone = seen.records.iter().map(|record| record.host).collect();
        return Ok(Cleared { left_alone, ..Cleared::default() });
    }
    let _lock = lock_if_possible();
    let warn = |error: &NftError| {
        let error = in_a_line(error);
        tracing::warn!(error, "the cuts of a network namespace cannot be read, so they are not listed");
    };
    // Another host may have applied a cut meanwhile.
    let (known, mut unlisted) = match table::read() {
        Ok(known) => (known, false),
        Err(error) => {
            warn(&error);
            (seen, true)
        }
    };
    let (others, ours): (Vec<_>, Vec<_>) = known.records.iter().partition(|record| is_others(record));
    let mut ended = cuts_of(&known).unwrap_or_else(|error| {
        warn(&error);
        unlisted = true;
        Vec::new()
    });
    ended.retain(|cut| ours.iter().any(|record| record.cut.id == cut.id));
    if others.is_empty() {
        // They may be cuts of another version of netsplit.
        unlisted |= known.unreadable > 0;
        table::run_commands(removal::clear(&families()?))?;
    } else {
        // This process may not have the lock, so it does not change what all cuts share.
        table::run_commands(ours.iter().flat_map(|it| removal::clear_cut(&known, &it.cut.id)).collect())?;
    }
    Ok(Cleared { ended, unlisted, left_alone: others.iter().map(|record| record.host).collect() })
}

/// Returns whether a cut is incomplete: the node that gets it last does not have it. Its apply is still running, or was
/// killed between two nodes. If that node's namespace no longer exists, the cut counts as complete.
fn is_half_made(record: &NftCutRecord) -> bool {
    let Some(last) = record.last else { return false };
    let file = namespace_files().into_iter().find(|file| namespace_id(file) == Some(last));
    let there = file.and_then(|file| inside(&file, table::read).ok().flatten());
    // A journal that cannot be read also shows that the node has the cut.
    there.is_some_and(|there| !there.has_journal(&record.cut.id))
}

/// Removes the incomplete cuts of killed applies from the calling thread's namespace, and returns what is there
/// afterwards.
fn undo_half_made(seen: Known) -> Result<Known, NftError> {
    // `apply` holds the lock until all nodes have the cut.
    let Ok(_lock) = Lock::soon([Target::Local.namespace_path()]) else { return Ok(seen) };
    let mut known = table::read()?.whole()?;
    while let Some(half) = known.records.iter().find(|record| is_half_made(record)) {
        tracing::warn!(cut = %half.cut.id, "removing an incomplete cut: the command that applied it was \
            killed");
        table::run_commands(removal::remove(&known, &half.cut.id, BootInstant::now()))?;
        known = table::read()?.whole()?;
    }
    Ok(known)
}

impl Enforcer for Nft {
    fn hooks_for(
        &self,
        _choice: BackendChoice,
        rule: &PlannedRule,
        _on: &[&Interface],
    ) -> Result<Vec<String>, UnsupportedRule> {
        Capabilities::of(Backend::Nft).check(rule)?;
        Ok(Hook::of(rule).iter().map(|hook| hook.kind().to_string()).collect())
    }

    fn interfaces(&self) -> Result<Vec<Interface>, CutError> {
        Ok(interfaces(None).map_err(NftError::from)?)
    }

    fn repeats_chance(&self) -> bool {
        Capabilities::of(Backend::Nft).repeats_chance
    }

    fn is_idle(&self) -> bool {
        !has_own_table() && tables().is_empty()
    }

    fn lock_within(
        &self,
        targets: &[&Target],
        patience: Duration,
    ) -> Result<Box<dyn NamespaceLock>, CutError> {
        // The error says what a namespace needs that cannot be entered.
        targets.iter().try_for_each(|target| within(target, || ()))?;
        let files = targets.iter().map(|target| namespace_file(target)).collect::<Result<Vec<_>, _>>()?;
        let lock =
            Lock::within(patience, files).map_err(at(targets.first().copied().unwrap_or(&Target::Local)))?;
        Ok(Box::new(lock))
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        let mut cuts = Vec::new();
        for file in tables() {
            let read = || {
                let mut known = table::read()?;
                if known.records.iter().any(is_half_made) {
                    known = undo_half_made(known)?;
                }
                known.records.retain(|record| !is_reloaded(record).unwrap_or(false));
                cuts_of(&known)
            };
            let found = inside(&file, read)?;
            cuts.extend(found.into_iter().flatten().map(|cut| super::status::found_in(cut, &file)));
        }
        Ok(cuts)
    }

    fn cuts_here(&self) -> Result<Vec<CutStatus>, CutError> {
        if !has_own_table() {
            return Ok(Vec::new());
        }
        let mut known = table::read()?;
        known.records.retain(|record| !is_reloaded(record).unwrap_or(false));
        Ok(cuts_of(&known)?)
    }

    fn has_unreadable_cuts(&self) -> bool {
        let is_unreadable = |file: &PathBuf| {
            let seems_so = inside(file, has_unreadable_journal).ok().flatten().unwrap_or(false);
            // Netlink reads a journal in several steps, and another controller may be replacing it at this moment.
            seems_so && inside(file, table::read).ok().flatten().is_some_and(|known| known.unreadable > 0)
        };
        tables().iter().any(is_unreadable)
    }

    fn has_unreadable_cuts_here(&self) -> bool {
        has_own_table() && table::read().is_ok_and(|known| known.unreadable > 0)
    }

    fn traffic(&self) -> Result<CutTraffic, CutError> {
        let mut all = CutTraffic::default();
        for file in tables() {
            inside(&file, || {
                for cut in journals()? {
                    all.append(with_probes(&cut, traffic::of_cut(&cut)?));
                }
                Ok(())
            })?;
        }
        Ok(all)
    }

    fn clear(&self, scope: RevertScope) -> Result<Cleared, CutError> {
        let mut all = Cleared::default();
        let mut failed = None;
        for file in tables() {
            match inside(&file, || clear_here(scope)) {
                Ok(cleared) => {
                    let Cleared { ended, unlisted, left_alone } = cleared.unwrap_or_default();
                    all.unlisted |= unlisted;
                    all.ended.extend(ended.into_iter().map(|cut| cut.seen_from(|| target_of(&file))));
                    all.left_alone.extend(left_alone);
                }
                // If one namespace cannot be cleared, the others are still cleared.
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        failed.map_or(Ok(all), |error| Err(error.into()))
    }

    fn meters(&self, cut: &CutId) -> Result<Vec<Box<dyn Meter>>, CutError> {
        let mut meters: Vec<Box<dyn Meter>> = Vec::new();
        for file in tables() {
            let known = inside(&file, || read_if_here(cut))?.unwrap_or_default();
            if let Some(record) = known.records.into_iter().find(|record| record.cut.id == *cut) {
                meters.push(Box::new(CounterMeter::new(file, record.cut)));
            }
        }
        Ok(meters)
    }
}

impl NamespaceLock for Lock {
    fn prepare<'lock>(
        &'lock self,
        node: &NodePlan,
        _options: BackendOptions,
    ) -> Result<Box<dyn PreparedNode + 'lock>, CutError> {
        let at = at(&node.target);
        let mut known = table::read().and_then(Known::whole).map_err(&at)?;
        if known.records.is_empty() {
            check_json().map_err(&at)?;
        }
        // This process holds the lock, so no apply is running here, and an incomplete cut counts as expired. So does one
        // from a saved ruleset. The commit removes them.
        for record in &mut known.records {
            if is_half_made(record) || is_reloaded(record).map_err(&at)? {
                record.cut.deadline = BootInstant::default();
            }
        }
        let present = interfaces(None).map_err(|error| at(error.into()))?;
        let links = Links::read().map_err(|error| at(error.into()))?;
        let once = needs_once(node.rules.iter());
        let mut hook_points = Vec::new();
        let mut rules = Vec::with_capacity(node.rules.len());
        for (counter, rule) in (0..).zip(&node.rules) {
            Capabilities::of(Backend::Nft).check(rule)?;
            process::check_kernel(rule)?;
            for interface in holds_on(&node.target, rule, &present)? {
                let point = |&hook| NftHookPoint {
                    ifindex: interface.index,
                    interface: interface.name.clone(),
                    hook,
                };
                hook_points.extend(Hook::of(rule).iter().map(point));
            }
            let bound_to = links.bound_to(rule, once);
            rules.push(RuleRecord { rule: rule.clone(), xdp: false, counter, bound_to });
        }
        hook_points.sort_unstable();
        hook_points.dedup();
        let place = known.records.iter().map(|record| record.place + 1).max().unwrap_or(0);
        let layout = known.records.first().map_or_else(Layout::expected, |earlier| earlier.layout);
        let needs_sockets = node.rules.iter().any(|rule| process::receiving_user(rule).is_some());
        Ok(Box::new(PreparedTable {
            interrupted: interrupted(&known).map_err(&at)?,
            surroundings: Surroundings::read(&node.rules, &links).map_err(|error| at(error.into()))?,
            node: node.clone(),
            known,
            place,
            layout,
            hook_points,
            rules,
            open: if needs_sockets { process::open_sockets() } else { Vec::new() },
            record: None,
            replaces: None,
        }))
    }

    fn own_namespace(&self) -> Option<Box<dyn CutNamespace + '_>> {
        Some(Box::new(NftNamespace { file: Target::Local.namespace_path() }))
    }

    fn namespaces(&self) -> Result<Vec<Box<dyn CutNamespace + '_>>, CutError> {
        let namespace = |file| Box::new(NftNamespace { file }) as Box<dyn CutNamespace>;
        Ok(tables().into_iter().map(namespace).collect())
    }
}

/// A node whose transaction can be written. The kernel does not know the cut before the commit.
struct PreparedTable {
    node: NodePlan,
    known: Known,
    /// The new journals of earlier cuts.
    interrupted: Vec<NftCutRecord>,
    place: u64,
    layout: Layout,
    hook_points: Vec<NftHookPoint>,
    rules: Vec<RuleRecord>,
    open: Vec<OpenSocket>,
    surroundings: Surroundings,
    record: Option<NftCutRecord>,
    replaces: Option<CutId>,
}

/// How long nft may take to put a cut in force before the lease must be corrected.
const AT_ONCE: Duration = Duration::from_millis(200);

impl PreparedTable {
    /// Gives the cut's transaction to nft, with the time that is left of the lease. If nft refuses the first cut of a namespace, tries the hooks
    /// that this host has. Returns when the transaction was written.
    fn transact(&mut self, nft: fn(&str) -> Result<(), NftError>) -> Result<BootInstant, CutError> {
        let Some(record) = &mut self.record else { return Ok(BootInstant::now()) };
        let known = &self.known;
        let attempt = |record: &NftCutRecord| {
            let written = BootInstant::now();
            nft(&script::apply(known, record, self.replaces.as_ref(), written)?).map(|()| written)
        };
        let done = within(&self.node.target, || match attempt(record) {
            Err(NftError::Refused { .. })
                if known.records.is_empty() && Layout::of_this_host()? != record.layout =>
            {
                record.layout = Layout::of_this_host()?;
                attempt(record)
            }
            other => other,
        })?;
        let target = &self.node.target;
        done.or_else(|error| Err(at(target)(within(target, || self.unless_overtaken(error))?)))
    }

    /// Returns why nft refused. If the rules have changed, `revert --all` did not wait for this process, which may have
    /// been stopped.
    fn unless_overtaken(&self, error: NftError) -> NftError {
        match table::read() {
            Ok(now) if now != self.known => NftError::Overtaken(Box::new(error)),
            _ => error,
        }
    }
}

impl PreparedNode for PreparedTable {
    /// Lets the kernel check the transaction, if other nodes rely on it. That of a single node is whole or absent anyway.
    fn stage(&mut self, stamp: &Stamp) -> Result<(), CutError> {
        // The controller reverts the replaced cut on such a node afterwards.
        if self.rules.is_empty() {
            return Ok(());
        }
        self.replaces.clone_from(&stamp.replaces);
        self.record = Some(NftCutRecord {
            open: std::mem::take(&mut self.open),
            surroundings: std::mem::take(&mut self.surroundings),
            interrupted: Vec::new(),
            place: self.place,
            target: self.node.target.clone(),
            last: stamp.last.as_ref().and_then(namespace_of),
            host: HostId::own(),
            hook_points: self.hook_points.clone(),
            layout: self.layout,
            cut: stamp.record(&self.node.node, std::mem::take(&mut self.rules)),
        });
        if stamp.last.is_some() || stamp.since > BootInstant::now() {
            self.transact(table::check)?;
        }
        Ok(())
    }

    fn commit(&mut self) -> Result<(), CutError> {
        let target = &self.node.target.clone();
        for earlier in &self.interrupted {
            within(target, || table::run_commands(removal::replace_journal(earlier)?))?
                .map_err(at(target))?;
        }
        let written = self.transact(table::run)?;
        let Some(record) = &self.record else { return Ok(()) };
        // The lease starts when the kernel accepts it. If this process was stopped before that, the lease would end too
        // late.
        let taken = BootInstant::now();
        if taken.since(written) > AT_ONCE {
            within(target, || table::run(&script::renew_lease(record, taken)))?.map_err(at(target))?;
        }
        within(target, || reload::prevent(record))?.map_err(at(target))
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        let cuts = || cuts_of(&table::read()?);
        within(&self.node.target, cuts)?.map_err(at(&self.node.target))
    }

    fn abandon(self: Box<Self>) {}
}

/// A namespace with a table of netsplit's. Each change takes the lock and reads the table again.
struct NftNamespace {
    file: PathBuf,
}

impl NftNamespace {
    fn locked<T: Send>(
        &self,
        work: impl FnOnce() -> Result<T, NftError> + Send,
    ) -> Result<Option<T>, CutError> {
        let locked = || {
            let _lock = Lock::exclusive([Target::Local.namespace_path()])?;
            work()
        };
        Ok(inside(&self.file, locked)?)
    }

    /// Changes the record of a cut if the cut is here, and returns whether it is. `change` returns whether it changed anything.
    fn change_record(
        &self,
        id: &CutId,
        change: impl FnOnce(&mut NftCutRecord) -> bool + Send,
    ) -> Result<bool, CutError> {
        let found = self.locked(|| {
            let mut known = read_if_here(id)?;
            let Some(record) = known.records.iter_mut().find(|record| record.cut.id == *id) else {
                return Ok(false);
            };
            if change(record) {
                table::run_commands(removal::replace_journal(record)?)?;
            }
            Ok(true)
        })?;
        Ok(found.unwrap_or(false))
    }
}

impl CutNamespace for NftNamespace {
    fn target(&self) -> Option<Target> {
        let known = inside(&self.file, table::read).ok().flatten()?;
        known.records.first().map(|record| record.target.clone())
    }

    fn status(&self) -> Result<Vec<CutStatus>, CutError> {
        let cuts = inside(&self.file, || cuts_of(&table::read()?))?;
        let cuts = cuts.unwrap_or_default().into_iter();
        Ok(cuts.map(|cut| cut.seen_from(|| target_of(&self.file))).collect())
    }

    fn holds(&self, id: &CutId) -> Result<Option<Held>, CutError> {
        let known = inside(&self.file, || read_if_here(id))?.unwrap_or_default();
        let Some(record) = known.records.iter().find(|record| record.cut.id == *id) else {
            if known.has_journal(id) {
                known.whole().map_err(at(&target_of(&self.file)))?;
            }
            return Ok(None);
        };
        let is_last = record.last.is_some() && record.last == namespace_id(&self.file);
        Ok(Some(Held { nodes: record.cut.nodes, is_last }))
    }

    fn note(&mut self, id: &CutId, probes: &[EdgeProbe]) -> Result<bool, CutError> {
        self.change_record(id, |record| record.cut.note(probes))
    }

    fn keep_without_last(&mut self, id: &CutId) -> Result<(), CutError> {
        self.change_record(id, |record| record.last.take().is_some()).map(drop)
    }

    fn revert(&mut self, id: &CutId) -> Result<Option<CutStatus>, CutError> {
        let taken = self.locked(|| {
            let known = read_if_here(id)?;
            let Some(status) = cuts_of(&known)?.into_iter().find(|cut| cut.id == *id) else {
                return Ok(None);
            };
            // Unknown cuts need the shared chains, and the kernel deletes no chain that another program's rule calls.
            if known.unreadable > 0
                || table::run_commands(removal::remove(&known, id, BootInstant::now())).is_err()
            {
                table::run_commands(removal::clear_cut(&known, id))?;
            }
            Ok(Some(status))
        })?;
        Ok(taken.flatten())
    }

    fn clear(self: Box<Self>) -> Result<(), CutError> {
        let clear = || {
            let _lock = lock_if_possible();
            table::run_commands(removal::clear(&families()?))
        };
        inside(&self.file, clear)?;
        Ok(())
    }
}
