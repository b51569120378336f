//! Downloads Debian's kernel images once, and keeps them unpacked in `target/kernels`.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{command, failure::Failure};

#[derive(Clone, Copy, Debug)]
pub(super) struct Kernel {
    pub(super) name: &'static str,
    /// The package that depends on the newest image of this kernel.
    pub(super) package: &'static str,
    /// The tests that cannot run on this kernel, by parts of their names.
    pub(super) lacks: &'static [&'static str],
}

pub(super) struct Image {
    pub(super) tree: PathBuf,
    /// The release, as `uname -r` prints it.
    pub(super) release: String,
}

impl Image {
    /// Returns the image that was downloaded before. If there is none, or with `fresh`, downloads the newest
    /// image of this kernel.
    pub(super) fn of(kernel: &Kernel, fresh: bool) -> Result<Self, Failure> {
        let folder = crate::root().join("target/kernels").join(kernel.name);
        let tree = folder.join("image");
        if fresh && folder.exists() {
            fs::remove_dir_all(&folder)
                .map_err(Failure::io(format!("cannot remove {}", folder.display())))?;
        }
        if release(&tree).is_none() {
            fetch(kernel, &folder, &tree)?;
        }
        let release = release(&tree)
            .ok_or_else(|| Failure::Failed(format!("there is no kernel in {}", tree.display())))?;
        eprintln!("{release}");
        Ok(Self { tree, release })
    }

    pub(super) fn kernel(&self) -> PathBuf {
        self.tree.join(format!("boot/vmlinuz-{}", self.release))
    }
}

/// Returns the release of the kernel in an unpacked image, if there is one.
fn release(tree: &Path) -> Option<String> {
    fs::read_dir(tree.join("boot"))
        .ok()?
        .flatten()
        .find_map(|entry| entry.file_name().to_str()?.strip_prefix("vmlinuz-").map(str::to_owned))
}

fn fetch(kernel: &Kernel, folder: &Path, tree: &Path) -> Result<(), Failure> {
    let failed = || Failure::io(format!("cannot make {}", folder.display()));
    fs::create_dir_all(folder).map_err(failed())?;
    let package = image_of(kernel.package)?;
    eprintln!("downloading {package} …");
    let download = tempfile::tempdir_in(folder).map_err(failed())?;
    let mut apt = Command::new("apt-get");
    // Without its sandbox, apt does not use its own user, who cannot write to this folder.
    apt.args(["-q", "-o", "APT::Sandbox::User=root", "download", &package]).current_dir(download.path());
    command::run_quietly(&mut apt)?;
    let archive = fs::read_dir(download.path())
        .map_err(failed())?
        .flatten()
        .map(|entry| entry.path())
        .find(|path| path.extension().is_some_and(|extension| extension == "deb"))
        .ok_or_else(|| Failure::Failed(format!("apt-get did not download {package}")))?;
    // The package is unpacked into a temporary folder first, because the next run checks only whether a
    // kernel is there.
    let unpacked = download.path().join("image");
    command::run(Command::new("dpkg-deb").arg("-x").arg(archive).arg(&unpacked))?;
    fs::rename(&unpacked, tree).map_err(failed())
}

/// Returns the newest image of a kernel. `package` is the package that depends on it.
fn image_of(package: &str) -> Result<String, Failure> {
    let depends = || command::output(Command::new("apt-cache").args(["depends", "--important", package]));
    let found = depends().as_deref().and_then(first_image).or_else(|| {
        // apt knows no packages until it has downloaded its lists.
        command::run_quietly(Command::new("apt-get").args(["-q", "update"])).ok()?;
        depends().as_deref().and_then(first_image)
    });
    found.ok_or_else(|| {
        Failure::HostCannot(format!(
            "`apt-cache` finds no {package}: add Debian's archive to the sources of apt"
        ))
    })
}

fn first_image(depends: &str) -> Option<String> {
    let words = depends.lines().filter_map(|line| line.trim().strip_prefix("Depends: "));
    words.map(str::trim).find(|name| name.starts_with("linux-image-")).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_image_is_a_dependency_of_its_package() {
        let said = "linux-image-cloud-amd64\n  Depends: linux-image-6.1.0-56-cloud-amd64\n";
        assert_eq!(first_image(said).as_deref(), Some("linux-image-6.1.0-56-cloud-amd64"));
        assert_eq!(first_image("linux-image-cloud-amd64\n  Depends: linux-base\n"), None);
    }
}
