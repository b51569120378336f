//! `netsplit discover`.

mod client;
mod places;
mod search;
mod unlisted;

use std::{
    fs::{self, OpenOptions},
    io::{self, Write},
    net::SocketAddr,
    path::{Path, PathBuf},
};

use miette::{IntoDiagnostic, WrapErr, miette};

use super::{
    ExitCode,
    agent::{agent_on, discover, refused},
    output::{listed, print, say},
};
use client::path_through;
use netsplit_model::{
    agent::FoundHaproxy,
    cluster::{Client, HaproxyEndpoints, Inventory, Node, Protected, Target},
};
use search::DiscoveredCluster;

/// Find a cluster from any of its nodes, and write its inventory.
///
/// Reads the configuration of the Patroni that runs at each target, asks its REST API, and looks for the other members in the same
/// way. Changes nothing there. Writes no password: the agents read them on the hosts when they need them.
///
/// Also reads the configuration of HAProxy on these hosts. If HAProxy runs on another host, name that host, too.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit discover ssh:db1
  netsplit discover ssh:dba@db1 ssh:dba@db2 --out staging.toml
  netsplit discover ssh:db1 ssh:ha1
  netsplit discover container:demo-patroni1")]
pub(super) struct Args {
    /// A node, or a host with HAProxy: `ssh:[USER@]HOST[:PORT]`, `container:NAME`, `netns:NAME` or `local`
    #[arg(value_name = "TARGET", required = true)]
    targets: Vec<Target>,
    /// The inventory to write; `-` prints it
    #[arg(long, value_name = "FILE", default_value = "inventory.toml")]
    out: PathBuf,
    /// Replace the file if it exists. Keep its tables `[accept]` and `[client]` if it is about the same cluster
    #[arg(long)]
    force: bool,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let old = replaced(args)?;
    let mut found = DiscoveredCluster::default();
    for target in &args.targets {
        say(&format!("asking {target}"));
        let seen = agent_on(&[target], None).and_then(|agent| discover(&*agent, target)).map_err(refused)?;
        if seen.cluster.nodes.is_empty() {
            found.others.push(target.clone());
        }
        found.add(seen)?;
    }
    miette::ensure!(
        found.cluster.is_some(),
        help = "name one of the cluster's PostgreSQL nodes, too",
        "Patroni does not run on {}",
        listed(&found.others, ", ")
    );
    found.look_for_peers();
    found.look_for_others();
    found.look_for_unlisted();
    found.look_for_etcd();
    found.describe_haproxy();
    if let Some(old) = old {
        found.keep_old_tables(old);
    }
    found.describe_client();
    found.describe_refusals();
    let text = found.written(args)?;
    if args.out == Path::new("-") {
        print(&text)?;
    } else {
        write(&args.out, &text, args.force)?;
        let file = args.out.display();
        say(&format!("wrote {file}: {}", found.in_words()));
        say(&format!("next: `netsplit doctor --cluster {file}` says what will work"));
    }
    for unknown in &found.unknown {
        say(&format!("not found out: {unknown}"));
    }
    Ok(ExitCode::Success)
}

/// Reads the inventory that `--force` replaces. An empty file has nothing to keep.
fn replaced(args: &Args) -> miette::Result<Option<Inventory>> {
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
    Inventory::load(&args.out).map(Some).wrap_err_with(unread)
}

/// Returns whether two entries mean the same machine. Two clusters may have the same names.
fn is_same_machine(one: &Node, other: &Node) -> bool {
    one.address == other.address || one.transport == other.transport
}

fn write(path: &Path, text: &str, force: bool) -> miette::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).create_new(!force);
    match options.open(path).and_then(|mut file| file.write_all(text.as_bytes())) {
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
    /// Adds the `HAProxy` through which clients reach the nodes, and makes netsplit's client write through it, too.
    fn describe_haproxy(&mut self) {
        let Some(cluster) = &mut self.cluster else { return };
        let mut all: Vec<(Node, FoundHaproxy, HaproxyEndpoints)> = Vec::new();
        for found in std::mem::take(&mut self.haproxies) {
            let FoundHaproxy { machine, file, config } = &found;
            let known = cluster.machines().into_iter().find(|known| is_same_machine(known, machine));
            let machine = known.unwrap_or(machine).clone();
            match config.endpoints(&cluster.nodes, machine.address) {
                Some(_) if all.iter().any(|(known, ..)| *known == machine) => {}
                Some(endpoints) => all.push((machine, found, endpoints)),
                None if config.leads_to(&cluster.nodes) => self.unknown.push(format!(
                    "which port of the HAProxy on {} leads to the primary: no health check in {} asks Patroni for it",
                    machine.name,
                    file.display()
                )),
                None => {}
            }
        }
        let machines: Vec<Node> = all.iter().map(|(machine, ..)| machine.clone()).collect();
        let mut entries: Vec<SocketAddr> = all.iter().map(|(.., endpoints)| endpoints.primary).collect();
        // All machines have the same virtual address.
        entries.dedup();
        let Some((first, FoundHaproxy { file, .. }, endpoints)) = all.into_iter().next() else { return };
        let names: Vec<_> = machines.iter().map(|machine| machine.name.as_str()).collect();
        let mut note = format!("HAProxy, as {} on {} describes it.", file.display(), names.join(", "));
        if machines.len() > 1 && endpoints.primary.ip() == first.address {
            let other = self
                .virtual_address
                .map_or_else(|| "a virtual one".to_owned(), |address| address.to_string());
            note = format!(
                "{note} If your applications use another address, such as {other}, correct `primary`, `replica` and `connect`."
            );
        }
        self.notes.push(("[haproxy]".to_owned(), note));
        // If every node has `HAProxy`, the node that watches the cluster has it, too.
        let is_everywhere = cluster.nodes.iter().all(|node| machines.contains(node));
        let hosts = listed(entries.iter().map(SocketAddr::ip), ",");
        let connect = format!("host={hosts} port={}", listed(entries.iter().map(SocketAddr::port), ","));
        // Only this machine reaches a loopback address.
        let is_inside = endpoints.primary.ip().is_loopback() && !is_everywhere;
        cluster.client = Some(Client { connect, from: is_inside.then_some(first.transport) });
        let on = if is_everywhere { Vec::new() } else { machines };
        cluster.haproxy = Some(HaproxyEndpoints { on, ..endpoints });
    }

    /// Keeps what only the operator knows of the cluster.
    fn keep_old_tables(&mut self, old: Inventory) {
        let Some(cluster) = &mut self.cluster else { return };
        let is_known = |node: &Node| old.nodes.iter().any(|known| is_same_machine(known, node));
        if old.scope != cluster.scope || !cluster.nodes.iter().any(is_known) {
            if old.client.is_some() || !old.clients.is_empty() || !old.accept.is_default() {
                say(
                    "not keeping [accept] and [client], because the old inventory is about a cluster with another scope or other nodes",
                );
            }
            return;
        }
        cluster.accept = old.accept;
        cluster.virtual_address = old.virtual_address;
        cluster.clients = old.clients;
        let found = cluster.client.take();
        if let (Some(old), Some(found)) = (&old.client, &found)
            && old != found
        {
            say(&format!(
                "keeping [client] as it was; through HAProxy, it would be: connect = \"{}\"",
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
        let title = format!(
            "The cluster `{}`, as `netsplit discover {}` found it. netsplit added no passwords: they stay on the hosts.",
            cluster.scope,
            listed(&args.targets, " ")
        );
        cluster.written(&title, &self.notes).into_diagnostic()
    }

    fn in_words(&self) -> String {
        let Some(cluster) = &self.cluster else { return "nothing".to_owned() };
        let store = match cluster.etcd.endpoints.len() {
            0 => cluster.store_in_words(),
            1 => "etcd with one member".to_owned(),
            members => format!("etcd with {members} members"),
        };
        let version = cluster.patroni.version.as_deref().unwrap_or("of unknown version");
        let haproxy = if cluster.haproxy.is_some() { ", HAProxy" } else { "" };
        format!(
            "`{}`, {} nodes under Patroni {version}, {store}{haproxy}",
            cluster.scope,
            cluster.nodes.len()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_model::cluster::{HaproxyConfig, Timings};

    #[test]
    fn applications_write_through_haproxy() {
        let node = |name: &str, last| {
            Node::new(name, format!("ssh:{name}").parse().expect("a target"), [10, 0, 0, last].into())
        };
        let nodes = [node("db1", 1), node("db2", 2)];
        let balancers = vec![node("ha1", 8), node("ha2", 9)];
        for (machines, bind, connect, from, on) in [
            (balancers.clone(), "*", "host=10.0.0.8,10.0.0.9 port=5000,5000", "", &["ha1", "ha2"][..]),
            (balancers, "10.0.0.100", "host=10.0.0.100 port=5000", "", &["ha1", "ha2"]),
            (vec![node("db2", 2)], "*", "host=10.0.0.2 port=5000", "", &["db2"]),
            (vec![node("db2", 2)], "127.0.0.1", "host=127.0.0.1 port=5000", "ssh:db2", &["db2"]),
            (nodes.to_vec(), "127.0.0.1", "host=127.0.0.1 port=5000", "", &[]),
        ] {
            let config = format!(
                "listen writes\nbind {bind}:5000\noption httpchk OPTIONS /master\n\
                 server db1 10.0.0.1:6432 check port 8008"
            );
            let found = |machine| FoundHaproxy {
                machine,
                file: "/etc/haproxy/haproxy.cfg".into(),
                config: HaproxyConfig::parse(&config),
            };
            let mut found = DiscoveredCluster {
                cluster: Some(Inventory::new("main", Timings::DEFAULT, nodes.to_vec())),
                haproxies: machines.into_iter().map(found).collect(),
                ..DiscoveredCluster::default()
            };
            found.describe_haproxy();
            let cluster = found.cluster.expect("a cluster");
            assert_eq!(cluster.written_to(), connect);
            let own = cluster.client.as_ref().and_then(|client| client.from.as_ref());
            assert_eq!(own.map(ToString::to_string).unwrap_or_default(), from);
            let haproxy = cluster.haproxy.as_ref().expect("HAProxy");
            assert_eq!(haproxy.on.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>(), on);
            let text = cluster.written("x", &found.notes).expect("TOML");
            Inventory::parse(&text, "x.toml").expect("a good inventory");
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
        let accept = Accept { outage: Some("60s".parse().expect("a limit")), ..Accept::default() };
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
            let old = Inventory { accept: accept.clone(), ..old };
            old.save(&out).expect("a file");
            let mut found = DiscoveredCluster { cluster: Some(same(found)), ..DiscoveredCluster::default() };
            let args = Args { targets: vec![Target::Local], out: out.clone(), force };
            if let Some(old) = replaced(&args).expect("an inventory") {
                found.keep_old_tables(old);
            }
            let text = found.written(&args);
            let written = Inventory::parse(&text.expect("TOML"), "x.toml").expect("a good inventory");
            assert_eq!((written.accept == accept, written.client), (is_kept, expected), "{force} {old:?}");
        }
    }

    #[test]
    fn an_inventory_that_cannot_be_read_is_not_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let out = folder.path().join("inventory.toml");
        let args = Args { targets: vec![Target::Local], out: out.clone(), force: true };
        assert_eq!(replaced(&args).expect("no file"), None);
        for (text, is_refused) in [("", false), ("[client]\nconect = \"host=10.0.0.9\"\n", true)] {
            fs::write(&out, text).expect("a file");
            assert_eq!(replaced(&args).is_err(), is_refused, "{text}");
        }
    }
}
