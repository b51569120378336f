//! What the files of a running PostgreSQL say: where its Unix socket is, and how far its shutdown is.

use std::{
    fs,
    net::IpAddr,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use crate::observe::postgres::{own_errors::socket_on, session::OpenError};
use netsplit_host::{Process, path_on};
use netsplit_spec::cluster::{Node, Server, Target};

/// The lines of `postmaster.pid` (`pidfile.h`). The socket's lock file begins with the same ones.
#[derive(Clone, Copy)]
pub(crate) enum Line {
    DataDir = 1,
    Port = 3,
    SocketDir = 4,
    Listen = 5,
    Status = 7,
}

/// The place of `state` in the control file, and its values for a primary and a standby (`pg_control.h`).
const STATE_AT: usize = 16;
const SHUT_DOWN: [u32; 2] = [1, 2];
const IN_LAST_CHECKPOINT: u32 = 3;
const IN_SERVICE: [u32; 2] = [6, 5];

/// How far a shutdown is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    BeforeCheckpoint,
    Checkpoint,
    AfterCheckpoint,
    Unknown,
}

impl Line {
    /// Reads this line of `postmaster.pid`, unless it is empty.
    pub(crate) fn of(self, target: &Target, data_dir: &Path) -> Option<String> {
        self.in_file(&path_on(target, &data_dir.join("postmaster.pid")).ok()?)
    }

    fn in_file(self, file: &Path) -> Option<String> {
        let text = fs::read_to_string(file).ok()?;
        text.lines().nth(self as usize).map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned)
    }
}

/// Returns the folder of the Unix socket. A relative one begins at the data directory, and an abstract socket has none.
pub(crate) fn socket_dir(target: &Target, data_dir: &Path) -> Option<PathBuf> {
    Line::SocketDir.of(target, data_dir).filter(|it| !it.starts_with('@')).map(|it| data_dir.join(it))
}

/// Returns the folder in which a postmaster works, which is its data directory.
pub(crate) fn data_dir(postmaster: &Process) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{}/cwd", postmaster.pid())).ok()
}

/// Returns the path by which this process reaches a node's Unix socket now. While the server is down, another user can listen in a
/// folder such as `/tmp`. Such a socket must get no password.
pub(crate) fn socket(node: &Node) -> Result<PathBuf, OpenError> {
    let socket = find_socket(node)?;
    let of_data =
        node.data_dir.as_ref().and_then(|data| path_on(&node.transport, &data.join("PG_VERSION")).ok());
    if let Some(Ok(data)) = of_data.map(fs::metadata)
        && let Ok(own) = fs::symlink_metadata(&socket)
        && ![0, data.uid()].contains(&own.uid())
    {
        return Err(OpenError::Own(format!(
            "{} belongs to another user than the node's `data_dir`, so netsplit does not log in there; correct `socket_dir`",
            socket.display()
        )));
    }
    Ok(socket)
}

/// If `socket_dir` has no socket, which may be only the default, the running server says where it is.
fn find_socket(node: &Node) -> Result<PathBuf, OpenError> {
    let inside =
        |folder: &Path| socket_on(&node.transport, &folder.join(format!(".s.PGSQL.{}", node.postgres_port)));
    let unnamed = || OpenError::Own("the inventory names no `socket_dir`".to_owned());
    let named = inside(node.socket_dir.as_ref().ok_or_else(unnamed)?)?;
    if named.exists() {
        return Ok(named);
    }
    let folder = node.data_dir.clone().or_else(|| data_dir_by_port(node));
    folder.and_then(|it| socket_dir(&node.transport, &it)).map_or(Ok(named), |it| inside(&it))
}

/// Finds the only server on the node that has its port, and does not listen at another address.
fn data_dir_by_port(node: &Node) -> Option<PathBuf> {
    let is_other = |it: IpAddr| it != node.address && !it.is_unspecified() && !it.is_loopback();
    let is_own = |folder: &PathBuf| {
        let line = |line: Line| line.of(&node.transport, folder).unwrap_or_default();
        line(Line::Port).parse() == Ok(node.postgres_port) && !line(Line::Listen).parse().is_ok_and(is_other)
    };
    let all = Process::all(Server::Postgres, node).ok()?;
    let mut own = all.iter().filter_map(data_dir).filter(is_own);
    own.next().filter(|_| own.next().is_none())
}

/// Returns the data directory that the lock file of the node's socket names.
pub(crate) fn data_dir_by_socket(node: &Node) -> Option<PathBuf> {
    let mut lock = socket(node).ok()?.into_os_string();
    lock.push(".lock");
    Line::DataDir.in_file(lock.as_ref()).map(PathBuf::from)
}

/// Returns whether the server is stopping, and has not begun its last checkpoint.
pub(crate) fn waits_for_sessions(node: &Node) -> bool {
    stage_of_shutdown(node) == Some(Stage::BeforeCheckpoint) && Process::of(Server::Postgres, node).is_ok()
}

/// Returns `None` unless the files say that the server is stopping. One that is killed leaves them as they were.
pub(crate) fn stage_of_shutdown(node: &Node) -> Option<Stage> {
    let folder = node.data_dir.as_ref()?;
    if Line::Status.of(&node.transport, folder)? != "stopping" {
        return None;
    }
    let control = fs::read(path_on(&node.transport, &folder.join("global/pg_control")).ok()?).ok()?;
    Some(match u32::from_ne_bytes(*control.get(STATE_AT..)?.first_chunk()?) {
        state if IN_SERVICE.contains(&state) => Stage::BeforeCheckpoint,
        IN_LAST_CHECKPOINT => Stage::Checkpoint,
        state if SHUT_DOWN.contains(&state) => Stage::AfterCheckpoint,
        _ => Stage::Unknown,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_of_another_user_is_not_used() {
        let data = tempfile::tempdir().unwrap();
        let mut node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
        (node.data_dir, node.socket_dir) = (Some(data.path().into()), Some(data.path().into()));
        let (version, file) = (data.path().join("PG_VERSION"), data.path().join(".s.PGSQL.5432"));
        fs::write(&version, "18").unwrap();
        fs::write(&file, "").unwrap();
        assert_eq!(socket(&node).as_ref(), Ok(&file));
        if rustix::process::geteuid().is_root() {
            std::os::unix::fs::chown(&file, Some(1), None).unwrap();
        } else {
            // The data then belongs to root.
            fs::remove_file(&version).unwrap();
            std::os::unix::fs::symlink("/", &version).unwrap();
        }
        assert!(matches!(socket(&node), Err(OpenError::Own(why)) if why.contains("another user")));
    }

    #[test]
    fn the_server_says_where_its_socket_is() {
        let data = tempfile::tempdir().unwrap();
        let mut node = Node::new("pg1", Target::Local, [127, 0, 0, 1].into());
        (node.data_dir, node.socket_dir) = (Some(data.path().into()), Some("/nowhere".into()));
        for (said, folder) in
            [("/tmp", "/tmp".into()), ("..", data.path().join("..")), ("@x", "/nowhere".into())]
        {
            fs::write(data.path().join("postmaster.pid"), format!("1\n/data\n0\n5432\n{said}\n*\n")).unwrap();
            assert_eq!(socket(&node), Ok(folder.join(".s.PGSQL.5432")));
        }
    }
}
