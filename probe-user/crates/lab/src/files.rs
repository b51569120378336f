//! Creates a lab's folders and files.
//!
//! A user who reaches a lab's sockets can run programs as the servers' user. So a machine's folder is that user's alone. The lab's own folder
//! is root's, because root acts on the inventory, and starts servers by some of the files there.

use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::Path,
};

use crate::{LabError, Layout};
use netsplit_base::private::Owner;

/// The servers' user and the caller of `sudo` can pass the lab's folder to their own entries. Only root can list it.
const LAB_FOLDER_MODE: u32 = 0o711;

/// Creates the lab's own folder. Returns `false` if it exists already.
pub(crate) fn make_lab_folder(layout: &Layout) -> Result<bool, LabError> {
    make_public_folder(Layout::labs())?;
    make_folder_of_root(&layout.root(), LAB_FOLDER_MODE)
}

pub(crate) fn make_folder(owner: Owner, path: &Path) -> Result<(), LabError> {
    owner.create_folder(path).map_err(LabError::file("make", path))
}

pub(crate) fn write(owner: Owner, path: &Path, text: &str) -> Result<(), LabError> {
    owner.write(path, text).map_err(LabError::file("write", path))
}

/// Creates a folder and its parents. Every user can read the new ones, whatever root's umask is.
pub(crate) fn make_public_folder(path: &Path) -> Result<(), LabError> {
    if path.is_dir() {
        return Ok(());
    }
    if let Some(above) = path.parent() {
        make_public_folder(above)?;
    }
    make_folder_of_root(path, 0o755).map(drop)
}

/// Writes a file without secrets, which the programs of every user read.
pub(crate) fn write_public(path: &Path, text: &str) -> Result<(), LabError> {
    write(Owner::process(), path, text)?;
    fs::set_permissions(path, Permissions::from_mode(0o644)).map_err(LabError::file("write", path))
}

/// Returns `false` if it exists already.
fn make_folder_of_root(path: &Path, mode: u32) -> Result<bool, LabError> {
    match Owner::process().create_new_folder(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        created => created
            .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
            .map(|()| true)
            .map_err(LabError::file("make", path)),
    }
}
