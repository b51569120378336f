//! The cuts of one namespace, as `netsplit status` shows them.

use std::{
    collections::{BTreeSet, HashMap},
    path::{Path, PathBuf},
};

use super::{
    NftError,
    hook::{Hook, is_of_sockets},
    integrity::{Chains, is_as_written},
    layout::Layout,
    listing::Known,
    record::{NftCutRecord, NftHookPoint},
    script::{base_chain, counter, observers_counter},
    table::{self, inside},
    traffic,
};
use crate::backend::{
    CounterSum, CounterValues, CutError, Meter,
    datapath::CutRecord,
    history::{hooks_since_start, mark_all, mark_interrupted},
    links::{Link, Links},
};
use netsplit_base::clock::BootInstant;
use netsplit_host::{namespace_id, namespace_of, target_of};
use netsplit_protocol::{
    cut::{Backend, CutStatus, HookStatus, Lapse},
    traffic::RuleTraffic,
};

/// Returns the cuts of the calling thread's namespace, with their counters.
pub(super) fn cuts_of(known: &Known) -> Result<Vec<CutStatus>, NftError> {
    if known.records.is_empty() {
        return Ok(Vec::new());
    }
    let (counters, now) = (table::counters()?, BootInstant::now());
    let present = Links::read()?;
    let chains = Chains::read()?;
    let status = |record: &NftCutRecord| {
        let cut = &record.cut;
        let mut hooks = hooks_since_start(cut, &present, |links| hooks_among(record, links, &chains));
        if record.is_over(now) {
            hooks.retain(|hook| !hook.is_open());
        }
        if !chains.enforce(record)? {
            for hook in &mut hooks {
                // A dormant table seems to have lost its hooks.
                hook.detached = false;
                hook.add_lapse(Lapse::Changed);
            }
        }
        mark_interrupted(&mut hooks, &record.interrupted);
        let sums = cut.rules.iter().map(|rule| counters.get(&counter(&cut.id, rule.counter)).copied());
        Ok(cut.status(
            record.target.clone(),
            hooks,
            |_| Backend::Nft,
            sums.map(Option::unwrap_or_default),
            now,
        ))
    };
    known.records.iter().map(status).collect()
}

/// Returns a cut that is in the namespace of this file. Its target may lead to another one by now.
pub(super) fn found_in(cut: CutStatus, file: &Path) -> CutStatus {
    let mut cut = cut.seen_from(|| target_of(file));
    if cut.expired
        || !cut.target.is_here()
        || namespace_of(&cut.target).zip(namespace_id(file)).is_none_or(|(now, own)| now == own)
    {
        return cut;
    }
    mark_all(&mut cut.hooks, Lapse::Replaced);
    cut.without_stale_proof()
}

/// Returns the records of the cuts that are missing at some hooks, with a note of them. The next cut may close these gaps.
pub(super) fn interrupted(known: &Known) -> Result<Vec<NftCutRecord>, NftError> {
    let mut changed = Vec::new();
    for (record, status) in known.records.iter().zip(cuts_of(known)?) {
        let interrupted: Vec<_> = status.hooks.into_iter().filter(|hook| hook.detached).collect();
        if !status.expired && interrupted != record.interrupted {
            changed.push(NftCutRecord { interrupted, ..record.clone() });
        }
    }
    Ok(changed)
}

fn hooks_among(record: &NftCutRecord, links: &Links, chains: &Chains) -> Vec<HookStatus> {
    let mut hooks = Vec::new();
    for point in &record.hook_points {
        let same = links.iter().find(|link| link.index == point.ifindex);
        let namesake = links.iter().find(|link| link.name == point.interface);
        // A deleted interface has lost its hooks.
        if same.is_none() && namesake.is_none() {
            continue;
        }
        let mut hook = hook_status(point, record.layout);
        for lapse in same.into_iter().chain(namesake).filter_map(|link| lapse_at(record, point, link, chains))
        {
            hook.add_lapse(lapse);
        }
        hooks.push(hook);
    }
    hooks.extend(open_hooks(record, links, chains));
    hooks
}

/// Returns why a cut does not apply at a hook. Its interface may have another name, or may have been created again.
fn lapse_at(record: &NftCutRecord, point: &NftHookPoint, link: &Link, chains: &Chains) -> Option<Lapse> {
    if record.layout.is_of_ip_layer(point.hook) {
        return None;
    }
    // Older kernels delete a chain with its interface, and do not restore it.
    let Some(chain) = chains.get(&base_chain(record.layout, point.hook, point.ifindex)) else {
        return Some(Lapse::Detached);
    };
    // At the hooks of interfaces, rules refer to them by index.
    let is_meant =
        link.index == point.ifindex || record.cut.rules.iter().all(|rule| rule.bound_to.is_empty());
    match &chain.device {
        _ if !is_as_written(chain) => Some(Lapse::Changed),
        Some(device) if *device != link.name => Some(Lapse::Renamed),
        Some(_) if is_meant => None,
        _ => Some(Lapse::Detached),
    }
}

/// Returns the hooks that a cut lacks on interfaces that came up after it began.
fn open_hooks(record: &NftCutRecord, links: &Links, chains: &Chains) -> Vec<HookStatus> {
    let mut open = BTreeSet::new();
    for rule in record.cut.rules.iter().filter(|it| !is_of_sockets(&it.rule)) {
        for &hook in Hook::of(&rule.rule).iter().filter(|hook| !record.layout.is_of_ip_layer(**hook)) {
            let is_known = |link: &Link| {
                // An interface that was created again has its own line.
                let is_again = |it: &NftHookPoint| {
                    it.hook == hook && it.interface == link.name && it.ifindex != link.index
                };
                let is_listed = |it: &NftHookPoint| it.hook == hook && it.ifindex == link.index;
                let chain = chains.get(&base_chain(record.layout, hook, link.index));
                let has_chain =
                    chain.is_some_and(|it| it.device.as_ref() == Some(&link.name) && is_as_written(it));
                let is_bound = rule.bound_to.is_empty() || rule.bound_to.contains(&link.index);
                record.hook_points.iter().any(is_again)
                    || is_bound && (record.hook_points.iter().any(is_listed) || has_chain)
            };
            open.extend(links.open(&rule.rule, is_known).into_iter().map(|link| (&link.name, hook)));
        }
    }
    open.into_iter().map(|(name, hook)| HookStatus::open(name, hook.kind())).collect()
}

fn hook_status(point: &NftHookPoint, layout: Layout) -> HookStatus {
    HookStatus {
        interface: point.interface.clone(),
        hook: point.hook.kind(),
        mode: layout.substitute(point.hook).unwrap_or(layout.family(point.hook)).to_owned(),
        detached: false,
    }
}

/// The counters of one node of a cut, read repeatedly.
pub(super) struct CounterMeter {
    file: PathBuf,
    record: CutRecord,
    seen: HashMap<u32, CounterSum>,
}

impl CounterMeter {
    pub(super) fn new(file: PathBuf, record: CutRecord) -> Self {
        Self { file, record, seen: HashMap::new() }
    }
}

impl Meter for CounterMeter {
    fn record(&self) -> &CutRecord {
        &self.record
    }

    fn read(&mut self) -> Result<CounterValues, CutError> {
        let counters = inside(&self.file, table::counters)?.unwrap_or_default();
        let now = BootInstant::now();
        for rule in &self.record.rules {
            let Some(sum) = counters.get(&counter(&self.record.id, rule.counter)) else { continue };
            let seen = self.seen.entry(rule.counter).or_default();
            if sum.packets > seen.packets {
                let first = seen.first.or(Some(now));
                let own = counters.get(&observers_counter(&self.record.id, rule.counter));
                *seen = CounterSum {
                    first,
                    last: Some(now),
                    of_observers: own.map_or(0, |it| it.packets),
                    ..*sum
                };
            }
        }
        Ok(CounterValues { sums: self.seen.clone(), examples: HashMap::new() })
    }

    fn traffic(&self) -> Result<Vec<RuleTraffic>, CutError> {
        Ok(inside(&self.file, || traffic::of_cut(&self.record))?.unwrap_or_default())
    }
}
