//! Downloads and unpacks Debian's packages, without installing them.

use std::{
    fs,
    path::Path,
    process::Command,
    sync::{Mutex, PoisonError},
};

use netsplit_setup::System;

use crate::{command, failure::Failure};

/// Returns whether this is Debian 12.
pub(crate) fn is_bookworm() -> bool {
    System::own() == System::Bookworm
}

/// Returns whether this is Ubuntu, or a system with its packages.
pub(crate) fn is_ubuntu() -> bool {
    fs::read_to_string("/etc/os-release").is_ok_and(|text| text.contains("UBUNTU_CODENAME="))
}

/// Unpacks a package and all its dependencies, including the C library, into a separate folder.
///
/// apt reads an empty list of installed packages. So the packages of this machine cause no conflicts, and do
/// not change.
pub(crate) fn unpack(package: &str, folder: &Path) -> Result<(), Failure> {
    // `apt-get update` fails while another one runs.
    static ALONE: Mutex<()> = Mutex::new(());
    let _alone = ALONE.lock().unwrap_or_else(PoisonError::into_inner);
    let failed = || Failure::io(format!("cannot make {}", folder.display()));
    let parent = folder.parent().unwrap_or(folder);
    fs::create_dir_all(parent).map_err(failed())?;
    let download = tempfile::tempdir_in(parent).map_err(failed())?;
    let [archives, installed, tree] =
        ["archives", "installed", "tree"].map(|name| download.path().join(name));
    fs::create_dir_all(archives.join("partial")).map_err(failed())?;
    // apt reads this as the list of installed packages.
    fs::write(&installed, "").map_err(failed())?;
    let option = |name: &str, value: &Path| format!("--option={name}={}", value.display());
    let options = [
        option("Dir::State::status", &installed),
        option("Dir::Cache::archives", &archives),
        // apt's own user cannot write to this folder.
        "--option=APT::Sandbox::User=root".to_owned(),
    ];
    command::run_quietly(apt().arg("update").args(&options))?;
    let install = ["install", "-y", "--no-install-recommends", "--download-only", package];
    command::run_quietly(apt().args(install).args(&options))?;
    extract_all(&archives, &tree)?;
    // Rename the folder when it is complete, because the next set-up checks only whether it exists.
    fs::rename(&tree, folder).map_err(failed())
}

/// The packages that apt can download: those of this machine's sources, or those of another release of Debian.
pub(crate) struct Archive {
    options: Vec<String>,
}

impl Archive {
    pub(crate) const OWN: Self = Self { options: Vec::new() };

    /// Reads the list of another release, such as `bullseye`, from this machine's mirror into a folder. The lists and packages of
    /// this machine do not change.
    pub(crate) fn of(release: &str, folder: &Path) -> Result<Self, Failure> {
        let failed = || Failure::io(format!("cannot write into {}", folder.display()));
        let format = ["indextargets", "--no-release-info", "--format", "$(RELEASE) $(REPO_URI)"];
        let sources = command::output(apt().args(format)).unwrap_or_default();
        let mirror = mirror(&sources).ok_or_else(|| {
            Failure::HostCannot("apt has no source for Debian 12 (bookworm): add Debian's archive".to_owned())
        })?;
        let [source, installed, lists] = ["sources.list", "installed", "lists"].map(|name| folder.join(name));
        fs::create_dir_all(lists.join("partial")).map_err(failed())?;
        fs::write(&source, format!("deb [signed-by={KEYRING}] {mirror} {release} main\n"))
            .map_err(failed())?;
        fs::write(&installed, "").map_err(failed())?;
        let paths = [
            ("Dir::Etc::sourcelist", source.as_path()),
            ("Dir::Etc::sourceparts", Path::new("/dev/null")),
            ("Dir::State::status", &installed),
            ("Dir::State::lists", &lists),
            ("Dir::Cache", folder),
        ];
        let options = paths.map(|(name, path)| format!("--option={name}={}", path.display()));
        let archive = Self { options: options.into() };
        archive.update()?;
        Ok(archive)
    }

    fn apt(&self) -> Command {
        let mut apt = apt();
        // apt's own user cannot write to the folders of this checkout.
        apt.args(&self.options).arg("--option=APT::Sandbox::User=root");
        apt
    }

    pub(crate) fn update(&self) -> Result<(), Failure> {
        command::run_quietly(self.apt().arg("update"))
    }

    /// Returns what `apt-cache depends` prints, or `None` if apt does not know the package.
    pub(crate) fn depends(&self, package: &str) -> Option<String> {
        command::output(Command::new("apt-cache").args(&self.options).args([
            "depends",
            "--important",
            package,
        ]))
    }

    /// Downloads packages into a folder, without their dependencies, and unpacks them into `tree`.
    pub(crate) fn extract(&self, packages: &[&str], folder: &Path, tree: &Path) -> Result<(), Failure> {
        command::run_quietly(self.apt().arg("download").args(packages).current_dir(folder))?;
        extract_all(folder, tree)
    }
}

const KEYRING: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// Returns the address of Debian's archive from lines with a release and an address.
fn mirror(sources: &str) -> Option<&str> {
    sources.lines().find_map(|line| line.strip_prefix("bookworm "))
}

/// Unpacks all packages in a folder into `tree`.
fn extract_all(folder: &Path, tree: &Path) -> Result<(), Failure> {
    let failed = || Failure::io(format!("cannot read {}", folder.display()));
    for archive in fs::read_dir(folder).map_err(failed())? {
        let archive = archive.map_err(failed())?.path();
        if archive.extension().is_some_and(|extension| extension == "deb") {
            command::run(Command::new("dpkg-deb").arg("-x").arg(archive).arg(tree))?;
        }
    }
    Ok(())
}

fn apt() -> Command {
    let mut apt = Command::new("apt-get");
    apt.env("DEBIAN_FRONTEND", "noninteractive").args(["-q", "-o", "Dpkg::Use-Pty=0"]);
    apt
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_releases_come_from_the_mirror_of_this_one() {
        let sources =
            "nodistro https://other/\nbookworm-security http://m/security/\nbookworm http://m/debian/\n";
        assert_eq!(mirror(sources), Some("http://m/debian/"));
        assert_eq!(mirror("nodistro https://other/\n"), None);
    }
}
