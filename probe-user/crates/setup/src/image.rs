//! The images of Debian that `netsplit lab hosts` and the tests boot.

use std::{fs, io::ErrorKind, os::unix::fs::PermissionsExt, path::Path, process::Command};

use crate::{
    SetupError,
    apt::NO_CLUSTER,
    program::{self, Stop},
    venv::make_readable,
};

/// The folder of all images.
const FOLDER: &str = "/var/lib/netsplit/hosts";

/// The root folder of the Debian that is booted as hosts.
pub const IMAGE: &str = "/var/lib/netsplit/hosts/bookworm";

/// The same for hosts with Pacemaker.
pub const PACEMAKER_IMAGE: &str = "/var/lib/netsplit/hosts/bookworm-pacemaker";

/// The programs that install and boot an image, each with its Debian package.
pub(crate) const TOOLS: [(&str, &str); 5] = [
    ("systemd-nspawn", "systemd-container"),
    ("mmdebstrap", "mmdebstrap"),
    ("ip", "iproute2"),
    ("nsenter", "util-linux"),
    ("ssh-keygen", "openssh-client"),
];

/// The packages in every image. The hosts of real clusters have them, too.
const COMMON_PACKAGES: &[&str] = &[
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
];

/// A Debian for the hosts of one kind of cluster. It has only the packages of that kind, so it is made sooner.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Image {
    pub(crate) folder: &'static str,
    /// Its name in the list of what is missing.
    pub(crate) what: &'static str,
    own_packages: &'static [&'static str],
    /// The units that its own packages enable.
    units: &'static str,
}

pub(crate) const PATRONI: Image = Image {
    folder: IMAGE,
    what: "a Debian that is booted as hosts (800 MB)",
    own_packages: &[
        "etcd-server",
        "haproxy",
        "pgbouncer",
        // ZooKeeper, without the desktop libraries that the package `zookeeper` needs.
        "libzookeeper-java",
        "openjdk-17-jre-headless",
    ],
    units: "etcd haproxy pgbouncer",
};

pub(crate) const PACEMAKER: Image = Image {
    folder: PACEMAKER_IMAGE,
    what: "a Debian with Pacemaker that is booted as hosts (600 MB)",
    own_packages: &[
        "corosync",
        "pacemaker",
        "pacemaker-cli-utils",
        "resource-agents",
        "resource-agents-paf",
        "iptables",
        "iputils-arping",
        "iputils-ping",
        "psmisc",
    ],
    units: "corosync pacemaker",
};

/// Keeps other users out of the images. An image has programs that run as root for every user, and gets no updates. Its files have the ids
/// of this machine's accounts.
pub fn close_images() -> Result<(), SetupError> {
    let folder = Path::new(FOLDER);
    fs::set_permissions(folder, fs::Permissions::from_mode(0o700)).map_err(SetupError::cannot_make(folder))
}

/// Returns whether this process cannot see which images are there.
pub(crate) fn are_hidden() -> bool {
    fs::read_dir(FOLDER).is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
}

impl Image {
    pub(crate) fn packages(&self) -> Vec<&'static str> {
        [COMMON_PACKAGES, self.own_packages].concat()
    }

    /// Returns whether it is there, with all its packages.
    pub(crate) fn is_complete(&self) -> bool {
        let status =
            fs::read_to_string(Path::new(self.folder).join("var/lib/dpkg/status")).unwrap_or_default();
        let installed: Vec<_> = status.lines().filter_map(|line| line.strip_prefix("Package: ")).collect();
        self.packages().iter().all(|package| installed.contains(package))
    }

    /// Installs it. None of its servers starts when it boots.
    pub(crate) fn make(&self, stop: Stop<'_>) -> Result<(), SetupError> {
        let folder = Path::new(self.folder);
        let failed = || SetupError::cannot_make(folder);
        let parent = folder.parent().unwrap_or(folder);
        make_readable(parent)?;
        close_images()?;
        let draft = tempfile::tempdir_in(parent).map_err(failed())?;
        let tree = draft.path().join("tree");
        let (path, text) = NO_CLUSTER;
        let mut mmdebstrap = Command::new("mmdebstrap");
        mmdebstrap
            .args([
                "--variant=minbase",
                "--dpkgopt=force-unsafe-io",
                "--dpkgopt=path-exclude=/usr/share/doc/*",
            ])
            .arg(format!("--include={}", self.packages().join(",")))
            .arg(format!(
                "--essential-hook=mkdir -p \"$(dirname \"$1{path}\")\" && echo '{}' > \"$1{path}\"",
                text.trim_end()
            ))
            .arg(format!("--customize-hook=chroot \"$1\" systemctl disable {} postgresql", self.units))
            .arg("bookworm")
            .arg(&tree);
        program::run_quietly(&mut mmdebstrap, stop)?;
        if folder.exists() {
            fs::remove_dir_all(folder).map_err(failed())?;
        }
        // Rename the folder when it is complete, because the next set-up checks only its list of packages.
        fs::rename(&tree, folder).map_err(failed())
    }
}
