//! The cuts of one namespace, as `netsplit status` shows them.

use std::{collections::HashMap, path::PathBuf};

use super::{
    NftError,
    layout::Layout,
    record::{NftCutRecord, NftHookPoint},
    script::{Known, base_chain, counter, observers_counter},
    table::{self, inside},
};
use crate::backend::{CounterSum, CounterValues, CutError, Meter, datapath::CutRecord, interfaces};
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
    let present = interfaces(None)?;
    let hooks = |record: &NftCutRecord| {
        // A deleted interface has lost its hooks.
        let here = |point: &NftHookPoint| present.iter().find(|interface| interface.name == point.interface);
        let hook = |point| {
            Some(hook_status(point, record.layout, is_in_force(record, point, here(point)?.index, known)))
        };
        record.hook_points.iter().filter_map(hook).collect()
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
    // Older kernels delete a chain with its interface, and do not restore it.
    let has_chain = known.chains.contains(&(record.layout.family(point.hook).to_owned(), base_chain(point)));
    // Rules with interfaces refer to them by index.
    has_chain && (ifindex == point.ifindex || record.cut.rules.iter().all(|rule| rule.bound_to.is_empty()))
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
