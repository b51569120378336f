//! Installs Debian's packages without starting any service.

use std::{
    collections::BTreeSet,
    fs,
    io::Write,
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
    process::Command,
};

use crate::{Installer, SetupError, program, services, venv::make_readable, with_postgres_version};

/// Packages run this script before they start a service. Exit code 101 forbids the start (`invoke-rc.d(8)`).
const POLICY: (&str, &str) = (
    "/usr/sbin/policy-rc.d",
    "#!/bin/sh\n# Created by netsplit's set-up, which removes it again.\nexit 101\n",
);

/// PostgreSQL's package reads this file before it creates a cluster.
pub(crate) const NO_CLUSTER: (&str, &str) =
    ("/etc/postgresql-common/createcluster.d/netsplit.conf", "create_main_cluster = false\n");

/// Installs packages, and disables the services that they bring. Does not start services, create a PostgreSQL cluster or remove
/// installed packages.
pub(crate) fn install(
    packages: &BTreeSet<String>,
    Installer { say, stop }: Installer<'_>,
) -> Result<(), SetupError> {
    let _policy = Temporary::put(POLICY, 0o755, say)?;
    let _no_cluster = Temporary::put(NO_CLUSTER, 0o644, say)?;
    update(stop)?;
    // A machine that has just booted often installs its own updates.
    let install =
        ["install", "-y", "--no-install-recommends", "--no-remove", "-o", "DPkg::Lock::Timeout=120"];
    // A new machine knows its version of PostgreSQL only after the update.
    let packages: Vec<_> = packages.iter().map(|name| with_postgres_version(name)).collect();
    let plan = program::capture(apt().args(install).arg("--simulate").args(&packages), stop)?;
    let installed = program::run_quietly(apt().args(install).args(&packages), stop);
    // apt may have installed some packages before it failed.
    installed.and(services::switch_off(&new_packages(&plan)))
}

pub(crate) fn update(stop: program::Stop<'_>) -> Result<(), SetupError> {
    program::run_quietly(apt().arg("update"), stop)
}

/// Returns the packages that `apt-get --simulate` would add. An upgrade has the old version in square brackets after the name.
fn new_packages(plan: &str) -> Vec<&str> {
    let unpacked = plan.lines().filter_map(|line| line.strip_prefix("Inst ")?.split_once(' '));
    unpacked.filter(|(_, versions)| versions.starts_with('(')).map(|(name, _)| name).collect()
}

fn apt() -> Command {
    let mut apt = Command::new("apt-get");
    apt.env("DEBIAN_FRONTEND", "noninteractive").args(["-q", "-o", "Dpkg::Use-Pty=0"]);
    // On Ubuntu, needrestart would restart the operator's services after apt.
    apt.env("NEEDRESTART_SUSPEND", "1");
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
    fn a_dependency_is_new_and_an_upgraded_package_is_not() {
        let plan = "\
Inst openssh-server [1:9.2p1-2] (1:9.2p1-2+deb12u7 Debian:12.12/oldstable [amd64]) []
Inst containerd (1.6.20 Debian:12.12/oldstable [amd64])
Inst docker.io (20.10.24 Debian:12.12/oldstable [amd64]) []
Conf containerd (1.6.20 Debian:12.12/oldstable [amd64])";
        assert_eq!(new_packages(plan), ["containerd", "docker.io"]);
    }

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
