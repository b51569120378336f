//! The cuts of one datapath, as `netsplit status` shows them.

use std::cell::LazyCell;

use super::{
    AttachMode, Attached, CutList, CutRecord, Datapath, DatapathError, RuleRecord, banks, integrity::Reading,
};
use crate::backend::history::mark_all;
use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_host::within;
use netsplit_protocol::cut::{Backend, CutStatus, HookStatus, Lapse};
use netsplit_spec::cluster::Target;

/// Returns the cuts of one datapath. Asks the kernel whether they hold.
pub(super) fn status_now(datapath: &Datapath) -> Result<Vec<CutStatus>, DatapathError> {
    banks::check_version(&datapath.pins)?;
    // The journal comes first, because a cut's programs are attached before it is listed.
    let journal = datapath.journal()?;
    let installed = datapath.installation()?;
    let target = installed.target.as_ref();
    let with_lapse = |lapse| {
        let mut hooks: Vec<_> = installed.attached.iter().map(hook_status).collect();
        mark_all(&mut hooks, lapse);
        cuts_of(datapath, &journal, target, |cut| {
            if cut.deadline <= BootInstant::now() { Vec::new() } else { hooks.clone() }
        })
    };
    let read = || {
        let reading = Reading::take(&datapath.pins)?;
        cuts_of(datapath, &journal, target, |cut| reading.hooks_of(cut))
    };
    let read = || read().or_else(|_| read());
    let outcome = match target {
        Some(named @ (Target::Netns(_) | Target::Container(_))) => {
            match within(named, || datapath.pins.are_of_this_namespace().then(read)) {
                Ok(None) => return with_lapse(Lapse::Replaced),
                Ok(done) => done,
                Err(_) => datapath.inside(None, read),
            }
        }
        _ => datapath.inside(target, read),
    };
    match outcome {
        Some(Ok(cuts)) => Ok(cuts),
        // The kernel has deleted the interfaces with their namespace.
        None => cuts_of(datapath, &journal, target, |_| Vec::new()),
        // A cut that cannot be checked must still be listed and reverted.
        Some(Err(error)) => {
            tracing::debug!(error = in_a_line(&error), "the interfaces of a datapath cannot be read");
            with_lapse(Lapse::Unread)
        }
    }
}

/// Returns the cuts of a datapath that `revert --all` is about to remove. Returns `None` if they cannot be read.
pub(super) fn last_status(datapath: &Datapath) -> Option<Vec<CutStatus>> {
    match status_now(datapath) {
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
    target: Option<&Target>,
    hooks: impl Fn(&CutRecord) -> Vec<HookStatus>,
) -> Result<Vec<CutStatus>, DatapathError> {
    let now = BootInstant::now();
    let target = target.unwrap_or(&Target::Local);
    let backend = |rule: &RuleRecord| if rule.xdp { Backend::Xdp } else { Backend::Tc };
    let status = |cut: &CutRecord| {
        let sums = cut.rules.iter().map(|rule| banks::counter(&datapath.pins, rule.counter));
        Ok(cut.status(target.clone(), hooks(cut), backend, sums.collect::<Result<Vec<_>, _>>()?, now))
    };
    journal.cuts.iter().map(status).collect()
}

pub(super) fn hook_status(attached: &Attached) -> HookStatus {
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
        detached: false,
    }
}
