//! Finds hidden pins: on a bpffs below another mount, or in another mount namespace.
//!
//! A mount below another one has no path. So netsplit copies the mount namespace, and unmounts the copy from the top,
//! mount by mount, until it can reach each bpffs. The machine's own mounts do not change.

use std::{
    collections::HashSet,
    fs::File,
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use procfs::process::MountInfo;
use rustix::{
    fs::{Mode, OFlags, major, minor, openat},
    mount::{MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_change, unmount},
    thread::{UnshareFlags, unshare_unsafe},
};

use super::super::{Datapath, attach::clear_folder, bpffs, folder::Folder, pins::Pins, status::last_status};
use crate::backend::{Cleared, RevertScope};
use netsplit_host::{namespace_id, pids, within_mounts};

/// Removes netsplit's folder from every hidden bpffs of this machine, and adds the cuts there to `cleared`. Returns the places
/// where there was one.
pub(super) fn clear(scope: RevertScope, cleared: &mut Cleared) -> Vec<PathBuf> {
    let mut seen: HashSet<_> = visible_bpffs().into_iter().collect();
    let mut places = Vec::new();
    for process in processes() {
        let Ok(mounts) = mounts_of(&process) else { continue };
        let bpffs = mounts.iter().filter_map(|mount| mount.bpffs.clone());
        // Usually all processes see the same bpffs, and nothing has to be unmounted.
        if bpffs.map(|device| seen.insert(device)).fold(false, |any, new| any | new) {
            match within_copy(&process, || clear_layers(&mounts, scope, cleared)) {
                Ok(here) => places.extend(here),
                Err(error) => {
                    tracing::debug!(%error, process = %process.display(), "the mounts of a process cannot \
                        be read");
                }
            }
        }
    }
    places
}

/// Returns the device of the machine's bpffs.
fn visible_bpffs() -> Option<String> {
    let device = bpffs::find().ok()??.metadata().ok()?.dev();
    Some(format!("{}:{}", major(device), minor(device)))
}

/// Returns the folder in `/proc` of one process for each mount namespace, our own first.
fn processes() -> Vec<PathBuf> {
    let own = PathBuf::from("/proc/thread-self");
    let others = pids().map(|pid| PathBuf::from(format!("/proc/{pid}")));
    let mut seen = HashSet::new();
    let is_new = |process: &PathBuf| namespace_id(&process.join("ns/mnt")).is_some_and(|id| seen.insert(id));
    std::iter::once(own).chain(others).filter(is_new).collect()
}

/// Returns all mounts of a process's mount namespace.
///
/// The process's own `mountinfo` has only those below its root folder. On Linux 7.3, that of a kernel thread is empty.
fn mounts_of(process: &Path) -> io::Result<Vec<Mount>> {
    // A container's own /proc does not have this process.
    let proc = File::open("/proc")?;
    let open = || openat(&proc, "thread-self/mountinfo", OFlags::RDONLY | OFlags::CLOEXEC, Mode::empty());
    within_mounts(process, || Ok(parse(&io::read_to_string(File::from(open()?))?)))?
}

/// Runs `work` in a copy of a process's mount namespace. The copy ends with the call.
fn within_copy<T: Send>(process: &Path, work: impl FnOnce() -> T + Send) -> io::Result<T> {
    within_mounts(process, || {
        // SAFETY: only the mounts of this thread are separated from those of the other threads, and this thread ends here.
        unsafe { unshare_unsafe(UnshareFlags::NEWNS) }?;
        // Unmounting in the copy must not affect the original.
        mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)?;
        // A container's own /proc does not have this process, and netsplit reaches its open folders by their paths there.
        if !Path::new("/proc/self").exists() {
            mount("proc", "/proc", "proc", MountFlags::empty(), None)?;
        }
        Ok(work())
    })?
}

/// A line of `/proc/PID/mountinfo` (proc(5)).
#[derive(Clone, Debug, PartialEq, Eq)]
struct Mount {
    point: PathBuf,
    /// The device of a bpffs, as `MAJOR:MINOR`.
    bpffs: Option<String>,
}

/// Returns the mounts, lower ones before upper ones.
fn parse(mountinfo: &str) -> Vec<Mount> {
    let mounts = mountinfo.lines().filter_map(|line| MountInfo::from_line(line).ok());
    mounts
        .map(|mount| Mount {
            point: mount.mount_point,
            bpffs: (mount.fs_type == "bpf").then_some(mount.majmin),
        })
        .collect()
}

/// Unmounts from the top, and clears each bpffs that it can then reach.
fn clear_layers(mounts: &[Mount], scope: RevertScope, cleared: &mut Cleared) -> Vec<PathBuf> {
    let mut places = Vec::new();
    for (at, mount) in mounts.iter().enumerate().rev() {
        if mount.bpffs.is_some()
            && let Ok(Some(bpffs)) = bpffs::open(&mount.point)
            && clear_folders(&bpffs, scope, cleared)
        {
            places.push(mount.point.clone());
        }
        let hides = |lower: &Mount| lower.bpffs.is_some() && lower.point.starts_with(&mount.point);
        if mounts[..at].iter().any(hides)
            && let Err(error) = unmount(&mount.point, UnmountFlags::DETACH)
        {
            tracing::debug!(%error, mount = %mount.point.display(), "a mount that hides a bpffs could not \
                be unmounted");
        }
    }
    places
}

/// Removes the folders of the hosts in scope, with their datapaths, and returns whether one is gone. Adds the cuts there to `cleared`.
/// Leaves other objects on the bpffs alone.
pub(super) fn clear_folders(bpffs: &File, scope: RevertScope, cleared: &mut Cleared) -> bool {
    let mut any = false;
    for folder in Folder::all_on(bpffs).into_iter().filter(|folder| scope.includes(folder.host())) {
        let folder = Arc::new(folder);
        for pins in Pins::all_in(&folder).unwrap_or_default() {
            cleared.take(last_status(&Datapath { pins }));
        }
        any |= clear_folder(&folder);
    }
    any
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_are_read_from_the_bottom_up() {
        let text = "22 27 0:22 / /sys rw,relatime - sysfs sysfs rw\n\
                    40 22 0:40 / /sys/fs/bpf rw,nosuid shared:9 - bpf bpf rw,mode=700\n\
                    41 40 0:41 / /sys/fs/bpf rw - tmpfs tmpfs rw\n";
        let mount =
            |point: &str, bpffs: Option<&str>| Mount { point: point.into(), bpffs: bpffs.map(str::to_owned) };
        let expected = [mount("/sys", None), mount("/sys/fs/bpf", Some("0:40")), mount("/sys/fs/bpf", None)];
        assert_eq!(parse(text), expected);
    }
}
