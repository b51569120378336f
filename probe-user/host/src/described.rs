//! Finds the process of a server that the inventory describes in `[system.server]`.

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

use rustix::fs::{Mode, OFlags, open};

use crate::{arguments, begin_of, file_name, is_own, parent_of, pids, unit_of};
use netsplit_model::{
    cluster::{Node, Server},
    system::ServerSpec,
};

/// Notes the process that a lab has started for a server. Its beginning tells it from a later one with the same id.
pub fn note_process(server: Server, node: &Node, pid: u32) -> io::Result<()> {
    let file = node.process_file(server).ok_or(io::ErrorKind::NotFound)?;
    // The folder belongs to the servers' user, so root follows no link there.
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    let mut file = fs::File::from(open(file, flags, Mode::from_raw_mode(0o644))?);
    file.write_all(format!("{pid} {}\n", begin_of(pid).unwrap_or_default()).as_bytes())
}

/// Returns the first processes of the server: the one that a lab has started, those of its systemd unit, or those of its program.
/// `is_there` says whether a process is on the node.
pub(crate) fn first_processes(
    server: Server,
    spec: &ServerSpec,
    node: &Node,
    is_there: &dyn Fn(u32) -> bool,
) -> Vec<u32> {
    let noted = node.process_file(server).and_then(|file| fs::read_to_string(file).ok());
    if let Some(noted) = noted {
        if let Some(pid) = still_running(&noted)
            && is_there(pid)
        {
            return vec![below_shells(pid)];
        }
        // Another server of the lab may run the same program.
        if spec.program.is_none() {
            return Vec::new();
        }
    }
    let has_systemd = is_own(&node.transport) && Path::new("/run/systemd/system").is_dir();
    let first = match spec.service() {
        Some(unit) if has_systemd => first_of_unit(&unit, is_there),
        _ => first_of_programs(&program_names(&server, spec), is_there),
    };
    first.into_iter().map(below_shells).collect()
}

/// Returns the oldest first process of a unit. If the name stands for further units, their first processes follow.
fn first_of_unit(unit: &str, is_there: &dyn Fn(u32) -> bool) -> Vec<u32> {
    let in_unit =
        pids().filter(|pid| unit_of(*pid).is_some_and(|actual| stands_for(unit, &actual)) && is_there(*pid));
    let mut first = without_children(&in_unit.collect::<Vec<_>>());
    first.sort_by_key(|pid| begin_of(*pid));
    let Some(&oldest) = first.first() else { return first };
    // systemd also runs helpers in the unit, such as that of `ExecStop`.
    let unit_of_oldest = unit_of(oldest);
    first.retain(|pid| *pid == oldest || unit_of(*pid).is_some_and(|unit| Some(unit) != unit_of_oldest));
    first
}

fn first_of_programs(programs: &[&str], is_there: &dyn Fn(u32) -> bool) -> Vec<u32> {
    let running = pids().filter(|pid| programs.iter().any(|program| runs(*pid, program)) && is_there(*pid));
    without_children(&running.collect::<Vec<_>>())
}

/// Returns the program that the inventory names, or else the names of the server and of its unit.
fn program_names<'a>(server: &'a Server, spec: &'a ServerSpec) -> Vec<&'a str> {
    match (&spec.program, &spec.unit) {
        (Some(program), _) => vec![program],
        (None, Some(unit)) => vec![server.word(), unit.trim_end_matches(".service")],
        (None, None) => vec![server.word()],
    }
}

/// Returns the processes whose parent is not among them.
fn without_children(processes: &[u32]) -> Vec<u32> {
    processes
        .iter()
        .copied()
        .filter(|pid| parent_of(pid).is_none_or(|parent| !processes.contains(&parent)))
        .collect()
}

/// Returns whether the unit that a file names means the unit of a process. Debian's `postgresql.service` has no process. It starts a unit
/// for each cluster, and the name of that one has the version.
fn stands_for(named: &str, own: &str) -> bool {
    let version = own.strip_prefix("postgresql@").and_then(|rest| rest.strip_suffix("-main.service"));
    named == own || named == "postgresql.service" && version.is_some_and(|it| it.parse::<u32>().is_ok())
}

fn still_running(note: &str) -> Option<u32> {
    let (pid, begin) = note.trim().split_once(' ')?;
    pid.parse().ok().filter(|pid| begin_of(*pid).is_some_and(|is| is.to_string() == begin))
}

/// Returns whether a process runs this program. A server can write a title over its arguments, and a script has its interpreter first.
fn runs(pid: u32, program: &str) -> bool {
    let words = arguments(pid);
    let first = words.first().and_then(|title| title.split([' ', ':']).next());
    let name = || fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    first.is_some_and(|first| file_name(first) == file_name(program))
        || name().trim_end() == file_name(program)
}

/// Returns the program that a shell waits for, or else the process itself. A signal to the shell would not reach the server.
fn below_shells(pid: u32) -> u32 {
    if !["sh", "dash", "bash"].iter().any(|shell| runs(pid, shell)) {
        return pid;
    }
    let children = pids().filter(|child| parent_of(child) == Some(pid));
    children
        .filter_map(|child| Some((begin_of(child)?, child)))
        .min()
        .map_or(pid, |(_, child)| below_shells(child))
}

#[test]
fn the_unit_postgresql_stands_for_the_main_cluster_of_any_version() {
    for own in ["postgresql.service", "postgresql@15-main.service", "postgresql@17-main.service"] {
        assert!(stands_for("postgresql.service", own), "{own}");
    }
    assert!(!stands_for("postgresql.service", "postgresql@17-shop-main.service"));
    assert!(!stands_for("postgresql@15-main.service", "postgresql@17-main.service"));
}
