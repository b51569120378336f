//! Writes the transactions with which nft applies cuts. Pure.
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

use probe_ebpf::abi::ANSWER_PRIORITY;

use super::{
    NftError,
    clause::{clauses, counting_observers, list, of_later_fragments, verdict},
    gate::gates,
    hook::{HOOKS, Hook, is_of_sockets},
    layout::Layout,
    listing::{Known, Names},
    place::Place,
    process,
    record::NftCutRecord,
    reload,
    shared::{LATER, TO_DROP, answer_chains, answer_sets, answers, chain, numbered, parse, to_own_answers},
    traffic,
};
use crate::backend::datapath::RuleRecord;
use netsplit_base::clock::BootInstant;
use netsplit_protocol::cut::CutId;

pub(super) const TABLE: &str = "netsplit";

/// The priority before all other chains (`NF_IP_PRI_RAW` is -300).
const FIRST: i32 = -500;

/// The priority after all other chains: netsplit does not see packets that they drop, and addresses are those on the
/// wire.
const LAST: i32 = 900;

/// The priority right after connection tracking (`NF_IP_PRI_CONNTRACK`).
pub(super) const TRACKED: i32 = -199;

/// The chain that drops the chosen departures on interfaces without an egress hook.
pub(super) const DROPPING: &str = "dropping";

/// Returns whether an object belongs to one cut alone. The second word of its name is the cut's id.
pub(super) fn is_of_cut(name: &str, id: &CutId) -> bool {
    name.split('_').nth(1) == Some(&id.to_string())
}

/// Returns a cut's own objects. A chain comes before the chains that it calls, whose names begin with its own.
pub(super) fn of_cut<'a>(all: &'a Names, id: &CutId) -> impl Iterator<Item = &'a (String, String)> {
    all.iter().filter(move |(_, name)| is_of_cut(name, id))
}

pub(super) fn lease(id: &CutId) -> String {
    format!("lease_{id}")
}

/// The prefix of the journals' names.
pub(super) const JOURNAL: &str = "journal_";

pub(super) fn journal(id: &CutId) -> String {
    format!("{JOURNAL}{id}")
}

pub(super) fn counter(id: &CutId, place: u32) -> String {
    format!("hits_{id}_{place}")
}

pub(super) fn observers_counter(id: &CutId, place: u32) -> String {
    format!("observed_{id}_{place}")
}

/// Puts a cut in force, and removes the one that it replaces, and those that have expired.
pub(super) fn apply(
    known: &Known,
    record: &NftCutRecord,
    replaces: Option<&CutId>,
    now: BootInstant,
) -> Result<String, NftError> {
    let ends = |known: &&NftCutRecord| known.is_over(now) || replaces == Some(&known.cut.id);
    let (over, live): (Vec<_>, Vec<_>) = known.records.iter().partition(ends);
    let all: Vec<_> = live.into_iter().chain([record]).collect();
    let mut text = shared(&all, record.layout)
        + &cut(record, now)?
        + &judges(known, &all, record.layout)
        + &base_chains(known, &all, record);
    for over in over {
        for (kind, names) in [("chain", &known.chains), ("counter", &known.counters), ("set", &known.sets)] {
            text.extend(
                of_cut(names, &over.cut.id)
                    .map(|(family, name)| format!("delete {kind} {family} {TABLE} {name}\n")),
            );
        }
    }
    Ok(text)
}

/// Returns the elements of a cut's journal.
fn elements(record: &NftCutRecord) -> Result<String, NftError> {
    let pieces = record.pieces()?.into_iter().enumerate();
    let elements: Vec<_> = pieces.map(|(place, piece)| format!("{place} comment \"{piece}\"")).collect();
    Ok(elements.join(", "))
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
        let here: Vec<_> = all.iter().flat_map(|record| record.rules_at(hook)).collect();
        let mut first = Vec::new();
        if hook == Hook::Sending && all.iter().flat_map(|it| &it.cut.rules).any(|it| it.rule.action.answers())
        {
            first.extend(to_own_answers(&format!("meta priority set {ANSWER_PRIORITY:#x} accept")));
        } else if hook == Hook::Leaving {
            first.push(format!("meta priority {TO_DROP:#x} {}", layout.drop_of_departures()));
        }
        let mut rules = parse(hook, [first, gates(&here, hook)].concat());
        // These chains take nft longer than all others together.
        if hook != Hook::Leaving && here.iter().any(|rule| rule.action.answers()) {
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

pub(super) fn families(record: &NftCutRecord) -> BTreeSet<&'static str> {
    HOOKS.iter().filter(|hook| record.uses(**hook)).map(|hook| record.layout.family(*hook)).collect()
}

/// Returns the objects that belong to one cut alone.
fn cut(record: &NftCutRecord, now: BootInstant) -> Result<String, NftError> {
    let id = &record.cut.id;
    let time_left = lease_elements(record, now);
    let mut text = String::new();
    for family in families(record) {
        // The sets are commands of their own, because nft 0.9.8 crashes if they stand within the table's braces.
        // They say `typeof`, because older versions crash on a set with a plain `type` that nft 1.1.2 or later has made.
        text += &set(family, &lease(id), "typeof meta protocol; flags timeout;", &time_left);
        // Writing to a string cannot fail.
        let _ =
            writeln!(text, "add set {family} {TABLE} {} {{ typeof {}; }}", reload::set_name(id), reload::KEY);
        if family == "inet" {
            text += &set(family, &journal(id), "typeof meta mark;", &elements(record)?);
            text.extend(users_of(record).map(|(user, sets)| process::make_sets(user, &sets, &record.open)));
        }
        for rule in &record.cut.rules {
            if HOOKS
                .into_iter()
                .any(|hook| record.layout.family(hook) == family && decides_at(record, rule, hook))
            {
                text += &traffic::make_sets(family, id, rule);
            }
        }
        let _ = writeln!(text, "table {family} {TABLE} {{");
        for rule in &record.cut.rules {
            let _ = writeln!(text, "\tcounter {} {{ }}", counter(id, rule.counter));
            if rule.rule.counts_observers() {
                let _ = writeln!(text, "\tcounter {} {{ }}", observers_counter(id, rule.counter));
            }
        }
        for hook in
            HOOKS.into_iter().filter(|hook| record.layout.family(*hook) == family && record.uses(*hook))
        {
            text += &own_chains(record, hook);
        }
        text += "}\n";
    }
    Ok(text)
}

/// Returns the chains with a cut's rules at a hook. Each rule sends its packets to a chain that counts them, and has its verdict.
fn own_chains(record: &NftCutRecord, hook: Hook) -> String {
    let (id, own) = (&record.cut.id, own_chain(&record.cut.id, hook));
    let (mut text, mut all, mut later) = (String::new(), Vec::new(), Vec::new());
    for (user, sets) in users_of(record).filter(|_| hook == Hook::Sending) {
        all.extend(process::learning(user, &sets));
    }
    for rule in &record.cut.rules {
        let (places, counter) = (Place::all(record, rule, hook), counter(id, rule.counter));
        let clauses = |of: &RuleRecord, verdict: &str| -> Vec<_> {
            places.iter().flat_map(|place| clauses(&of.rule, hook, place, &counter, verdict)).collect()
        };
        let (with_ports, portless) =
            (format!("{own}_{}", rule.counter), format!("{own}_portless_{}", rule.counter));
        later.extend(
            of_later_fragments(rule).iter().flat_map(|rule| clauses(rule, &format!("goto {portless}"))),
        );
        all.extend(clauses(rule, &format!("goto {with_ports}")));
        if !decides_at(record, rule, hook) {
            continue;
        }
        let verdict = verdict(&rule.rule, hook, record.layout, &counter);
        let mut counting = traffic::counting_by_ports(id, rule, hook, &portless);
        if rule.rule.counts_observers() {
            counting.extend(counting_observers(&observers_counter(id, rule.counter)));
        }
        text += &chain(&with_ports, &[counting, vec![verdict.clone()]].concat());
        if traffic::hits_without_ports(&rule.rule) {
            text +=
                &chain(&portless, &[traffic::counting_without_ports(id, rule, hook), vec![verdict]].concat());
        }
    }
    text + &chain(&own, &all) + &chain(&format!("{own}_{LATER}"), &later)
}

/// Returns whether a rule hits packets at a hook, and does not only keep them from later rules.
fn decides_at(record: &NftCutRecord, rule: &RuleRecord, hook: Hook) -> bool {
    Place::all(record, rule, hook).iter().any(|place| !place.reserves)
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
            let in_force =
                format!("meta protocol @{} {} != @{}", lease(id), reload::KEY, reload::set_name(id));
            let _ = writeln!(
                text,
                "add rule {family} {TABLE} judge_{name} {in_force} jump {own}{kind} comment \"{id}\""
            );
        }
    }
    text
}

/// Writes the base chains with their rules, even if they were changed by hand.
fn base_chains(known: &Known, all: &[&NftCutRecord], record: &NftCutRecord) -> String {
    let (layout, mut text, mut written) = (record.layout, String::new(), BTreeSet::new());
    let mut add = |family: &str, name: &str, place: &str, priority: i32, rules: &[String]| {
        if !written.insert(name.to_owned()) {
            return;
        }
        // Writing to a string cannot fail.
        let _ = if known.chains.contains(&(family.to_owned(), name.to_owned())) {
            // nft refuses this if the chain is gone: `revert --all` ran meanwhile.
            writeln!(text, "flush chain {family} {TABLE} {name}")
        } else {
            writeln!(
                text,
                "add chain {family} {TABLE} {name} {{ type filter hook {place} priority {priority}; policy \
                 accept; }}"
            )
        };
        text.extend(numbered(rules).iter().map(|rule| format!("add rule {family} {TABLE} {name} {rule}\n")));
    };
    let points = record.hook_points.iter().map(|point| (point.hook, point.ifindex, point.interface.as_str()));
    let tracked = record.surroundings.is_tracked.then_some((Hook::Tracked, 0, ""));
    for (hook, ifindex, interface) in [(Hook::Sending, 0, "")].into_iter().chain(points).chain(tracked) {
        let (place, priority) = match (hook, layout.substitute(hook)) {
            (Hook::Sending, _) => ("output".to_owned(), LAST),
            (Hook::Leaving, None) => (format!("egress device \"{interface}\""), FIRST),
            (Hook::Leaving, Some(place)) => (place.to_owned(), LAST),
            (Hook::Tracked, Some(place)) => (place.to_owned(), TRACKED),
            (_, None) => (format!("ingress device \"{interface}\""), FIRST),
            (_, Some(place)) => (place.to_owned(), FIRST),
        };
        let rules = [format!("goto parse_{}", hook.name())];
        add(layout.family(hook), &base_chain(layout, hook, ifindex), &place, priority, &rules);
    }
    if record.surroundings.is_tracked {
        // An answer from the ingress hook would be `INVALID`. This does not change a packet that has a connection.
        add("inet", "answering", "output", TRACKED, &to_own_answers("notrack"));
    }
    if !layout.postrouting && record.rules_at(Hook::Leaving).any(is_of_sockets) {
        // A packet that the output hook has chosen must not leave by an interface without an egress hook.
        let points = all.iter().flat_map(|it| &it.hook_points).filter(|it| it.hook == Hook::Leaving);
        // The kernel deletes a chain with its interface.
        let points = points.filter(|it| {
            let chain = ("netdev".to_owned(), base_chain(layout, it.hook, it.ifindex));
            record.hook_points.contains(it) || known.chains.contains(&chain)
        });
        let hooked = Vec::from_iter(points.map(|it| it.ifindex).collect::<BTreeSet<_>>());
        let rules = [format!("meta priority {TO_DROP:#x} oif != {} drop", list(&hooked))];
        add("inet", DROPPING, "postrouting", LAST, &rules);
    }
    text
}

/// Returns the name of the base chain that sees the packets of an interface at a hook.
pub(super) fn base_chain(layout: Layout, hook: Hook, ifindex: u32) -> String {
    let name = match hook {
        Hook::Arriving => "arriving",
        Hook::Tracked => "tracking",
        Hook::Delivering => "delivering",
        Hook::Sending => "sending",
        Hook::Leaving => "leaving",
    };
    if layout.is_of_ip_layer(hook) { name.to_owned() } else { format!("{name}_{ifindex}") }
}
