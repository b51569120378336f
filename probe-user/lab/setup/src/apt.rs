//! Installs Debian's packages without starting any service.

use std::{
    collections::BTreeSet,
    fs,
    io::Write,
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    process::Command,
};

use crate::{Installer, SetupError, find, program, venv::make_readable};

/// Packages run this script before they start a service. Exit code 101 forbids the start (`invoke-rc.d(8)`).
const POLICY: (&str, &str) = (
    "/usr/sbin/policy-rc.d",
    "#!/bin/sh\n# Created by netsplit's set-up, which removes it again.\nexit 101\n",
);

/// PostgreSQL's package reads this file before it creates a cluster.
pub(crate) const NO_CLUSTER: (&str, &str) =
    ("/etc/postgresql-common/createcluster.d/netsplit.conf", "create_main_cluster = false\n");

/// Installs packages, and disables the `units` that they bring. Does not start services, create a PostgreSQL cluster or remove
/// installed packages.
pub(crate) fn install(
    packages: &BTreeSet<String>,
    units: &BTreeSet<String>,
    Installer { say, stop }: Installer<'_>,
) -> Result<(), SetupError> {
    let _policy = Temporary::put(POLICY, 0o755, say)?;
    let _no_cluster = Temporary::put(NO_CLUSTER, 0o644, say)?;
    program::run_quietly(apt().arg("update"), stop)?;
    // A machine that has just booted often installs its own updates.
    let install =
        ["install", "-y", "--no-install-recommends", "--no-remove", "-o", "DPkg::Lock::Timeout=120"];
    program::run_quietly(apt().args(install).args(packages), stop)?;
    if let Some(systemctl) = find::program("systemctl") {
        for unit in units {
            if program::output(Command::new(&systemctl).args(["disable", unit])).is_none() {
                say(&format!("`systemctl disable {unit}` failed, so {unit} may start at the next boot"));
            }
        }
    }
    Ok(())
}

fn apt() -> Command {
    let mut apt = Command::new("apt-get");
    apt.env("DEBIAN_FRONTEND", "noninteractive").args(["-q", "-o", "Dpkg::Use-Pty=0"]);
    apt
}

/// A temporary file and its folder. If the file exists already, it is left alone.
struct Temporary<'a> {
    file: Option<PathBuf>,
    folder: Option<PathBuf>,
    say: &'a dyn Fn(&str),
}

impl<'a> Temporary<'a> {
    fn put((path, text): (&str, &str), mode: u32, say: &'a dyn Fn(&str)) -> Result<Self, SetupError> {
        let path = Path::new(path);
        let mut ours = Self { file: None, folder: None, say };
        if path.exists() {
            return Ok(ours);
        }
        let failed = || SetupError::cannot_make(path);
        if let Some(folder) = path.parent().filter(|folder| !folder.is_dir()) {
            make_readable(folder)?;
            ours.folder = Some(folder.to_owned());
        }
        let mut file =
            fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failed())?;
        ours.file = Some(path.to_owned());
        file.set_permissions(fs::Permissions::from_mode(mode)).map_err(failed())?;
        file.write_all(text.as_bytes()).map_err(failed())?;
        Ok(ours)
    }
}

impl Drop for Temporary<'_> {
    fn drop(&mut self) {
        if let Some(path) = &self.file
            && let Err(error) = fs::remove_file(path)
        {
            (self.say)(&format!("cannot remove {}, so remove it by hand: {error}", path.display()));
        }
        if let Some(folder) = &self.folder {
            // This fails if a package has installed a file there. The folder then stays.
            let _ = fs::remove_dir(folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_temporary_file_is_removed_and_an_existing_one_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deep/file");
        let name = path.to_str().unwrap();
        let say = |text: &str| panic!("{text}");
        let ours = Temporary::put((name, "ours"), 0o644, &say).unwrap();
        let second = Temporary::put((name, "not written"), 0o644, &say).unwrap();
        drop(second);
        assert_eq!(fs::read_to_string(&path).unwrap(), "ours");
        drop(ours);
        assert!(!path.exists() && !path.parent().unwrap().exists());
    }
}
