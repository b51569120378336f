//! User namespaces (`user_namespaces(7)`), in which an ordinary user may manage networks.
//!
//! The user keeps their ids in there. So the programs that netsplit starts get none of its capabilities.

use std::{
    ffi::CStr,
    fs::File,
    io,
    os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd},
    path::PathBuf,
};

use rustix::{
    fs::{Mode, OFlags, open},
    io::{Errno, write},
    process::{Signal, WaitOptions, getegid, geteuid, getpid, kill_process, waitpid},
    thread::{LinkNameSpaceType, UnshareFlags, move_into_link_name_space, unshare_unsafe},
};

use super::processes::fork;
use crate::{is_in_user_namespace, network};
use netsplit_spec::cluster::Target;

/// The fix if a machine forbids user namespaces.
pub const FORBIDDEN_FIX: &str = "run netsplit with sudo, or allow user namespaces: on Ubuntu with \
    `sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`, elsewhere by the sysctls user.max_user_namespaces and \
    kernel.unprivileged_userns_clone; a container needs `--privileged`";

/// The lines that map a user's ids to themselves.
struct IdMaps {
    users: String,
    groups: String,
}

impl IdMaps {
    fn own() -> Self {
        let (user, group) = (geteuid().as_raw(), getegid().as_raw());
        Self { users: format!("{user} {user} 1"), groups: format!("{group} {group} 1") }
    }

    /// Moves this process into a new user namespace, and into new namespaces of these kinds. Allocates nothing.
    fn unshare(&self, kinds: UnshareFlags) -> Result<(), Errno> {
        let set = |file: &CStr, text: &str| {
            write(open(file, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty())?, text.as_bytes()).map(drop)
        };
        // SAFETY: the flags separate namespaces, and not the table of file descriptors.
        unsafe { unshare_unsafe(UnshareFlags::NEWUSER | kinds) }?;
        set(c"/proc/self/setgroups", "deny")?;
        set(c"/proc/self/uid_map", &self.users)?;
        set(c"/proc/self/gid_map", &self.groups)
    }
}

/// Moves this process into new namespaces of these kinds. Returns whether that needed a user namespace. Call it before any thread starts.
pub fn unshare(kinds: UnshareFlags) -> io::Result<bool> {
    // SAFETY: the callers' flags separate namespaces, and not the table of file descriptors.
    if unsafe { unshare_unsafe(kinds.difference(UnshareFlags::FILES)) }.is_ok() {
        return Ok(false);
    }
    IdMaps::own().unshare(kinds)?;
    Ok(true)
}

/// Creates a named network namespace that this user's programs can [`join`].
///
/// A program without capabilities has all of them in a user namespace that its user has created below its own. So without root, the
/// network gets such a user namespace. Only a process with one thread can create one.
pub fn add_joinable_namespace(target: &Target) -> io::Result<()> {
    if geteuid().is_root() || !is_in_user_namespace() {
        return network::add_namespace(target);
    }
    let maps = IdMaps::own();
    // SAFETY: the child only makes system calls, and allocates nothing.
    let Some(child) = (unsafe { fork() })? else {
        let outcome = maps.unshare(UnshareFlags::NEWNET).and_then(|()| kill_process(getpid(), Signal::STOP));
        // SAFETY: ends the child without running the parent's handlers.
        unsafe { libc::_exit(outcome.err().map_or(0, Errno::raw_os_error)) }
    };
    let status = waitpid(Some(child), WaitOptions::UNTRACED)?.map(|(_, status)| status);
    if let Some(status) = status.filter(|status| !status.stopped()) {
        return Err(io::Error::from_raw_os_error(status.exit_status().unwrap_or(libc::EINTR)));
    }
    let named =
        network::name_namespace(&PathBuf::from(format!("/proc/{}/ns/net", child.as_raw_pid())), target);
    kill_process(child, Signal::KILL)?;
    waitpid(Some(child), WaitOptions::empty())?;
    named
}

/// Moves this process into a namespace of [`add_joinable_namespace`]. Call it before any thread starts.
pub fn join(target: &Target) -> io::Result<()> {
    if crate::namespace_of(target) == crate::namespace_of(&Target::Local) {
        return Ok(());
    }
    let network = File::open(target.namespace_path())?;
    let enter_network = || move_into_link_name_space(network.as_fd(), Some(LinkNameSpaceType::Network));
    match enter_network() {
        Err(Errno::PERM) => {}
        entered => return Ok(entered?),
    }
    // SAFETY: `NS_GET_USERNS` takes no argument, and returns a new descriptor (`ioctl_nsfs(2)`).
    let owner = unsafe {
        match libc::ioctl(network.as_raw_fd(), libc::NS_GET_USERNS) {
            -1 => return Err(io::Error::last_os_error()),
            descriptor => OwnedFd::from_raw_fd(descriptor),
        }
    };
    move_into_link_name_space(owner.as_fd(), Some(LinkNameSpaceType::User))?;
    Ok(enter_network()?)
}
