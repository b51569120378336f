//! The state of a process in `/proc/PID/stat` (`proc_pid_stat(5)`).

use std::fs;

/// Returns the parent's id, the fourth field of `/proc/PID/stat`.
pub(super) fn parent_of(pid: u32) -> Option<u32> {
    behind_the_name(pid)?.split_whitespace().nth(1)?.parse().ok()
}

/// Returns when a process began, in ticks since the machine booted, the field 22 of `/proc/PID/stat`. A zombie has ended.
pub(crate) fn begin_of(pid: u32) -> Option<u64> {
    let fields = behind_the_name(pid)?;
    let mut fields = fields.split_whitespace();
    let state = fields.next()?;
    fields.nth(18)?.parse().ok().filter(|_| !["Z", "X"].contains(&state))
}

/// Returns whether a signal has stopped the process (`proc_pid_stat(5)`: `T`).
pub fn is_stopped(pid: u32) -> bool {
    behind_the_name(pid).is_some_and(|fields| fields.trim_start().starts_with('T'))
}

/// Returns the fields of `/proc/PID/stat` from the third on. The second is the name, which can contain anything, so it
/// ends at the last `)`.
fn behind_the_name(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(stat.rsplit_once(')')?.1.to_owned())
}
