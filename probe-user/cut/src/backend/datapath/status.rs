//! The cuts of one datapath, as `netsplit status` shows them.

use std::cell::LazyCell;

use probe_ebpf::abi::{DelayRouteKey, Way};

use super::{
    AttachMode, Attached, CutList, CutRecord, Datapath, DatapathError, RuleRecord, banks, hold::has_route,
};
use crate::backend::links::{Link, Links};
use netsplit_model::{
    causes::in_a_line,
    clock::BootInstant,
    cluster::Target,
    cut::{Backend, CutStatus, HookKind, HookStatus},
    policy::Direction,
};

/// Returns the cuts of one datapath, with its programs as the last apply recorded them.
pub(super) fn recorded_status(datapath: &Datapath) -> Result<Vec<CutStatus>, DatapathError> {
    let installed = datapath.installation()?;
    let hooks: Vec<_> = installed.attached.iter().map(|attached| hook_status(attached, true)).collect();
    cuts_of(datapath, &datapath.journal()?, installed.target, |_| hooks.clone())
}

/// Returns the cuts of one datapath. Asks the kernel where its programs run.
pub(super) fn status_now(datapath: &Datapath) -> Result<Vec<CutStatus>, DatapathError> {
    // The journal comes first, because a cut's programs are attached before it is listed.
    let journal = datapath.journal()?;
    let installed = datapath.installation()?;
    let (found, links) = datapath.attached_now(&installed)?;
    let hooks: Vec<_> = found.iter().map(|(attached, runs)| hook_status(attached, *runs)).collect();
    cuts_of(datapath, &journal, installed.target, |cut| {
        let mut hooks = hooks.clone();
        let rules = cut.rules.iter().filter(|_| cut.deadline > BootInstant::now());
        for open in rules.flat_map(|rule| open_hooks(datapath, rule, &found, &links)) {
            // A program may run there for another cut.
            hooks.retain(|hook| (&hook.interface, hook.hook) != (&open.interface, open.hook));
            hooks.push(open);
        }
        hooks
    })
}

/// Returns the hooks at which packets escape a rule, although no program was detached there.
fn open_hooks(
    datapath: &Datapath,
    record: &RuleRecord,
    attached: &[(Attached, bool)],
    links: &Links,
) -> Vec<HookStatus> {
    let RuleRecord { rule, xdp, counter, bound_to } = record;
    let arriving = if *xdp { HookKind::Xdp } else { HookKind::TcIngress };
    let mut open = Vec::new();
    for (other, way, kind) in
        [(Direction::Out, Way::Ingress, arriving), (Direction::In, Way::Egress, HookKind::TcEgress)]
    {
        let applies = |ifindex| {
            let route = DelayRouteKey { counter: *counter, ifindex, way: way as u32 };
            (bound_to.is_empty() || bound_to.contains(&ifindex))
                && (rule.delay.is_none() || has_route(&datapath.pins, route))
        };
        let is_known = |link: &Link| {
            attached.iter().filter(|(it, _)| it.hook.kind() == kind).any(|(it, runs)| {
                if *runs {
                    it.ifindex == link.index && applies(link.index)
                } else {
                    it.interface == link.name
                }
            })
        };
        if rule.direction != other {
            open.extend(links.open(rule, is_known).iter().map(|link| HookStatus::open(&link.name, kind)));
        }
    }
    open
}

/// Returns the cuts of a datapath that `revert --all` is about to remove. Returns `None` if they cannot be read.
pub(super) fn last_status(datapath: &Datapath) -> Option<Vec<CutStatus>> {
    match recorded_status(datapath) {
        Ok(cuts) => Some(seen_from_here(datapath, cuts).collect()),
        Err(error) if datapath.is_whole() => {
            let error = in_a_line(&error);
            tracing::warn!(error, "the cuts of a datapath cannot be read, so they are not listed");
            None
        }
        // An incomplete datapath holds no cut.
        Err(_) => Some(Vec::new()),
    }
}

/// Names the place of a datapath's cuts as the caller does.
pub(super) fn seen_from_here(datapath: &Datapath, cuts: Vec<CutStatus>) -> impl Iterator<Item = CutStatus> {
    // Looking for another namespace takes a while.
    let place = LazyCell::new(move || datapath.pins().place());
    cuts.into_iter().map(move |cut| cut.seen_from(|| place.clone()))
}

fn cuts_of(
    datapath: &Datapath,
    journal: &CutList,
    target: Option<Target>,
    hooks: impl Fn(&CutRecord) -> Vec<HookStatus>,
) -> Result<Vec<CutStatus>, DatapathError> {
    let now = BootInstant::now();
    let target = target.unwrap_or(Target::Local);
    let backend = |rule: &RuleRecord| if rule.xdp { Backend::Xdp } else { Backend::Tc };
    let status = |cut: &CutRecord| {
        let sums = cut.rules.iter().map(|rule| banks::counter(&datapath.pins, rule.counter));
        Ok(cut.status(target.clone(), hooks(cut), backend, sums.collect::<Result<Vec<_>, _>>()?, now))
    };
    journal.cuts.iter().map(status).collect()
}

fn hook_status(attached: &Attached, runs: bool) -> HookStatus {
    let mode = match attached.mode {
        AttachMode::Native => "native",
        AttachMode::Generic => "generic",
        AttachMode::Tcx => "tcx",
        AttachMode::Clsact => "clsact",
    };
    HookStatus {
        interface: attached.interface.clone(),
        hook: attached.hook.kind(),
        mode: mode.to_owned(),
        detached: !runs,
    }
}
