//! Chooses the sections of `HAProxy` through which clients reach the cluster.

use std::{
    net::{IpAddr, SocketAddr},
    path::Path,
};

use super::{Notify, places::is_same_machine, search::DiscoveredCluster};
use crate::words::listed;
use netsplit_protocol::agent::FoundHaproxy;
use netsplit_spec::cluster::{Client, HaproxyEndpoints, HaproxyRoute, Inventory, Node};

/// Returns the inventory's address of the node that also has `address`. `held` are all addresses of the nodes' hosts, each with its node.
pub(crate) fn known_as(address: IpAddr, held: &[(IpAddr, String)], cluster: &Inventory) -> Option<IpAddr> {
    let mut holders = held.iter().filter(|(held, _)| *held == address).map(|(_, node)| node);
    // The bridge of docker has the same address on all hosts.
    let node = holders.next().filter(|first| holders.all(|other| other == *first))?;
    let is_known = cluster.nodes.iter().any(|node| node.address == address);
    Some(cluster.node(node).filter(|_| !is_known)?.address)
}

impl DiscoveredCluster {
    /// Gives each server that has another address of a node's host the node's own address.
    pub(super) fn readdress_servers(&mut self) {
        let Some(cluster) = &self.cluster else { return };
        for haproxy in &mut self.haproxies {
            haproxy.config.readdress(|address| known_as(address, &self.addresses, cluster));
        }
    }

    /// Adds the `HAProxy` through which clients reach the nodes, and makes netsplit's client write through it, too. `preferred` are the
    /// sections that the operator has named.
    pub(super) fn describe_haproxy(
        &mut self,
        preferred: &[String],
        notify: Notify<'_>,
    ) -> miette::Result<()> {
        let Some(cluster) = &mut self.cluster else { return Ok(()) };
        let haproxies = Haproxies::sort(&self.haproxies, cluster, preferred);
        haproxies.check_sections(preferred)?;
        self.unknown.extend(haproxies.unknown_ports(cluster));
        let Some(first) = haproxies.used.first() else { return Ok(()) };

        for choice in &haproxies.choices {
            notify(&format!("HAProxy on {}: {choice}", first.machine.name));
        }
        self.notes.push(("[haproxy]".to_owned(), haproxies.note(first, self.virtual_address)));

        let machines: Vec<Node> = haproxies.used.iter().map(|haproxy| haproxy.machine.clone()).collect();
        // If every node has `HAProxy`, the node that watches the cluster has it, too.
        let is_everywhere = cluster.nodes.iter().all(|node| machines.contains(node));
        // Only this machine reaches a loopback address.
        let is_inside = first.endpoints.primary.ip().is_loopback() && !is_everywhere;
        let from = if is_inside { Some(first.machine.transport.clone()) } else { None };
        cluster.client = Some(Client { connect: haproxies.connection_string(), from });
        let on = if is_everywhere { Vec::new() } else { machines };
        cluster.haproxy = Some(HaproxyEndpoints { on, ..first.endpoints.clone() });
        Ok(())
    }
}

/// The `HAProxy`s that were found, by whether they lead to the cluster's primary.
#[derive(Default)]
struct Haproxies<'f> {
    /// The first one on each machine that leads to the primary.
    used: Vec<UsedHaproxy<'f>>,
    /// Those that do not lead to the primary.
    unused: Vec<UnusedHaproxy<'f>>,
    /// The sections that lead to the primary or to replicas, in the first used one.
    sections: Vec<String>,
    /// What netsplit has chosen among these sections, in words.
    choices: Vec<String>,
}

struct UsedHaproxy<'f> {
    /// The machine, as the inventory has it if it is there.
    machine: Node,
    file: &'f Path,
    endpoints: HaproxyEndpoints,
}

struct UnusedHaproxy<'f> {
    machine: Node,
    found: &'f FoundHaproxy,
}

impl<'f> Haproxies<'f> {
    fn sort(all: &'f [FoundHaproxy], cluster: &Inventory, preferred: &[String]) -> Self {
        let mut sorted = Self::default();
        for found in all {
            let known = cluster.machines().into_iter().find(|known| is_same_machine(known, &found.machine));
            let machine = known.unwrap_or(&found.machine).clone();
            let routes = found.config.routes(&cluster.nodes, preferred);
            let Some(endpoints) = found.config.endpoints(&routes, &cluster.nodes, machine.address) else {
                sorted.unused.push(UnusedHaproxy { machine, found });
                continue;
            };
            if sorted.used.is_empty() {
                sorted.choices = choices(&routes);
                sorted.sections = routes.iter().map(|route| route.section.name.clone()).collect();
            }
            if !sorted.has_used_on(&machine) {
                sorted.used.push(UsedHaproxy { machine, file: found.file.as_ref(), endpoints });
            }
        }
        sorted
    }

    fn has_used_on(&self, machine: &Node) -> bool {
        self.used.iter().any(|haproxy| haproxy.machine == *machine)
    }

    /// Fails if the operator has named a section that does not lead to the cluster.
    fn check_sections(&self, preferred: &[String]) -> miette::Result<()> {
        let Some(name) = preferred.iter().find(|name| !self.sections.contains(name)) else { return Ok(()) };
        let help = if self.sections.is_empty() {
            "name the host of HAProxy as a target; without `--haproxy`, netsplit says why it takes no section"
                .to_owned()
        } else {
            format!("these sections do: {}", self.sections.join(", "))
        };
        miette::bail!(
            help = help,
            "HAProxy has no section `{name}` that leads to the primary or to replicas of this cluster"
        );
    }

    /// Says for each unused `HAProxy` why netsplit has found no port for the primary.
    fn unknown_ports(&self, cluster: &Inventory) -> Vec<String> {
        let mut unknown = Vec::new();
        for UnusedHaproxy { machine, found } in &self.unused {
            // A machine may have another `HAProxy` for another cluster.
            if self.has_used_on(machine) {
                continue;
            }
            let why = found.config.why_no_primary(&cluster.nodes);
            unknown.push(format!(
                "which port of the HAProxy on {} leads to the primary ({}): {why}; if your applications use this HAProxy, add [haproxy] to \
                 the inventory",
                machine.name,
                found.file.display()
            ));
        }
        unknown
    }

    /// Returns the inventory's comment on `[haproxy]`. That table describes `first`.
    fn note(&self, first: &UsedHaproxy<'_>, virtual_address: Option<IpAddr>) -> String {
        let names = listed(self.used.iter().map(|haproxy| &haproxy.machine.name), ", ");
        let mut note = format!("HAProxy, as {} on {names} describes it.", first.file.display());
        if self.used.len() > 1 && first.endpoints.primary.ip() == first.machine.address {
            let other = match virtual_address {
                Some(address) => address.to_string(),
                None => "a virtual one".to_owned(),
            };
            note = format!(
                "{note} If your applications use another address, such as {other}, correct `primary`, `replica` and `connect`."
            );
        }
        for choice in &self.choices {
            note = format!("{note}\nIn HAProxy, {choice}.");
        }
        note
    }

    /// Returns a connection string with the primary's port of each used `HAProxy`.
    fn connection_string(&self) -> String {
        let mut entries: Vec<SocketAddr> =
            self.used.iter().map(|haproxy| haproxy.endpoints.primary).collect();
        // All machines have the same virtual address.
        entries.dedup();
        let hosts = listed(entries.iter().map(SocketAddr::ip), ",");
        let ports = listed(entries.iter().map(SocketAddr::port), ",");
        format!("host={hosts} port={ports}")
    }
}

/// Returns whether an inventory has the `[client]` that `netsplit discover` writes for its `[haproxy]`.
pub(super) fn has_client_of_haproxy(cluster: &Inventory) -> bool {
    let (Some(client), Some(HaproxyEndpoints { primary, .. })) = (&cluster.client, &cluster.haproxy) else {
        return false;
    };
    let firsts = client.connect.split(' ').filter_map(|word| word.split(',').next());
    firsts.eq([format!("host={}", primary.ip()), format!("port={}", primary.port())])
}

/// Says which section is taken for each role for which several fit, and what is uncertain about those that are taken.
fn choices(routes: &[HaproxyRoute<'_>]) -> Vec<String> {
    let mut lines = Vec::new();
    for same_role in routes.chunk_by(|one, other| one.role == other.role) {
        let [taken, others @ ..] = same_role else { continue };
        let to = if taken.role == "primary" { "the primary" } else { "replicas" };
        if !others.is_empty() {
            lines.push(format!(
                "several sections lead to {to}: took {taken}, not {}; `--haproxy SECTION` takes another",
                listed(others, " or ")
            ));
        }
        if taken.is_conditional {
            lines.push(format!(
                "a condition that netsplit cannot evaluate decides whether clients at port {} reach `{}`",
                taken.entry.port(),
                taken.section.name
            ));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::haproxy_config;
    use netsplit_spec::cluster::Timings;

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
                config: haproxy_config(&config),
            };
            let mut found = DiscoveredCluster {
                cluster: Some(Inventory::new("main", Timings::DEFAULT, nodes.to_vec())),
                haproxies: machines.into_iter().map(found).collect(),
                ..DiscoveredCluster::default()
            };
            found.describe_haproxy(&[], &|_| ()).expect("no section is named");
            let cluster = found.cluster.expect("a cluster");
            assert_eq!(cluster.written_to(), connect);
            assert!(has_client_of_haproxy(&cluster));
            let own = cluster.client.as_ref().and_then(|client| client.from.as_ref());
            assert_eq!(own.map_or_default(ToString::to_string), from);
            let haproxy = cluster.haproxy.as_ref().expect("HAProxy");
            assert_eq!(haproxy.on.iter().map(|machine| machine.name.as_str()).collect::<Vec<_>>(), on);
            let text = cluster.written("x", &found.notes).expect("TOML");
            Inventory::parse(&text, "x.toml").expect("a good inventory");
        }
    }

    #[test]
    fn each_usual_spelling_of_a_check_gives_the_route() {
        for lines in [
            "bind *:5000\noption httpchk OPTIONS/master\ndefault-server check port 8008",
            "bind *:5000\noption httpchk GET /standby-leader\ndefault-server check port 8008",
            "bind *:5000 accept-proxy\noption httpchk /primary\ndefault-server check port 8008",
            "bind *:5000\noption tcp-check\ntcp-check connect port 8008\ntcp-check send GET\\ /primary\\ HTTP/1.0\\r\\n",
        ] {
            let node = Node::new("db1", "ssh:db1".parse().expect("a target"), [10, 0, 0, 1].into());
            let config = haproxy_config(&format!("listen rw\n{lines}\nserver db1 10.0.0.1:6432 check"));
            let mut found = DiscoveredCluster {
                haproxies: vec![FoundHaproxy { machine: node.clone(), file: "haproxy.cfg".into(), config }],
                cluster: Some(Inventory::new("shop", Timings::DEFAULT, vec![node])),
                ..DiscoveredCluster::default()
            };
            found.describe_haproxy(&[], &|_| ()).expect("no section is named");
            assert_eq!(found.cluster.expect("a cluster").written_to(), "host=10.0.0.1 port=5000", "{lines}");
        }
    }

    #[test]
    fn the_operator_hears_which_section_was_taken_and_can_name_another() {
        let section = |name: &str, port: u16, server: &str| {
            format!(
                "listen {name}\nbind *:{port}\noption httpchk /primary\nserver db1 {server} check port 8008\n"
            )
        };
        let other = section("billing", 5010, "10.2.0.1:5432");
        // `HAProxy` reaches the node by its second network.
        let all = [
            other.clone(),
            section("pooled", 5433, "10.1.0.1:6432"),
            section("direct", 5436, "10.1.0.1:5432"),
        ]
        .concat();
        let described = |config: &str, preferred: &[&str]| {
            let node = Node::new("db1", "ssh:db1".parse().expect("a target"), [10, 0, 0, 1].into());
            let (file, config) = ("haproxy.cfg".into(), haproxy_config(config));
            let mut found = DiscoveredCluster {
                haproxies: vec![FoundHaproxy { machine: node.clone(), file, config }],
                addresses: vec![([10, 1, 0, 1].into(), "db1".to_owned())],
                cluster: Some(Inventory::new("shop", Timings::DEFAULT, vec![node])),
                ..DiscoveredCluster::default()
            };
            found.readdress_servers();
            let preferred: Vec<_> = preferred.iter().map(|name| (*name).to_owned()).collect();
            found.describe_haproxy(&preferred, &|_| ()).map(|()| found).map_err(|error| error.to_string())
        };
        for (preferred, port, said) in
            [(&[][..], 5436, "took `direct` (port 5436"), (&["pooled"], 5433, "not `direct` (port 5436")]
        {
            let found = described(&all, preferred).expect("a section");
            assert_eq!(found.cluster.expect("a cluster").written_to(), format!("host=10.0.0.1 port={port}"));
            assert!(found.notes[0].1.contains(said), "{:?}", found.notes);
        }
        let refusal = described(&all, &["billing"]).err().expect("it is another cluster's");
        assert!(refusal.contains("no section `billing`"), "{refusal}");
        let found = described(&other, &[]).expect("no section");
        assert!(found.unknown[0].contains("`billing` have the names of the nodes"), "{:?}", found.unknown);
        assert_eq!(found.cluster.expect("a cluster").haproxy, None);
    }
}
