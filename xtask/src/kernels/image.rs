//! Downloads Debian's kernel images once, and keeps them unpacked in `target/kernels`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::{debian::Archive, failure::Failure};

#[derive(Clone, Copy, Debug)]
pub(super) struct Kernel {
    pub(super) name: &'static str,
    /// The package that depends on the newest image of this kernel.
    pub(super) package: &'static str,
    /// The release of Debian that has it, if that is not Debian 12. The guest then also gets that release's nft.
    pub(super) debian: Option<&'static str>,
    /// The tests that the guest leaves out, by parts of their names.
    pub(super) skips: &'static [&'static str],
}

/// The packages of nft, without the libraries that work the same in each release.
const NFT: [&str; 3] = ["nftables", "libnftables1", "libnftnl11"];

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
    let download = tempfile::tempdir_in(folder).map_err(failed())?;
    let (archive, nft) = match kernel.debian {
        Some(release) => (Archive::of(release, &download.path().join("apt"))?, &NFT[..]),
        None => (Archive::OWN, &[][..]),
    };
    let package = image_of(&archive, kernel.package)?;
    eprintln!("downloading {package} …");
    // The package is unpacked into a temporary folder first, because the next run checks only whether a
    // kernel is there.
    let unpacked = download.path().join("image");
    archive.extract(&[&[package.as_str()], nft].concat(), download.path(), &unpacked)?;
    fs::rename(&unpacked, tree).map_err(failed())
}

/// Returns the newest image of a kernel. `package` is the package that depends on it.
fn image_of(archive: &Archive, package: &str) -> Result<String, Failure> {
    let image = || archive.depends(package).as_deref().and_then(first_image);
    // apt knows no packages until it has downloaded its lists.
    image().or_else(|| archive.update().ok().and_then(|()| image())).ok_or_else(|| {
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
