//! The cuts of one namespace, as `netsplit status` shows them.

use std::{
    collections::{BTreeSet, HashMap},
    path::PathBuf,
};

use super::{
    NftError,
    hook::{Hook, is_of_sockets},
    layout::Layout,
    listing::Known,
    record::{NftCutRecord, NftHookPoint},
    script::{base_chain, counter, observers_counter},
    table::{self, inside},
};
use crate::backend::{
    CounterSum, CounterValues, CutError, Meter,
    datapath::CutRecord,
    links::{Link, Links},
};
use netsplit_model::{
    clock::BootInstant,
    cut::{Backend, CutStatus, HookStatus},
};

/// Returns the cuts of the calling thread's namespace, with their counters.
pub(super) fn cuts_of(known: &Known) -> Result<Vec<CutStatus>, NftError> {
    if known.records.is_empty() {
        return Ok(Vec::new());
    }
    let (counters, now) = (table::counters()?, BootInstant::now());
    let present = Links::read()?;
    let hooks = |record: &NftCutRecord| {
        // A deleted interface has lost its hooks.
        let here = |point: &NftHookPoint| present.iter().find(|interface| interface.name == point.interface);
        let hook = |point| {
            Some(hook_status(point, record.layout, is_in_force(record, point, here(point)?.index, known)))
        };
        record.hook_points.iter().filter_map(hook).chain(open_hooks(record, &present, known)).collect()
    };
    let status = |record: &NftCutRecord| {
        let cut = &record.cut;
        let sums = cut.rules.iter().map(|rule| counters.get(&counter(&cut.id, rule.counter)).copied());
        cut.status(
            record.target.clone(),
            hooks(record),
            |_| Backend::Nft,
            sums.map(Option::unwrap_or_default),
            now,
        )
    };
    Ok(known.records.iter().map(status).collect())
}

/// Returns whether a cut still applies at a hook. Its interface may have been created again with another index.
fn is_in_force(record: &NftCutRecord, point: &NftHookPoint, ifindex: u32, known: &Known) -> bool {
    // At the hooks of interfaces, rules refer to them by index.
    let is_meant = ifindex == point.ifindex
        || record.layout.is_of_ip_layer(point.hook)
        || record.cut.rules.iter().all(|rule| rule.bound_to.is_empty());
    // Older kernels delete a chain with its interface, and do not restore it.
    is_meant && has_chain(known, record.layout, point.hook, point.ifindex)
}

fn has_chain(known: &Known, layout: Layout, hook: Hook, ifindex: u32) -> bool {
    known.chains.contains(&(layout.family(hook).to_owned(), base_chain(layout, hook, ifindex)))
}

/// Returns the hooks that a cut lacks on interfaces that came up after it began.
fn open_hooks(record: &NftCutRecord, links: &Links, known: &Known) -> Vec<HookStatus> {
    let mut open = BTreeSet::new();
    for rule in record.cut.rules.iter().filter(|it| !is_of_sockets(&it.rule)) {
        for &hook in Hook::of(&rule.rule).iter().filter(|hook| !record.layout.is_of_ip_layer(**hook)) {
            let is_known = |link: &Link| {
                // An interface that was created again has its own line.
                let is_again = |it: &NftHookPoint| {
                    it.hook == hook && it.interface == link.name && it.ifindex != link.index
                };
                let is_listed = |it: &NftHookPoint| it.hook == hook && it.ifindex == link.index;
                let is_bound = rule.bound_to.is_empty() || rule.bound_to.contains(&link.index);
                record.hook_points.iter().any(is_again)
                    || is_bound
                        && (record.hook_points.iter().any(is_listed)
                            || has_chain(known, record.layout, hook, link.index))
            };
            open.extend(links.open(&rule.rule, is_known).into_iter().map(|link| (&link.name, hook)));
        }
    }
    open.into_iter().map(|(name, hook)| HookStatus::open(name, hook.kind())).collect()
}

fn hook_status(point: &NftHookPoint, layout: Layout, in_force: bool) -> HookStatus {
    HookStatus {
        interface: point.interface.clone(),
        hook: point.hook.kind(),
        mode: layout.substitute(point.hook).unwrap_or(layout.family(point.hook)).to_owned(),
        detached: !in_force,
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
}
