//! The agent in an ephemeral container of a pod.
//!
//! One agent cuts. It stays in its own container, which outlives that of the database. Another one watches. It takes the root folder and the
//! user of the database's container, so that all other code finds files, sockets and processes there as it does on a host.

use std::{
    env,
    ffi::OsString,
    fs::{self, File},
    io,
    iter::successors,
    os::{fd::AsRawFd, unix::fs::fchown},
    path::Path,
    thread,
    time::Duration,
};

use rustix::{
    process::{DumpableBehavior, Gid, Uid, chroot, fchdir, set_dumpable_behavior},
    thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid},
};

pub use crate::in_pod::{Entered, entered, is_in_pod};
use crate::{
    Process, arguments, call_this_host, environment_of, in_pod::IN_POD, parent_of, pids, process::is_server,
    status_of,
};
use netsplit_base::{clock::wait_for, private::Owner};
use netsplit_protocol::wire::{EnteredContainer, PodOrder};
use netsplit_spec::cluster::Server;

/// The folder of the ephemeral container that has the notes of agents which watch. It belongs to the database's user.
const OWN_FOLDER: &str = "/run/netsplit-watch";

/// How long a container that runs as root may take to start its server.
const START_TIMEOUT: Duration = Duration::from_secs(15);

/// Makes this process an agent of a pod. Call it before any thread starts.
pub fn settle(order: PodOrder) -> io::Result<()> {
    let twice = || io::Error::other("the agent has a host already");
    call_this_host(order.own).map_err(|_| twice())?;
    let entered = order.enters.as_ref().map(enter).transpose();
    let entered = entered.map_err(|error| {
        io::Error::new(error.kind(), format!("the database's container cannot be entered: {error}"))
    })?;
    IN_POD.set(entered).map_err(|_| twice())
}

fn enter(container: &EnteredContainer) -> io::Result<Entered> {
    let gone = || io::Error::other("it has no process");
    let first = first_process(container.id.as_deref()).and_then(Process::open).ok_or_else(gone)?;
    let model = model_process(first.pid(), container.has_postgres);
    let status = status_of(model)?;
    let (uid, gid) = (Uid::from_raw(status.euid), Gid::from_raw(status.egid));
    Owner::process().create_folder(Path::new(OWN_FOLDER))?;
    let outside = File::open(OWN_FOLDER)?;
    // An earlier agent may have had another user, if the server had not started yet.
    fchown(&outside, Some(uid.as_raw()), Some(gid.as_raw()))?;
    set_thread_groups(&status.groups.into_iter().map(Gid::from_raw).collect::<Vec<_>>())?;
    set_thread_res_gid(gid, gid, gid)?;
    // Without CAP_SYS_PTRACE, only its own user can open the root folder of a process. Only root can make it the own one.
    set_thread_res_uid(Uid::ROOT, uid, Uid::ROOT)?;
    let root = File::open(format!("/proc/{model}/root"))?;
    // A server that changes its title overwrites its variables.
    let has_path = |all: &Vec<(OsString, OsString)>| all.iter().any(|(name, _)| name == "PATH");
    let variables =
        [first.pid(), model].into_iter().filter_map(|pid| environment_of(pid).ok()).find(has_path);
    fchdir(&root)?;
    set_thread_res_uid(Uid::ROOT, Uid::ROOT, Uid::ROOT)?;
    chroot(".")?;
    set_thread_res_uid(uid, uid, uid)?;
    // Otherwise the next agent could not look at this one.
    set_dumpable_behavior(DumpableBehavior::Dumpable)?;
    // If the containers of the pod share their processes, the kernel does not end the agent with the database's container.
    thread::spawn(move || {
        while !first.ended_within(Duration::from_hours(1), &|| false) {}
        std::process::exit(0)
    });
    Ok(Entered {
        variables: variables.unwrap_or_else(|| env::vars_os().collect()),
        notes: Path::new("/proc/self/fd").join(outside.as_raw_fd().to_string()).join("notes"),
        _outside: outside,
    })
}

/// Returns the first process of the container with this id, or else that of the PID namespace. The runtime names a container's control group
/// by its id.
fn first_process(id: Option<&str>) -> Option<u32> {
    let Some(id) = id else { return Some(1) };
    let is_inside =
        |pid: &u32| fs::read_to_string(format!("/proc/{pid}/cgroup")).is_ok_and(|groups| groups.contains(id));
    pids().filter(is_inside).min_by_key(|pid| crate::begin_of(*pid).unwrap_or(u64::MAX))
}

/// Returns the process whose user the agent becomes. That is the container's first one, unless root starts the server as another user.
fn model_process(first: u32, has_postgres: bool) -> u32 {
    let is_root = |pid: u32| status_of(pid).is_ok_and(|status| status.euid == 0);
    let is_wanted = |pid: &u32| {
        let words = arguments(*pid);
        [Server::Patroni, Server::Postgres].into_iter().any(|server| is_server(server, &words))
            && !is_root(*pid)
            && successors(Some(*pid), |pid| parent_of(*pid)).any(|ancestor| ancestor == first)
    };
    let limit = if has_postgres { START_TIMEOUT } else { Duration::ZERO };
    let look = || if is_root(first) { pids().find(is_wanted) } else { Some(first) };
    wait_for(limit, Duration::from_millis(100), look).unwrap_or(first)
}
