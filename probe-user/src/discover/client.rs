//! Describes how applications reach the primary by a virtual address, or through the pgbouncers of the nodes.

use std::net::IpAddr;

use crate::words::listed;
use netsplit_model::{
    agent::FoundPgbouncer,
    cluster::{Inventory, Node},
};

/// Returns the path in words, and a note with the table `[client]` for it. Returns `None` if there is neither a virtual address nor a
/// pgbouncer.
pub(super) fn path_through(
    virtual_address: Option<IpAddr>,
    found: &[FoundPgbouncer],
    cluster: &Inventory,
) -> Option<(String, String)> {
    let nodes: Vec<(&Node, &FoundPgbouncer)> = cluster
        .nodes
        .iter()
        .filter_map(|node| Some((node, found.iter().find(|one| one.node == node.name)?)))
        .collect();
    let names = listed(nodes.iter().map(|(node, _)| &node.name), ", ");
    let address = virtual_address.map(|address| format!("the virtual address {address}"));
    let pgbouncer = nodes.first().map(|_| format!("pgbouncer on {names}"));
    let path = address.into_iter().chain(pgbouncer).reduce(|one, other| format!("{one} and {other}"))?;
    // Other names need quotes.
    let is_word = |name: &&String| name.chars().all(|one| one.is_alphanumeric() || "_-.".contains(one));
    let databases = nodes.iter().flat_map(|(_, pgbouncer)| &pgbouncer.databases).filter(is_word);
    // Applications most often have a database of their own.
    let database = databases.min_by_key(|name| (*name == "postgres", *name));
    let database = database.map(|name| format!(" dbname={name}")).unwrap_or_default();
    let connect = if let Some(address) = virtual_address {
        let port =
            nodes.first().map_or(cluster.nodes.first()?.postgres_port, |(_, pgbouncer)| pgbouncer.port);
        format!("host={address} port={port}{database}")
    } else {
        let hosts = listed(nodes.iter().map(|(node, _)| node.address), ",");
        let ports = listed(nodes.iter().map(|(_, pgbouncer)| pgbouncer.port), ",");
        format!("host={hosts} port={ports}{database} target_session_attrs=read-write")
    };
    let note = format!(
        "netsplit's client writes as an application does that knows every node. netsplit also found {path}. If your applications use it, \
         remove the `#` before the next two lines. `from` says where your applications run.\n\
         [client]\n\
         connect = \"{connect}\"\n\
         from = \"ssh:HOST\""
    );
    Some((path, note))
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{Target, Timings};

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
