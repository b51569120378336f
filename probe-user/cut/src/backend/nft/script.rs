//! Writes the transactions with which nft applies and removes cuts. Pure.
//!
//! They are in nft's own language, not in JSON. JSON supports only timeouts in whole seconds (libnftables-json(5)), and
//! loses devices when nft reads it back.
//!
//! A cut has a chain of rules for each hook, a set for its lease, a counter for each rule, and its journal. The chains
//! that all cuts of a namespace share hold no state and are written again with each change. So the counters and leases
//! of the other cuts are not affected.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, fmt::Write};

use super::{
    NftError,
    clause::{HOOKS, Hook, clauses, counting_observers, counts_observers, of_later_fragments},
    layout::Layout,
    process,
    record::{NftCutRecord, NftHookPoint},
    shared::{LATER, answer_chains, answer_sets, answers, chain, parse},
};
use crate::backend::datapath::RuleRecord;
use netsplit_model::{clock::BootInstant, cut::CutId};

pub(super) const TABLE: &str = "netsplit";

/// The priority before all other chains (`NF_IP_PRI_RAW` is -300).
const FIRST: i32 = -500;

/// The priority after all other chains: netsplit does not see packets that they drop, and addresses are those on the
/// wire.
const LAST: i32 = 900;

/// The objects that netsplit already has in a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Known {
    /// The cuts, in the order of their positions.
    pub(super) records: Vec<NftCutRecord>,
    /// The chains by family and name.
    pub(super) chains: BTreeSet<(String, String)>,
    /// The number of cuts whose journal cannot be read, because another version of netsplit wrote it.
    pub(super) unreadable: usize,
}

impl Known {
    /// Returns an error if some cuts cannot be read, because a change would damage them.
    pub(super) fn whole(self) -> Result<Self, NftError> {
        if self.unreadable == 0 { Ok(self) } else { Err(NftError::OtherVersion) }
    }
}

fn lease(id: &CutId) -> String {
    format!("lease_{id}")
}

/// The prefix of the journals' names.
pub(super) const JOURNAL: &str = "journal_";

fn journal(id: &CutId) -> String {
    format!("{JOURNAL}{id}")
}

pub(super) fn counter(id: &CutId, place: u32) -> String {
    format!("hits_{id}_{place}")
}

pub(super) fn observers_counter(id: &CutId, place: u32) -> String {
    format!("observed_{id}_{place}")
}

/// Puts a cut in force, and removes those that have expired.
pub(super) fn apply(known: &Known, record: &NftCutRecord, now: BootInstant) -> Result<String, NftError> {
    let (over, live): (Vec<_>, Vec<_>) = known.records.iter().partition(|known| known.is_over(now));
    let all: Vec<_> = live.into_iter().chain([record]).collect();
    let mut text = shared(&all, record.layout)
        + &cut(record, now)?
        + &judges(known, &all, record.layout)
        + &base_chains(known, record);
    for over in over {
        text += &delete_objects(over);
    }
    Ok(text)
}

/// Replaces a cut's journal, and changes nothing else.
pub(super) fn write_journal(record: &NftCutRecord) -> Result<String, NftError> {
    let journal = journal(&record.cut.id);
    let elements = elements(record)?;
    Ok(format!("flush set inet {TABLE} {journal}\nadd element inet {TABLE} {journal} {{ {elements} }}\n"))
}

/// Returns the elements of a cut's journal.
fn elements(record: &NftCutRecord) -> Result<String, NftError> {
    let pieces = record.pieces()?.into_iter().enumerate();
    let elements: Vec<_> = pieces.map(|(place, piece)| format!("{place} comment \"{piece}\"")).collect();
    Ok(elements.join(", "))
}

/// Removes a cut. Removes the tables, too, if it was the last one.
pub(super) fn remove(known: &Known, id: &CutId, now: BootInstant) -> String {
    let left: Vec<_> =
        known.records.iter().filter(|record| record.cut.id != *id && !record.is_over(now)).collect();
    let Some(layout) = left.first().map(|record| record.layout) else {
        let families: BTreeSet<_> = known.chains.iter().map(|(family, _)| family.clone()).collect();
        return clear(&families.into_iter().collect::<Vec<_>>());
    };
    let going = known.records.iter().filter(|record| !left.contains(record));
    judges(known, &left, layout) + &going.map(delete_objects).collect::<String>()
}

/// Ends a cut, and changes nothing that it shares with others. The cut's empty chains remain until the tables are removed.
pub(super) fn clear_cut(known: &Known, record: &NftCutRecord) -> String {
    let prefix = format!("cut_{}_", record.cut.id);
    let own = known.chains.iter().filter(|(_, name)| name.starts_with(&prefix));
    let emptied = |(family, name): &(String, String)| format!("flush chain {family} {TABLE} {name}\n");
    own.map(emptied).collect::<String>() + &format!("delete set inet {TABLE} {}\n", journal(&record.cut.id))
}

/// Removes the tables of these families with everything in them.
pub(super) fn clear(families: &[String]) -> String {
    // Added first, because only an existing table can be deleted.
    let of = |family: &String| format!("add table {family} {TABLE}\ndelete table {family} {TABLE}\n");
    families.iter().map(of).collect()
}

/// Returns the tables, and the chains that hold no state.
fn shared(all: &[&NftCutRecord], layout: Layout) -> String {
    let mut text = String::new();
    // The output hook is always needed: netsplit recognizes its own answers there.
    let needed = |hook: &Hook| *hook == Hook::Sending || all.iter().any(|record| record.uses(*hook));
    let hooks: Vec<_> = HOOKS.into_iter().filter(needed).collect();
    for family in hooks.iter().map(|hook| layout.family(*hook)).collect::<BTreeSet<_>>() {
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "add table {family} {TABLE} {{ comment \"made by netsplit; end it with netsplit revert\"; }}"
        );
        let _ = writeln!(text, "add counter {family} {TABLE} unparsed");
    }
    text += &answer_sets();
    for hook in hooks {
        let (family, name) = (layout.family(hook), hook.name());
        let mut chains = vec![format!("judge_{name}"), format!("judge_{name}_{LATER}")];
        let mut rules = parse(hook);
        // These chains take nft longer than all others together.
        let answers_here =
            |rule: &RuleRecord| rule.rule.action.answers() && Hook::of(&rule.rule).contains(&hook);
        if hook != Hook::Leaving && all.iter().flat_map(|record| &record.cut.rules).any(answers_here) {
            chains.extend(answer_chains(hook));
            rules += &answers(hook);
        }
        chains.push(format!("parse_{name}"));
        for chain in chains {
            let _ =
                writeln!(text, "add chain {family} {TABLE} {chain}\nflush chain {family} {TABLE} {chain}");
        }
        let _ = write!(text, "table {family} {TABLE} {{\n{rules}}}\n");
    }
    text
}

/// Sets the lease again, so that it ends at the cut's deadline.
pub(super) fn renew_lease(record: &NftCutRecord, now: BootInstant) -> String {
    let lease = lease(&record.cut.id);
    let elements = lease_elements(record, now);
    let of = |family| {
        format!("flush set {family} {TABLE} {lease}\nadd element {family} {TABLE} {lease} {{ {elements} }}\n")
    };
    families(record).into_iter().map(of).collect()
}

/// Returns the elements of a cut's lease, which expire at the deadline.
fn lease_elements(record: &NftCutRecord, now: BootInstant) -> String {
    // At least 1 ms, because for nft a timeout of 0 means no timeout.
    let left = record.cut.deadline.since(now).as_millis().max(1);
    format!("ip timeout {left}ms, ip6 timeout {left}ms")
}

fn families(record: &NftCutRecord) -> BTreeSet<&'static str> {
    HOOKS.iter().filter(|hook| record.uses(**hook)).map(|hook| record.layout.family(*hook)).collect()
}

/// Returns the objects that belong to one cut alone.
fn cut(record: &NftCutRecord, now: BootInstant) -> Result<String, NftError> {
    let id = &record.cut.id;
    let time_left = lease_elements(record, now);
    let mut text = String::new();
    for family in families(record) {
        // The sets are commands of their own, because nft 0.9.8 crashes if they stand within the table's braces.
        text += &set(family, &lease(id), "type ether_type; flags timeout;", &time_left);
        if family == "inet" {
            text += &set(family, &journal(id), "type mark;", &elements(record)?);
            text.extend(users_of(record).map(|(user, sets)| process::make_sets(user, &sets, &record.open)));
        }
        // Writing to a string cannot fail.
        let _ = writeln!(text, "table {family} {TABLE} {{");
        for rule in &record.cut.rules {
            let _ = writeln!(text, "\tcounter {} {{ }}", counter(id, rule.counter));
            if rule.rule.ignores_observers() {
                let _ = writeln!(text, "\tcounter {} {{ }}", observers_counter(id, rule.counter));
            }
        }
        for hook in
            HOOKS.into_iter().filter(|hook| record.layout.family(*hook) == family && record.uses(*hook))
        {
            let clauses = |rule: &RuleRecord| clauses(rule, hook, &counter(id, rule.counter));
            let (rules, own) = (&record.cut.rules, own_chain(id, hook));
            let later = rules.iter().filter_map(of_later_fragments);
            let later: Vec<_> = later.flat_map(|rule| clauses(&rule)).collect();
            let learning = users_of(record).filter(|_| hook == Hook::Sending);
            let mut all: Vec<_> = learning
                .flat_map(|(user, sets)| process::learning(user, &sets).collect::<Vec<_>>())
                .collect();
            for rule in rules {
                if counts_observers(&rule.rule, hook) {
                    let (name, counters) = (
                        format!("{own}_{}", rule.counter),
                        [counter, observers_counter].map(|name| name(id, rule.counter)),
                    );
                    let [leading, counting] =
                        counting_observers(rule, hook, &name, [&counters[0], &counters[1]]);
                    text += &chain(&name, &counting);
                    all.extend(leading);
                } else {
                    all.extend(clauses(rule));
                }
            }
            text += &chain(&own, &all);
            text += &chain(&format!("{own}_{LATER}"), &later);
        }
        text += "}\n";
    }
    Ok(text)
}

/// Returns the users whose arrivals a cut matches, each with the beginning of the names of its rule's sets.
fn users_of(record: &NftCutRecord) -> impl Iterator<Item = (u64, String)> {
    let user = |rule: &RuleRecord| {
        Some((process::receiving_user(&rule.rule)?, counter(&record.cut.id, rule.counter)))
    };
    record.cut.rules.iter().filter_map(user)
}

fn set(family: &str, name: &str, kind: &str, elements: &str) -> String {
    format!(
        "add set {family} {TABLE} {name} {{ {kind} }}\nadd element {family} {TABLE} {name} {{ {elements} }}\n"
    )
}

fn own_chain(id: &CutId, hook: Hook) -> String {
    format!("cut_{id}_{}", hook.name())
}

/// Fills the chains that call the cuts in the order of their positions, each while its lease lasts.
fn judges(known: &Known, all: &[&NftCutRecord], layout: Layout) -> String {
    let mut text = String::new();
    for (hook, kind) in
        HOOKS.into_iter().flat_map(|hook| [(hook, String::new()), (hook, format!("_{LATER}"))])
    {
        let (family, name) = (layout.family(hook), hook.name().to_owned() + &kind);
        // Writing to a string cannot fail. A hook may have no cut left.
        if known.chains.contains(&(family.to_owned(), format!("judge_{name}"))) {
            let _ = writeln!(text, "flush chain {family} {TABLE} judge_{name}");
        }
        for record in all.iter().filter(|record| record.uses(hook)) {
            let (id, own) = (&record.cut.id, own_chain(&record.cut.id, hook));
            let _ = writeln!(
                text,
                "add rule {family} {TABLE} judge_{name} meta protocol @{} jump {own}{kind}",
                lease(id)
            );
        }
    }
    text
}

/// Writes the base chains, each with its one rule, even if they were changed by hand.
fn base_chains(known: &Known, record: &NftCutRecord) -> String {
    let mut text = String::new();
    let mut add = |hook: Hook, name: String, interface: &str| {
        let family = record.layout.family(hook);
        // A hook of the IP layer sees all interfaces, so the rule chooses one.
        let (place, priority, only) = match (hook, record.layout.substitute(hook)) {
            (Hook::Sending, _) => ("output".to_owned(), LAST, String::new()),
            (Hook::Arriving | Hook::Delivering, None) => {
                (format!("ingress device \"{interface}\""), FIRST, String::new())
            }
            (Hook::Leaving, None) => (format!("egress device \"{interface}\""), FIRST, String::new()),
            (Hook::Arriving | Hook::Delivering, Some(place)) => {
                (place.to_owned(), FIRST, format!("iifname \"{interface}\" "))
            }
            (Hook::Leaving, Some(place)) => (place.to_owned(), LAST, format!("oifname \"{interface}\" ")),
        };
        // Writing to a string cannot fail.
        let _ = if known.chains.contains(&(family.to_owned(), name.clone())) {
            // nft refuses this if the chain is gone: `revert --all` ran meanwhile.
            writeln!(text, "flush chain {family} {TABLE} {name}")
        } else {
            writeln!(
                text,
                "add chain {family} {TABLE} {name} {{ type filter hook {place} priority {priority}; policy \
                 accept; }}"
            )
        };
        let _ = writeln!(text, "add rule {family} {TABLE} {name} {only}goto parse_{}", hook.name());
    };
    add(Hook::Sending, SENDING.to_owned(), "");
    for point in record.hook_points.iter().filter(|point| point.hook != Hook::Sending) {
        add(point.hook, base_chain(point), &point.interface);
    }
    text
}

/// The base chain for packets that the node itself sends, by any interface.
const SENDING: &str = "sending";

/// Returns the name of the base chain at a hook of an interface.
pub(super) fn base_chain(point: &NftHookPoint) -> String {
    match point.hook {
        Hook::Arriving => format!("arriving_{}", point.ifindex),
        Hook::Delivering => format!("delivering_{}", point.ifindex),
        Hook::Leaving => format!("leaving_{}", point.ifindex),
        Hook::Sending => SENDING.to_owned(),
    }
}

/// Deletes a cut's own objects. Nothing refers to them any more.
fn delete_objects(record: &NftCutRecord) -> String {
    let id = &record.cut.id;
    let mut text = String::new();
    let mut families = BTreeSet::from(["inet"]);
    for hook in HOOKS.into_iter().filter(|hook| record.uses(*hook)) {
        let (family, own) = (record.layout.family(hook), own_chain(id, hook));
        families.insert(family);
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "delete chain {family} {TABLE} {own}\ndelete chain {family} {TABLE} {own}_{LATER}"
        );
        for rule in record.cut.rules.iter().filter(|it| counts_observers(&it.rule, hook)) {
            text += &delete_if_there("chain", family, &format!("{own}_{}", rule.counter));
        }
    }
    for family in families {
        for rule in &record.cut.rules {
            if rule.rule.ignores_observers() {
                text += &delete_if_there("counter", family, &observers_counter(id, rule.counter));
            }
            let _ = writeln!(text, "delete counter {family} {TABLE} {}", counter(id, rule.counter));
        }
        let _ = writeln!(text, "delete set {family} {TABLE} {}", lease(id));
    }
    for set in users_of(record).flat_map(|(_, sets)| process::names_of_sets(&sets)).chain([journal(id)]) {
        let _ = writeln!(text, "delete set inet {TABLE} {set}");
    }
    text
}

/// Deletes an object that the cuts of earlier versions lack.
fn delete_if_there(kind: &str, family: &str, name: &str) -> String {
    format!("add {kind} {family} {TABLE} {name}\ndelete {kind} {family} {TABLE} {name}\n")
}
