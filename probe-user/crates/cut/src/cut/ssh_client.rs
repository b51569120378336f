//! The TCP connections by which a running `ssh` reaches its host.
//!
//! `ssh` need not hold them itself. With `ProxyJump` or `ProxyCommand`, another process does, and with `ControlMaster`, an earlier `ssh`
//! does. Pipes join all of these: a proxy has pipes to its `ssh`, and a master gets the standard streams of each session. So the kernel
//! knows the way, and netsplit reads no configuration of `ssh`.

use std::os::fd::RawFd;
use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    net::SocketAddr,
    process,
};

use procfs::process::FDTarget;

use super::ssh::{Connections, is_named, sockets};
use netsplit_host::pids;
use netsplit_host::{open_file, open_files};

impl Connections {
    /// Returns the connections of these `ssh` processes: to their hosts, or to the first jump host or proxy on the way. Each is the client's
    /// and the server's end. The connections that they forward count, too. Checks every process of this machine.
    pub fn first_hops(&mut self, clients: &[u32]) -> Vec<(SocketAddr, SocketAddr)> {
        let held: HashSet<u64> =
            Pipes::read(clients).joined_to(clients).into_iter().flat_map(sockets).collect();
        let connections = self.seen_by(process::id()).iter().filter(|row| held.contains(&row.inode));
        connections.map(|row| (row.local_address, row.remote_address)).collect()
    }

    /// Returns whether a connection has this client's end. The address alone does not tell: many machines have that of Docker's bridge.
    pub fn begins_here(&mut self, client: SocketAddr) -> bool {
        self.seen_by(process::id()).iter().any(|row| row.local_address == client)
    }
}

/// Returns the inode of a process's standard stream, if that is a pipe.
fn pipe_of(pid: u32, stream: RawFd) -> Option<u64> {
    inode_of_pipe(&open_file(pid, stream).ok()?)
}

fn inode_of_pipe(file: &FDTarget) -> Option<u64> {
    if let FDTarget::Pipe(inode) = file { Some(*inode) } else { None }
}

/// The inodes of the pipes that processes hold.
#[derive(Default)]
struct Pipes {
    of_ssh: BTreeMap<u32, HashSet<u64>>,
    /// The standard input and output of each other process that has a pipe for both.
    of_others: BTreeMap<u32, [u64; 2]>,
}

impl Pipes {
    fn read(clients: &[u32]) -> Self {
        let mut pipes = Self::default();
        for pid in pids() {
            if clients.contains(&pid) || is_named(pid, &["ssh"]) {
                let files = open_files(pid).into_iter().flatten().flatten();
                pipes.of_ssh.insert(pid, files.filter_map(|(_, file)| inode_of_pipe(&file)).collect());
            } else if let (Some(input), Some(output)) = (pipe_of(pid, 0), pipe_of(pid, 1)) {
                pipes.of_others.insert(pid, [input, output]);
            }
        }
        pipes
    }

    /// Returns the clients, their masters and their proxies.
    fn joined_to(&self, clients: &[u32]) -> BTreeSet<u32> {
        let mut joined: BTreeSet<u32> = clients.iter().copied().collect();
        let mut to_follow = clients.to_vec();
        let mut their_pipes: HashSet<u64> = HashSet::new();
        while let Some(ssh) = to_follow.pop() {
            their_pipes.extend(self.of_ssh.get(&ssh).into_iter().flatten());
            for (pid, pipes) in &self.of_ssh {
                if !pipes.is_disjoint(&their_pipes) && joined.insert(*pid) {
                    to_follow.push(*pid);
                }
            }
        }
        for (pid, [input, output]) in &self.of_others {
            // One pipe makes no proxy: in `pg_dump | ssh`, `pg_dump` has one to the master.
            if their_pipes.contains(input) && their_pipes.contains(output) {
                joined.insert(*pid);
            }
        }
        joined
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_found_behind_masters_and_no_other_process_is() {
        let [client, master, jump, master_of_jump, proxy, pg_dump, other_ssh, other_proxy] =
            [8, 7, 6, 5, 4, 3, 2, 1];
        let of_ssh = [
            (client, HashSet::from([10, 11])),
            (master, HashSet::from([10, 11, 20, 21, 50])),
            (jump, HashSet::from([20, 21])),
            (master_of_jump, HashSet::from([20, 21, 30, 31])),
            (other_ssh, HashSet::from([40, 41])),
        ];
        let of_others = [(proxy, [30, 31]), (pg_dump, [60, 50]), (other_proxy, [40, 41])];
        let pipes = Pipes { of_ssh: of_ssh.into(), of_others: of_others.into() };
        assert_eq!(pipes.joined_to(&[client]), BTreeSet::from([client, master, jump, master_of_jump, proxy]));
    }
}
