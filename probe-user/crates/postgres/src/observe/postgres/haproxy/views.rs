//! Reports which nodes each `HAProxy` has up. A run does not wait for a further `HAProxy`, and a silent one is no gap and no trouble.
//!
//! The inventory describes the statistics of the first `HAProxy`. The others are expected at the same place on their own machines.

use std::path::{Path, PathBuf};

use reqwest::Url;

use super::{ListedServer, NamedStatistics, Names, PERIOD, Statistics};
use netsplit_host::{is_here, is_own};
use netsplit_node::observe::{Reporter, Subject, poll};
use netsplit_protocol::events::{ProxyView, Source};
use netsplit_spec::cluster::{Inventory, Node, Target, endpoint_address};

/// The observer of another `HAProxy` than the first.
pub(crate) struct FurtherProxy {
    view: NamedStatistics,
    /// Whether the machine is known to have an `HAProxy`: the inventory says so, or it has answered.
    exists: bool,
    nodes_up: Subject<Option<ProxyView>>,
}

impl FurtherProxy {
    /// Returns an observer for each further machine of `HAProxy` that this process can enter.
    pub(crate) fn all(reporter: &Reporter, inventory: &Inventory) -> Vec<Self> {
        let exists = inventory.with_lab_machines().haproxy.as_ref().is_some_and(|all| !all.on.is_empty());
        let mut all = Vec::new();
        for (machine, view) in further_statistics(inventory) {
            all.push(Self { view, exists, nodes_up: reporter.optional(Some(&machine), Source::Haproxy) });
        }
        all
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look().await).await;
    }

    async fn look(&mut self) {
        let servers = self.view.look().await.ok();
        self.exists |= servers.is_some();
        if self.exists {
            self.nodes_up.saw(servers.as_deref().map(nodes_up));
        }
    }
}

/// Returns the name and the statistics of each further machine of `HAProxy` that this process can enter.
pub(super) fn further_statistics(inventory: &Inventory) -> Vec<(String, NamedStatistics)> {
    let inventory = inventory.with_lab_machines();
    let Some(haproxy) = &inventory.haproxy else { return Vec::new() };
    // `netsplit discover` names no machines if each node has an `HAProxy`.
    let machines = if haproxy.on.is_empty() { &inventory.nodes } else { &haproxy.on };
    let first = Statistics::of(&inventory);
    let mut all = Vec::new();
    for machine in machines.iter().filter(|machine| is_here(&machine.transport)) {
        if first.as_ref().is_some_and(|first| is_on(first, machine)) {
            continue;
        }
        let Some(statistics) = statistics_on(machine, &inventory) else { continue };
        let names = Names::of(haproxy, &inventory.nodes);
        all.push((machine.name.clone(), NamedStatistics { statistics, names }));
    }
    all
}

pub(super) fn nodes_up(servers: &[ListedServer]) -> ProxyView {
    ProxyView { writes: up_in("primary", servers), reads: up_in("replica", servers) }
}

fn up_in(proxy: &str, servers: &[ListedServer]) -> Vec<String> {
    let up = servers.iter().filter(|server| server.up_in.as_deref() == Some(proxy));
    let mut nodes: Vec<_> = up.map(|server| server.node.clone()).collect();
    nodes.sort();
    nodes
}

/// Returns the machine of the first `HAProxy`, or `None` if the inventory has no single name for it.
pub(super) fn first_machine(inventory: &Inventory, first: &Statistics) -> Option<String> {
    let inventory = inventory.with_lab_machines();
    if let Some(named) = inventory.haproxy.as_ref()?.on.first() {
        return Some(named.name.clone());
    }
    let there: Vec<_> = inventory.nodes.iter().filter(|node| is_on(first, node)).collect();
    let [only] = there[..] else { return None };
    Some(only.name.clone())
}

fn is_on(statistics: &Statistics, machine: &Node) -> bool {
    let (Statistics::Socket(place, _) | Statistics::Page(place, ..)) = statistics;
    machine.transport == *place || (is_own(&machine.transport) && is_own(place))
}

/// Returns `None` if the inventory's socket or URL could lead to the `HAProxy` of another machine.
fn statistics_on(machine: &Node, inventory: &Inventory) -> Option<Statistics> {
    let haproxy = inventory.haproxy.as_ref()?;
    if let Some(socket) = &haproxy.stats_socket {
        return Some(Statistics::Socket(machine.transport.clone(), socket_on(machine, socket, inventory)?));
    }
    let url = url_on(machine, haproxy.stats_url.as_ref()?, inventory)?;
    Some(Statistics::page_on(machine, url))
}

fn socket_on(machine: &Node, first: &Path, inventory: &Inventory) -> Option<PathBuf> {
    if !matches!(machine.transport, Target::Netns(_)) {
        return Some(first.to_owned());
    }
    // Network namespaces share their files. Only a lab is known to have a folder for each machine.
    let name = inventory.name_in_lab(&machine.transport)?;
    Some(first.parent()?.with_file_name(name).join(first.file_name()?))
}

fn url_on(machine: &Node, first: &str, inventory: &Inventory) -> Option<String> {
    let mut url = Url::parse(first).ok()?;
    if url.host_str() == Some("localhost") {
        return Some(first.to_owned());
    }
    let address = endpoint_address(first);
    if address.is_some_and(|address| address.is_loopback() || address.is_unspecified()) {
        return Some(first.to_owned());
    }
    // Any other address or name can lead to each `HAProxy` in turn.
    let first_label = url.domain().and_then(|name| name.split('.').next());
    let is_named = |known: &&Node| Some(known.address) == address || first_label == Some(&known.name);
    if !inventory.machines().iter().any(is_named) {
        return None;
    }
    url.set_ip_host(machine.address).ok()?;
    Some(url.into())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::UnixListener,
    };

    use super::*;
    use crate::observe::fakes;

    /// Returns a lab whose two nodes have an `HAProxy`, with their folders in `root`.
    fn lab(root: &Path) -> Inventory {
        let machines = |table: &str| {
            let tables = [1, 2].map(|n| {
                format!("[[{table}]]\nname = 'pg{n}'\ntransport = 'netns:ev-pg{n}'\naddress = '10.0.0.{n}'\n")
            });
            tables.concat()
        };
        let text = format!(
            "scope = 'main'\n[timings]\nttl = 30\nloop_wait = 10\nretry_timeout = 10\n[lab]\nname = 'ev'\n{}\
             [haproxy]\nprimary = '10.0.0.9:5000'\nstats_socket = '{}/pg1/stats'\nproxies = {{ primary = 'rw', replica = 'ro' }}\n{}",
            machines("node"),
            root.display(),
            machines("haproxy.on"),
        );
        toml::from_str(&text).unwrap()
    }

    #[tokio::test]
    async fn a_further_haproxy_is_read_at_its_own_socket_and_its_silence_is_only_null() {
        let (root, (reporter, events)) = (tempfile::tempdir().unwrap(), fakes::reporter());
        let [mut proxy] = FurtherProxy::all(&reporter, &lab(root.path())).try_into().ok().unwrap();
        proxy.look().await;
        proxy.look().await;

        fs::create_dir(root.path().join("pg2")).unwrap();
        let listener = UnixListener::bind(root.path().join("pg2/stats")).unwrap();
        let answer = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_exact(&mut [0; 10]).await.unwrap();
            let csv = "# pxname,svname,status,check_status\nrw,pg1,UP 1/3,* L4TOUT\nrw,pg2,DOWN,L7STS\nro,pg2,UP,L7OK\n";
            stream.write_all(csv.as_bytes()).await.unwrap();
        };
        tokio::join!(proxy.look(), answer);

        let events: Vec<_> = events.try_iter().collect();
        assert!(events.iter().all(|event| event.node.as_deref() == Some("pg2")), "{events:?}");
        let views: Vec<Option<ProxyView>> =
            events.iter().map(|event| event.after().cloned().unwrap()).collect();
        let up = ProxyView { writes: vec!["pg1".to_owned()], reads: vec!["pg2".to_owned()] };
        assert_eq!(views, [None, Some(up)]);
    }

    #[test]
    fn the_url_of_a_further_haproxy_leads_to_its_own_machine() {
        let inventory = lab(Path::new("/lab"));
        for (first, expected) in [
            ("http://127.0.0.1:7000/", Some("http://127.0.0.1:7000/")),
            ("http://10.0.0.1:7000/stats", Some("http://10.0.0.2:7000/stats")),
            ("http://pg1:7000/", Some("http://10.0.0.2:7000/")),
            ("http://pg1.example.com:7000/", Some("http://10.0.0.2:7000/")),
            ("http://10.0.0.9:7000/", None),
            ("http://proxy:7000/", None),
        ] {
            assert_eq!(url_on(&inventory.nodes[1], first, &inventory).as_deref(), expected, "{first}");
        }
    }
}
