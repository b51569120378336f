//! The cuts of one namespace, as `netsplit status` shows them.

use std::{collections::HashMap, path::PathBuf};

use super::{
    NftError,
    record::{NftCutRecord, NftHookPoint},
    script::{Known, base_chain, counter},
    table::{self, inside},
};
use crate::backend::{CounterSum, CounterValues, CutError, Meter, interfaces};
use netsplit_model::{
    clock::BootInstant,
    cluster::Target,
    cut::{Backend, CutStatus, HookStatus, RuleStatus},
    policy::PlannedRule,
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
        let hook = |point| Some(hook_status(point, is_in_force(record, point, here(point)?.index, known)));
        record.hook_points.iter().filter_map(hook).collect()
    };
    Ok(known.records.iter().map(|record| cut_status(record, hooks(record), &counters, now)).collect())
}

fn cut_status(
    record: &NftCutRecord,
    hooks: Vec<HookStatus>,
    counters: &HashMap<String, CounterSum>,
    now: BootInstant,
) -> CutStatus {
    let cut = &record.cut;
    let rules = cut.rules.iter().map(|rule| {
        let sum = counters.get(&counter(&cut.id, rule.counter)).copied().unwrap_or_default();
        RuleStatus {
            rule: rule.rule.clone(),
            backend: Backend::Nft,
            counter: rule.counter,
            packets: sum.packets,
            bytes: sum.bytes,
            first: sum.first,
            last: sum.last,
        }
    });
    let rules: Vec<_> = rules.collect();
    CutStatus {
        id: cut.id.clone(),
        node: cut.node.clone(),
        target: record.target.clone(),
        description: cut.description.clone(),
        deadline: cut.deadline,
        expired: record.is_over(now),
        hooks,
        edges: cut.known_edges(&rules),
        rules,
    }
    .without_stale_proof()
}

/// Returns whether a cut still applies at a hook. Its interface may have been created again with another index.
fn is_in_force(record: &NftCutRecord, point: &NftHookPoint, ifindex: u32, known: &Known) -> bool {
    // Older kernels delete a chain with its interface, and do not restore it.
    let hangs = known.chains.contains(&(point.hook.family().to_owned(), base_chain(point)));
    // Rules with interfaces refer to them by index.
    hangs && (ifindex == point.ifindex || record.cut.rules.iter().all(|rule| rule.bound_to.is_empty()))
}

fn hook_status(point: &NftHookPoint, in_force: bool) -> HookStatus {
    HookStatus {
        interface: point.interface.clone(),
        hook: point.hook.kind(),
        mode: point.hook.family().to_owned(),
        detached: !in_force,
    }
}

/// The counters of one node of a cut, read repeatedly.
#[derive(Debug)]
pub(super) struct CounterMeter {
    file: PathBuf,
    record: NftCutRecord,
    seen: HashMap<u32, CounterSum>,
}

impl CounterMeter {
    pub(super) fn new(file: PathBuf, record: NftCutRecord) -> Self {
        Self { file, record, seen: HashMap::new() }
    }
}

impl Meter for CounterMeter {
    fn node(&self) -> &str {
        &self.record.cut.node
    }

    fn rules(&self) -> Vec<(u32, PlannedRule)> {
        self.record.cut.rules.iter().map(|record| (record.counter, record.rule.clone())).collect()
    }

    fn read(&mut self) -> Result<CounterValues, CutError> {
        let counters = inside(&self.file, table::counters)
            .map_err(|source| CutError::Nft { target: Target::Local, source: Box::new(source) })?
            .unwrap_or_default();
        let now = BootInstant::now();
        for rule in &self.record.cut.rules {
            let Some(sum) = counters.get(&counter(&self.record.cut.id, rule.counter)) else { continue };
            let seen = self.seen.entry(rule.counter).or_default();
            if sum.packets > seen.packets {
                let first = seen.first.or(Some(now));
                *seen = CounterSum { first, last: Some(now), ..*sum };
            }
        }
        Ok(CounterValues { sums: self.seen.clone(), examples: HashMap::new() })
    }

    fn stop(&mut self) {}
}
