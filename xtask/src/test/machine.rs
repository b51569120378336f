//! Finds out what this machine allows, by trying it. Root in a container may do less than its user id says.

use std::{io, os::unix::net::UnixDatagram, path::Path, process::Command};

use rustix::net::sockopt::set_socket_recv_buffer_size_force;

use super::parts::Need;
use crate::{command, debian, setup};

pub(super) struct Machine {
    privileges: Result<(), String>,
}

impl Machine {
    pub(super) fn new() -> Self {
        Self { privileges: try_privileges() }
    }

    /// Returns why the machine cannot meet a need, and what would change that.
    pub(super) fn lacks(&self, need: Need) -> Option<String> {
        match need {
            Need::Privileges => self.privileges.clone().err(),
            Need::UserNamespaces => {
                let line = "--reuid=65534 --regid=65534 --clear-groups unshare --map-root-user --net true";
                let works = command::output(Command::new("setpriv").args(line.split(' '))).is_some();
                (!works).then(|| "this machine forbids user namespaces to ordinary users".to_owned())
            }
            Need::Debian12 => (!debian::is_bookworm()).then(|| "this machine is no Debian 12".to_owned()),
            Need::Component(name) => {
                let verb = name.trim_start_matches("rust");
                let works = command::output(command::cargo().args([verb, "--version"])).is_some();
                (!works).then(|| format!("{name} is missing: run `rustup component add {name}`"))
            }
            Need::Installed(group) => setup::obstacle(group),
        }
    }
}

fn try_privileges() -> Result<(), String> {
    if !command::is_root() {
        return Err(format!("only root may cut: run the tests {}", command::AS_ROOT));
    }
    let refused = |what: &str, error: io::Error| {
        format!(
            "root may not {what} here ({error}): use a virtual machine, or a container with `--privileged`"
        )
    };
    try_namespaces().map_err(|error| refused("make namespaces and mount a bpffs", error))?;
    try_net_admin().map_err(|error| refused("change networks", error))?;
    try_bpf().map_err(|error| refused("use eBPF", error))?;
    if Path::new("/sys/kernel/btf/vmlinux").exists() {
        Ok(())
    } else {
        Err("the kernel has no BTF: boot one with CONFIG_DEBUG_INFO_BTF".to_owned())
    }
}

fn try_namespaces() -> io::Result<()> {
    let line = "--net --mount --pid --fork --mount-proc mount -t bpf bpf /sys/fs/bpf";
    let output = Command::new("unshare").args(line.split(' ')).output()?;
    let said = String::from_utf8_lossy(&output.stderr);
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(said.lines().next().unwrap_or_default()))
    }
}

/// Sets an option that needs `CAP_NET_ADMIN`, on a socket that is closed at once.
fn try_net_admin() -> io::Result<()> {
    Ok(set_socket_recv_buffer_size_force(UnixDatagram::unbound()?, 4096)?)
}

/// Asks for the id of the first program, which a filter of system calls can forbid.
fn try_bpf() -> io::Result<()> {
    const BPF_PROG_GET_NEXT_ID: libc::c_int = 11;
    let mut ids = [0_u32; 2];
    // SAFETY: the kernel reads the first number and writes the second. Both outlive the call.
    let result =
        unsafe { libc::syscall(libc::SYS_bpf, BPF_PROG_GET_NEXT_ID, ids.as_mut_ptr(), size_of_val(&ids)) };
    let error = io::Error::last_os_error();
    if result == 0 || error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) }
}
