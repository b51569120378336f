//! Keeps the notes of failed logins on the machine that made them.

use std::{
    env, fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use postgres_protocol::authentication::md5_hash;

use netsplit_base::private::Owner;
use netsplit_protocol::paths::{FailedLogin, LoginKey};

/// The folders that can have notes. A new note goes into the first one that netsplit can write to.
pub(super) struct Notes(Vec<PathBuf>);

impl Notes {
    /// A host of clients needs no root, and the user in a pod can lack a home.
    pub(super) fn of_this_host() -> Self {
        let in_home = env::home_dir().map(|home| home.join(".cache/netsplit-paths"));
        let temporary = format!("/tmp/netsplit-paths-{}", rustix::process::geteuid().as_raw());
        Self(
            [Some("/run/netsplit-paths".into()), in_home, Some(temporary.into())]
                .into_iter()
                .flatten()
                .collect(),
        )
    }

    #[cfg(test)]
    pub(super) fn in_folder(folder: PathBuf) -> Self {
        Self(vec![folder])
    }

    /// Leaves out a folder of another user, who could write notes of their own.
    fn own_folders(&self) -> impl Iterator<Item = &PathBuf> {
        self.0.iter().filter(|folder| is_own(folder))
    }

    pub(super) fn all(&self) -> Vec<FailedLogin> {
        let files = self.own_folders().flat_map(fs::read_dir).flatten().flatten();
        files.filter_map(|file| serde_json::from_slice(&fs::read(file.path()).ok()?).ok()).collect()
    }

    /// Returns the file of the note.
    pub(super) fn write(&self, key: &LoginKey, words: &str) -> io::Result<PathBuf> {
        for folder in &self.0 {
            let _ = Owner::process().create_folder(folder);
            let note =
                FailedLogin { key: key.clone(), words: words.to_owned(), file: folder.join(file_name(key)) };
            if is_own(folder) && Owner::process().write(&note.file, serde_json::to_vec(&note)?).is_ok() {
                return Ok(note.file);
            }
        }
        Err(io::Error::other(
            "netsplit can write to no folder for its notes, so the next call repeats this login",
        ))
    }

    pub(super) fn remove(&self, key: &LoginKey) {
        for folder in self.own_folders() {
            let _ = fs::remove_file(folder.join(file_name(key)));
        }
    }
}

fn is_own(folder: &Path) -> bool {
    fs::symlink_metadata(folder)
        .is_ok_and(|about| about.is_dir() && about.uid() == rustix::process::geteuid().as_raw())
}

/// A login has one note, so changes of the rules leave no old ones behind.
fn file_name(key: &LoginKey) -> String {
    md5_hash(b"netsplit", key.login.as_bytes(), [0; 4]).chars().rev().take(12).collect()
}
