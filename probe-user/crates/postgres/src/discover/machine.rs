//! Describes a machine of a system that a file describes: its name, its addresses and its PostgreSQL.

use std::{net::IpAddr, path::Path};

use super::{
    address_of,
    virtual_address::{HostAddresses, MovableAddresses},
    way_in,
};
use crate::postmaster::{Line, data_dir, socket_dir};
use netsplit_cut::cut::own_connections;
use netsplit_host::{Process, is_own, path_on};
use netsplit_protocol::agent::{FoundMachine, FoundPostgres};
use netsplit_spec::cluster::{Node, Server, Target};

pub fn describe_machine(target: &Target) -> FoundMachine {
    let held = HostAddresses::of(target);
    let addresses: Vec<IpAddr> = held.all().collect();
    let host_name = is_own(target).then(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    let named = host_name.as_deref().and_then(|name| address_of(target, name));
    let named = named.filter(|address| addresses.contains(address));
    let connections = own_connections();
    let entries = connections.iter().map(|(_, server)| server.ip().to_canonical());
    let entry = entries.clone().find(|entry| addresses.contains(entry));

    let own = named.or(entry);
    let mut added = addresses.clone();
    added.retain(|address| Some(*address) != named && held.is_added(*address, own.as_slice()));
    FoundMachine {
        host_name,
        named,
        added,
        virtual_address: MovableAddresses::find(target, &held, own.as_slice(), entries).virtual_address,
        entry,
        addresses,
        way_in: connections.iter().map(|(client, server)| way_in(*client, *server)).collect(),
        postgres: running_postgres(target),
    }
}

fn running_postgres(target: &Target) -> Vec<FoundPostgres> {
    let node = Node::new("", target.clone(), IpAddr::from([127, 0, 0, 1]));
    let postmasters = Process::all(Server::Postgres, &node).unwrap_or_default();
    postmasters.iter().filter_map(data_dir).filter_map(|folder| postgres_in(target, &folder)).collect()
}

/// Reads the files of a data directory. That needs no login.
fn postgres_in(target: &Target, data_dir: &Path) -> Option<FoundPostgres> {
    let has = |file: &str| path_on(target, &data_dir.join(file)).is_ok_and(|path| path.exists());
    Some(FoundPostgres {
        port: Line::Port.of(target, data_dir)?.parse().ok()?,
        socket_dir: socket_dir(target, data_dir),
        is_primary: !has("standby.signal") && !has("recovery.conf"),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn the_files_of_a_running_postgresql_have_its_port_and_its_role() {
        let folder = tempfile::tempdir().unwrap();
        let read = || postgres_in(&Target::Local, folder.path());
        assert_eq!(read(), None);
        fs::write(folder.path().join("postmaster.pid"), "7\n/data\n1\n5433\n/tmp\n*\n").unwrap();
        let primary = FoundPostgres { port: 5433, socket_dir: Some("/tmp".into()), is_primary: true };
        assert_eq!(read(), Some(primary.clone()));
        fs::write(folder.path().join("standby.signal"), "").unwrap();
        assert_eq!(read(), Some(FoundPostgres { is_primary: false, ..primary }));
    }
}
