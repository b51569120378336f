//! The cuts of one datapath, as `netsplit status` shows them.

use std::cell::LazyCell;

use super::{AttachMode, Attached, CutRecord, Datapath, DatapathError, RuleRecord, banks};
use netsplit_model::{
    causes::in_a_line,
    clock::BootInstant,
    cluster::Target,
    cut::{Backend, CutStatus, HookStatus},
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
    let backend = |rule: &RuleRecord| if rule.xdp { Backend::Xdp } else { Backend::Tc };
    let status = |cut: &CutRecord| {
        let sums = cut.rules.iter().map(|rule| banks::counter(&datapath.pins, rule.counter));
        Ok(cut.status(target.clone(), hooks.to_vec(), backend, sums.collect::<Result<Vec<_>, _>>()?, now))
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
