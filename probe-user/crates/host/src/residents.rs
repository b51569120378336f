//! Finds and signals the processes in named network namespaces.

use std::{
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::net::UnixStream,
    },
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal},
};

use crate::{namespace_id, namespace_of_process, pids};
use netsplit_base::clock::wait_until;
use netsplit_protocol::agent::NamespaceId;
use netsplit_spec::cluster::Target;

/// Returns every process whose main thread is in one of the namespaces.
///
/// Zombies are left out, because they have left their namespaces.
pub fn pids_in(targets: &[Target]) -> Vec<u32> {
    let namespaces: Vec<_> = targets.iter().filter_map(namespace_of).collect();
    if namespaces.is_empty() {
        return Vec::new();
    }
    pids().filter(|pid| namespace_of_process(*pid).is_some_and(|id| namespaces.contains(&id))).collect()
}

pub fn is_in(pid: u32, target: &Target) -> bool {
    namespace_of(target).is_some_and(|namespace| namespace_of_process(pid) == Some(namespace))
}

/// Sends a signal if the process is in one of the namespaces, and returns whether it was sent.
///
/// A pidfd holds the process while its namespace is checked, so the signal never reaches another process that reuses
/// the id.
pub fn signal(pid: u32, targets: &[Target], signal: Signal) -> io::Result<bool> {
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

/// Returns a pidfd.
pub fn hold(pid: u32) -> Option<OwnedFd> {
    pidfd_open(Pid::from_raw(pid.try_into().ok()?)?, PidfdFlags::empty()).ok()
}

fn namespace_of(target: &Target) -> Option<NamespaceId> {
    // Processes in this machine's own namespace are never searched.
    matches!(target, Target::Netns(_)).then(|| namespace_id(&target.namespace_path()))?
}

/// Kills processes until none is left in the namespaces, because a daemon may fork meanwhile. Their ports are free afterwards. The error has
/// those that stay.
pub fn kill_all(targets: &[Target]) -> Result<(), Vec<u32>> {
    let mut killed: Vec<(u32, OwnedFd)> = Vec::new();
    let are_gone = wait_until(Duration::from_secs(5), Duration::from_millis(2), || {
        // A process whose first thread has left the namespace may still have its sockets.
        killed.retain(|(_, process)| !has_ended(process));
        let found = pids_in(targets);
        for &pid in &found {
            if killed.iter().all(|(known, _)| *known != pid) {
                killed.extend(hold(pid).map(|process| (pid, process)));
            }
            if let Err(error) = signal(pid, targets, Signal::KILL) {
                tracing::debug!(pid, %error, "a process cannot be killed");
            }
        }
        found.is_empty() && killed.is_empty()
    });
    if are_gone { Ok(()) } else { Err(killed.into_iter().map(|(pid, _)| pid).collect()) }
}

/// Returns the process that has connected a Unix socket, unless it is outside this PID namespace.
pub fn peer_of(socket: &UnixStream) -> Option<u32> {
    let mut peer = libc::ucred { pid: 0, uid: 0, gid: 0 };
    let mut length = libc::socklen_t::try_from(size_of_val(&peer)).ok()?;
    // SAFETY: both pointers are valid, and `length` is the size of `peer`. After an error, that is unchanged.
    unsafe {
        libc::getsockopt(
            socket.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_PEERCRED,
            (&raw mut peer).cast(),
            &raw mut length,
        )
    };
    (peer.pid > 0).then_some(peer.pid.cast_unsigned())
}

/// Returns whether all threads of the process of a pidfd have ended.
pub(crate) fn has_ended(process: &OwnedFd) -> bool {
    poll(&mut [PollFd::new(process, PollFlags::IN)], Some(&Timespec::default())) == Ok(1)
}
