//! Describes how applications reach the primary by a virtual address, or through the pgbouncers of the nodes.

use std::net::IpAddr;

use crate::words::listed;
use netsplit_protocol::agent::FoundPgbouncer;
use netsplit_spec::cluster::{Inventory, Node};

/// A node and its pgbouncer.
struct Pooler<'a> {
    node: &'a Node,
    pgbouncer: &'a FoundPgbouncer,
}

impl<'a> Pooler<'a> {
    fn on(node: &'a Node, found: &'a [FoundPgbouncer]) -> Option<Self> {
        let pgbouncer = found.iter().find(|pgbouncer| pgbouncer.node == node.name)?;
        Some(Self { node, pgbouncer })
    }
}

/// Returns the path in words, and a note with the table `[client]` for it. Returns `None` if there is neither a virtual address nor a
/// pgbouncer.
pub(super) fn path_through(
    virtual_address: Option<IpAddr>,
    found: &[FoundPgbouncer],
    cluster: &Inventory,
) -> Option<(String, String)> {
    let poolers: Vec<_> = cluster.nodes.iter().filter_map(|node| Pooler::on(node, found)).collect();
    let names = listed(poolers.iter().map(|pooler| &pooler.node.name), ", ");
    let path = match virtual_address {
        None if poolers.is_empty() => return None,
        None => format!("pgbouncer on {names}"),
        Some(address) if poolers.is_empty() => format!("the virtual address {address}"),
        Some(address) => format!("the virtual address {address} and pgbouncer on {names}"),
    };
    let connect = connection_string(virtual_address, &poolers, cluster)?;
    let note = format!(
        "netsplit's client writes as an application does that knows every node. netsplit also found {path}. If your applications use it, \
         remove the `#` before the next two lines. `from` says where your applications run.\n\
         [client]\n\
         connect = \"{connect}\"\n\
         from = \"ssh:HOST\""
    );
    Some((path, note))
}

/// Returns a connection string to the virtual address, or else to all pgbouncers.
fn connection_string(
    virtual_address: Option<IpAddr>,
    poolers: &[Pooler<'_>],
    cluster: &Inventory,
) -> Option<String> {
    let database = likely_database(poolers).map_or_default(|name| format!(" dbname={name}"));
    if let Some(address) = virtual_address {
        let port = match poolers.first() {
            Some(pooler) => pooler.pgbouncer.port,
            None => cluster.nodes.first()?.postgres_port,
        };
        return Some(format!("host={address} port={port}{database}"));
    }
    let hosts = listed(poolers.iter().map(|pooler| pooler.node.address), ",");
    let ports = listed(poolers.iter().map(|pooler| pooler.pgbouncer.port), ",");
    Some(format!("host={hosts} port={ports}{database} target_session_attrs=read-write"))
}

/// Returns the first database by name. `postgres` comes last, because applications most often have a database of their own.
fn likely_database<'a>(poolers: &[Pooler<'a>]) -> Option<&'a String> {
    let databases = poolers.iter().flat_map(|pooler| &pooler.pgbouncer.databases);
    databases.filter(|name| !needs_quotes(name)).min_by_key(|name| (*name == "postgres", *name))
}

fn needs_quotes(name: &str) -> bool {
    !name.chars().all(|character| character.is_alphanumeric() || "_-.".contains(character))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::{Target, Timings};

    #[test]
    fn an_operator_only_uncomments_the_path_of_the_applications() {
        let nodes =
            [1, 2, 3].map(|last| Node::new(&format!("db{last}"), Target::Local, [10, 0, 0, last].into()));
        let cluster = Inventory::new("main", Timings::DEFAULT, nodes.to_vec());
        let pgbouncer = |node: &str, port, databases: &[&str]| FoundPgbouncer {
            node: node.to_owned(),
            port,
            databases: databases.iter().map(|name| (*name).to_owned()).collect(),
        };
        let virtual_address = Some([10, 0, 0, 9].into());
        for (address, found, words, connect) in [
            (
                None,
                vec![pgbouncer("db3", 6433, &["shop"]), pgbouncer("db1", 6432, &["a b", "postgres"])],
                "pgbouncer on db1, db3",
                "host=10.0.0.1,10.0.0.3 port=6432,6433 dbname=shop target_session_attrs=read-write",
            ),
            (
                None,
                vec![pgbouncer("db2", 6432, &["postgres"])],
                "pgbouncer on db2",
                "host=10.0.0.2 port=6432 dbname=postgres target_session_attrs=read-write",
            ),
            (
                None,
                vec![pgbouncer("db2", 6432, &[])],
                "pgbouncer on db2",
                "host=10.0.0.2 port=6432 target_session_attrs=read-write",
            ),
            (virtual_address, vec![], "the virtual address 10.0.0.9", "host=10.0.0.9 port=5432"),
            (
                virtual_address,
                vec![pgbouncer("db2", 6432, &["shop"])],
                "the virtual address 10.0.0.9 and pgbouncer on db2",
                "host=10.0.0.9 port=6432 dbname=shop",
            ),
        ] {
            let (path, note) = path_through(address, &found, &cluster).expect("a path");
            assert_eq!(path, words);
            let text = cluster.written("x", &[("[client]".to_owned(), note)]).expect("TOML");
            assert!(!text.contains("host=ADDRESS port=6432"), "{text}");
            let text = text.replace("# [client]\n# connect", "[client]\nconnect");
            let cluster = Inventory::parse(&text, "x.toml").expect("a good inventory");
            assert_eq!(cluster.written_to(), connect);
        }
        assert_eq!(path_through(None, &[], &cluster), None);
    }
}
