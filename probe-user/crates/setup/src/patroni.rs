//! The versions of Patroni. Each has a virtual environment of its own.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use crate::program;

/// The folder with the virtual environments.
pub const FOLDER: &str = "/var/lib/netsplit/patroni";

/// The version that a lab runs by default.
pub const DEFAULT: &str = "4.1.5";

/// The versions that set-up installs by default. The second is that of Debian 12. It logs the traceback that
/// `policies/patroni-ha/log-1.toml` tests.
const USUAL: [&str; 2] = [DEFAULT, "3.0.2"];

/// The packages that each virtual environment has, in addition to Patroni.
///
/// The `patronictl` of old versions needs `PatchStream`, which `ydiff` has only up to 1.2. Patroni itself needs `ydiff` 1.2.0 or
/// newer.
const BESIDE: [&str; 2] = ["psycopg[binary]", "ydiff<1.3"];

/// Reads a version from a command line. It becomes the name of a folder, and part of an argument of pip.
pub fn version(text: &str) -> Result<String, String> {
    let plain = text.starts_with(|first: char| first.is_ascii_digit())
        && text.chars().all(|one| one.is_ascii_alphanumeric() || one == '.');
    if plain { Ok(text.to_owned()) } else { Err(format!("write a version of Patroni, such as {DEFAULT}")) }
}

/// Returns the folder with the programs of a version, if it is installed.
pub fn bin(version: &str) -> Option<PathBuf> {
    let plain = !version.is_empty() && !version.contains('/') && !version.starts_with('.');
    let bin = folder(version).join("bin");
    (plain && bin.join("patroni").is_file()).then_some(bin)
}

/// Returns the versions to install.
pub(crate) fn wanted(asked: Option<&str>) -> Vec<&str> {
    asked.map_or(USUAL.to_vec(), |version| vec![version])
}

pub(crate) fn folder(version: &str) -> PathBuf {
    Path::new(FOLDER).join(version)
}

/// Returns the arguments for pip.
pub(crate) fn packages(version: &str) -> Vec<String> {
    let patroni = format!("patroni[etcd3,psycopg3,zookeeper]=={version}");
    [patroni].into_iter().chain(BESIDE.map(str::to_owned)).collect()
}

/// Returns whether a version can import Patroni, `patronictl`, and the drivers for PostgreSQL and `ZooKeeper`.
pub(crate) fn works(version: &str) -> bool {
    // Without `-I`, Python would import a `patroni.py` of the current folder.
    let import = ["-I", "-c", "import patroni.ctl, psycopg, kazoo"];
    bin(version).is_some_and(|bin| program::output(Command::new(bin.join("python3")).args(import)).is_some())
}

#[test]
fn a_version_cannot_leave_the_folder_of_environments() {
    for bad in ["", "..", "../../usr", "/usr"] {
        assert_eq!(bin(bad), None, "{bad}");
        assert!(version(bad).is_err(), "{bad}");
    }
    for bad in ["-r", "4.*", "4.1.5 ", "4;x", "latest"] {
        assert!(version(bad).is_err(), "{bad}");
    }
    assert_eq!(version("4.0.0rc1").unwrap(), "4.0.0rc1");
}
