//! Finds out what this machine allows, by trying it. Root in a container may do less than its user id says.

use std::{fs, io, os::unix::net::UnixDatagram, path::Path, process::Command};

use rustix::net::sockopt::set_socket_recv_buffer_size_force;

use super::part::Need;
use crate::{command, debian, setup};

/// A setting of the kernel that can forbid user namespaces to ordinary users.
struct Sysctl {
    name: &'static str,
    forbids: &'static str,
    allows: &'static str,
}

/// Ubuntu sets this, and so do the runners of GitHub.
const APPARMOR: Sysctl =
    Sysctl { name: "kernel.apparmor_restrict_unprivileged_userns", forbids: "1", allows: "0" };

const USER_NAMESPACES: [Sysctl; 3] = [
    APPARMOR,
    Sysctl { name: "kernel.unprivileged_userns_clone", forbids: "0", allows: "1" },
    Sysctl { name: "user.max_user_namespaces", forbids: "0", allows: "10000" },
];

impl Sysctl {
    fn file(&self) -> String {
        format!("/proc/sys/{}", self.name.replace('.', "/"))
    }
}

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
                (!works).then(|| why_no_user_namespaces(|file| fs::read_to_string(file).ok()))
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

/// Names the settings that forbid user namespaces. `read` returns the content of a file.
fn why_no_user_namespaces(read: impl Fn(&str) -> Option<String>) -> String {
    let why = "this machine forbids user namespaces to ordinary users";
    let forbids = |sysctl: &&Sysctl| read(&sysctl.file()).is_some_and(|value| value.trim() == sysctl.forbids);
    let fixes: Vec<_> = USER_NAMESPACES
        .iter()
        .filter(forbids)
        .map(|sysctl| format!("{}={}", sysctl.name, sysctl.allows))
        .collect();
    if fixes.is_empty() {
        return why.to_owned();
    }
    format!("{why}: `sysctl -w {}` allows them until the next boot", fixes.join(" "))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_setting_that_forbids_user_namespaces_is_named() {
        let ubuntu = |file: &str| Some(if file.contains("max_user") { "63000\n" } else { "1\n" }.to_owned());
        let why = why_no_user_namespaces(ubuntu);
        assert!(why.contains("`sysctl -w kernel.apparmor_restrict_unprivileged_userns=0` allows"), "{why}");
        assert!(!why_no_user_namespaces(|_| None).contains("sysctl"));
    }

    #[test]
    fn the_workflow_allows_user_namespaces_before_its_tests() {
        let workflow = fs::read_to_string(crate::root().join(".github/workflows/run.yml")).unwrap();
        let (before, _) = workflow.split_once("run: ${{ inputs.command }}").unwrap();
        assert!(before.contains(&format!("run: echo {} > {}\n", APPARMOR.allows, APPARMOR.file())));
    }
}
