//! Finds the process of a server that the inventory describes in `[system.server]`.

use std::{fs, io, path::Path};

use crate::{arguments, begin_of, file_name, is_own, parent_of, pids, unit_of};
use netsplit_base::private::Owner;
use netsplit_spec::{
    cluster::{Node, Server},
    system::ServerSpec,
};

/// Notes the process that a lab has started for a server. Its beginning tells it from a later one with the same id.
pub fn note_process(server: Server, node: &Node, pid: u32) -> io::Result<()> {
    let file = node.process_file(server).ok_or(io::ErrorKind::NotFound)?;
    Owner::process().write(&file, format!("{pid} {}\n", begin_of(pid).unwrap_or_default()))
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
    let mut first = match spec.service() {
        Some(unit) if has_systemd => first_of_unit(&unit, spec.program.as_deref(), is_there),
        _ => first_of_programs(&program_names(&server, spec), is_there),
    };
    if server == Server::Postgres {
        first.retain(|pid| !only_prints(&arguments(*pid)) && begin_of(*pid).is_some());
    }
    first.into_iter().map(below_shells).collect()
}

/// Returns whether `postgres` with these arguments prints a setting or its version, and ends. `pg_ctl status` runs it so.
fn only_prints(arguments: &[String]) -> bool {
    arguments.iter().any(|word| ["-C", "-V", "--version"].contains(&word.as_str()))
}

/// A process of a unit whose parent is not in that unit.
struct FirstProcess {
    pid: u32,
    unit: String,
    begin: u64,
    /// Whether it runs the `program` that the inventory names.
    is_named: bool,
}

/// Returns the server's process in a unit. If the name stands for further units, their first processes follow.
fn first_of_unit(unit: &str, program: Option<&str>, is_there: &dyn Fn(u32) -> bool) -> Vec<u32> {
    let in_unit =
        pids().filter(|pid| unit_of(*pid).is_some_and(|actual| stands_for(unit, &actual)) && is_there(*pid));
    let mut first = Vec::new();
    for pid in without_children(&in_unit.collect::<Vec<_>>()) {
        // The process may have ended since.
        if let (Some(unit), Some(begin)) = (unit_of(pid), begin_of(pid)) {
            first.push(FirstProcess {
                pid,
                unit,
                begin,
                is_named: program.is_some_and(|program| runs(pid, program)),
            });
        }
    }
    without_helpers(first)
}

/// Keeps the oldest process of the named program, or else the oldest one, and those of other units. A unit also has helpers, such as that of
/// `ExecStop`, and daemons that its server has started.
fn without_helpers(mut first: Vec<FirstProcess>) -> Vec<u32> {
    first.sort_by_key(|process| (!process.is_named, process.begin));
    let Some(server) = first.first() else { return Vec::new() };
    let kept = first.iter().filter(|process| process.pid == server.pid || process.unit != server.unit);
    kept.map(|process| process.pid).collect()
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

/// Returns the processes whose parent is not among them, and that have not ended.
fn without_children(processes: &[u32]) -> Vec<u32> {
    processes
        .iter()
        .copied()
        .filter(|pid| parent_of(pid).is_some_and(|parent| !processes.contains(&parent)))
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

#[test]
fn a_unit_can_have_an_older_daemon_than_its_server() {
    let process = |pid: u32, unit: &str, is_named| FirstProcess {
        pid,
        unit: unit.to_owned(),
        begin: pid.into(),
        is_named,
    };
    assert_eq!(without_helpers(vec![process(7, "a", false), process(9, "a", true)]), [9]);
    assert_eq!(
        without_helpers(vec![process(9, "a", false), process(8, "b", false), process(7, "a", false)]),
        [7, 8]
    );
}

#[test]
fn a_process_that_has_ended_or_only_prints_is_no_server() {
    assert_eq!(without_children(&[std::process::id(), u32::MAX]), [std::process::id()]);
    assert!(only_prints(&["postgres", "-C", "data_directory", "-D", "/etc/pg"].map(str::to_owned)));
    assert!(!only_prints(&["postgres", "-D", "/etc/pg", "-c", "fsync=off"].map(str::to_owned)));
}
