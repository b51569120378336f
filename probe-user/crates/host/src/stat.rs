//! Reads the command line, the state, the ids and the environment of a process from `/proc`.

use std::{
    ffi::{OsStr, OsString},
    fmt::Display,
    fs, io,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

use procfs::{
    LoadAverage,
    process::{Stat, Status},
};

use crate::read_proc;

/// Returns the ids of all processes of this machine.
pub fn pids() -> impl Iterator<Item = u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns a process's command line. The last word is empty, because the kernel ends each word with a NUL. `procfs` would leave out
/// each empty argument.
pub fn arguments(pid: u32) -> Vec<String> {
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    line.split(|byte| *byte == 0).map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// Returns the parent's id. `process` is an id, or `self`.
pub fn parent_of(process: impl Display) -> Option<u32> {
    Some(stat_of(process)?.ppid.cast_unsigned())
}

/// Returns the children of a process, their children, and so on.
pub fn descendants_of(ancestor: u32) -> Vec<u32> {
    let all: Vec<_> = pids().filter_map(|pid| Some((pid, parent_of(pid)?))).collect();
    let (mut found, mut next) = (vec![ancestor], 0);
    while let Some(&known) = found.get(next) {
        found.extend(all.iter().filter(|(_, parent)| *parent == known).map(|(pid, _)| pid));
        next += 1;
    }
    found.split_off(1)
}

/// Returns when a process began, in ticks since the machine booted. A zombie has ended.
pub fn begin_of(pid: u32) -> Option<u64> {
    let stat = stat_of(pid)?;
    if matches!(stat.state, 'Z' | 'X') { None } else { Some(stat.starttime) }
}

/// Returns whether a signal has stopped the process (`proc_pid_stat(5)`: `T`).
pub fn is_stopped(pid: u32) -> bool {
    stat_of(pid).is_some_and(|stat| stat.state == 'T')
}

/// Returns the ids of the process `first`, of all younger processes, and perhaps of older ones.
pub fn pids_since(first: u32) -> impl Iterator<Item = u32> {
    // If the newest id is lower, the ids have started again from the lowest.
    let load = read_proc::<LoadAverage>("loadavg");
    let lowest = if load.is_ok_and(|load| load.latest_pid >= first) { first } else { 0 };
    pids().filter(move |pid| *pid >= lowest)
}

/// Returns whether a thread of the process runs, or waits for a CPU (`proc_pid_stat(5)`: `R`).
pub fn is_runnable(pid: u32) -> bool {
    let mut threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    threads.any(|thread| {
        let stat = stat_of(format_args!("{pid}/task/{}", thread.file_name().display()));
        stat.is_some_and(|stat| stat.state == 'R')
    })
}

fn stat_of(process: impl Display) -> Option<Stat> {
    read_proc(format_args!("{process}/stat")).ok()
}

/// Returns the users, groups and capabilities of a process (`proc_pid_status(5)`).
pub fn status_of(pid: u32) -> io::Result<Status> {
    read_proc(format_args!("{pid}/status"))
}

/// Returns the variables with which a process was started (`proc_pid_environ(5)`).
pub fn environment_of(pid: u32) -> io::Result<Vec<(OsString, OsString)>> {
    let variable = |entry: &[u8]| {
        let at = entry.iter().position(|byte| *byte == b'=')?;
        Some((OsStr::from_bytes(&entry[..at]).to_owned(), OsStr::from_bytes(&entry[at + 1..]).to_owned()))
    };
    Ok(fs::read(format!("/proc/{pid}/environ"))?.split(|byte| *byte == 0).filter_map(variable).collect())
}

/// Returns the path at which this process finds a file that another one names.
pub fn file_of(pid: u32, file: &Path) -> PathBuf {
    match file.strip_prefix("/") {
        Ok(below_root) => PathBuf::from(format!("/proc/{pid}/root")).join(below_root),
        Err(_) => PathBuf::from(format!("/proc/{pid}/cwd")).join(file),
    }
}
