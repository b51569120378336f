//! Decides the warnings about a run's cuts. Every verb reads them from its figures.

use std::collections::BTreeSet;

use super::{recorded::RecordedRun, rules::RuleLine};
use netsplit_history::{CutByHand, EntryName, RuleName, Warning};
use netsplit_protocol::{
    events::{Applied, DoubtedCut, Event, Source, Trouble},
    traffic::{CutUsage, EntryUse, RuleTraffic, SentProbe},
};
use netsplit_scenario::StepKind;
use netsplit_spec::{
    policy::{WrittenCut, WrittenEntry, WrittenRule},
    proof::EdgeProbe,
};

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

/// Returns all warnings about the cuts of a run.
pub(super) fn of_run(run: &RecordedRun<'_>) -> Vec<Warning> {
    let mut warnings = of_rules(run);
    warnings.extend(inexact_cuts(&run.ordered));
    warnings.extend(unproven_cuts(&run.ordered));
    // A recording is about the cuts of other commands.
    if run.recording.is_none() {
        warnings.extend(other_cuts(&run.ordered));
    }
    warnings
}

/// Returns the warnings about the rules, ports and peers that met no real traffic.
fn of_rules(run: &RecordedRun<'_>) -> Vec<Warning> {
    let mut cuts: Vec<_> = run.rules.iter().map(|line| &line.result).collect();
    cuts.dedup_by_key(|rule| &rule.cut);
    let mut warnings = Vec::new();
    for first_rule in &cuts {
        let name = if cuts.len() > 1 { Some(first_rule.name.as_str()) } else { None };
        let mut of_cut = of_recorded_cut(run, &first_rule.cut, name);
        if may_be_idle(run, &first_rule.name) {
            excuse_idle_rules(&mut of_cut);
        }
        warnings.extend(of_cut);
    }
    warnings
}

/// The runner and the agents record their notes about a cut as troubles of that source.
fn inexact_cuts(ordered: &[&Event]) -> Vec<Warning> {
    let of_cuts = ordered.iter().filter(|event| event.source == Source::Cut);
    let notes: BTreeSet<_> =
        of_cuts.filter_map(|event| event.after::<Trouble>()).map(|note| &note.0).collect();
    notes.into_iter().map(|what| Warning::InexactCut { what: what.clone() }).collect()
}

fn unproven_cuts(ordered: &[&Event]) -> Vec<Warning> {
    let doubted_cuts = ordered.iter().filter_map(|event| event.after::<DoubtedCut>());
    let doubts: BTreeSet<_> = doubted_cuts.map(|doubted| &doubted.doubt).collect();
    doubts.into_iter().map(|doubt| Warning::UnprovenCut { doubt: doubt.clone() }).collect()
}

fn other_cuts(ordered: &[&Event]) -> Vec<Warning> {
    let ids: BTreeSet<_> = CutByHand::all(ordered).into_iter().map(|other| other.id).collect();
    ids.into_iter().map(|cut| Warning::OtherCut { cut }).collect()
}

/// Returns whether the step of a cut expects that its rules may meet no traffic.
fn may_be_idle(run: &RecordedRun<'_>, name: &str) -> bool {
    let mut steps = run.scenario.steps.iter().filter(|step| step.is_for(&run.setup));
    steps.any(|step| matches!(&step.kind, StepKind::Apply(apply) if apply.name == name && !apply.must_hit))
}

/// Leaves only notes of a cut whose step has `must_hit = false`.
fn excuse_idle_rules(warnings: &mut Vec<Warning>) {
    warnings.retain(|warning| !matches!(warning, Warning::UnusedRule { .. }));
    for warning in warnings {
        if let Warning::UnusedEntries { entries, .. } | Warning::UncountedEntries { entries, .. } = warning {
            for entry in entries {
                entry.has_no_server = false;
            }
        }
    }
}

/// Returns the warnings of the cut with this id. `name` tells it from other cuts.
fn of_recorded_cut(run: &RecordedRun<'_>, cut: &str, name: Option<&str>) -> Vec<Warning> {
    let lines: Vec<_> = run.rules.iter().filter(|line| line.result.cut == cut).collect();
    // A cut without a hit makes the run invalid, unless its step expects that.
    if !lines.iter().any(|line| line.has_hit()) {
        return Vec::new();
    }
    let traffic: Vec<_> = run.traffic.iter().filter(|table| table.cut == cut).cloned().collect();
    let usage = CutUsage { rules: written_rules(&run.ordered, cut), traffic: &traffic };
    of_cut(usage, unused_rules(&lines), name)
}

/// Returns the rules of a cut as its policy has them. The record can lack them.
fn written_rules<'e>(ordered: &[&'e Event], cut: &str) -> &'e [WrittenRule] {
    let mut written_cuts = ordered.iter().filter_map(|event| event.after::<WrittenCut>());
    match written_cuts.find(|written| written.cut == cut) {
        Some(written) => &written.rules,
        None => &[],
    }
}

/// Returns whether each rule of a cut has `must_hit = false`.
pub(super) fn may_all_be_idle(ordered: &[&Event], cut: &str) -> bool {
    let rules = written_rules(ordered, cut);
    !rules.is_empty() && rules.iter().all(|rule| rule.may_be_idle)
}

/// Returns the rules of one cut of which no line has hit real traffic. The first line describes its rule.
fn unused_rules(lines: &[&RuleLine]) -> Vec<UnusedRule> {
    let mut used = BTreeSet::new();
    let mut unused: Vec<UnusedRule> = Vec::new();
    for line in lines {
        let index = line.origin.rule;
        let hit_monitoring = line.has_hit_only_observers();
        if line.has_hit() && !hit_monitoring {
            used.insert(index);
        } else if unused.iter().all(|rule| rule.index != index) {
            let (node, in_words) = (line.result.node.clone(), line.result.rule.clone());
            unused.push(UnusedRule { index, node, in_words, hit_monitoring });
        }
    }
    unused.retain(|rule| !used.contains(&rule.index));
    unused
}

/// Returns the warnings of a cut that has hit something. `name` tells it from other cuts.
pub fn of_cut(usage: CutUsage<'_>, mut unused: Vec<UnusedRule>, name: Option<&str>) -> Vec<Warning> {
    // The estimate of the probes' packets is closer in a table than in a rule's own counter.
    unused.retain(|rule| !usage.is_used(rule.index));
    let mut indexes: BTreeSet<usize> = usage.rules.iter().map(|written| written.rule).collect();
    indexes.extend(unused.iter().map(|rule| rule.index));

    let mut warnings = Vec::new();
    for index in indexes {
        let written = usage.rules.iter().find(|written| written.rule == index);
        let rule = rule_name(name, index, written);
        if let Some(idle) = unused.iter().find(|idle| idle.index == index) {
            if !written.is_some_and(|written| written.may_be_idle) {
                warnings.extend(of_unused_rule(usage, idle, written, rule));
            }
        } else if let Some(written) = written {
            warnings.extend(of_entries(&usage.of_entries(written), &rule));
        }
    }
    warnings
}

fn rule_name(cut: Option<&str>, index: usize, written: Option<&WrittenRule>) -> RuleName {
    let name = match written {
        Some(written) => written.name.clone(),
        None => format!("rule {}", index + 1),
    };
    RuleName { cut: cut.map(str::to_owned), index, name }
}

/// Warns of a whole rule. If another rule has hit the same connections at their other end, it warns only of the ports without traffic.
fn of_unused_rule(
    usage: CutUsage<'_>,
    unused: &UnusedRule,
    written: Option<&WrittenRule>,
    rule: RuleName,
) -> Vec<Warning> {
    if let Some(written) = written
        && let Some(uses) = usage.of_idle_rule(written)
    {
        return of_entries(&uses, &rule);
    }
    vec![Warning::UnusedRule {
        rule,
        node: unused.node.clone(),
        in_words: unused.in_words.clone(),
        hit_monitoring: unused.hit_monitoring,
    }]
}

fn of_entries(uses: &[(&WrittenEntry, EntryUse)], rule: &RuleName) -> Vec<Warning> {
    let (mut unused, mut uncounted, mut all_hit_monitoring) = (Vec::new(), Vec::new(), true);
    for (entry, entry_use) in uses {
        let name = EntryName {
            key: entry.key,
            written: entry.written.clone(),
            ports: entry.ports.clone(),
            has_no_server: entry.has_no_server,
        };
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
