//! The lock on netsplit's tables in a network namespace.
//!
//! It has two parts. Both belong to the namespace, need neither bpffs nor a folder, end with the process, and cannot be held
//! by a user without privileges:
//!
//! - a flock on a file of the namespace's own sysfs. Its queue is fair, and the kernel names its holder. But it needs
//!   `CAP_SYS_ADMIN` and a sysfs that can be written;
//! - a log group of netfilter, to which only one socket can be bound. It needs only `CAP_NET_ADMIN`, and the module
//!   `nfnetlink_log`.
//!
//! A process takes each part that it can, and at least one.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::MetadataExt,
    path::PathBuf,
    thread,
    time::{Duration, Instant},
};

use rtnetlink::sys::Socket;

use super::{NftError, log_group, table::is_own};
use crate::backend::lock::{Busy, PATIENCE, SHORT_PATIENCE, lock_within, roots_file};
use netsplit_host::within_file;

/// The lock on the tables of some namespaces. Other controllers wait while it is held. It ends with the process.
#[derive(Debug)]
pub(super) struct Lock {
    _parts: Vec<Parts>,
}

/// The lock on one namespace. The log group is released first, so that the next process in the file's queue finds it free.
type Parts = (Option<Socket>, Option<File>);

const WHAT: &str = "the namespace's rules";

/// How often a process asks whether the log group is free.
const GLANCE: Duration = Duration::from_millis(10);

impl Lock {
    /// Waits for the locks of all these namespaces, always in the same order, so that no two controllers wait for each
    /// other. A stopped controller keeps its lock, so the wait has a timeout.
    pub(super) fn exclusive(files: impl IntoIterator<Item = PathBuf>) -> Result<Self, NftError> {
        Self::within(PATIENCE, files)
    }

    /// Used by `revert --all`. Gives up after a moment, so that a stopped process cannot block it.
    pub(super) fn soon(files: impl IntoIterator<Item = PathBuf>) -> Result<Self, NftError> {
        Self::within(SHORT_PATIENCE, files)
    }

    pub(super) fn within(
        patience: Duration,
        files: impl IntoIterator<Item = PathBuf>,
    ) -> Result<Self, NftError> {
        let begun = Instant::now();
        let mut by_id = BTreeMap::new();
        for file in files {
            let about = fs::metadata(&file).map_err(NftError::Lock)?;
            by_id.insert((about.dev(), about.ino()), file);
        }
        let here = || lock_here(begun, patience);
        let lock = |file: PathBuf| {
            if is_own(&file) { here() } else { within_file(&file, here).map_err(NftError::Lock)? }
        };
        Ok(Self { _parts: by_id.into_values().map(lock).collect::<Result<_, _>>()? })
    }
}

/// Locks the calling thread's network namespace.
fn lock_here(begun: Instant, patience: Duration) -> Result<Parts, NftError> {
    let file = match roots_file("bus/cpu/uevent") {
        Ok(file) => {
            let about = file.metadata().map_err(NftError::Lock)?;
            let locked =
                lock_within(file, patience.saturating_sub(begun.elapsed())).map_err(NftError::Lock)?;
            Some(locked.ok_or_else(|| Busy::with(WHAT, begun, (about.dev(), about.ino())))?)
        }
        Err(error) => {
            tracing::debug!(%error, "no file of sysfs can be locked");
            None
        }
    };
    loop {
        match log_group::bind() {
            Ok(Some(socket)) => return Ok((Some(socket), file)),
            Ok(None) if begun.elapsed() < patience => thread::sleep(GLANCE),
            Ok(None) => return Err(Busy::unknown(WHAT, begun).into()),
            Err(error) if file.is_some() => {
                tracing::debug!(%error, "no log group of netfilter can be bound");
                return Ok((None, file));
            }
            Err(error) => return Err(NftError::Lock(error)),
        }
    }
}

#[cfg(all(test, feature = "kernel-tests"))]
mod tests {
    use super::*;

    #[test]
    fn one_controller_at_a_time_locks_a_namespace_under_all_its_names() {
        let names = ["/proc/self/ns/net", "/proc/thread-self/ns/net"].map(PathBuf::from);
        let held = Lock::exclusive(names.clone()).unwrap();
        let refused = Lock::within(Duration::ZERO, [names[1].clone()]).unwrap_err();
        let own = Some(std::process::id());
        assert!(matches!(refused, NftError::Busy(Busy { holder, .. }) if holder == own), "{refused:?}");
        drop(held);
        Lock::exclusive(names).unwrap();
    }

    #[test]
    fn a_process_without_sysfs_and_one_with_it_wait_for_each_other() {
        netsplit_host::within_new(|| {
            let lock = || Lock::within(Duration::ZERO, [PathBuf::from("/proc/thread-self/ns/net")]);
            let held = lock().unwrap();
            assert!(log_group::bind().unwrap().is_none());
            drop(held);
            let _group = log_group::bind().unwrap().unwrap();
            assert!(matches!(lock(), Err(NftError::Busy(_))));
        })
        .unwrap();
    }
}
