//! Ends the PostgreSQL servers of a lab so that their shared memory is freed, whichever manager runs them.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use rustix::process::Signal;

use super::{Layout, layout::Machine, processes};
use netsplit_base::clock::wait_until;
use netsplit_host::residents;

pub(crate) fn data_dir(layout: &Layout, machine: &Machine) -> PathBuf {
    layout.on(*machine).data_dir()
}

pub(crate) fn pid_file(layout: &Layout, machine: &Machine) -> PathBuf {
    data_dir(layout, machine).join("postmaster.pid")
}

/// Shuts PostgreSQL down so that it frees its shared memory, which SIGKILL would leave behind.
///
/// PostgreSQL gets SIGQUIT, its immediate shutdown (<https://www.postgresql.org/docs/15/server-shutdown.html>).
pub(crate) fn stop(layout: &Layout, machines: &[Machine]) {
    let mut waiting = Vec::new();
    for machine in machines {
        let target = layout.namespace(machine.name);
        let send =
            |pid, signal| residents::signal(pid, std::slice::from_ref(&target), signal).unwrap_or(false);
        if let Some(postmaster) = processes::pid_of(&pid_file(layout, machine), &target) {
            send(postmaster, Signal::QUIT);
            // A scenario may have paused it.
            send(postmaster, Signal::CONT);
            waiting.push((postmaster, target));
        }
    }
    let have_ended = || !waiting.iter().any(|(pid, target)| residents::is_in(*pid, target));
    wait_until(Duration::from_secs(3), Duration::from_millis(10), have_ended);
}

/// Removes the System V segment of a PostgreSQL that was killed, if no process uses it.
///
/// Line 7 of `postmaster.pid` has its key and id; `/proc/sysvipc/shm` has key, id and users. `procfs` cannot read that file if a segment
/// belongs to a user whose id is above 65535.
pub(crate) fn release_shared_memory(postmaster_pid: &Path) {
    let Ok(text) = fs::read_to_string(postmaster_pid) else { return };
    let Some(segment) = text.lines().nth(6).and_then(two_numbers) else { return };
    let segments = fs::read_to_string("/proc/sysvipc/shm").unwrap_or_default();
    if !is_orphan(&segments, segment) {
        return;
    }
    let (_, id) = segment;
    if let Err(error) = Command::new("ipcrm").args(["--shmem-id", &id.to_string()]).output() {
        tracing::warn!(id, %error, "a shared memory segment of the lab's PostgreSQL stays behind");
    }
}

fn is_orphan(segments: &str, segment: (i64, i64)) -> bool {
    segments.lines().skip(1).any(|line| {
        let users = line.split_whitespace().nth(6);
        two_numbers(line) == Some(segment) && users == Some("0")
    })
}

fn two_numbers(line: &str) -> Option<(i64, i64)> {
    let mut words = line.split_whitespace().map(str::parse);
    Some((words.next()?.ok()?, words.next()?.ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unused_segment_with_the_same_key_and_id_is_removed() {
        let segments = "\
       key      shmid perms                  size  cpid  lpid nattch   uid   gid  cuid  cgid
   4719204          3   600                    56  9173  9270      0   101   104   101   104
   4719205          4   600                    56  9173  9270      6   101   104   101   104
";
        assert!(is_orphan(segments, (4_719_204, 3)));
        assert!(!is_orphan(segments, (4_719_205, 4)), "in use");
        assert!(!is_orphan(segments, (4_719_204, 9)), "another segment");
        assert!(!is_orphan(segments, (1, 3)), "the key of another program");
    }
}
