//! Waits for a lock with a time limit, because a stopped process keeps its lock.

use std::{
    fs::File,
    io,
    os::fd::{AsFd, OwnedFd},
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use netsplit_host::file_locks;
use rustix::{
    fs::{FlockOperation, Mode, OFlags, flock, major, minor, openat},
    io::Errno,
    mount::{FsMountFlags, FsOpenFlags, MountAttrFlags, fsconfig_create, fsmount, fsopen},
};

/// How long a controller waits for other processes, each of which needs a second or two.
pub(crate) const PATIENCE: Duration = Duration::from_mins(2);

/// How long `revert --all` waits for other processes.
pub(super) const SHORT_PATIENCE: Duration = Duration::from_secs(3);

/// Waits for the lock in the kernel's queue, which is fair. A process that polls instead may never get it.
pub(super) fn lock_within(file: File, patience: Duration) -> io::Result<Option<File>> {
    match flock(file.as_fd(), FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => return Ok(Some(file)),
        Err(Errno::WOULDBLOCK) if patience.is_zero() => return Ok(None),
        Err(Errno::WOULDBLOCK) => {}
        Err(errno) => return Err(errno.into()),
    }
    let (sender, receiver) = mpsc::channel();
    // After the timeout this thread still waits. A lock that it gets then is released at once.
    thread::spawn(move || {
        let locked = flock(file.as_fd(), FlockOperation::LockExclusive);
        let _ = sender.send(locked.map(|()| file));
    });
    match receiver.recv_timeout(patience) {
        Ok(locked) => Ok(Some(locked?)),
        Err(_) => Ok(None),
    }
}

/// Opens a file that only root can open. All processes in a network namespace get the same file, because each network
/// namespace has one sysfs, however often it is mounted.
///
/// flock(2) works on every file that a process can open. With a file that other users can open, such as the namespace's
/// own, they could block netsplit.
pub(super) fn roots_file(name: &str) -> io::Result<File> {
    Ok(openat(own_sysfs()?, name, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty())?.into())
}

/// Opens the sysfs of the calling thread's network namespace. Needs `CAP_SYS_ADMIN`.
pub(super) fn own_sysfs() -> io::Result<OwnedFd> {
    let sysfs = fsopen("sysfs", FsOpenFlags::FSOPEN_CLOEXEC)?;
    fsconfig_create(&sysfs)?;
    // This sysfs is not mounted anywhere. So no other process sees it, and it disappears when its last file is closed.
    Ok(fsmount(&sysfs, FsMountFlags::FSMOUNT_CLOEXEC, MountAttrFlags::empty())?)
}

#[derive(Debug, thiserror::Error)]
#[error(
    "another netsplit has been changing {what} for {} s{}; if that process is stopped, continue it or kill \
     it; or end every cut with `netsplit revert --all`, which does not wait for it",
    .waited.as_secs(), .holder.map_or(String::new(), |pid| format!(" (process {pid})"))
)]
pub struct Busy {
    what: &'static str,
    waited: Duration,
    /// The process that holds the lock, if `/proc/locks` names it.
    pub(super) holder: Option<u32>,
}

impl Busy {
    /// Creates the error for the lock on the file with this device and inode. netsplit has waited for it since `begun`.
    pub(super) fn with(what: &'static str, begun: Instant, file: (u64, u64)) -> Self {
        Self { what, waited: begun.elapsed(), holder: lock_holder(file) }
    }

    /// Creates the error for a lock whose holder the kernel does not name.
    pub(super) fn unknown(what: &'static str, begun: Instant) -> Self {
        Self { what, waited: begun.elapsed(), holder: None }
    }
}

/// Returns the process that holds a lock on the file with this device and inode.
pub fn lock_holder((device, inode): (u64, u64)) -> Option<u32> {
    let (locks, file) = (file_locks().ok()?, (major(device), minor(device), inode));
    locks.iter().find(|lock| (lock.devmaj, lock.devmin, lock.inode) == file)?.pid.map(i32::cast_unsigned)
}
