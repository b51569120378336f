//! Gives a command an empty folder for its output.

use std::{fs, io, path::Path};

use crate::failure::Failure;

/// Makes a folder, or removes all that is in it.
pub(crate) fn make_empty(folder: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => fs::create_dir_all(folder),
    }
    .map_err(Failure::io(format!("cannot empty {}", folder.display())))
}
