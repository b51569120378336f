//! Finds the machine's bpffs.
//!
//! A pin lasts as long as its file system. `ip netns exec` gives its command a mount namespace with a `/sys` of its
//! own, and a bpffs that is mounted there ends with the command. So netsplit uses the bpffs of the machine's oldest
//! process, whose mounts outlive the command.

use std::{
    fs::{self, File},
    io, iter,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
    time::Duration,
};

use rustix::{
    fs::fstatfs,
    mount::{MountFlags, mount},
};

use super::{
    DatapathError,
    error::pin_error,
    folder::{self, Folder, PLACE, root},
};
use crate::backend::{
    HostId,
    lock::{lock_within, roots_file},
};
use netsplit_host::{namespace_id, pids, pod::is_in_pod, within_file, within_mounts};

/// `BPF_FS_MAGIC` of `linux/magic.h`.
const BPF_FS_MAGIC: u64 = 0xcafe_4a11;

/// Returns the machine's bpffs, or `None` if it has none.
pub(super) fn find() -> io::Result<Option<File>> {
    let here = open(Path::new(PLACE))?;
    let oldest = oldest_process();
    if mounts(&oldest) == mounts(Path::new("/proc/thread-self")) {
        return Ok(here);
    }
    match here {
        // This bpffs already holds cuts, or hides the machine's bpffs on purpose, as in tests.
        Some(here) if folder::is_on(&here) || sysfs().is_some_and(|own| is_sysfs_of(&oldest, own)) => {
            Ok(Some(here))
        }
        _ => within_mounts(&oldest, || open(Path::new(PLACE)))?,
    }
}

impl Folder {
    /// Returns this host's folder on the machine's bpffs, if it exists.
    pub(super) fn find() -> Result<Option<Self>, DatapathError> {
        let failed = |source| pin_error(&root(), "opened", source);
        let Some(bpffs) = find().map_err(failed)? else { return Ok(None) };
        Self::on(bpffs, HostId::own()).map_err(failed)
    }
}

/// Returns the machine's bpffs. If there is none, mounts one where every process finds it.
pub(super) fn find_or_mount(patience: Duration) -> io::Result<File> {
    if let Some(found) = find()? {
        return Ok(found);
    }
    let oldest = oldest_process();
    // Each network namespace has its own lock, so every netsplit process uses that of the oldest process.
    within_file(&oldest.join("ns/net"), || within_mounts(&oldest, || mount_bpffs(patience))?)?
}

/// Opens a folder if a bpffs is mounted on it.
pub(super) fn open(place: &Path) -> io::Result<Option<File>> {
    let mut options = fs::OpenOptions::new();
    match options.read(true).custom_flags(libc::O_PATH | libc::O_DIRECTORY).open(place) {
        Ok(folder) => {
            #[expect(clippy::cast_sign_loss, reason = "a magic number, signed on some architectures only")]
            let is_bpffs = fstatfs(&folder)?.f_type as u64 == BPF_FS_MAGIC;
            Ok(is_bpffs.then_some(folder))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn mount_bpffs(patience: Duration) -> io::Result<File> {
    // A second mount on top of the first would hide its pins.
    // The sysfs of a pod is read-only, and no other user is in the agent's container.
    let file = if is_in_pod() { File::open("/") } else { roots_file("bus/cpu/drivers_probe") };
    let lock = lock_within(file?, patience)?;
    if let Some(there) = open(Path::new(PLACE))? {
        return Ok(there);
    }
    if lock.is_none() {
        return Err(io::Error::new(io::ErrorKind::TimedOut, "another netsplit is about to mount it"));
    }
    mount_here()
}

fn mount_here() -> io::Result<File> {
    let flags = MountFlags::NOSUID | MountFlags::NODEV | MountFlags::NOEXEC;
    // Without a mode, every user could write there.
    mount("bpf", PLACE, "bpf", flags, Some(c"mode=0700"))?;
    open(Path::new(PLACE))?.ok_or_else(|| io::ErrorKind::NotFound.into())
}

/// Mounts a bpffs for the calling thread alone, which must have its own mount namespace. No other process sees the pins
/// there, and they disappear with the thread.
pub(crate) fn mount_private_bpffs() -> Result<(), DatapathError> {
    let own = mount_here().map_err(DatapathError::Bpffs)?;
    // netsplit uses the bpffs that has its folder.
    Folder::make_on(own).map(drop)
}

/// Returns the folder in `/proc` of the oldest process that this one may inspect: usually the first process of the
/// machine or of the container.
fn oldest_process() -> PathBuf {
    // The first process of a pod may belong to another container, or to the machine. The agent's own container stays.
    if is_in_pod() {
        return "/proc/thread-self".into();
    }
    // Listing all processes takes as long as an apply, and the first one is nearly always enough.
    let all = iter::once(1).chain(iter::once_with(pids).flatten());
    let mut all = all.map(|pid| PathBuf::from(format!("/proc/{pid}")));
    all.find(|process| mounts(process).is_some()).unwrap_or_else(|| "/proc/thread-self".into())
}

fn mounts(process: &Path) -> Option<netsplit_protocol::agent::NamespaceId> {
    namespace_id(&process.join("ns/mnt"))
}

/// Returns the device of the sysfs that the calling thread sees.
fn sysfs() -> Option<u64> {
    fs::metadata("/sys").ok().map(|sys| sys.dev())
}

fn is_sysfs_of(process: &Path, device: u64) -> bool {
    within_mounts(process, sysfs).is_ok_and(|theirs| theirs == Some(device))
}
