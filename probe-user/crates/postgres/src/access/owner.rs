//! Connects as another user of this host. PostgreSQL's method `peer` asks the kernel for a client's user, and so can a firewall.

use std::{
    fs::{self, File},
    io,
    os::{
        fd::AsRawFd,
        unix::{fs::MetadataExt, net::UnixStream},
    },
    path::Path,
};

use rustix::{
    fs::{Mode, OFlags, open},
    process::{Gid, Uid},
    thread::{set_thread_res_gid, set_thread_res_uid},
};

use netsplit_host::on_own_thread;

/// The user and the group of a process or a file.
#[derive(Clone, Copy)]
pub(crate) struct Owner {
    pub(crate) user: Uid,
    pub(crate) group: Gid,
}

impl Owner {
    pub(crate) fn of_file(file: &Path) -> io::Result<Self> {
        let about = fs::metadata(file)?;
        Ok(Self { user: Uid::from_raw(about.uid()), group: Gid::from_raw(about.gid()) })
    }
}

/// Without an owner, or without the privilege to become it, netsplit works as itself.
pub(crate) fn as_owner<T: Send>(owner: Option<Owner>, work: impl FnOnce() -> T + Send) -> T {
    on_own_thread(|| {
        // Only this thread changes, and it ends. The real user stays, so that the other one cannot signal netsplit.
        if let Some(Owner { user, group }) = owner {
            let _ = set_thread_res_gid(None, group, None);
            let _ = set_thread_res_uid(None, user, None);
        }
        work()
    })
}

/// Returns a connection to a Unix socket that does not block.
pub(crate) fn connect_to_socket(socket: &Path, owner: Option<Owner>) -> io::Result<UnixStream> {
    // The other user may not be able to walk the path into a container, but can use the descriptor.
    let socket = File::from(open(socket, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?);
    let path = format!("/proc/self/fd/{}", socket.as_raw_fd());
    let stream = as_owner(owner, || UnixStream::connect(path))?;
    stream.set_nonblocking(true)?;
    Ok(stream)
}
