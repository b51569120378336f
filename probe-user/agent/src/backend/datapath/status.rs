//! The cuts of one datapath, as `netsplit status` shows them.

use std::cell::LazyCell;

use super::{AttachMode, Attached, Datapath, DatapathError};
use netsplit_model::{
    causes::in_a_line,
    clock::BootInstant,
    cluster::Target,
    cut::{Backend, CutStatus, HookStatus, RuleStatus},
};

/// Returns the cuts of one datapath, with its programs as the last apply recorded them.
pub(super) fn recorded_status(datapath: &Datapath) -> Result<Vec<CutStatus>, DatapathError> {
    let installed = datapath.installation()?;
    let hooks: Vec<_> = installed.attached.iter().map(|attached| hook_status(attached, true)).collect();
    cuts_of(datapath, installed.target, &hooks)
}

/// Returns the cuts of one datapath. Asks the kernel where its programs run.
pub(super) fn status_now(datapath: &Datapath) -> Result<Vec<CutStatus>, DatapathError> {
    let installed = datapath.installation()?;
    let found = datapath.attached_now(&installed)?;
    let hooks: Vec<_> = found.iter().map(|(attached, runs)| hook_status(attached, *runs)).collect();
    cuts_of(datapath, installed.target, &hooks)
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
    target: Option<Target>,
    hooks: &[HookStatus],
) -> Result<Vec<CutStatus>, DatapathError> {
    let journal = datapath.journal()?;
    let now = BootInstant::now();
    let target = target.unwrap_or(Target::Local);
    journal
        .cuts
        .into_iter()
        .map(|mut cut| {
            let rules: Vec<RuleStatus> = std::mem::take(&mut cut.rules)
                .into_iter()
                .map(|record| {
                    let sum = datapath.counter(record.counter)?;
                    Ok(RuleStatus {
                        backend: if record.xdp { Backend::Xdp } else { Backend::Tc },
                        counter: record.counter,
                        rule: record.rule,
                        packets: sum.packets,
                        bytes: sum.bytes,
                        first: sum.first,
                        last: sum.last,
                    })
                })
                .collect::<Result<_, DatapathError>>()?;
            let edges = cut.known_edges(&rules);
            let status = CutStatus {
                id: cut.id,
                node: cut.node,
                target: target.clone(),
                description: cut.description,
                deadline: cut.deadline,
                expired: cut.deadline <= now,
                hooks: hooks.to_vec(),
                rules,
                edges,
            };
            Ok(status.without_stale_proof())
        })
        .collect()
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
