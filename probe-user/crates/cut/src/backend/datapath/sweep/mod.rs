//! Removes what netsplit has left in the kernel, without using any pin: `revert --all` searches the kernel itself. Also
//! finds the other hosts that have cuts there.

mod layers;

use std::{collections::BTreeSet, io::ErrorKind, time::Duration};

use aya::{
    maps::{MapData, MapInfo, loaded_maps},
    programs::{ProgramError, loaded_links, loaded_programs},
};

use super::{DatapathError, Pins, banks, bpffs, clsact, hold, link::detach, object};
use crate::backend::{Cleared, HostId, RevertScope};
use netsplit_base::clock::wait_for;
use netsplit_host::{namespace_files, within_file};

/// Detaches every link of these programs, and returns the names of the programs that had one.
fn detach_all(programs: &[OurProgram]) -> Result<Vec<&str>, DatapathError> {
    let mut met = Vec::new();
    let mut failed = None;
    // A link that cannot be read has just been removed.
    for link in loaded_links().filter_map(Result::ok) {
        let Some(program) = programs.iter().find(|program| program.id == link.program_id()) else { continue };
        match detach(link.id()) {
            Ok(()) => met.push(program.name.as_str()),
            // The link is gone, or its interface was deleted.
            Err(error) if matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ENOLINK)) => {}
            Err(source) => {
                let program = program.name.clone();
                failed = failed.or(Some(DatapathError::Detach { id: link.id(), program, source }));
            }
        }
    }
    failed.map_or(Ok(met), Err)
}

/// A program is ours if it uses at least this many maps with our names.
const ENOUGH: usize = 3;

/// The longest name that the kernel stores (`BPF_OBJ_NAME_LEN` of `linux/bpf.h`, without the zero byte).
const NAME_BYTES: usize = 15;

#[derive(Clone, Debug, PartialEq, Eq)]
struct OurProgram {
    id: u32,
    name: String,
    /// The host that made its datapath.
    host: HostId,
}

/// Returns the ids of the programs with a name of ours. Opens no map: Linux (6.18) never frees a program array that is
/// opened while the kernel removes it.
fn named_programs() -> Result<BTreeSet<u32>, DatapathError> {
    let mut named = BTreeSet::new();
    for program in loaded_programs() {
        match program {
            Ok(program) if program.name_as_str().is_some_and(has_our_name) => {
                named.insert(program.id());
            }
            Ok(_) => {}
            // The program has just been removed, or this kernel has no eBPF.
            Err(ProgramError::SyscallError(error))
                if matches!(error.io_error.kind(), ErrorKind::NotFound | ErrorKind::Unsupported) => {}
            Err(error) => return Err(DatapathError::List(Box::new(error))),
        }
    }
    Ok(named)
}

/// Returns the ids of the programs that this host has pinned.
fn pinned_programs() -> BTreeSet<u32> {
    let all = Pins::all().unwrap_or_default();
    let ids = all.iter().flat_map(|pins| object::program_names().map(|name| object::program_id(pins, name)));
    ids.filter_map(|id| id.ok().flatten()).collect()
}

/// Returns the other hosts that have a datapath on this kernel.
///
/// This host has not pinned their programs. That is also true of its own programs while they are created or removed. So this
/// looks only at programs that stay unpinned.
pub(super) fn other_hosts() -> Result<BTreeSet<HostId>, DatapathError> {
    let mut unpinned = named_programs()?;
    let any_unpinned = || {
        let (named, pinned) = (named_programs()?, pinned_programs());
        unpinned.retain(|id| named.contains(id) && !pinned.contains(id));
        Ok(!unpinned.is_empty())
    };
    if gone_soon(any_unpinned)? {
        return Ok(BTreeSet::new());
    }
    let mut hosts = hosts_of(&our_programs(|id| unpinned.contains(&id))?);
    hosts.retain(|host| !RevertScope::OwnHost.includes(*host));
    Ok(hosts)
}

fn hosts_of(programs: &[OurProgram]) -> BTreeSet<HostId> {
    programs.iter().map(|program| program.host).collect()
}

/// Returns our programs that the kernel holds, attached or not. Leaves out those whose ids are not meant.
fn our_programs(is_meant: impl Fn(u32) -> bool) -> Result<Vec<OurProgram>, DatapathError> {
    let mut ours = Vec::new();
    for program in loaded_programs() {
        // A program that has just been removed is no error. If the kernel does not list a program's maps, that is one.
        let Ok(program) = program else { continue };
        if !is_meant(program.id()) {
            continue;
        }
        let Some(name) = program.name_as_str().filter(|name| has_our_name(name)) else { continue };
        let maps = program.map_ids().map_err(|source| DatapathError::List(Box::new(source)))?;
        let maps: Vec<_> = maps.into_iter().flatten().filter_map(|id| MapInfo::from_id(id).ok()).collect();
        if are_our_maps(&maps) {
            let control = maps.iter().find(|map| is_control(map));
            let host = control.map_or(HostId::UNKNOWN, |map| banks::host_of(MapData::from_id(map.id())));
            ours.push(OurProgram { id: program.id(), name: name.to_owned(), host });
        }
    }
    Ok(ours)
}

/// Returns whether the kernel still holds a program of a host in scope, or the maps of an incomplete datapath.
fn any_left(scope: RevertScope) -> Result<bool, DatapathError> {
    if our_programs(|_| true)?.iter().any(|program| scope.includes(program.host)) {
        return Ok(true);
    }
    let maps: Vec<_> = loaded_maps().filter_map(Result::ok).collect();
    let is_within = |map: &MapInfo| scope.includes(banks::host_of(MapData::from_id(map.id())));
    Ok(are_our_maps(&maps) && maps.iter().filter(|map| is_control(map)).any(is_within))
}

fn is_control(map: &MapInfo) -> bool {
    map.name_as_str() == Some(banks::CONTROL)
}

fn has_our_name(name: &str) -> bool {
    object::program_names().iter().any(|ours| kernel_name(ours) == name)
}

fn are_our_maps(maps: &[MapInfo]) -> bool {
    are_our_names(maps.iter().filter_map(MapInfo::name_as_str))
}

fn are_our_names<'a>(names: impl Iterator<Item = &'a str>) -> bool {
    let ours: BTreeSet<_> =
        names.filter(|name| object::MAPS.iter().any(|map| kernel_name(map) == *name)).collect();
    ours.len() >= ENOUGH
}

/// Returns a name as the kernel stores it.
fn kernel_name(name: &str) -> &str {
    name.get(..NAME_BYTES).unwrap_or(name)
}

/// How long the kernel may take to free unreferenced objects.
const FREED_WITHIN: Duration = Duration::from_millis(300);

/// Removes everything from the kernel that netsplit put there for the hosts in scope, and that no visible pin lists.
/// Returns the cuts whose pins it found, and the other hosts whose datapaths it left alone.
///
/// It searches every link, every network namespace and every mount namespace of this machine, so it is not used for a
/// single cut. It needs no lock, because a stopped process may hold it forever.
///
/// It cannot find a filter in a network namespace that has neither a name nor a process, nor programs that are no
/// longer attached but that a process keeps open.
pub(crate) fn sweep(scope: RevertScope) -> Result<Cleared, DatapathError> {
    wait_until_freed();
    let (programs, others): (Vec<_>, Vec<_>) =
        our_programs(|_| true)?.into_iter().partition(|program| scope.includes(program.host));
    let links = detach_all(&programs).map(|met| {
        for program in &met {
            tracing::warn!(program, "detached an eBPF program that was still attached");
        }
        !met.is_empty()
    });
    let filters = sweep_filters(&programs.iter().map(|program| program.id).collect::<Vec<_>>());
    let mut cleared = Cleared::default();
    if let Ok(Some(bpffs)) = bpffs::find() {
        layers::clear_folders(&bpffs, scope, &mut cleared);
    }
    let held = hold::sweep(scope).map_err(DatapathError::from);
    // Always done: a controller that was killed early may have left nothing but a folder.
    for mount in layers::clear(scope, &mut cleared) {
        tracing::warn!(bpffs = %mount.display(), "removed netsplit's files from a hidden mount of bpffs");
    }
    if !all_freed(scope)? {
        tracing::warn!(
            "a process still holds an eBPF program or map of netsplit's; it is not attached, so it does no harm"
        );
    }
    let (links, filters) = (links?, filters?);
    held?;
    // The pins of what was attached may be lost.
    cleared.unlisted |= (links || filters) && cleared.ended.is_empty();
    cleared.left_alone = hosts_of(&others);
    Ok(cleared)
}

/// Removes the filters that run these programs, in every namespace, and returns whether there was one.
fn sweep_filters(programs: &[u32]) -> Result<bool, DatapathError> {
    if programs.is_empty() {
        return Ok(false);
    }
    let (mut any, mut failed) = (false, None);
    for file in namespace_files() {
        match within_file(&file, || clsact::sweep(programs)) {
            Ok(Ok(0)) => {}
            Ok(Ok(filters)) => {
                any = true;
                let namespace = file.display();
                tracing::warn!(%namespace, filters, "removed TC filters that were still attached");
            }
            Ok(Err(error)) => failed = failed.or(Some(error)),
            Err(error) => {
                tracing::debug!(%error, namespace = %file.display(), "it was removed at this moment");
            }
        }
    }
    failed.map_or(Ok(any), Err)
}

/// Waits until the kernel has freed unreferenced objects.
fn wait_until_freed() {
    let _ = gone_soon(|| Ok(!named_programs()?.is_empty()));
}

/// Returns whether nothing of ours is left. The kernel frees programs and maps shortly after their last reference.
fn all_freed(scope: RevertScope) -> Result<bool, DatapathError> {
    wait_until_freed();
    gone_soon(|| any_left(scope))
}

/// Waits until `there` returns false. Returns whether it did so within the time that the kernel may take.
fn gone_soon(mut there: impl FnMut() -> Result<bool, DatapathError>) -> Result<bool, DatapathError> {
    let look = || there().map(|is_there| (!is_there).then_some(true)).transpose();
    wait_for(FREED_WITHIN, Duration::from_millis(10), look).unwrap_or(Ok(false))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_recognised_by_several_names_of_maps() {
        for (maps, ours) in [
            (&["CONTROL", "RULESETS", "COUNTERS", "HITS"][..], true),
            (&["CONTROL", "RULESETS", ".bss", "JOURNAL"], true),
            (&["CONTROL", "HITS"], false),
            (&["CONTROL", "CONTROL", "CONTROL"], false),
            (&["xdp_stats_map"], false),
            (&[], false),
        ] {
            assert_eq!(are_our_names(maps.iter().copied()), ours, "{maps:?}");
        }
    }

    #[test]
    fn names_are_compared_as_the_kernel_keeps_them() {
        assert_eq!(kernel_name("a_name_of_twenty_two_by"), "a_name_of_twent");
        assert!(object::program_names().iter().all(|name| has_our_name(kernel_name(name))));
        assert!(!has_our_name("xdp_filter"));
    }
}
