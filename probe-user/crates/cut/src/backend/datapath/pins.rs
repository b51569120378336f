//! The pins of each datapath, and the lock that allows changes.

use std::{
    fs::{self, File},
    io,
    path::PathBuf,
    sync::{Arc, Mutex, atomic::AtomicBool},
    time::{Duration, Instant},
};

use super::{
    DatapathError, bpffs,
    error::pin_error,
    folder::{self, Folder, names_in},
    identity::lasting_name,
};
use crate::backend::{
    RevertScope,
    lock::{Busy, PATIENCE, SHORT_PATIENCE, lock_within},
};
use netsplit_base::threads::lock;
use netsplit_host::{namespace_files, target_of, within_file};
use netsplit_spec::cluster::Target;

/// The prefix of a datapath's folder. Its namespace's [lasting name](lasting_name) follows.
const PREFIX: &str = "ns-";

/// The pin that is created last: a folder without it is incomplete.
const SEAL: &str = "sealed";

/// The lock on all datapaths of this host. Other controllers on it wait while it is held. It ends with the process.
#[derive(Debug)]
pub(super) struct Lock {
    folder: Arc<Folder>,
    /// A file only for the lock. The folder itself is not locked, because it is open as long as its pins are in use.
    _locked: File,
    /// Whether a program may still read a bank that packets no longer use. One wait clears it for all datapaths.
    pub(super) may_have_readers: AtomicBool,
}

impl Lock {
    /// Waits for the lock. Mounts bpffs and creates the folder if necessary. A stopped controller keeps its lock, so
    /// the wait has a timeout.
    pub(super) fn exclusive() -> Result<Self, DatapathError> {
        Self::within(PATIENCE)
    }

    /// Used by `revert --all`. Gives up after a moment, so that a stopped process cannot block it.
    pub(super) fn soon() -> Result<Self, DatapathError> {
        Self::within(SHORT_PATIENCE)
    }

    pub(super) fn within(patience: Duration) -> Result<Self, DatapathError> {
        let begun = Instant::now();
        let failed = |source| pin_error(&folder::root(), "locked", source);
        loop {
            let left = patience.saturating_sub(begun.elapsed());
            // Another process needs only a moment to mount bpffs.
            let folder = Folder::make_on(
                bpffs::find_or_mount(left.max(SHORT_PATIENCE)).map_err(DatapathError::Bpffs)?,
            )?;
            let id = folder.id().map_err(failed)?;
            let to_lock = File::open(folder.path("")).map_err(failed)?;
            let locked = lock_within(to_lock, left).map_err(failed)?;
            let locked = locked.ok_or_else(|| Busy::with("datapaths", begun, id))?;
            // The controller that held the lock may have removed the folder. A lock on a removed folder keeps no
            // process out.
            if folder.is_named().map_err(failed)? {
                return Ok(Self {
                    folder: Arc::new(folder),
                    _locked: locked,
                    may_have_readers: AtomicBool::new(true),
                });
            }
        }
    }

    /// Returns the datapaths in the locked folder. An operator may have unmounted its bpffs meanwhile, so that
    /// [`Pins::all`] finds others.
    pub(super) fn all_pins(&self) -> Result<Vec<Pins>, DatapathError> {
        Pins::all_in(&self.folder)
    }

    /// Returns the folders of hosts that no longer run, and locks them: a new host may get the number of an old one, and use
    /// its folder.
    pub(super) fn ended_hosts(&self) -> Vec<Arc<Folder>> {
        let has_ended = |folder: &Folder| RevertScope::OwnHost.includes(folder.host());
        // Asked again under the lock, because the new host may have applied a cut before it.
        let is_free = |folder: &Folder| has_ended(folder) && folder.lock_if_free() && has_ended(folder);
        self.folder.others().into_iter().filter(is_free).map(Arc::new).collect()
    }

    /// Returns an error if `revert --all` did not wait for this process, which may have been stopped.
    pub(super) fn check(&self) -> Result<(), DatapathError> {
        let is_named = self.folder.is_named().map_err(|source| pin_error(&folder::root(), "read", source))?;
        if is_named { Ok(()) } else { Err(DatapathError::Overtaken) }
    }
}

/// Removes the folder of all datapaths if it is empty.
impl Drop for Lock {
    fn drop(&mut self) {
        // An error means that it is not empty or already gone. Both are fine.
        if self.check().is_ok() {
            let _ = self.folder.remove();
        }
    }
}

/// The folder of one datapath. Names on bpffs cannot contain a dot.
#[derive(Clone, Debug)]
pub struct Pins {
    root: Arc<Folder>,
    name: String,
    /// The object that has created the maps, until it has loaded the first program. To read it again would take milliseconds.
    object: Arc<Mutex<Option<aya::Ebpf>>>,
}

impl Pins {
    fn new(root: Arc<Folder>, name: String) -> Self {
        Self { root, name, object: Arc::default() }
    }

    pub(super) fn keep(&self, object: aya::Ebpf) {
        *lock(&self.object) = Some(object);
    }

    pub(super) fn take_object(&self) -> Option<aya::Ebpf> {
        lock(&self.object).take()
    }

    /// Returns the pins of the calling thread's network namespace, even if there are none yet.
    pub(super) fn to_be_changed(lock: &Lock) -> Result<Self, DatapathError> {
        Ok(Self::new(Arc::clone(&lock.folder), name_of_this_namespace()?))
    }

    /// Returns the pins of the calling thread's network namespace, if this host has any datapath.
    pub(super) fn of_this_namespace() -> Result<Option<Self>, DatapathError> {
        let Some(root) = Folder::find()? else { return Ok(None) };
        Ok(Some(Self::new(Arc::new(root), name_of_this_namespace()?)))
    }

    /// Returns a file of the datapath's network namespace, or `None` if the namespace no longer exists. The recorded
    /// target does not identify it: `local` meant the namespace of the process that wrote it, and a name may belong to
    /// another namespace by now.
    pub(super) fn home(&self) -> Option<PathBuf> {
        let is_home =
            |file: &PathBuf| within_file(file, || self.are_of_this_namespace()).is_ok_and(|is_home| is_home);
        namespace_files().into_iter().find(is_home)
    }

    /// Returns what the caller calls the datapath's network namespace.
    pub(super) fn place(&self) -> Target {
        if self.are_of_this_namespace() {
            return Target::Local;
        }
        self.home().map_or_else(|| Target::Netns("unknown".to_owned()), |home| target_of(&home))
    }

    /// Returns whether the calling thread is in the datapath's namespace.
    pub(super) fn are_of_this_namespace(&self) -> bool {
        name_of_this_namespace().is_ok_and(|name| name == self.name)
    }

    /// Returns whether this host may have a datapath, complete or not.
    pub(super) fn any_exist() -> bool {
        // If the folder cannot be read, it may have a datapath.
        !matches!(Folder::find(), Ok(None))
    }

    pub(super) fn all() -> Result<Vec<Self>, DatapathError> {
        Folder::find()?.map_or(Ok(Vec::new()), |root| Self::all_in(&Arc::new(root)))
    }

    /// Returns the datapaths in this folder. Other objects there are not netsplit's.
    pub(super) fn all_in(root: &Arc<Folder>) -> Result<Vec<Self>, DatapathError> {
        let names = match root.names() {
            // The folder has just been removed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            other => other.map_err(|source| pin_error(&folder::root(), "read", source))?,
        };
        let ours = names.into_iter().filter(|name| name.starts_with(PREFIX));
        Ok(ours.map(|name| Self::new(Arc::clone(root), name)).collect())
    }

    fn folder(&self) -> PathBuf {
        self.root.path(&self.name)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder().join(name)
    }

    pub(super) fn create(&self) -> Result<(), DatapathError> {
        fs::create_dir(self.folder()).map_err(|source| pin_error(&self.folder(), "created", source))
    }

    /// Marks the folder as complete: everything is pinned.
    pub(super) fn seal(&self) -> Result<(), DatapathError> {
        let path = self.path(SEAL);
        fs::create_dir(&path).map_err(|source| pin_error(&path, "created", source))
    }

    pub(super) fn is_complete(&self) -> bool {
        self.path(SEAL).exists()
    }

    pub(super) fn exists(&self) -> bool {
        self.folder().exists()
    }

    pub(super) fn names(&self) -> Result<Vec<String>, DatapathError> {
        names_in(&self.folder()).map_err(|source| pin_error(&self.folder(), "read", source))
    }

    /// Removes one pin. The seal must be removed first, so that a half-removed folder counts as incomplete.
    pub(super) fn remove(&self, name: &str) -> Result<(), DatapathError> {
        let path = self.path(name);
        let removed = if name == SEAL { fs::remove_dir(&path) } else { fs::remove_file(&path) };
        match removed {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(pin_error(&path, "removed", source))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn unseal(&self) -> Result<(), DatapathError> {
        self.remove(SEAL)
    }

    pub(super) fn remove_folder(&self) -> Result<(), DatapathError> {
        fs::remove_dir(self.folder()).map_err(|source| pin_error(&self.folder(), "removed", source))
    }
}

fn name_of_this_namespace() -> Result<String, DatapathError> {
    Ok(format!("{PREFIX}{}", lasting_name().map_err(DatapathError::NamespaceId)?))
}
