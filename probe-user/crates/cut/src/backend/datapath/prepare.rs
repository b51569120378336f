//! Prepares a node's rules: gives each a counter and a hook, and attaches the programs that they need.

use std::collections::BTreeSet;

use probe_ebpf::abi::Hook;

use super::{
    CutList, CutRecord, Datapath, DatapathError, Installation, Lock, RuleRecord,
    attach::{attach, detach_xdp, repair},
    banks, connections,
    hold::{DelayOrder, Holder, check_links, delay_orders},
    integrity::note_interruptions,
    object::{Task, is_ready, ready, ready_thorough},
};
use crate::backend::{
    Attachment, BackendOptions, CutError, Interface, XdpMode, XdpState, cable,
    choice::choose_among,
    holds_on, interfaces,
    links::{Links, needs_once},
    one_mode_each,
};
use netsplit_host::network::INTERFACE;
use netsplit_protocol::cut::BackendChoice;
use netsplit_spec::{
    cluster::Target,
    policy::{Action, Direction, NodePlan, PlannedRule},
    tables::{RankedRule, Tables, abi_action, compile_cuts},
};

/// Attaches what the node's rules need, and returns their records for the journal. Call it inside the namespace.
///
/// Also restores missing programs of earlier cuts, and binds their rules to interfaces that were created again. Packets
/// are affected at the next commit.
pub(super) fn prepare_rules(
    lock: &Lock,
    datapath: &Datapath,
    journal: &mut CutList,
    node: &NodePlan,
    options: BackendOptions,
) -> Result<(Vec<RuleRecord>, Option<Holder>), CutError> {
    let at = CutError::at(&node.target);
    let mut present = present_interfaces(datapath).map_err(&at)?;
    let links = Links::read().map_err(|error| at(error.into()))?;
    let NewRules { rules, attachments, delayed } =
        NewRules::plan(node, journal, &links, &present, options.choice)?;

    note_interruptions(&datapath.pins, &journal.cuts).map_err(&at)?;
    connections::free_ended(&datapath.pins, journal).map_err(&at)?;
    ready(&datapath.pins, &rules.iter().flat_map(tasks).collect::<Vec<_>>()).map_err(&at)?;
    let mut installed = datapath.name(&node.target).map_err(&at)?;
    let link_entries =
        banks::link_entries(&links, |index| is_hooked(index, &attachments, &installed, &links));
    banks::write_links(&datapath.pins, &link_entries).map_err(&at)?;

    let changing_mode = native_to_generic(&present, &attachments);
    if meets_xdp_twice(&rules, journal) || !changing_mode.is_empty() {
        enforce_by_tc(lock, datapath, &mut installed, journal, &present, options)?;
        for interface in changing_mode {
            detach_xdp(&datapath.pins, interface).map_err(&at)?;
        }
        present = present_interfaces(datapath).map_err(&at)?;
    }
    for &(ifindex, attachment) in &attachments {
        let Some(interface) = present.iter().find(|interface| interface.index == ifindex) else { continue };
        attach(&datapath.pins, &mut installed, interface, attachment, options.flavour).map_err(&at)?;
    }
    repair(&datapath.pins, &mut installed, &present, &attachments).map_err(&at)?;
    for cut in &mut journal.cuts {
        bind_again(cut, &links);
    }

    if records(journal).chain(&rules).any(RuleRecord::is_thorough)
        || banks::has_links(&datapath.pins).map_err(&at)?
    {
        ready_thorough(&datapath.pins).map_err(&at)?;
    }
    let holder = if delayed.is_empty() { None } else { Some(datapath.hold(delayed).map_err(&at)?) };
    Ok((rules, holder))
}

/// Returns the records of rules for TC that name no interface, or `None` if the datapath lacks a program for them.
pub(super) fn rules_for_loaded(
    datapath: &Datapath,
    installed: &Installation,
    journal: &CutList,
    node: &NodePlan,
) -> Option<Vec<RuleRecord>> {
    let mut counters = journal.free_counters();
    let mut rules = Vec::new();
    for rule in &node.rules {
        let record =
            RuleRecord { rule: rule.clone(), xdp: false, counter: counters.next()?, bound_to: Vec::new() };
        let hook = if rule.direction == Direction::In { Attachment::TcIngress } else { Attachment::TcEgress };
        let is_attached = installed
            .attached
            .iter()
            .any(|attached| attached.hook == hook && attached.interface == INTERFACE);
        if !is_attached || !tasks(&record).into_iter().all(|task| is_ready(&datapath.pins, task)) {
            return None;
        }
        rules.push(record);
    }
    Some(rules)
}

/// The rules of a new cut on one node, and what they need.
struct NewRules {
    rules: Vec<RuleRecord>,
    /// The programs to attach, each with the index of its interface.
    attachments: BTreeSet<(u32, Attachment)>,
    delayed: Vec<DelayOrder>,
}

impl NewRules {
    /// Gives each rule a hook and a free counter.
    fn plan(
        node: &NodePlan,
        journal: &CutList,
        links: &Links,
        present: &[Interface],
        choice: BackendChoice,
    ) -> Result<Self, CutError> {
        let once = needs_once(node.rules.iter());
        let has_pass_by_tc = records(journal).any(passes_by_tc);
        let mut counters = journal.free_counters();
        let mut rules = Vec::with_capacity(node.rules.len());
        let mut attachments = BTreeSet::new();
        let mut delayed = Vec::new();
        for planned in &node.rules {
            let rule = &cable::fitted(node, planned, links)?;
            let on = holds_on(&node.target, rule, present)?;
            let mut enforcement = choose_among(links, choice, rule, &on)?;
            if has_pass_by_tc && !is_plain_drop(rule) {
                enforcement = choose_among(links, BackendChoice::Tc, rule, &on)?;
            }
            attachments.extend(enforcement.attachments);
            let record = RuleRecord {
                rule: rule.clone(),
                xdp: enforcement.ingress == Hook::Xdp,
                counter: counters.next().ok_or_else(|| CutError::NoCounter(node.target.clone()))?,
                bound_to: links.bound_to(rule, once),
            };
            check_links(rule, links)?;
            delayed.extend(delay_orders(&record, &indexes(on.into_iter())));
            rules.push(record);
        }
        Ok(Self { rules, attachments: one_mode_each(attachments), delayed })
    }
}

fn present_interfaces(datapath: &Datapath) -> Result<Vec<Interface>, DatapathError> {
    Ok(interfaces(datapath.xdp_program_id()?)?)
}

/// Returns whether an interface gets one of our programs, or already got one under its index or its name.
fn is_hooked(
    index: u32,
    attachments: &BTreeSet<(u32, Attachment)>,
    installed: &Installation,
    links: &Links,
) -> bool {
    if attachments.iter().any(|(ifindex, _)| *ifindex == index) {
        return true;
    }
    installed.attached.iter().any(|attached| {
        attached.ifindex == index
            || links.iter().any(|link| link.index == index && link.name == attached.interface)
    })
}

/// Returns the interfaces on which our XDP program runs in native mode, while the new rules need generic mode.
fn native_to_generic<'i>(
    present: &'i [Interface],
    attachments: &BTreeSet<(u32, Attachment)>,
) -> Vec<&'i Interface> {
    let native = present.iter().filter(|interface| interface.xdp == XdpState::Ours(XdpMode::Native));
    native.filter(|interface| attachments.contains(&(interface.index, Attachment::XdpGeneric))).collect()
}

/// Returns whether XDP would check a narrowed rule of an earlier cut twice. That happens to a packet that TC sends to its hook
/// a second time.
fn meets_xdp_twice(new_rules: &[RuleRecord], journal: &CutList) -> bool {
    new_rules.iter().any(|record| passes_by_tc(record) && !record.rule.action.stops())
        && records(journal).any(|record| record.xdp && !record.rule.narrowing.is_open())
}

fn records(journal: &CutList) -> impl Iterator<Item = &RuleRecord> {
    journal.cuts.iter().flat_map(|cut| &cut.rules)
}

/// Returns whether TC lets some arrivals of a rule go on to later cuts. They are past XDP then.
fn passes_by_tc(record: &RuleRecord) -> bool {
    !record.xdp && record.rule.seen_directions() != Direction::Out && needs_once([&record.rule].into_iter())
}

/// Returns whether TC enforces a rule of XDP without a program for it.
fn is_plain_drop(rule: &PlannedRule) -> bool {
    rule.action == Action::Drop && rule.narrowing.is_open()
}

/// Binds the rules that name interfaces to those that have the names now.
fn bind_again(cut: &mut CutRecord, links: &Links) {
    let once = needs_once(cut.rules.iter().map(|record| &record.rule));
    for RuleRecord { rule, bound_to, .. } in &mut cut.rules {
        if !rule.interfaces.is_empty() || !rule.spared_interfaces.is_empty() {
            *bound_to = links.bound_to(rule, once);
        }
    }
}

fn indexes<'a>(interfaces: impl Iterator<Item = &'a Interface>) -> Vec<u32> {
    interfaces.map(|interface| interface.index).collect()
}

/// Makes TC enforce the rules of XDP until the next commit.
///
/// The kernel cannot switch a program from native to generic mode in one step. With TC in its place, earlier cuts stay
/// in force meanwhile, even if this process is killed. After the next commit, TC still enforces the narrowed rules. If
/// XDP enforced them again, TC would ignore them, and a packet that has already passed XDP at that commit would escape
/// them.
fn enforce_by_tc(
    lock: &Lock,
    datapath: &Datapath,
    installed: &mut Installation,
    journal: &mut CutList,
    present: &[Interface],
    options: BackendOptions,
) -> Result<(), CutError> {
    let target = installed.target.clone().unwrap_or(Target::Local);
    let at = CutError::at(&target);
    for record in journal.cuts.iter_mut().flat_map(|cut| &mut cut.rules) {
        record.xdp &= record.rule.narrowing.is_open();
    }
    let mut by_tc = journal.clone();
    let mut moved = Vec::new();
    for record in by_tc.cuts.iter_mut().flat_map(|cut| &mut cut.rules) {
        record.xdp = false;
        moved.extend(tasks(record));
    }
    ready(&datapath.pins, &moved).map_err(&at)?;
    for interface in present.iter().filter(|interface| matches!(interface.xdp, XdpState::Ours(_))) {
        attach(&datapath.pins, installed, interface, Attachment::TcIngress, options.flavour).map_err(&at)?;
    }
    let tables = compile_journal(datapath, &target, &by_tc)?;
    banks::stage(lock, &datapath.pins, &tables, &by_tc).map_err(&at)?;
    banks::commit(lock, &datapath.pins).map_err(&at)
}

/// Returns the tasks of a rule at each hook.
pub(super) fn tasks(record: &RuleRecord) -> Vec<Task> {
    let direction = record.rule.direction;
    let arrives = (direction != Direction::Out).then_some(if record.xdp { Hook::Xdp } else { Hook::Tc });
    let leaves = (direction != Direction::In).then_some(Hook::Tc);
    let hooks = || arrives.into_iter().chain(leaves);
    let acts = hooks().map(|hook| Task::Act(hook, abi_action(record.rule.action)));
    let narrowing = &record.rule.narrowing;
    let narrow = |hook| match hook {
        Hook::Tc if !narrowing.sieve().counts() => Task::NarrowUncounted,
        _ => Task::Narrow(hook),
    };
    let narrows = hooks().filter(|_| !narrowing.is_open()).map(narrow);
    acts.chain(narrows).chain(narrowing.tracks_connections().then_some(Task::Track)).collect()
}

/// Compiles the tables for all cuts of a namespace. The rules of earlier cuts come first.
pub(super) fn compile_journal(
    datapath: &Datapath,
    target: &Target,
    journal: &CutList,
) -> Result<Tables, CutError> {
    let mut cuts: Vec<_> = journal.cuts.iter().map(ranked).collect();
    // A packet comes back from a holder without its socket. So cuts that only hold packets wait for those that ask for it.
    if records(journal).any(|it| it.rule.narrowing.process.is_some()) {
        cuts.sort_by_key(|cut| {
            cut.iter().all(|it| it.rule.delay.is_some() && it.rule.narrowing.process.is_none())
        });
    }
    let mut tables =
        compile_cuts(&cuts).map_err(|source| CutError::Compile { target: target.clone(), source })?;
    tables.ruleset.is_thorough |= u64::from(banks::has_links(&datapath.pins).map_err(CutError::at(target))?);
    // An apply has loaded them before its lease began, unless it failed after it wrote the links.
    if tables.ruleset.is_thorough != 0 {
        ready_thorough(&datapath.pins).map_err(CutError::at(target))?;
    }
    Ok(tables)
}

fn ranked(cut: &CutRecord) -> Vec<RankedRule<'_>> {
    let ranked = cut.rules.iter().map(|record| RankedRule {
        rule: &record.rule,
        since: cut.since,
        deadline: cut.deadline,
        counter: record.counter,
        ingress: if record.xdp { Hook::Xdp } else { Hook::Tc },
        bound_to: record.bound_to.clone(),
    });
    ranked.collect()
}
