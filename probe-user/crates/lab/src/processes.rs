//! Finds and signals the processes in a lab's namespaces.

use std::{
    collections::BTreeSet,
    fs, io,
    os::fd::OwnedFd,
    path::Path,
    process::{Child, ExitStatus},
    sync::{Arc, OnceLock},
    thread,
    time::Duration,
};

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::{LabError, network};
use netsplit_base::clock::wait_until;
use netsplit_host::{arguments, is_stopped, namespace_id, namespace_of_process, pids};
use netsplit_protocol::agent::NamespaceId;
use netsplit_spec::cluster::Target;

/// The exit status of a child, once it has ended.
pub(crate) type Exit = Arc<OnceLock<ExitStatus>>;

/// Waits for a child as long as this process lives, so that its end is noticed and leaves no zombie.
pub(crate) fn watch(mut child: Child) -> Exit {
    let exit = Exit::default();
    let noted = Arc::clone(&exit);
    thread::spawn(move || {
        if let Ok(status) = child.wait() {
            let _ = noted.set(status);
        }
    });
    exit
}

/// Returns every process whose main thread is in one of the namespaces.
///
/// Zombies are left out, because they have left their namespaces.
fn pids_in(targets: &[Target]) -> Vec<u32> {
    let namespaces: Vec<_> = targets.iter().filter_map(namespace_of).collect();
    if namespaces.is_empty() {
        return Vec::new();
    }
    pids().filter(|pid| namespace_of_process(*pid).is_some_and(|id| namespaces.contains(&id))).collect()
}

/// Returns the processes of a namespace that SIGSTOP has stopped.
pub(crate) fn stopped_in(target: &Target) -> Vec<u32> {
    let mut pids = pids_in(std::slice::from_ref(target));
    pids.retain(|pid| is_stopped(*pid));
    pids
}

/// Returns the processes of a namespace whose title contains this word.
pub(crate) fn titled(target: &Target, word: &str) -> Vec<u32> {
    let mut pids = pids_in(std::slice::from_ref(target));
    pids.retain(|pid| arguments(*pid).iter().any(|title| title.contains(word)));
    pids
}

/// Returns a process's name: for servers as people write it, for others the kernel's.
pub(crate) fn name(pid: u32) -> String {
    let kernel = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    match kernel.trim_end() {
        "patroni" => "Patroni",
        "postgres" => "PostgreSQL",
        "haproxy" => "HAProxy",
        other => other,
    }
    .to_owned()
}

pub(crate) fn is_in(pid: u32, target: &Target) -> bool {
    namespace_of(target).is_some_and(|namespace| namespace_of_process(pid) == Some(namespace))
}

/// Sends a signal if the process is in one of the namespaces, and returns whether it was sent.
///
/// A pidfd holds the process while its namespace is checked, so the signal never reaches another process that reuses
/// the id.
pub(crate) fn signal(pid: u32, targets: &[Target], signal: Signal) -> io::Result<bool> {
    let Some(process) = hold(pid) else { return Ok(false) };
    if !targets.iter().any(|target| is_in(pid, target)) {
        return Ok(false);
    }
    match pidfd_send_signal(&process, signal) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::SRCH) => Ok(false),
        Err(errno) => Err(errno.into()),
    }
}

fn hold(pid: u32) -> Option<OwnedFd> {
    pidfd_open(Pid::from_raw(pid.try_into().ok()?)?, PidfdFlags::empty()).ok()
}

/// Switches a machine off at one instant.
///
/// Its processes stop first, so that a client on the machine cannot commit what the standbys no longer get. Its link goes down before
/// they are killed, so that no peer notices their end.
pub(crate) fn power_off(target: &Target) -> Result<(), LabError> {
    if let Some(namespace) = namespace_of(target) {
        freeze(|pid| namespace_of_process(pid) == Some(namespace));
    }
    let link_down = network::switch_power(target, false);
    // No process stays frozen, even if the link is still up.
    kill_all(std::slice::from_ref(target))?;
    link_down
}

/// Stops the processes of a machine with SIGSTOP, including those that they fork meanwhile.
fn freeze(is_of_machine: impl Fn(u32) -> bool) {
    let mut found = BTreeSet::new();
    wait_until(Duration::from_secs(1), Duration::from_millis(1), || {
        let new = pids().filter(|pid| is_of_machine(*pid) && found.insert(*pid));
        // The search is slow, so it ends before the first signal. An id may have been reused before it was held.
        let held: Vec<_> = new.filter_map(|pid| hold(pid).filter(|_| is_of_machine(pid))).collect();
        for process in &held {
            // The process may have ended.
            let _ = pidfd_send_signal(process, Signal::STOP);
        }
        held.is_empty()
    });
}

/// Kills processes until none is left in the namespaces. A daemon may fork while it is being killed.
pub(crate) fn kill_all(targets: &[Target]) -> Result<(), LabError> {
    let mut pids = Vec::new();
    let are_gone = wait_until(Duration::from_secs(5), Duration::from_millis(10), || {
        pids = pids_in(targets);
        for &pid in &pids {
            if let Err(error) = signal(pid, targets, Signal::KILL) {
                tracing::warn!(pid, %error, "a process of the lab cannot be killed");
            }
        }
        pids.is_empty()
    });
    if are_gone { Ok(()) } else { Err(LabError::Unkillable(pids)) }
}

/// Returns the process id on the first line of a file, if that process is in the namespace.
pub(crate) fn pid_of(file: &Path, target: &Target) -> Option<u32> {
    let text = fs::read_to_string(file).ok()?;
    let pid = text.lines().next()?.trim().parse().ok()?;
    is_in(pid, target).then_some(pid)
}

fn namespace_of(target: &Target) -> Option<NamespaceId> {
    // A lab's target is always a named namespace. Processes in this machine's own are never searched.
    matches!(target, Target::Netns(_)).then(|| namespace_id(&target.namespace_path()))?
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_freeze_stops_all_processes_of_the_machine_and_no_other() {
        let mut children = [(); 3].map(|()| Command::new("sleep").arg("60").spawn().unwrap());
        let [first, second, other] = children.each_ref().map(Child::id);
        freeze(|pid| pid == first || pid == second);
        let are_stopped = wait_until(Duration::from_secs(5), Duration::from_millis(10), || {
            is_stopped(first) && is_stopped(second)
        });
        let is_other_stopped = is_stopped(other);
        for child in &mut children {
            child.kill().unwrap();
            child.wait().unwrap();
        }
        assert!(are_stopped);
        assert!(!is_other_stopped);
    }
}
