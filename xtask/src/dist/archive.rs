//! Packs the files in two formats: an archive for every Linux, and a Debian package.
//!
//! Both contain the same files, and so does the RPM. `dpkg-deb` packs the folder that the archive needs anyway. A cargo tool would
//! need its own list of these files.

use std::{path::Path, process::Command};

use super::target::{Target, VERSION};
use crate::{command, failure::Failure};

/// Packs `tree/usr` as an archive that can be unpacked anywhere, for example below `/usr/local`.
pub(super) fn tar(target: Target, tree: &Path, out: &Path, made_at: &str) -> Result<(), Failure> {
    let name = format!("netsplit-{VERSION}-{}", target.machine());
    command::run(
        Command::new("tar")
            .args(["--create", "--sort=name", "--owner=0", "--group=0", "--numeric-owner"])
            .args(["--use-compress-program=gzip -9 --no-name", &format!("--mtime=@{made_at}")])
            .arg(format!("--transform=s,^usr,{name},"))
            // Debian's zsh reads the completions of packages from a separate folder.
            .arg("--transform=s,zsh/vendor-completions,zsh/site-functions,")
            .arg("--file")
            .arg(out.join(format!("{name}.tar.gz")))
            .arg("--directory")
            .arg(tree)
            .arg("usr"),
    )
}

/// Packs `tree` as a Debian package.
pub(super) fn deb(target: Target, tree: &Path, out: &Path, made_at: &str) -> Result<(), Failure> {
    let package = out.join(format!("netsplit_{VERSION}_{}.deb", target.debian()));
    let mut dpkg_deb = Command::new("dpkg-deb");
    dpkg_deb.args(["--root-owner-group", "-Zxz", "--build"]).arg(tree).arg(package);
    command::run_quietly(dpkg_deb.env("SOURCE_DATE_EPOCH", made_at))
}
