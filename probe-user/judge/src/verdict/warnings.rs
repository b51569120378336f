//! Decides the warnings of a run. Every verb reads them from its figures.

use std::collections::BTreeSet;

use super::{RuleResult, steps::StepsAndCuts};
use netsplit_model::{
    events::{Applied, EdgeProbe, Event},
    traffic::{CutUsage, EntryUse, RuleTraffic, SentProbe, WrittenCut, WrittenEntry, WrittenRule},
};
use netsplit_record::{CutByHand, EntryName, RuleName, Warning, recording};

/// A rule that hit no real traffic on any node.
#[derive(Debug)]
pub struct UnusedRule {
    /// Its place in the policy.
    pub index: usize,
    pub node: String,
    pub in_words: String,
    pub hit_monitoring: bool,
}

/// Returns the last table of each rule on each node, with netsplit's probes set apart.
pub(super) fn traffic(ordered: &[&Event]) -> Vec<RuleTraffic> {
    let mut tables: Vec<RuleTraffic> = Vec::new();
    for table in ordered.iter().rev().filter_map(|event| event.after::<RuleTraffic>()) {
        let is_same = |later: &RuleTraffic| {
            (&later.cut, &later.node, later.rule) == (&table.cut, &table.node, table.rule)
        };
        if !tables.iter().any(is_same) {
            tables.push(table.clone());
        }
    }
    tables.reverse();
    let mut probes = Vec::new();
    for applied in ordered.iter().filter_map(|event| event.after::<Applied>()) {
        let all = ordered.iter().filter_map(|event| event.after::<EdgeProbe>());
        probes.extend(SentProbe::all(all.filter(|probe| probe.cut == applied.cut), &applied.edges));
    }
    for table in &mut tables {
        table.set_apart(&probes);
    }
    tables
}

pub(super) fn of_run(record: &StepsAndCuts, traffic: &[RuleTraffic], ordered: &[&Event]) -> Vec<Warning> {
    let mut cuts: Vec<&RuleResult> = record.cuts.iter().collect();
    cuts.dedup_by_key(|line| &line.cut);
    let mut warnings = Vec::new();
    for RuleResult { cut, name, .. } in &cuts {
        // A cut without a hit makes the run invalid, unless its step expects that.
        if !record.cuts.iter().any(|line| line.cut == *cut && has_hit(line)) {
            continue;
        }
        // An older record does not have the written rules.
        let written = ordered
            .iter()
            .filter_map(|event| event.after::<WrittenCut>())
            .find(|written| written.cut == *cut);
        let traffic: Vec<_> = traffic.iter().filter(|table| table.cut == *cut).cloned().collect();
        let usage = CutUsage { rules: written.map_or(&[], |written| &written.rules), traffic: &traffic };
        let name = (cuts.len() > 1).then_some(name.as_str());
        warnings.extend(of_cut(usage, unused_rules(record, cut), name));
    }
    if recording(ordered).is_none() {
        let others: BTreeSet<_> = CutByHand::all(ordered).into_iter().map(|other| other.id).collect();
        warnings.extend(others.into_iter().map(|cut| Warning::OtherCut { cut }));
    }
    warnings
}

fn has_hit(line: &RuleResult) -> bool {
    line.packets > line.of_probes
}

fn unused_rules(record: &StepsAndCuts, cut: &str) -> Vec<UnusedRule> {
    let (mut unused, mut used) = (Vec::<UnusedRule>::new(), BTreeSet::new());
    for (place, line) in record.cuts.iter().enumerate().filter(|(_, line)| line.cut == cut) {
        let (index, hit_monitoring) = (record.origins[place], record.hit_only_observers.contains(&place));
        if has_hit(line) && !hit_monitoring {
            used.insert(index);
        } else if unused.iter().all(|rule| rule.index != index) {
            unused.push(UnusedRule {
                index,
                node: line.node.clone(),
                in_words: line.rule.clone(),
                hit_monitoring,
            });
        }
    }
    unused.retain(|rule| !used.contains(&rule.index));
    unused
}

/// Returns the warnings of a cut that has hit something. `name` tells it from other cuts.
pub fn of_cut(usage: CutUsage<'_>, mut unused: Vec<UnusedRule>, name: Option<&str>) -> Vec<Warning> {
    let rule_name = |index, rule: Option<&WrittenRule>| RuleName {
        cut: name.map(str::to_owned),
        index,
        name: rule.map_or_else(|| format!("rule {}", index + 1), |rule| rule.name.clone()),
    };
    // The estimate of the probes' packets is closer in a table than in a rule's own counter.
    unused.retain(|rule| !usage.is_used(rule.index));
    let mut indexes: BTreeSet<usize> = usage.rules.iter().map(|written| written.rule).collect();
    indexes.extend(unused.iter().map(|rule| rule.index));
    let mut warnings = Vec::new();
    for index in indexes {
        let written = usage.rules.iter().find(|written| written.rule == index);
        let rule = rule_name(index, written);
        let Some(idle) = unused.iter().find(|rule| rule.index == index) else {
            let uses = written.map(|written| usage.of_entries(written));
            warnings.extend(of_entries(&uses.unwrap_or_default(), &rule));
            continue;
        };
        match written.and_then(|written| usage.of_idle_rule(written)) {
            Some(uses) => warnings.extend(of_entries(&uses, &rule)),
            None => warnings.push(Warning::UnusedRule {
                rule,
                node: idle.node.clone(),
                in_words: idle.in_words.clone(),
                hit_monitoring: idle.hit_monitoring,
            }),
        }
    }
    warnings
}

fn of_entries(uses: &[(&WrittenEntry, EntryUse)], rule: &RuleName) -> Vec<Warning> {
    let (mut unused, mut uncounted, mut all_hit_monitoring) = (Vec::new(), Vec::new(), true);
    for (entry, entry_use) in uses {
        let name = EntryName { key: entry.key, written: entry.written.clone(), ports: entry.ports.clone() };
        match entry_use {
            EntryUse::Fine => {}
            EntryUse::Unused { hit_monitoring } => {
                all_hit_monitoring &= hit_monitoring;
                unused.push(name);
            }
            EntryUse::Uncounted => uncounted.push(name),
        }
    }
    let mut warnings = Vec::new();
    if !unused.is_empty() {
        let (rule, hit_monitoring) = (rule.clone(), all_hit_monitoring);
        warnings.push(Warning::UnusedEntries { rule, entries: unused, hit_monitoring });
    }
    if !uncounted.is_empty() {
        warnings.push(Warning::UncountedEntries { rule: rule.clone(), entries: uncounted });
    }
    warnings
}
