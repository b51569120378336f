//! Installs Debian's packages without starting any service.

use std::{
    collections::BTreeSet,
    fs,
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{command, failure::Failure};

/// Packages run this script before they start a service. Exit code 101 forbids the start (`invoke-rc.d(8)`).
const POLICY: (&str, &str) = (
    "/usr/sbin/policy-rc.d",
    "#!/bin/sh\n# Created by netsplit's set-up, which removes it again.\nexit 101\n",
);

/// `postgresql-15` reads this file before it creates a cluster.
const NO_CLUSTER: (&str, &str) =
    ("/etc/postgresql-common/createcluster.d/netsplit.conf", "create_main_cluster = false\n");

/// Returns whether this is Debian 12. Set-up knows the packages of this version only.
pub(crate) fn is_bookworm() -> bool {
    fs::read_to_string("/etc/os-release").is_ok_and(|text| says_bookworm(&text))
}

fn says_bookworm(os_release: &str) -> bool {
    let value = |key: &str| {
        os_release
            .lines()
            .find_map(|line| line.strip_prefix(key))
            .map(|value| value.trim_matches('"').to_owned())
    };
    value("ID=").as_deref() == Some("debian") && value("VERSION_ID=").as_deref() == Some("12")
}

/// Installs packages. Does not start services, create a PostgreSQL cluster or remove installed packages.
pub(crate) fn install(packages: &BTreeSet<&str>) -> Result<(), Failure> {
    let _policy = Temporary::put(POLICY, 0o755)?;
    let _no_cluster = Temporary::put(NO_CLUSTER, 0o644)?;
    command::run_quietly(apt().arg("update"))?;
    let install = ["install", "-y", "--no-install-recommends", "--no-remove"];
    command::run_quietly(apt().args(install).args(packages))
}

/// Unpacks a package and all its dependencies, including the C library, into a separate folder.
///
/// apt reads an empty list of installed packages. So the packages of this machine cause no conflicts, and do
/// not change. For another architecture, apt also uses a separate list of available packages.
pub(crate) fn unpack(package: &str, architecture: Option<&str>, folder: &Path) -> Result<(), Failure> {
    let failed = || Failure::io(format!("cannot make {}", folder.display()));
    let parent = folder.parent().unwrap_or(folder);
    fs::create_dir_all(parent).map_err(failed())?;
    let download = tempfile::tempdir_in(parent).map_err(failed())?;
    let [archives, installed, lists, tree] =
        ["archives", "installed", "lists", "tree"].map(|name| download.path().join(name));
    fs::create_dir_all(archives.join("partial")).map_err(failed())?;
    // apt reads this as the list of installed packages.
    fs::write(&installed, "").map_err(failed())?;
    let option = |name: &str, value: &Path| format!("--option={name}={}", value.display());
    let mut options = vec![
        option("Dir::State::status", &installed),
        option("Dir::Cache::archives", &archives),
        // apt's own user cannot write to this folder.
        "--option=APT::Sandbox::User=root".to_owned(),
    ];
    if let Some(architecture) = architecture {
        fs::create_dir_all(lists.join("partial")).map_err(failed())?;
        options.push(option("Dir::State::lists", &lists));
        options.extend(["", "s::"].map(|end| format!("--option=APT::Architecture{end}={architecture}")));
    }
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

/// Installs a minimal Debian 12 with these packages into a folder. None of its servers starts when it boots.
pub(crate) fn bootstrap(packages: &[&str], folder: &Path) -> Result<(), Failure> {
    let failed = || Failure::io(format!("cannot make {}", folder.display()));
    let parent = folder.parent().unwrap_or(folder);
    fs::create_dir_all(parent).map_err(failed())?;
    let draft = tempfile::tempdir_in(parent).map_err(failed())?;
    let tree = draft.path().join("tree");
    let (path, text) = NO_CLUSTER;
    command::run_quietly(
        Command::new("mmdebstrap")
            .args([
                "--variant=minbase",
                "--dpkgopt=force-unsafe-io",
                "--dpkgopt=path-exclude=/usr/share/doc/*",
            ])
            .arg(format!("--include={}", packages.join(",")))
            .arg(format!(
                "--essential-hook=mkdir -p \"$(dirname \"$1{path}\")\" && echo '{}' > \"$1{path}\"",
                text.trim_end()
            ))
            .arg("--customize-hook=chroot \"$1\" systemctl disable etcd haproxy pgbouncer postgresql")
            .arg("bookworm")
            .arg(&tree),
    )?;
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(failed())?;
    }
    // Rename the folder when it is complete, because the next set-up checks only its list of packages.
    fs::rename(&tree, folder).map_err(failed())
}

fn apt() -> Command {
    let mut apt = Command::new("apt-get");
    apt.env("DEBIAN_FRONTEND", "noninteractive").args(["-q", "-o", "Dpkg::Use-Pty=0"]);
    apt
}

/// A temporary file and its folder. If the file exists already, it is left alone.
#[derive(Default)]
struct Temporary {
    file: Option<PathBuf>,
    folder: Option<PathBuf>,
}

impl Temporary {
    fn put((path, text): (&str, &str), mode: u32) -> Result<Self, Failure> {
        let path = Path::new(path);
        let mut ours = Self::default();
        if path.exists() {
            return Ok(ours);
        }
        let failed = || Failure::io(format!("cannot write {}", path.display()));
        if let Some(folder) = path.parent().filter(|folder| !folder.is_dir()) {
            fs::create_dir_all(folder).map_err(failed())?;
            ours.folder = Some(folder.to_owned());
        }
        let mut file =
            fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(path).map_err(failed())?;
        ours.file = Some(path.to_owned());
        file.write_all(text.as_bytes()).map_err(failed())?;
        Ok(ours)
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if let Some(path) = &self.file
            && let Err(error) = fs::remove_file(path)
        {
            eprintln!("xtask: cannot remove {}, so remove it by hand: {error}", path.display());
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
    fn only_debian_12_is_known() {
        assert!(says_bookworm("PRETTY_NAME=\"Debian GNU/Linux 12\"\nVERSION_ID=\"12\"\nID=debian\n"));
        assert!(!says_bookworm("ID=debian\nVERSION_ID=\"13\"\n"));
        assert!(!says_bookworm("ID=ubuntu\nID_LIKE=debian\nVERSION_ID=\"12\"\n"));
    }

    #[test]
    fn other_releases_come_from_the_mirror_of_this_one() {
        let sources =
            "nodistro https://other/\nbookworm-security http://m/security/\nbookworm http://m/debian/\n";
        assert_eq!(mirror(sources), Some("http://m/debian/"));
        assert_eq!(mirror("nodistro https://other/\n"), None);
    }

    #[test]
    fn a_temporary_file_is_removed_and_an_existing_one_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deep/file");
        let name = path.to_str().unwrap();
        let ours = Temporary::put((name, "ours"), 0o644).unwrap();
        let second = Temporary::put((name, "not written"), 0o644).unwrap();
        drop(second);
        assert_eq!(fs::read_to_string(&path).unwrap(), "ours");
        drop(ours);
        assert!(!path.exists() && !path.parent().unwrap().exists());
    }
}
