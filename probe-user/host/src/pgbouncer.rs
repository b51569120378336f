//! Tells a node's pgbouncer from others on the same host.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use crate::path_on;
use netsplit_model::cluster::Node;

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

/// Returns the paths of the Unix sockets that a process has open (`proc_net(5)`).
fn sockets_of(pid: u32) -> Option<Vec<PathBuf>> {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    let open: Vec<PathBuf> = files.filter_map(|file| fs::read_link(file.path()).ok()).collect();
    let table = fs::read(format!("/proc/{pid}/net/unix")).ok()?;
    let mut paths = Vec::new();
    for line in String::from_utf8_lossy(&table).lines() {
        let mut columns = line.split_whitespace().skip(6);
        if let (Some(inode), Some(path)) = (columns.next(), columns.next())
            && open.contains(&format!("socket:[{inode}]").into())
        {
            paths.push(path.into());
        }
    }
    Some(paths)
}

#[cfg(test)]
mod tests {
    use std::os::unix::{fs::symlink, net::UnixListener};

    use super::*;
    use netsplit_model::cluster::Target;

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
