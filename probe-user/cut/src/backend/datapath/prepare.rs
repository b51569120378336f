//! Prepares a node's rules: gives each a counter and a hook, and attaches the programs that they need.

use std::collections::BTreeSet;

use probe_ebpf::abi::Hook;

use super::{
    CutList, Datapath, Installation, Lock, RuleRecord,
    attach::{attach, detach_xdp, repair},
    banks,
    hold::{Holder, delay_orders},
    object::{Task, ready},
};
use crate::backend::{
    Attachment, BackendOptions, CutError, Interface, XdpMode, XdpState, choose, holds_on,
    interface::bound_to, interfaces, one_mode_each,
};
use netsplit_model::{
    cluster::Target,
    policy::{Direction, NodePlan},
    tables::{RankedRule, Tables, abi_action, compile},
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
    let present = || interfaces(datapath.xdp_program_id()?).map_err(Into::into);
    let mut found = present().map_err(&at)?;
    let mut counters = journal.free_counters();
    let mut rules = Vec::with_capacity(node.rules.len());
    let mut attachments = BTreeSet::new();
    let mut delayed = Vec::new();
    for rule in &node.rules {
        let on = holds_on(&node.target, rule, &found)?;
        let enforcement = choose(options.choice, rule, &on)?;
        attachments.extend(enforcement.attachments);
        let record = RuleRecord {
            rule: rule.clone(),
            xdp: enforcement.ingress == Hook::Xdp,
            counter: counters.next().ok_or_else(|| CutError::NoCounter(node.target.clone()))?,
            bound_to: bound_to(rule, &found),
        };
        delayed.extend(delay_orders(&record, &indexes(on.into_iter())));
        rules.push(record);
    }
    let attachments = one_mode_each(attachments);
    ready(&datapath.pins, &rules.iter().flat_map(tasks).collect::<Vec<_>>()).map_err(&at)?;
    let mut installed = datapath.name(&node.target).map_err(&at)?;
    let answers_natively = |interface: &&Interface| {
        interface.xdp == XdpState::Ours(XdpMode::Native)
            && attachments.contains(&(interface.index, Attachment::XdpGeneric))
    };
    if found.iter().any(|interface| answers_natively(&interface)) {
        enforce_by_tc(lock, datapath, &mut installed, journal, &found, options)?;
        for interface in found.iter().filter(answers_natively) {
            detach_xdp(&datapath.pins, interface).map_err(&at)?;
        }
        found = present().map_err(&at)?;
    }
    for &(ifindex, attachment) in &attachments {
        let Some(interface) = found.iter().find(|interface| interface.index == ifindex) else { continue };
        attach(&datapath.pins, &mut installed, interface, attachment, options.flavour).map_err(&at)?;
    }
    repair(&datapath.pins, &mut installed, &found, &attachments).map_err(&at)?;
    for record in journal.cuts.iter_mut().flat_map(|cut| &mut cut.rules) {
        let bound_to = bound_to(&record.rule, &found);
        // With an empty list, the rule would apply everywhere.
        if !bound_to.is_empty() {
            record.bound_to = bound_to;
        }
    }
    let holder = if delayed.is_empty() { None } else { Some(datapath.hold(delayed).map_err(&at)?) };
    Ok((rules, holder))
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
    let tables = compile_journal(&target, &by_tc)?;
    banks::stage(lock, &datapath.pins, &tables, &by_tc).map_err(&at)?;
    banks::commit(lock, &datapath.pins).map_err(&at)
}

/// Returns the tasks of a rule at each hook.
fn tasks(record: &RuleRecord) -> Vec<Task> {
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
    acts.chain(narrows).collect()
}

/// Compiles the tables for all cuts of a namespace. The rules of earlier cuts come first.
pub(super) fn compile_journal(target: &Target, journal: &CutList) -> Result<Tables, CutError> {
    let ranked: Vec<_> = journal
        .cuts
        .iter()
        .flat_map(|cut| {
            cut.rules.iter().map(|record| RankedRule {
                rule: &record.rule,
                since: cut.since,
                deadline: cut.deadline,
                counter: record.counter,
                ingress: if record.xdp { Hook::Xdp } else { Hook::Tc },
                bound_to: record.bound_to.clone(),
            })
        })
        .collect();
    compile(&ranked).map_err(|source| CutError::Compile { target: target.clone(), source })
}
