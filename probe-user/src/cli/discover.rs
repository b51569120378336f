//! `netsplit discover`.

mod client;
mod compose;
mod described;
mod haproxy;
mod named;
mod places;
mod pods;
mod search;
mod unlisted;

use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    io::{self, Write},
    path::{Path, PathBuf},
};
use std::{
    fs::{File, Permissions},
    os::unix::fs::PermissionsExt,
};

use miette::{IntoDiagnostic, WrapErr, miette};

use super::{
    ExitCode,
    output::{listed, print, say},
};
use client::path_through;
use haproxy::has_client_of_haproxy;
pub(super) use haproxy::known_as;
use netsplit_model::cluster::{Inventory, InventoryFile, Node, Protected, SiteTables, Sites, Target};
pub(super) use places::ask;
use pods::{Named, PodSearch};
use search::DiscoveredCluster;

/// Find a cluster from any of its nodes, and write its inventory.
///
/// Reads the configuration of the Patroni that runs at each target, asks its REST API, and looks for the other members in the same
/// way. Changes nothing there. Writes no password: the agents read them on the hosts when they need them.
///
/// Also reads the configuration of HAProxy on these hosts. If HAProxy runs on another host, name that host, too.
///
/// In Kubernetes, it also finds PostgreSQL without Patroni, the primary's label and the Services. It adds ephemeral containers to the
/// database's pods.
///
/// With --system, it makes a node of each target, for any system that a file describes.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit discover ssh:db1
  netsplit discover ssh:dba@db1 ssh:dba@db2 --out staging.toml
  netsplit discover ssh:db1 ssh:ha1
  netsplit discover ssh:db1 --patroni orders --haproxy orders_pooled
  netsplit discover container:demo-patroni1
  netsplit discover compose:demo
  netsplit discover compose:shop --system mine.toml
  netsplit discover ssh:r1 ssh:r2 ssh:r3 --system mine.toml
  netsplit discover pods:shop/cluster-name=orders
  netsplit discover pod:shop/orders-0")]
pub(super) struct Args {
    /// A node, or a host with HAProxy: `ssh:[USER@]HOST[:PORT]`, `container:NAME`, `netns:NAME`, `local` or `pod:[NAMESPACE/]NAME`; or the pods with some labels: `pods:[NAMESPACE/]SELECTOR`; or the containers of a project of Compose: `compose:PROJECT`
    #[arg(value_name = "TARGET", required = true)]
    targets: Vec<Named>,
    /// The inventory to write; `-` prints it
    #[arg(long, value_name = "FILE", default_value = "inventory.toml")]
    out: PathBuf,
    /// Replace the file if it exists. Keep its tables `[accept]`, `[client]` and `[site]` if it is about the same cluster
    #[arg(long)]
    force: bool,
    /// The Patroni to take if a host has several: its scope, `SCOPE/GROUP` for Citus, its member's name, its configuration file or its
    /// data directory
    #[arg(long, visible_alias = "scope", value_name = "WHICH")]
    patroni: Option<String>,
    /// The section of haproxy.cfg to take if several lead to the primary, or to replicas; can be given for both
    #[arg(long, value_name = "SECTION")]
    haproxy: Vec<String>,
    /// The file with the table `[system]`, or the name of a shipped system, if the cluster has no Patroni
    #[arg(long, value_name = "FILE", conflicts_with_all = ["patroni", "haproxy"])]
    system: Option<PathBuf>,
    /// The container of each pod in which the database runs, if netsplit takes another one
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let (old, sites) = replaced(args)?.map_or((None, Sites::new()), |mut file| {
        file.inventory.remove_clients_of(&file.sites);
        (Some(file.inventory), file.sites)
    });
    let mut found = match &args.system {
        Some(file) => described::find(args, file, old)?,
        None => find_postgres(args, old)?,
    };
    found.describe_shared_addresses();
    let text = found.written(args)? + &found.kept_sites(&sites)?;
    if args.out == Path::new("-") {
        print(&text)?;
    } else {
        write(&args.out, &text, args.force)?;
        let file = args.out.display();
        say(&format!("wrote {file}: {}", found.in_words()));
        say(&format!("next: `netsplit doctor --cluster {file}` says what will work"));
    }
    // netsplit may have asked a host twice.
    let mut said = BTreeSet::new();
    for unknown in found.unknown.iter().filter(|unknown| said.insert(*unknown)) {
        say(&format!("not found out: {unknown}"));
    }
    Ok(ExitCode::Success)
}

fn find_postgres(args: &Args, old: Option<Inventory>) -> miette::Result<DiscoveredCluster> {
    let mut found = DiscoveredCluster::default();
    let mut pods = PodSearch::of(args, old.as_ref())?;
    if let Some(pods) = &mut pods {
        pods.ask()?;
        pods.add_to(&mut found)?;
    }
    let mut hosts: Vec<Target> = args.targets.iter().filter_map(Named::without_kubectl).cloned().collect();
    for project in args.targets.iter().filter_map(Named::project) {
        hosts.extend(compose::with_patroni(project, &mut found.unknown)?);
    }
    found.ask_named(&hosts, args.patroni.as_deref(), old.as_ref())?;
    if let Some(pods) = &pods {
        pods.complete(&mut found);
    } else {
        found.look_for_peers();
        found.look_for_others();
    }
    found.readdress_servers();
    found.look_for_unlisted();
    found.look_for_etcd();
    found.readdress_servers();
    found.describe_haproxy(&args.haproxy)?;
    if let Some(pods) = &pods {
        pods.describe_kubernetes(&mut found);
    }
    if let Some(old) = old {
        found.keep_old_tables(old);
    }
    if let Some(pods) = &pods {
        pods.describe_login(&mut found);
    }
    found.describe_client();
    found.describe_refusals();
    Ok(found)
}

/// Reads the inventory that `--force` replaces. An empty file has nothing to keep.
fn replaced(args: &Args) -> miette::Result<Option<InventoryFile>> {
    let has_text = fs::metadata(&args.out).is_ok_and(|file| file.is_file() && file.len() > 0);
    if !args.force || !has_text {
        return Ok(None);
    }
    let unread = || {
        let file = args.out.display();
        format!(
            "`--force` keeps `[accept]` and `[client]` of {file}, but cannot read them: correct or delete the file"
        )
    };
    InventoryFile::load(&args.out).map(Some).wrap_err_with(unread)
}

/// Returns whether two entries mean the same machine. Two clusters may have the same names.
fn is_same_machine(one: &Node, other: &Node) -> bool {
    one.address == other.address || one.transport == other.transport
}

fn write(path: &Path, text: &str, force: bool) -> miette::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).create_new(!force);
    let has_password = text.lines().any(|line| !line.starts_with('#') && line.contains("password="));
    let fill = |mut file: File| {
        if has_password {
            file.set_permissions(Permissions::from_mode(0o600))?;
        }
        file.write_all(text.as_bytes())
    };
    match options.open(path).and_then(fill) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(miette!(
            help = "`--force` replaces it, and `--out FILE` writes another",
            "{} exists",
            path.display()
        )),
        written => {
            written.into_diagnostic().wrap_err_with(|| format!("{} cannot be written", path.display()))
        }
    }
}

impl DiscoveredCluster {
    /// Returns the tables of the old sites, if the cluster still has their machines.
    fn kept_sites(&self, sites: &Sites) -> miette::Result<String> {
        if let Some(mistake) = self.cluster.iter().flat_map(|cluster| cluster.mistakes_of_sites(sites)).next()
        {
            miette::bail!(
                help = "correct the sites in the old inventory, or delete it",
                "`--force` cannot keep the sites: {}",
                mistake.why
            );
        }
        SiteTables::text(sites).into_diagnostic()
    }

    /// Keeps what only the operator knows of the cluster.
    fn keep_old_tables(&mut self, mut old: Inventory) {
        let Some(cluster) = &mut self.cluster else { return };
        let is_known = |node: &Node| old.nodes.iter().any(|known| is_same_machine(known, node));
        if old.scope_and_group() != cluster.scope_and_group() || !cluster.nodes.iter().any(is_known) {
            if old.client.is_some() || !old.clients.is_empty() || !old.accept.is_default() {
                say(
                    "not keeping [accept] and [client], because the old inventory is about a cluster with another scope or other nodes",
                );
            }
            return;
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
        cluster.accept = old.accept;
        cluster.virtual_address = old.virtual_address;
        cluster.clients = old.clients;
        let found = cluster.client.take();
        if let (Some(old), Some(found)) = (&old.client, &found)
            && old != found
        {
            let route = if cluster.haproxy.is_some() { "HAProxy" } else { "the Service" };
            say(&format!(
                "keeping [client] as it was; through {route}, it would be: connect = \"{}\"",
                found.connect
            ));
        }
        cluster.client = old.client.or(found);
    }

    /// Prepares the lines of `[client]` for applications that use the virtual address or the nodes' pgbouncers. Whether they do is unknown.
    fn describe_client(&mut self) {
        let needs_client =
            |cluster: &&Inventory| cluster.client.is_none() && cluster.why_no_client().is_none();
        let Some(cluster) = self.cluster.as_ref().filter(needs_client) else { return };
        let Some((path, note)) = path_through(self.virtual_address, &self.pgbouncers, cluster) else {
            return;
        };
        say(&format!(
            "found {path}: if your applications use it, remove the `#` before `[client]` and `connect` in the inventory, so \
             that runs test this path"
        ));
        self.notes.push(("[client]".to_owned(), note));
    }

    /// Says which members run at one address, as those of a trial on a single host do.
    fn describe_shared_addresses(&self) {
        let nodes = self.cluster.as_ref().map_or(&[][..], |cluster| &cluster.nodes);
        for (index, node) in nodes.iter().enumerate() {
            if let Some(earlier) = nodes[..index].iter().find(|earlier| earlier.address == node.address) {
                say(&format!(
                    "{} and {} have the same address, {}: netsplit tells nodes apart by their addresses, so no command accepts this \
                     inventory before each has its own",
                    earlier.name, node.name, node.address
                ));
            }
        }
    }

    fn written(&mut self, args: &Args) -> miette::Result<String> {
        let Some(cluster) = &mut self.cluster else { return Ok(String::new()) };
        cluster.virtual_address = self.virtual_address.or(cluster.virtual_address);
        for node in &mut cluster.nodes {
            node.rest_address.take_if(|address| *address == node.address);
        }
        // The inventory need not list netsplit's own sessions between nodes, because netsplit protects them by itself.
        let is_node =
            |way: &&Protected| cluster.machines().iter().any(|node| way.addresses.contains(&node.address));
        cluster.protect = self.way_in.iter().filter(|way| !is_node(way)).copied().collect();
        let passwords = if self.has_password {
            "It has the applications' password."
        } else {
            "netsplit added no passwords: they stay on the hosts."
        };
        let title = format!(
            "The cluster `{}`, as `netsplit discover {}` found it. {passwords}",
            full_name(cluster),
            listed(&args.targets, " ")
        );
        cluster.written(&title, &self.notes).into_diagnostic()
    }

    fn in_words(&self) -> String {
        let Some(cluster) = &self.cluster else { return "nothing".to_owned() };
        let service = cluster.kubernetes.as_ref().and_then(|table| table.service.as_ref());
        let service = service.map(|name| format!(", the Service {name}")).unwrap_or_default();
        let nodes = format!("`{}`, {} {}", full_name(cluster), cluster.nodes.len(), cluster.profile().nodes);
        if !cluster.profile().has("[patroni]") {
            return nodes + &service;
        }
        let store = match cluster.etcd.endpoints.len() {
            0 => cluster.store_in_words(),
            1 => "etcd with one member".to_owned(),
            members => format!("etcd with {members} members"),
        };
        let version = cluster.patroni.version.as_deref().unwrap_or("of unknown version");
        let haproxy = if cluster.haproxy.is_some() { ", HAProxy" } else { "" };
        format!("{nodes} {version}, {store}{haproxy}{service}")
    }
}

fn full_name(cluster: &Inventory) -> String {
    if cluster.citus_group.is_some() { cluster.scope_and_group() } else { cluster.name().to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{Client, HaproxyEndpoints, Timings};

    fn args(out: &Path, force: bool) -> Args {
        let targets = vec![Named::Target(Target::Local)];
        Args {
            targets,
            out: out.to_owned(),
            force,
            patroni: None,
            haproxy: Vec::new(),
            container: None,
            system: None,
        }
    }

    #[test]
    fn a_new_inventory_keeps_what_the_operator_wrote() {
        use netsplit_model::accept::Accept;

        let folder = tempfile::tempdir().expect("a folder");
        let out = folder.path().join("inventory.toml");
        let client = |port| Client { connect: format!("host=10.0.0.9 port={port}"), from: None };
        let cluster = |scope, host: &str, last, client| {
            let node = Node::new("db1", host.parse().expect("a target"), [10, 0, 0, last].into());
            Inventory { client, ..Inventory::new(scope, Timings::DEFAULT, vec![node]) }
        };
        let mut accept = Accept::default();
        accept.outage = Some("60s".parse().expect("a limit"));
        let cluster = |scope, host, last, client| Box::new(cluster(scope, host, last, client));
        let same = |client| cluster("main", "ssh:db1", 1, client);
        for (old, found, force, is_kept, expected) in [
            (same(Some(client(6432))), None, true, true, Some(client(6432))),
            (same(Some(client(6432))), Some(client(5000)), true, true, Some(client(6432))),
            (same(None), Some(client(5000)), true, true, Some(client(5000))),
            (same(Some(client(6432))), None, false, false, None),
            // The operator calls the host by another name, or it has another address.
            (cluster("main", "ssh:dba@db1", 1, Some(client(6432))), None, true, true, Some(client(6432))),
            (cluster("main", "ssh:db1", 9, Some(client(6432))), None, true, true, Some(client(6432))),
            // Another cluster.
            (cluster("test", "ssh:db1", 1, Some(client(6432))), None, true, false, None),
            (
                cluster("main", "ssh:test1", 9, Some(client(6432))),
                Some(client(5000)),
                true,
                false,
                Some(client(5000)),
            ),
        ] {
            let old = Inventory { accept: accept.clone(), ..*old };
            old.save(&out).expect("a file");
            let mut found = DiscoveredCluster { cluster: Some(*same(found)), ..DiscoveredCluster::default() };
            let args = args(&out, force);
            if let Some(old) = replaced(&args).expect("an inventory") {
                found.keep_old_tables(old.inventory);
            }
            let text = found.written(&args);
            let written = Inventory::parse(&text.expect("TOML"), "x.toml").expect("a good inventory");
            assert_eq!((written.accept == accept, written.client), (is_kept, expected), "{force} {old:?}");
        }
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
            found.keep_old_tables(cluster(5010, more));
            assert_eq!(found.cluster.expect("a cluster").written_to(), expected);
        }
    }

    #[test]
    fn an_inventory_that_cannot_be_read_is_not_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let out = folder.path().join("inventory.toml");
        let args = args(&out, true);
        assert_eq!(replaced(&args).expect("no file"), None);
        for (text, is_refused) in [("", false), ("[client]\nconect = \"host=10.0.0.9\"\n", true)] {
            fs::write(&out, text).expect("a file");
            assert_eq!(replaced(&args).is_err(), is_refused, "{text}");
        }
    }
}
