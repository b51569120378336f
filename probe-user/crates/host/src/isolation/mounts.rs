//! The mounts of an isolated process. All other files stay as they are.

use std::{
    fs::{self, DirEntry, File},
    io,
    os::{fd::AsRawFd, unix::fs::symlink},
    path::Path,
};

use rustix::{
    io::Errno,
    mount::{MountFlags, MountPropagationFlags, mount, mount_bind_recursive, mount_change},
};

pub(super) fn make_own(has_user_namespace: bool) -> io::Result<()> {
    mount_change("/", MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC)?;
    let flags = MountFlags::NOSUID | MountFlags::NODEV;
    mount("proc", "/proc", "proc", flags | MountFlags::NOEXEC, None)?;
    if !has_user_namespace {
        // The pins of eBPF end with this file system.
        match mount("bpf", "/sys/fs/bpf", "bpf", flags, Some(c"mode=0700")) {
            // There is no eBPF then.
            Ok(()) | Err(Errno::NOENT | Errno::NODEV | Errno::PERM) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    let old = File::open("/run")?;
    mount("tmpfs", "/run", "tmpfs", flags, Some(c"mode=0755"))?;
    for entry in fs::read_dir(format!("/proc/self/fd/{}", old.as_raw_fd()))? {
        let entry = entry?;
        // nscd would answer with the names of the machine.
        let name = entry.file_name();
        if name == "netns" || name == "nscd" || name.as_encoded_bytes().starts_with(b"netsplit") {
            continue;
        }
        if let Err(error) = show_again(&entry) {
            tracing::debug!(?name, %error, "an entry of /run is missing inside");
        }
    }
    // So would systemd-resolved, if `nsswitch.conf` names it first. Most machines lack its socket.
    let _ = mount_bind_recursive("/dev/null", "/run/systemd/resolve/io.systemd.Resolve");
    Ok(())
}

/// Makes an entry of the machine's `/run` appear in the new one.
fn show_again(entry: &DirEntry) -> io::Result<()> {
    let (kind, place) = (entry.file_type()?, Path::new("/run").join(entry.file_name()));
    if kind.is_symlink() {
        return symlink(fs::read_link(entry.path())?, place);
    }
    if kind.is_dir() {
        fs::create_dir(&place)?;
    } else {
        File::create_new(&place)?;
    }
    Ok(mount_bind_recursive(entry.path(), place)?)
}
