//! The Debian that `netsplit lab hosts` and the tests boot.

use std::{fs, path::Path, process::Command};

use crate::{
    SetupError,
    apt::NO_CLUSTER,
    program::{self, Stop},
    venv::make_readable,
};

/// The root folder of the Debian that is booted as hosts.
pub const IMAGE: &str = "/var/lib/netsplit/hosts/bookworm";

/// The programs that install and boot it, each with its Debian package.
pub(crate) const TOOLS: [(&str, &str); 5] = [
    ("systemd-nspawn", "systemd-container"),
    ("mmdebstrap", "mmdebstrap"),
    ("ip", "iproute2"),
    ("nsenter", "util-linux"),
    ("ssh-keygen", "openssh-client"),
];

/// The packages in it. The hosts of real clusters have them, too.
pub(crate) const PACKAGES: &[&str] = &[
    "systemd-sysv",
    "dbus",
    "libpam-systemd",
    "openssh-server",
    "sudo",
    "iproute2",
    "nftables",
    "procps",
    "python3",
    "postgresql-15",
    "etcd-server",
    "haproxy",
    "pgbouncer",
    // ZooKeeper, without the desktop libraries that the package `zookeeper` needs.
    "libzookeeper-java",
    "openjdk-17-jre-headless",
];

/// Returns whether it is there, with all its packages.
pub(crate) fn is_complete() -> bool {
    let status = fs::read_to_string(Path::new(IMAGE).join("var/lib/dpkg/status")).unwrap_or_default();
    let installed: Vec<_> = status.lines().filter_map(|line| line.strip_prefix("Package: ")).collect();
    PACKAGES.iter().all(|package| installed.contains(package))
}

/// Installs it. None of its servers starts when it boots.
pub(crate) fn make(stop: Stop<'_>) -> Result<(), SetupError> {
    let folder = Path::new(IMAGE);
    let failed = || SetupError::cannot_make(folder);
    let parent = folder.parent().unwrap_or(folder);
    make_readable(parent)?;
    let draft = tempfile::tempdir_in(parent).map_err(failed())?;
    let tree = draft.path().join("tree");
    let (path, text) = NO_CLUSTER;
    let mut mmdebstrap = Command::new("mmdebstrap");
    mmdebstrap
        .args(["--variant=minbase", "--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*"])
        .arg(format!("--include={}", PACKAGES.join(",")))
        .arg(format!(
            "--essential-hook=mkdir -p \"$(dirname \"$1{path}\")\" && echo '{}' > \"$1{path}\"",
            text.trim_end()
        ))
        .arg("--customize-hook=chroot \"$1\" systemctl disable etcd haproxy pgbouncer postgresql")
        .arg("bookworm")
        .arg(&tree);
    program::run_quietly(&mut mmdebstrap, stop)?;
    if folder.exists() {
        fs::remove_dir_all(folder).map_err(failed())?;
    }
    // Rename the folder when it is complete, because the next set-up checks only its list of packages.
    fs::rename(&tree, folder).map_err(failed())
}
