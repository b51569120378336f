//! netsplit's folder on a bpffs.
//!
//! Containers may see the bpffs of their machine. So each host has a folder of its own there, and with it a lock of its own.
//!
//! **Invariant: only root can open it.** Root owns it, and its mode is 0700. So no other user can put a link into it,
//! or hold its lock. netsplit opens it once, without following a link, and reaches its contents through the open folder
//! (`/proc/self/fd`, because bpf(2) takes paths). So even if the name changes, netsplit never uses another folder.

use std::{
    fs::{self, File, Permissions},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::{MetadataExt, PermissionsExt},
    },
    path::{Path, PathBuf},
};

use rustix::{
    fs::{AtFlags, FlockOperation, Gid, Mode, OFlags, Uid, chownat, flock, mkdirat, openat, unlinkat},
    io::Errno,
};

use super::{DatapathError, error::pin_error};
use crate::backend::HostId;

pub(super) const PLACE: &str = "/sys/fs/bpf";

/// The name of the machine's own folder. The folders of other hosts have this name followed by a number.
const NAME: &str = "netsplit";

fn name_of(host: HostId) -> String {
    if [HostId::MACHINE, HostId::UNKNOWN].contains(&host) {
        NAME.to_owned()
    } else {
        format!("{NAME}-{}", host.0)
    }
}

/// Returns the host whose folder has this name.
fn host_with(name: &str) -> Option<HostId> {
    match name.strip_prefix(NAME)? {
        "" => Some(HostId::MACHINE),
        number => number.strip_prefix('-')?.parse().ok().map(HostId),
    }
}

/// Returns the path of this host's folder as operators know it.
pub(super) fn root() -> PathBuf {
    Path::new(PLACE).join(name_of(HostId::own()))
}

const OPEN_FILES: &str = "/proc/self/fd";

/// Returns a path below an open folder as operators know it.
pub(super) fn in_words(path: &Path) -> PathBuf {
    match path.strip_prefix(OPEN_FILES) {
        Ok(below) => root().join(below.iter().skip(1).collect::<PathBuf>()),
        Err(_) => path.to_owned(),
    }
}

#[derive(Debug)]
pub(super) struct Folder {
    bpffs: File,
    host: HostId,
    own: File,
}

/// The object that has the folder's name on a bpffs.
enum Named {
    Ours(File),
    Nothing,
    /// A link, a file, or a folder that another user can write to.
    Foreign,
}

impl Folder {
    /// Returns the folders of all hosts on this bpffs. Leaves out those that cannot be opened.
    pub(super) fn all_on(bpffs: &File) -> Vec<Self> {
        let names = names_in(&Path::new(OPEN_FILES).join(bpffs.as_raw_fd().to_string())).unwrap_or_default();
        let hosts = names.iter().filter_map(|name| host_with(name));
        hosts.filter_map(|host| Self::on(bpffs.try_clone().ok()?, host).ok()?).collect()
    }

    /// Returns the folders of the other hosts on the same bpffs.
    pub(super) fn others(&self) -> Vec<Self> {
        let mut all = Self::all_on(&self.bpffs);
        all.retain(|folder| folder.host != self.host);
        all
    }

    pub(super) fn on(bpffs: File, host: HostId) -> io::Result<Option<Self>> {
        match look(&bpffs, host)? {
            Named::Ours(own) => Ok(Some(Self { bpffs, host, own })),
            Named::Nothing => Ok(None),
            Named::Foreign => {
                tracing::debug!("netsplit's folder on bpffs was created by another user; it is left alone");
                Ok(None)
            }
        }
    }

    /// Returns this host's folder on this bpffs. Creates it if necessary.
    pub(super) fn make_on(bpffs: File) -> Result<Self, DatapathError> {
        let failed = |verb| move |source: io::Error| pin_error(&root(), verb, source);
        let host = HostId::own();
        let name = name_of(host);
        loop {
            match mkdirat(&bpffs, &name, Mode::RWXU) {
                // A process with capabilities may run as another user, so the folder is given to root.
                Ok(()) => {
                    let (user, group) = (Some(Uid::ROOT), Some(Gid::ROOT));
                    match chownat(&bpffs, &name, user, group, AtFlags::SYMLINK_NOFOLLOW) {
                        // Another netsplit process may have used and removed it already.
                        Ok(()) | Err(Errno::NOENT) => {}
                        Err(errno) => return Err(failed("given to root")(errno.into())),
                    }
                }
                Err(Errno::EXIST) => {}
                Err(errno) => return Err(failed("created")(errno.into())),
            }
            match look(&bpffs, host).map_err(failed("opened"))? {
                Named::Ours(own) => return Ok(Self { bpffs, host, own }),
                // Another netsplit process has reverted the last cut meanwhile, and removed the folder.
                Named::Nothing => {}
                Named::Foreign => return Err(DatapathError::Foreign),
            }
        }
    }

    /// Returns the host whose cuts are in the folder.
    pub(super) fn host(&self) -> HostId {
        self.host
    }

    /// Returns the path of an object in the folder. It is valid while the folder is open.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        Path::new(OPEN_FILES).join(self.own.as_raw_fd().to_string()).join(name)
    }

    pub(super) fn names(&self) -> io::Result<Vec<String>> {
        names_in(&self.path(""))
    }

    /// Returns whether the folder still has its name: `revert --all` removes it without waiting for others.
    pub(super) fn is_named(&self) -> io::Result<bool> {
        match look(&self.bpffs, self.host)? {
            Named::Ours(named) => Ok(id(&named)? == self.id()?),
            Named::Nothing | Named::Foreign => Ok(false),
        }
    }

    /// Returns the folder's device and inode.
    pub(super) fn id(&self) -> io::Result<(u64, u64)> {
        id(&self.own)
    }

    /// Locks the folder for as long as it is open, and returns whether no other process has the lock.
    pub(super) fn lock_if_free(&self) -> bool {
        flock(&self.own, FlockOperation::NonBlockingLockExclusive).is_ok()
    }

    /// Removes the folder. Fails if it is not empty.
    pub(super) fn remove(&self) -> io::Result<()> {
        Ok(unlinkat(&self.bpffs, name_of(self.host), AtFlags::REMOVEDIR)?)
    }
}

/// Returns whether this host has its folder on this bpffs.
pub(super) fn is_on(bpffs: &File) -> bool {
    matches!(look(bpffs, HostId::own()), Ok(Named::Ours(_)))
}

fn look(bpffs: &File, host: HostId) -> io::Result<Named> {
    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let own: OwnedFd = match openat(bpffs, name_of(host), flags, Mode::empty()) {
        Ok(own) => own,
        Err(Errno::NOENT) => return Ok(Named::Nothing),
        Err(Errno::NOTDIR | Errno::LOOP) => return Ok(Named::Foreign),
        Err(errno) => return Err(errno.into()),
    };
    let own = File::from(own);
    let about = own.metadata()?;
    let roots_alone = about.uid() == 0 && about.mode() & 0o022 == 0;
    if !roots_alone || about.dev() != bpffs.metadata()?.dev() {
        return Ok(Named::Foreign);
    }
    // Earlier versions let other users open it.
    if about.mode() & 0o077 != 0 {
        own.set_permissions(Permissions::from_mode(0o700))?;
    }
    Ok(Named::Ours(own))
}

/// Returns the names in a folder, sorted. Leaves out names that are not UTF-8, because netsplit uses only ASCII.
pub(super) fn names_in(folder: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.extend(entry?.file_name().into_string());
    }
    names.sort();
    Ok(names)
}

fn id(file: &File) -> io::Result<(u64, u64)> {
    let about = file.metadata()?;
    Ok((about.dev(), about.ino()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_the_folder_on_bpffs() {
        let root = root();
        assert!(root.starts_with("/sys/fs/bpf"), "{root:?}");
        assert_eq!(in_words(Path::new("/proc/self/fd/7/ns-1/HITS")), root.join("ns-1/HITS"));
        assert_eq!(in_words(&root), root);
    }

    #[test]
    fn a_folder_is_named_after_its_host() {
        assert_eq!(name_of(HostId::MACHINE), "netsplit");
        for host in [HostId::MACHINE, HostId(4_026_532_201)] {
            assert_eq!(host_with(&name_of(host)), Some(host));
        }
        for foreign in ["cilium", "netsplit2", "netsplit-", "netsplit-x"] {
            assert_eq!(host_with(foreign), None, "{foreign}");
        }
    }
}
