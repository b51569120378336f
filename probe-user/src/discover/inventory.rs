//! Makes the text of the inventory, and keeps what the operator has written in the old one.

use miette::IntoDiagnostic;

use super::{
    Named, Notify, client::path_through, haproxy::has_client_of_haproxy, pair, places::is_same_machine, pods,
    search::DiscoveredCluster,
};
use crate::words::listed;
use netsplit_base::shell;
use netsplit_spec::cluster::{Inventory, Node, Protected, Sites, Target};

impl DiscoveredCluster {
    /// Takes the sites of the old inventory. Fails if the cluster lacks one of their machines.
    pub(super) fn keep_sites(&mut self, old: Sites) -> miette::Result<()> {
        let Some(cluster) = &mut self.cluster else { return Ok(()) };
        cluster.sites = if cluster.is_pair() { pair::with_keys_of_old(&cluster.sites, &old) } else { old };
        if let Some(mistake) = cluster.mistakes_of_sites().first() {
            miette::bail!(
                help = "correct the sites in the old inventory, or delete it",
                "`--force` cannot keep the sites: {}",
                mistake.why
            );
        }
        Ok(())
    }

    /// Takes the keys of the old inventory that the rest of the search needs, or that replace what it finds.
    pub(super) fn keep_old_tables(&mut self, mut old: Inventory, notify: Notify<'_>) {
        let Some(cluster) = &mut self.cluster else { return };
        // An operator reaches each cluster in the same way.
        cluster.protect.clone_from(&old.protect);
        if !is_same_cluster(&old, cluster) {
            return;
        }
        keep_old_nodes(cluster, &old, &mut self.notes);
        // netsplit has only guessed the keys of a node that it could not ask.
        for node in &mut cluster.nodes {
            let is_unasked = self.unasked.iter().any(|unasked| unasked.name.as_ref() == Some(&node.name));
            if is_unasked && let Some(known) = old.node(&node.name) {
                *node = Node { address: node.address, ..known.clone() };
            }
        }
        // The operator has not written this client, and it would keep the port of another section.
        let port = |cluster: &Inventory| cluster.haproxy.as_ref().map(|haproxy| haproxy.primary.port());
        if has_client_of_haproxy(&old)
            && port(&old) != port(cluster)
            && let (Some(old), Some(found)) = (&mut old.client, &cluster.client)
        {
            old.connect.clone_from(&found.connect);
        }
        pods::keep_old_keys(cluster, &old);
        keep_old_store(cluster, &old);
        keep_names_of_machines(cluster, &old);
        cluster.accept = old.accept;
        cluster.observer = old.observer;
        cluster.virtual_address = old.virtual_address;
        cluster.clients = old.clients;
        let found = cluster.client.take();
        if let (Some(old), Some(found)) = (&old.client, &found)
            && old.connect != found.connect
        {
            let route = match (&cluster.haproxy, &cluster.kubernetes) {
                (Some(_), _) => "HAProxy",
                (None, Some(_)) => "the Service",
                (None, None) => "the virtual address",
            };
            notify(&format!(
                "keeping [client] as it was; through {route}, it would be: connect = \"{}\"",
                found.connect
            ));
        }
        cluster.client = old.client.or(found);
    }

    /// Prepares the lines of `[client]` for applications that use the virtual address or the nodes' pgbouncers. Whether they do is unknown.
    pub(super) fn describe_client(&mut self, notify: Notify<'_>) {
        let needs_client =
            |cluster: &&Inventory| cluster.client.is_none() && cluster.why_no_client().is_none();
        let Some(cluster) = self.cluster.as_ref().filter(needs_client) else { return };
        let Some((path, note)) = path_through(self.virtual_address, &self.pgbouncers, cluster) else {
            return;
        };
        notify(&format!(
            "found {path}: if your applications use it, remove the `#` before `[client]` and `connect` in the inventory, so \
             that runs test this path"
        ));
        self.notes.push(("[client]".to_owned(), note));
    }

    /// Says how to let netsplit enter the machines of a store that it does not watch.
    pub(super) fn describe_store(&mut self, notify: Notify<'_>) {
        let Some(cluster) = self.cluster.as_ref().filter(|cluster| cluster.etcd_urls().is_empty()) else {
            return;
        };
        let apart = cluster.store_members_apart();
        let Some(first) = apart.first() else { return };
        notify(&format!(
            "the store has members at {}: rules on the nodes can cut them off, and netsplit does not enter them",
            listed(&apart, ", ")
        ));
        let note = format!(
            "netsplit enters a machine of the store only with a table like this. It can then cut the members from each other, \
 which hits all who use the store.\n[[store.on]]\nname = \"NAME\"\ntransport = \"ssh:HOST\"\naddress = \"{first}\""
        );
        self.notes.push(("[etcd]".to_owned(), note));
    }

    /// Says what is left of rules if members share a host.
    pub(super) fn describe_shared_hosts(&self, notify: Notify<'_>) {
        if self.cluster.as_ref().is_some_and(Inventory::has_shared_host) {
            notify(
                "several nodes share a host: a rule can cut a node's ports there, but not one node from another",
            );
        }
    }

    pub(super) fn written(&mut self, targets: &[Named]) -> miette::Result<String> {
        let Some(cluster) = &mut self.cluster else { return Ok(String::new()) };
        cluster.virtual_address = self.virtual_address.or(cluster.virtual_address);
        for node in &mut cluster.nodes {
            node.rest_address.take_if(|address| *address == node.address);
        }
        // The inventory need not list netsplit's own sessions between nodes, because netsplit protects them by itself.
        let is_node =
            |way: &&Protected| cluster.machines().iter().any(|node| way.addresses.contains(&node.address));
        let ways: Vec<Protected> = self.way_in.iter().filter(|way| !is_node(way)).copied().collect();
        for way in ways {
            if !cluster.protect.contains(&way) {
                cluster.protect.push(way);
            }
        }
        let targets = shell::line(targets.iter().map(ToString::to_string));
        if is_plain(cluster) {
            let title = format!("The hosts that `netsplit discover --plain {targets}` found.");
            return cluster.written(&title, &self.notes).into_diagnostic();
        }
        let passwords = if self.has_password {
            "It has the applications' password."
        } else {
            "netsplit added no passwords: they stay on the hosts."
        };
        let title = format!(
            "The cluster `{}`, as `netsplit discover {targets}` found it. {passwords}",
            full_name(cluster)
        );
        cluster.written(&title, &self.notes).into_diagnostic()
    }

    pub(super) fn in_words(&self) -> String {
        let Some(cluster) = &self.cluster else { return "nothing".to_owned() };
        if is_plain(cluster) {
            return listed(
                cluster.nodes.iter().map(|node| format!("{} at {}", node.name, node.address)),
                ", ",
            );
        }
        if cluster.is_pair() {
            let of_site = |(name, mut site): (_, Inventory)| {
                site.haproxy.take_if(|own| Some(&*own) == cluster.haproxy.as_ref());
                format!("site {name}: {}", Self { cluster: Some(site), ..Self::default() }.in_words())
            };
            let shared = cluster.haproxy.as_ref().map(|_| "an HAProxy for both".to_owned());
            return listed(cluster.site_clusters().into_iter().map(of_site).chain(shared), "; ");
        }
        let service = cluster.kubernetes.as_ref().and_then(|table| table.service.as_ref());
        let service = service.map_or_default(|name| format!(", the Service {name}"));
        let nodes = match cluster.nodes.len() {
            1 if cluster.profile().has("[patroni]") => {
                format!("`{}`, 1 node under Patroni", full_name(cluster))
            }
            count => format!("`{}`, {count} {}", full_name(cluster), cluster.profile().nodes),
        };
        if !cluster.profile().has("[patroni]") {
            return nodes + &service;
        }
        let store = match cluster.etcd_urls().len() {
            0 => cluster.store_in_words(),
            1 => "etcd with one member".to_owned(),
            members => format!("etcd with {members} members"),
        };
        let version = cluster.patroni.version.as_deref().unwrap_or("of unknown version");
        let haproxy = if cluster.haproxy.is_some() { ", HAProxy" } else { "" };
        format!("{nodes} {version}, {store}{haproxy}{service}")
    }
}

/// Returns whether an inventory has only hosts, and no system.
pub(super) fn is_plain(cluster: &Inventory) -> bool {
    cluster.profile().unwatched.is_some()
}

fn is_under_patroni(cluster: &Inventory) -> bool {
    cluster.profile().has("[patroni]")
}

/// Returns whether the keys of an old inventory are meant for the cluster that netsplit has found.
pub(super) fn is_same_cluster(old: &Inventory, found: &Inventory) -> bool {
    let is_known = |node: &Node| old.nodes.iter().any(|known| is_same_machine(known, node));
    if !found.nodes.iter().any(is_known) {
        return false;
    }
    if is_plain(old) || is_plain(found) {
        return true;
    }
    let scope = |cluster: &Inventory| is_under_patroni(cluster).then(|| cluster.scope_and_group());
    scope(old) == scope(found) && old.is_pair() == found.is_pair()
}

/// Keeps the operator's nodes and their names, unless Patroni or Kubernetes says which nodes there are.
fn keep_old_nodes(cluster: &mut Inventory, old: &Inventory, notes: &mut [(String, String)]) {
    if is_under_patroni(cluster) || cluster.is_pair() || cluster.kubernetes.is_some() {
        return;
    }
    // The commands of such a system know a node by its host's name.
    let has_fixed_names = cluster.system.as_ref().is_some_and(|it| it.fenced.is_some() || it.links.is_some());
    for known in &old.nodes {
        if cluster.node(&known.name).is_some() {
            continue;
        }
        match cluster.nodes.iter().position(|node| node.transport == known.transport) {
            Some(_) if has_fixed_names => {}
            Some(index) => {
                let found_name = std::mem::replace(&mut cluster.nodes[index].name, known.name.clone());
                for (about, _) in notes.iter_mut().filter(|(about, _)| *about == found_name) {
                    about.clone_from(&known.name);
                }
            }
            // Containers come and go with their project.
            None if matches!(known.transport, Target::Container(_)) => {}
            None if cluster.nodes.iter().any(|node| node.address == known.address) => {}
            None => cluster.nodes.push(known.clone()),
        }
    }
}

/// Keeps the names that the operator has given to the machines of the store and of `HAProxy`. Sites and scenarios use them.
fn keep_names_of_machines(cluster: &mut Inventory, old: &Inventory) {
    let taken: Vec<String> = cluster.machines().iter().map(|machine| machine.name.clone()).collect();
    let old_machines = old.machines();
    let proxies = cluster.haproxy.iter_mut().flat_map(|haproxy| &mut haproxy.on);
    for machine in cluster.etcd.on.iter_mut().chain(proxies) {
        let known = old_machines.iter().find(|known| known.transport == machine.transport);
        let is_in_old = old_machines.iter().any(|known| known.name == machine.name);
        if !is_in_old && let Some(known) = known.filter(|known| !taken.contains(&known.name)) {
            machine.name.clone_from(&known.name);
        }
    }
}

/// Keeps what the operator has written about a store that netsplit does not watch.
fn keep_old_store(cluster: &mut Inventory, old: &Inventory) {
    if !cluster.etcd_urls().is_empty() || cluster.patroni.store != old.patroni.store {
        return;
    }
    if cluster.etcd.endpoints.is_empty() {
        cluster.etcd.endpoints.clone_from(&old.etcd.endpoints);
    }
    add_store_machines(cluster, &old.etcd.on);
}

/// Adds the machines of those members that have none yet. A name that is taken gets the first free number.
pub(super) fn add_store_machines(cluster: &mut Inventory, machines: &[Node]) {
    for machine in machines {
        let numbered = (1..=cluster.machines().len() + 1).map(|number| format!("store{number}"));
        let is_free = |name: &String| cluster.machines().iter().all(|known| known.name != *name);
        if cluster.store_members_apart().contains(&machine.address)
            && let Some(name) = [machine.name.clone()].into_iter().chain(numbered).find(is_free)
        {
            cluster.etcd.on.push(Node { name, ..machine.clone() });
        }
    }
}

fn full_name(cluster: &Inventory) -> String {
    if cluster.citus_group.is_some() { cluster.scope_and_group() } else { cluster.name().to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::discover::search::UnaskedNode;
    use netsplit_spec::cluster::{Client, HaproxyEndpoints, Timings};

    #[test]
    fn each_member_of_the_store_gets_one_machine_with_its_own_name() {
        let machine =
            |name, last| Node::new(name, format!("ssh:h{last}").parse().unwrap(), [10, 0, 0, last].into());
        let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![machine("pg1", 1)]);
        cluster.etcd.endpoints = (1..=3).map(|last| format!("10.0.0.{last}:2181")).collect();
        add_store_machines(&mut cluster, &[1, 2, 2, 3].map(|last| machine("store1", last)));
        assert_eq!(cluster.etcd.on, [machine("store1", 2), machine("store2", 3)]);
    }

    #[test]
    fn a_new_inventory_keeps_what_the_operator_wrote() {
        use netsplit_spec::accept::Accept;

        let client = |port| Client { connect: format!("host=10.0.0.9 port={port}"), from: None };
        let cluster = |scope, host: &str, last, client| {
            let node = Node::new("db1", host.parse().expect("a target"), [10, 0, 0, last].into());
            Inventory { client, ..Inventory::new(scope, Timings::DEFAULT, vec![node]) }
        };
        let accept = Accept { outage: Some("60s".parse().expect("a limit")), ..Accept::default() };
        let cluster = |scope, host, last, client| Box::new(cluster(scope, host, last, client));
        let same = |client| cluster("main", "ssh:db1", 1, client);
        for (old, found, is_kept, expected) in [
            (same(Some(client(6432))), None, true, Some(client(6432))),
            (same(Some(client(6432))), Some(client(5000)), true, Some(client(6432))),
            (same(None), Some(client(5000)), true, Some(client(5000))),
            // The operator calls the host by another name, or it has another address.
            (cluster("main", "ssh:dba@db1", 1, Some(client(6432))), None, true, Some(client(6432))),
            (cluster("main", "ssh:db1", 9, Some(client(6432))), None, true, Some(client(6432))),
            // Another cluster.
            (cluster("test", "ssh:db1", 1, Some(client(6432))), None, false, None),
            (
                cluster("main", "ssh:test1", 9, Some(client(6432))),
                Some(client(5000)),
                false,
                Some(client(5000)),
            ),
        ] {
            let old = Inventory { accept: accept.clone(), ..*old };
            let mut found = DiscoveredCluster { cluster: Some(*same(found)), ..DiscoveredCluster::default() };
            found.keep_old_tables(old.clone(), &|_| ());
            let text = found.written(&[Named::Target(Target::Local)]);
            let written = Inventory::parse(&text.expect("TOML"), "x.toml").expect("a good inventory");
            assert_eq!((written.accept == accept, written.client), (is_kept, expected), "{old:?}");
        }
    }

    #[test]
    fn plain_hosts_keep_their_names_and_what_is_protected() {
        let plain = |nodes: &[(&str, u8)]| {
            let node = |&(name, last): &(&str, u8)| {
                Node::new(name, format!("ssh:h{last}").parse().unwrap(), [10, 0, 0, last].into())
            };
            Inventory::new("", Timings::none(), nodes.iter().map(node).collect())
        };
        let ways = ["192.0.2.1", "192.0.2.2:22"].map(|way| way.parse::<Protected>().unwrap());
        let old = Inventory { protect: vec![ways[0]], ..plain(&[("web", 1), ("backup", 3)]) };
        let cluster = Some(plain(&[("h1", 1), ("h2", 2)]));
        let mut found = DiscoveredCluster { cluster, ..DiscoveredCluster::default() };
        found.way_in.extend(ways);
        found.keep_old_tables(old, &|_| ());
        let written = Inventory::parse(&found.written(&[]).unwrap(), "x.toml").unwrap();
        assert_eq!((written.names(), &written.protect[..]), (vec!["web", "h2", "backup"], &ways[..]));
    }

    #[test]
    fn a_machine_of_the_store_keeps_its_name() {
        let machine =
            |name, last| Node::new(name, format!("ssh:h{last}").parse().unwrap(), [10, 0, 0, last].into());
        let [old, mut found] = ["dcs", "etcd1"].map(|name| {
            let mut cluster = Inventory::new("main", Timings::DEFAULT, vec![machine("pg1", 1)]);
            cluster.etcd.on.push(machine(name, 9));
            cluster
        });
        keep_names_of_machines(&mut found, &old);
        assert_eq!(found, old);
    }

    #[test]
    fn a_guess_replaces_no_key_of_a_node_that_is_down() {
        let cluster = |transport: &str, postgres_port| {
            let node = Node::new("pg1", transport.parse().unwrap(), [10, 0, 0, 1].into());
            Inventory::new("main", Timings::DEFAULT, vec![Node { postgres_port, ..node }])
        };
        let old = cluster("ssh:admin@db1:2222", 5433);
        let unasked = UnaskedNode { name: Some("pg1".to_owned()), address: None, unknown: String::new() };
        let mut found =
            DiscoveredCluster { cluster: Some(cluster("ssh:pg1", 5432)), ..DiscoveredCluster::default() };
        found.unasked.push(unasked);
        found.keep_old_tables(old.clone(), &|_| ());
        assert_eq!(found.cluster, Some(old));
    }

    #[test]
    fn a_client_that_discover_wrote_follows_the_section() {
        let cluster = |port, more: &str| Inventory {
            haproxy: Some(HaproxyEndpoints::at(([10, 0, 0, 9], port).into())),
            client: Some(Client { connect: format!("host=10.0.0.9 port={port}{more}"), from: None }),
            ..Inventory::new(
                "main",
                Timings::DEFAULT,
                vec![Node::new("db1", Target::Local, [10, 0, 0, 1].into())],
            )
        };
        for (more, expected) in
            [("", "host=10.0.0.9 port=5000"), (" user=shop", "host=10.0.0.9 port=5010 user=shop")]
        {
            let mut found =
                DiscoveredCluster { cluster: Some(cluster(5000, "")), ..DiscoveredCluster::default() };
            found.keep_old_tables(cluster(5010, more), &|_| ());
            assert_eq!(found.cluster.expect("a cluster").written_to(), expected);
        }
    }
}
