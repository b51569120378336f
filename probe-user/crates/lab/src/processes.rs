//! Finds and signals the processes in a lab's namespaces.

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    process::{Child, ExitStatus},
    sync::{Arc, OnceLock},
    thread,
    time::Duration,
};

use rustix::process::{Signal, pidfd_send_signal};

use super::{LabError, network};
use netsplit_base::clock::wait_until;
use netsplit_host::{
    arguments, is_stopped, namespace_of, namespace_of_process, pids,
    residents::{self, hold, is_in, pids_in},
};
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

pub(crate) fn kill_all(targets: &[Target]) -> Result<(), LabError> {
    residents::kill_all(targets).map_err(LabError::Unkillable)
}

/// Returns the process id on the first line of a file, if that process is in the namespace.
pub(crate) fn pid_of(file: &Path, target: &Target) -> Option<u32> {
    let text = fs::read_to_string(file).ok()?;
    let pid = text.lines().next()?.trim().parse().ok()?;
    is_in(pid, target).then_some(pid)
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
