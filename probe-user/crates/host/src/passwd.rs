//! The users of a host or of a container (`passwd(5)`).
//!
//! The C library cannot answer: it does not read a container's file, and netsplit's packages are linked statically, so they cannot load the
//! modules of a directory service.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    pub name: String,
    pub uid: u32,
    pub gid: u32,
    pub home: PathBuf,
}

impl User {
    /// Returns the user of this host with this name or number. It may be in a directory service.
    pub fn of_host(user: &str) -> Option<Self> {
        let output = Command::new("getent").args(["passwd", user]).output().ok()?;
        Self::parse(String::from_utf8_lossy(&output.stdout).trim())
    }

    /// Returns the users in a file such as `/etc/passwd`. There are none if it cannot be read.
    pub fn all_in(file: &Path) -> Vec<Self> {
        fs::read_to_string(file).unwrap_or_default().lines().filter_map(Self::parse).collect()
    }

    fn parse(line: &str) -> Option<Self> {
        let [name, _, uid, gid, _, home, ..] = line.split(':').collect::<Vec<_>>()[..] else { return None };
        Some(Self {
            name: name.to_owned(),
            uid: uid.parse().ok()?,
            gid: gid.parse().ok()?,
            home: home.into(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_by_name_by_number_and_in_a_file() {
        let root = User::of_host("root").unwrap();
        assert_eq!((root.uid, root.gid, root.home.as_path()), (0, 0, Path::new("/root")));
        assert_eq!(User::of_host("0").as_ref(), Some(&root));
        assert!(User::all_in(Path::new("/etc/passwd")).contains(&root));
        assert_eq!(User::of_host("roo"), None);
    }
}
