//! Attaches programs to interfaces, finds them again and detaches them.
//!
//! XDP and TCX programs are attached by BPF links. The links are pinned, so they outlive the process; removing the pin
//! detaches the program, from any namespace. On kernels before 6.6 the programs are filters of a clsact qdisc, which
//! belong to the interface itself: see [`super::clsact`].
//!
//! Pins and the installation show only what was attached once. Another process may have detached it since
//! (`bpftool link detach`), and a deleted interface loses its programs. So netsplit asks the kernel which programs run
//! on an interface.

use std::{collections::BTreeSet, fs, io, sync::Arc};

use aya::programs::{
    LinkOrder, ProgramError, ProgramInfo, SchedClassifier, TcAttachType, Xdp, XdpMode as AyaXdpMode,
    links::{FdLink, LinkError, PinnedLink},
    loaded_programs,
    tc::TcAttach,
};
use aya_obj::programs::XdpAttachType;

use super::{
    AttachMode, Attached, DatapathError, Installation, Pins, banks, clsact, folder::Folder, hold, link,
    object,
};
use crate::backend::{Attachment, Interface, XdpMode, XdpState, interfaces};
use netsplit_base::errors::in_a_line;
use netsplit_protocol::cut::{Lapse, TcFlavour};

/// Attaches a program, unless it is attached already. Call it inside the namespace, and read `interface` after the program was loaded.
pub(super) fn attach(
    pins: &Pins,
    installed: &mut Installation,
    interface: &Interface,
    attachment: Attachment,
    flavour: TcFlavour,
) -> Result<(), DatapathError> {
    let hook = hook_of(attachment);
    let mode = if let Some(running) = runs(pins, interface, hook)? {
        running.mode
    } else {
        // A pin with this name is stale: its link is detached, or its interface has left the namespace.
        unpin(pins, hook, interface.index)?;
        match attachment {
            Attachment::Xdp => attach_xdp(pins, interface, &[AyaXdpMode::Driver, AyaXdpMode::Skb])?,
            Attachment::XdpGeneric => attach_xdp(pins, interface, &[AyaXdpMode::Skb])?,
            Attachment::TcIngress => attach_tc(pins, installed, interface, TcAttachType::Ingress, flavour)?,
            Attachment::TcEgress => attach_tc(pins, installed, interface, TcAttachType::Egress, flavour)?,
        }
    };
    let attached = Attached { interface: interface.name.clone(), ifindex: interface.index, hook, mode };
    if !installed.attached.contains(&attached) {
        installed.attached.retain(|known| (known.ifindex, known.hook) != (interface.index, hook));
        installed.attached.push(attached);
        banks::write_installation(pins, installed)?;
    }
    Ok(())
}

/// Returns the hook that an attachment occupies. Both modes of XDP share one.
const fn hook_of(attachment: Attachment) -> Attachment {
    match attachment {
        Attachment::XdpGeneric => Attachment::Xdp,
        other => other,
    }
}

/// A program of this datapath at a hook.
pub(super) struct Running {
    mode: AttachMode,
    /// Whether a program or filter of another tool sees the packets first, and so can keep them from this one.
    is_behind: bool,
}

/// Returns how this datapath's program runs at a hook of an interface, or `None` if it does not. Asks the kernel, so
/// call it inside the namespace.
fn runs(pins: &Pins, interface: &Interface, hook: Attachment) -> Result<Option<Running>, DatapathError> {
    let mode = match (hook, interface.xdp) {
        (Attachment::TcIngress, _) => {
            return runs_by_tc(pins, object::TC_INGRESS, interface, TcAttachType::Ingress);
        }
        (Attachment::TcEgress, _) => {
            return runs_by_tc(pins, object::TC_EGRESS, interface, TcAttachType::Egress);
        }
        (_, XdpState::Ours(XdpMode::Native)) => AttachMode::Native,
        (_, XdpState::Ours(XdpMode::Generic)) => AttachMode::Generic,
        (_, XdpState::Free | XdpState::Foreign { .. }) => return Ok(None),
    };
    Ok(Some(Running { mode, is_behind: false }))
}

pub(super) fn runs_by_tc(
    pins: &Pins,
    name: &'static str,
    interface: &Interface,
    direction: TcAttachType,
) -> Result<Option<Running>, DatapathError> {
    let Some(ours) = object::program_id(pins, name)? else { return Ok(None) };
    let mut order: Vec<_> = tcx_programs(interface.index, direction).into_iter().map(Some).collect();
    let mut mode = AttachMode::Tcx;
    if !order.contains(&Some(ours)) {
        order.extend(clsact::order(interface.index, direction)?);
        mode = AttachMode::Clsact;
    }
    let Some(place) = order.iter().position(|program| *program == Some(ours)) else { return Ok(None) };
    // The same program of another host on this kernel passes on all that it does not cut.
    let is_netsplits = |program: &Option<u32>| {
        loaded_programs().flatten().any(|it| Some(it.id()) == *program && it.name_as_str() == Some(name))
    };
    Ok(Some(Running { mode, is_behind: !order[..place].iter().all(is_netsplits) }))
}

/// Returns the ids of the TCX programs at a hook in their order, or none if the kernel has no TCX.
fn tcx_programs(ifindex: u32, direction: TcAttachType) -> Vec<u32> {
    // The whole query fails if a foreign program is detached while it runs.
    const TRIES: usize = 3;
    let query = || SchedClassifier::query_tcx(ifindex, direction);
    let found = (0..TRIES).find_map(|_| query().ok()).map(|(_, programs)| programs);
    found.unwrap_or_default().iter().map(ProgramInfo::id).collect()
}

/// Attaches the programs again that earlier cuts need and that no longer run, and forgets those of deleted interfaces.
/// An interface that was deleted and created again is found by its name. `checked` has the hooks that [`attach`] has
/// checked since `present` was read. Call it inside the namespace.
pub(super) fn repair(
    pins: &Pins,
    installed: &mut Installation,
    present: &[Interface],
    checked: &BTreeSet<(u32, Attachment)>,
) -> Result<(), DatapathError> {
    let is_checked =
        |ifindex, hook| checked.iter().any(|&(at, wanted)| (at, hook_of(wanted)) == (ifindex, hook));
    for known in installed.attached.clone() {
        if is_checked(known.ifindex, known.hook) {
            continue;
        }
        let same = present.iter().find(|interface| interface.index == known.ifindex);
        if let Some(interface) = same
            && runs(pins, interface, known.hook)?.is_some()
        {
            continue;
        }
        unpin(pins, known.hook, known.ifindex)?;
        installed.attached.retain(|attached| *attached != known);
        banks::write_installation(pins, installed)?;
        let again = present.iter().find(|interface| interface.name == known.interface);
        let Some(interface) = again.filter(|interface| !is_checked(interface.index, known.hook)) else {
            continue;
        };
        let attachment = if known.mode == AttachMode::Generic { Attachment::XdpGeneric } else { known.hook };
        let flavour = if known.mode == AttachMode::Clsact { TcFlavour::Clsact } else { TcFlavour::Auto };
        if let Err(error) = attach(pins, installed, interface, attachment, flavour) {
            // The cut that is being applied does not need this program.
            let (interface, error) = (&known.interface, in_a_line(&error));
            tracing::warn!(interface, error, "earlier cuts are not in force there");
            installed.attached.push(known);
            banks::write_installation(pins, installed)?;
        }
    }
    Ok(())
}

/// Returns the programs that the installation lists, each with what keeps packets from it. Interfaces that no longer
/// exist are left out. Call it inside the namespace.
pub(super) fn attached_now(
    pins: &Pins,
    installed: &Installation,
) -> Result<Vec<(Attached, Option<Lapse>)>, DatapathError> {
    let present = interfaces(object::program_id(pins, object::XDP)?)?;
    let mut found = Vec::new();
    for known in &installed.attached {
        let by_index = present.iter().find(|interface| interface.index == known.ifindex);
        let running = match by_index {
            Some(interface) => runs(pins, interface, known.hook)?,
            None if present.iter().any(|interface| interface.name == known.interface) => None,
            None => continue,
        };
        let lapse = match running {
            None => Some(Lapse::Detached),
            Some(running) if running.is_behind => Some(Lapse::Behind),
            Some(_) => None,
        };
        found.push((known.clone(), lapse));
    }
    Ok(found)
}

fn link_name(hook: Attachment, ifindex: u32) -> String {
    format!("link-{}-{ifindex}", hook.kind().to_string().replace(' ', "-"))
}

/// Removes a link's pin, and with it the link.
fn unpin(pins: &Pins, hook: Attachment, ifindex: u32) -> Result<(), DatapathError> {
    remove_link(pins, &link_name(hook, ifindex))
}

/// Detaches the XDP program from an interface, so that another mode of XDP can be attached at once. Removing the pin is
/// not enough: the kernel frees a link some time after its last reference.
pub(super) fn detach_xdp(pins: &Pins, interface: &Interface) -> Result<(), DatapathError> {
    let path = pins.path(&link_name(Attachment::Xdp, interface.index));
    let unread = |source| DatapathError::Link { path: path.clone(), source };
    let link = FdLink::from(PinnedLink::from_pin(&path).map_err(unread)?);
    let id = link.info().map_err(unread)?.id();
    link::detach(id).map_err(|source| DatapathError::Detach {
        id,
        program: object::XDP.to_owned(),
        source,
    })?;
    unpin(pins, Attachment::Xdp, interface.index)
}

fn remove_link(pins: &Pins, name: &str) -> Result<(), DatapathError> {
    let path = pins.path(name);
    match PinnedLink::from_pin(&path) {
        Ok(link) => {
            let link = link.unpin().map_err(|source| DatapathError::Pin { path, verb: "removed", source })?;
            // The last reference detaches the program, too. But older kernels free that of a pin only some milliseconds later.
            if let Ok(Err(error)) = link.info().map(|info| link::detach(info.id())) {
                tracing::debug!(%error, name, "the link is detached when the kernel frees it");
            }
            Ok(())
        }
        Err(_) => pins.remove(name),
    }
}

fn pin_link(
    pins: &Pins,
    link: Result<FdLink, LinkError>,
    hook: Attachment,
    ifindex: u32,
) -> Result<(), DatapathError> {
    let path = pins.path(&link_name(hook, ifindex));
    let link = link.map_err(|source| DatapathError::Link { path: path.clone(), source })?;
    link.pin(&path).map(drop).map_err(|source| DatapathError::AyaPin { path, source })
}

fn attach_xdp(pins: &Pins, interface: &Interface, modes: &[AyaXdpMode]) -> Result<AttachMode, DatapathError> {
    let failed = |source| DatapathError::Attach {
        program: "the XDP program",
        interface: interface.name.clone(),
        source: Box::new(source),
    };
    object::ensure(pins, &[object::XDP])?;
    let mut program = Xdp::from_pin(pins.path(object::XDP), XdpAttachType::Interface).map_err(failed)?;
    let mut last = None;
    for &mode in modes {
        match program.attach(interface.index, mode) {
            Ok(id) => {
                let link = program.take_link(id).map_err(failed)?;
                pin_link(pins, FdLink::try_from(link), Attachment::Xdp, interface.index)?;
                return xdp_mode(pins, interface);
            }
            Err(error) => {
                tracing::debug!(interface = interface.name, ?mode, %error, "XDP did not attach");
                last = Some(error);
            }
        }
    }
    Err(failed(last.unwrap_or(ProgramError::NotLoaded)))
}

/// Asks the kernel in which mode the program really runs.
fn xdp_mode(pins: &Pins, interface: &Interface) -> Result<AttachMode, DatapathError> {
    let ours = object::program_id(pins, object::XDP)?;
    let found = interfaces(ours)?.into_iter().find(|found| found.index == interface.index);
    Ok(match found.map(|found| found.xdp) {
        Some(XdpState::Ours(XdpMode::Native)) => AttachMode::Native,
        _ => AttachMode::Generic,
    })
}

fn attach_tc(
    pins: &Pins,
    installed: &mut Installation,
    interface: &Interface,
    direction: TcAttachType,
    flavour: TcFlavour,
) -> Result<AttachMode, DatapathError> {
    let (name, hook, described) = match direction {
        TcAttachType::Egress => (object::TC_EGRESS, Attachment::TcEgress, "the TC egress program"),
        TcAttachType::Ingress => (object::TC_INGRESS, Attachment::TcIngress, "the TC ingress program"),
    };
    let failed = |source| DatapathError::Attach {
        program: described,
        interface: interface.name.clone(),
        source: Box::new(source),
    };
    object::ensure(pins, &[name])?;
    let mut program = SchedClassifier::from_pin(pins.path(name)).map_err(failed)?;
    if flavour != TcFlavour::Clsact {
        // Attached first: after a foreign program that returns "accept", ours would not run.
        let first = TcAttach::Tcx { attach_type: direction, order: LinkOrder::first() };
        match program.attach(interface.index, first) {
            Ok(id) => {
                let link = program.take_link(id).map_err(failed)?;
                pin_link(pins, FdLink::try_from(link), hook, interface.index)?;
                return Ok(AttachMode::Tcx);
            }
            Err(error) if flavour == TcFlavour::Tcx => return Err(failed(error)),
            Err(error) => tracing::debug!(interface = interface.name, %error, "no TCX, trying clsact"),
        }
    }
    clsact::attach(pins, installed, interface, direction, &mut program, name)?;
    Ok(AttachMode::Clsact)
}

/// Detaches all programs of a datapath and removes its folder. Ignores what is missing already.
pub(super) fn remove_all(pins: &Pins) -> Result<(), DatapathError> {
    if !pins.exists() {
        return Ok(());
    }
    let installed = banks::read_installation(pins).unwrap_or_else(|error| {
        tracing::debug!(%error, "the list of attached programs cannot be read; links are found by their pins");
        Installation::default()
    });
    // The holders notice that the pins are gone, and send on the packets that they hold.
    let held = hold::take(pins, |_| true).unwrap_or_default();
    pins.unseal()?;
    let names = pins.names()?;
    for name in names.iter().filter(|name| name.starts_with("link-")) {
        remove_link(pins, name)?;
    }
    clsact::detach_all(pins, &installed)?;
    for name in names.iter().filter(|name| !name.starts_with("link-")) {
        pins.remove(name)?;
    }
    pins.remove_folder()?;
    hold::end(pins, &held)
}

/// Removes a folder with its datapaths, and returns whether it is gone.
pub(super) fn clear_folder(folder: &Arc<Folder>) -> bool {
    for pins in Pins::all_in(folder).unwrap_or_default() {
        // Some objects are recorded only there, such as a qdisc whose creator was killed before it added the first
        // filter.
        if let Err(error) = remove_all(&pins) {
            tracing::debug!(error = in_a_line(&error), "it is unknown what this datapath attached");
        }
        if let Err(error) = fs::remove_dir_all(pins.path(""))
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::debug!(%error, ?pins, "the files of a datapath could not be removed");
        }
    }
    folder.remove().is_ok()
}
