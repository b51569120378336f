//! Creates each file and folder that can hold a secret or a cluster's data. Only its owner can read it.

use std::{
    env,
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown, lchown},
    path::{Path, PathBuf},
};

use rustix::{
    fs::OFlags,
    process::{getegid, geteuid, getuid},
};

const FILE_MODE: u32 = 0o600;
const FOLDER_MODE: u32 = 0o700;

/// The user who gets a new file or folder.
///
/// Some file systems, such as FAT or NFS with `root_squash`, let root give nothing away. The file then stays with the user who made it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    pub uid: u32,
    pub gid: u32,
}

impl Owner {
    /// Returns the user who has typed the command, also behind `sudo`. Results and inventories belong to that user.
    pub fn caller() -> Self {
        Self::behind_sudo().unwrap_or_else(Self::process)
    }

    /// Returns the user of this process. What netsplit reads back and acts on as root belongs to that user.
    pub fn process() -> Self {
        Self { uid: geteuid().as_raw(), gid: getegid().as_raw() }
    }

    /// Returns the user who has called `sudo`, if this process is root.
    pub fn behind_sudo() -> Option<Self> {
        if !getuid().is_root() {
            return None;
        }
        let id = |name: &str| env::var(name).ok()?.parse().ok();
        Some(Self { uid: id("SUDO_UID")?, gid: id("SUDO_GID")? })
    }

    /// Creates a folder, and those above it that are missing. A folder that exists stays as it is.
    pub fn create_folder(self, path: &Path) -> io::Result<()> {
        if path.as_os_str().is_empty() || path.is_dir() {
            return Ok(());
        }
        if let Some(parent) = path.parent() {
            self.create_folder(parent)?;
        }
        match self.create_new_folder(path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
            created => created,
        }
    }

    /// Creates one folder, and fails if the name is taken.
    pub fn create_new_folder(self, path: &Path) -> io::Result<()> {
        DirBuilder::new().mode(FOLDER_MODE).create(path)?;
        let _ = lchown(path, Some(self.uid), Some(self.gid));
        Ok(())
    }

    /// Creates a file to append to, and fails if the name is taken.
    pub fn create_new(self, path: &Path) -> io::Result<File> {
        let file = File::options().append(true).create_new(true).mode(FILE_MODE).open(path)?;
        self.take(&file);
        Ok(file)
    }

    /// Opens a file to append to, and creates it if it is missing. It follows no symbolic link.
    pub fn append(self, path: &Path) -> io::Result<File> {
        match self.create_new(path) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                File::options().append(true).custom_flags(OFlags::NOFOLLOW.bits().cast_signed()).open(path)
            }
            created => created,
        }
    }

    /// Writes a whole file in one step, so a process that is killed leaves the old content or the new one. A file that it replaces keeps
    /// its owner, unless that is root. It replaces a symbolic link, and leaves the link's target alone.
    pub fn write(self, path: &Path, content: impl AsRef<[u8]>) -> io::Result<()> {
        self.write_bytes(path, content.as_ref())
    }

    fn write_bytes(self, path: &Path, content: &[u8]) -> io::Result<()> {
        let owner = match fs::symlink_metadata(path) {
            Ok(old) if !old.is_file() && !old.is_symlink() => {
                return Err(io::Error::other("it is no regular file"));
            }
            Ok(old) if old.is_file() => self.unless_owned(&old),
            _ => self,
        };
        let folder = path.parent().unwrap_or(Path::new("."));
        let create = |draft: &Path| owner.create_new(draft);
        let mut draft = tempfile::Builder::new().prefix(".netsplit-").make_in(folder, create)?;
        draft.as_file_mut().write_all(content)?;
        draft.persist(path).map_err(|failed| failed.error)?;
        Ok(())
    }

    /// Copies a file to the first free name of `FILE.~1~`, `FILE.~2~` and so on, as `cp --backup=numbered` does. Returns that name.
    pub fn keep_copy(self, path: &Path) -> io::Result<PathBuf> {
        let mut original = File::open(path)?;
        let owner = self.unless_owned(&original.metadata()?);
        let mut number = 1;
        loop {
            let copy = path.with_added_extension(format!("~{number}~"));
            match owner.create_new(&copy) {
                Ok(mut file) => return io::copy(&mut original, &mut file).map(|_| copy),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => number += 1,
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the owner of a file, so that root takes no file away from a user. A file of root goes to this owner.
    fn unless_owned(self, file: &fs::Metadata) -> Self {
        if file.uid() == 0 { self } else { Self { uid: file.uid(), gid: file.gid() } }
    }

    fn take(self, file: &File) {
        let _ = fchown(file, Some(self.uid), Some(self.gid));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().mode() & 0o777
    }

    #[test]
    fn only_the_owner_can_read_what_is_new() {
        let top = tempfile::tempdir().unwrap();
        let (owner, folder) = (Owner::process(), top.path().join("runs/one"));
        owner.create_folder(&folder).unwrap();
        owner.create_folder(&folder).unwrap();
        owner.write(&folder.join("report"), "text").unwrap();
        owner.append(&folder.join("log")).unwrap();
        assert_eq!([mode(&top.path().join("runs")), mode(&folder)], [0o700; 2]);
        assert_eq!([mode(&folder.join("report")), mode(&folder.join("log"))], [0o600; 2]);
        assert_eq!(fs::read_dir(&folder).unwrap().count(), 2);
    }

    #[test]
    fn the_target_of_a_link_stays_as_it_is() {
        let top = tempfile::tempdir().unwrap();
        let (target, link) = (top.path().join("notes"), top.path().join("report"));
        fs::write(&target, "my notes").unwrap();
        symlink(&target, &link).unwrap();
        assert!(Owner::process().append(&link).is_err());
        assert!(Owner::process().create_new(&link).is_err());
        Owner::process().write(&link, "a report").unwrap();
        assert_eq!(fs::read_to_string(target).unwrap(), "my notes");
        assert_eq!(fs::read_to_string(link).unwrap(), "a report");
    }
}
