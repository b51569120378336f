//! Tells a node's pgbouncer from others on the same host.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use procfs::process::FDTarget;

use crate::{open_files, path_on, unix_sockets};
use netsplit_spec::cluster::Node;

/// Returns whether a process has the socket that the node's key `pgbouncer` names, or whether that cannot be seen.
pub(crate) fn may_be_of(pid: u32, node: &Node) -> bool {
    let (Some(wanted), Some(sockets)) = (&node.pgbouncer, sockets_of(pid)) else { return true };
    // `/var/run` and `/run` are the same folder.
    let identity = |path: &Path| {
        let file = fs::metadata(path_on(&node.transport, path).ok()?).ok()?;
        Some((file.dev(), file.ino()))
    };
    let wanted_file = identity(wanted);
    sockets.iter().any(|socket| socket == wanted || wanted_file.is_some() && identity(socket) == wanted_file)
}

/// Returns the paths of the Unix sockets that a process has open.
fn sockets_of(pid: u32) -> Option<Vec<PathBuf>> {
    let open: Vec<FDTarget> = open_files(pid).ok()?.flatten().map(|(_, file)| file).collect();
    let mut sockets = unix_sockets(pid).ok()?;
    sockets.retain(|socket| open.contains(&FDTarget::Socket(socket.inode)));
    Some(sockets.into_iter().filter_map(|socket| socket.path).collect())
}

#[cfg(test)]
mod tests {
    use std::os::unix::{fs::symlink, net::UnixListener};

    use super::*;
    use netsplit_spec::cluster::Target;

    #[test]
    fn the_socket_says_whose_pgbouncer_a_process_is() {
        let folder = tempfile::tempdir().expect("a folder");
        let _socket = UnixListener::bind(folder.path().join(".s.PGSQL.6432")).expect("a socket");
        symlink(".", folder.path().join("link")).expect("a link");
        for (name, expected) in
            [(".s.PGSQL.6432", true), ("link/.s.PGSQL.6432", true), (".s.PGSQL.6433", false)]
        {
            let mut node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
            node.pgbouncer = Some(folder.path().join(name));
            assert_eq!(may_be_of(std::process::id(), &node), expected, "{name}");
        }
    }
}
