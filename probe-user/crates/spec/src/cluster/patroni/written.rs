//! An inventory as a file for people: each part with a comment, and what could be added.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

use schemars::JsonSchema;
use serde::Serialize;
use toml::Value;

use crate::{
    cluster::{EtcdEndpoints, HaproxyEndpoints, Inventory, Node, node::Machine},
    schema,
};
use netsplit_base::visible::visible;

/// The target in the hints below.
const HOST: &str = "ssh:HOST";

/// The name of the store's table, and the comment on each of its machines.
const ETCD: (&str, &str) =
    ("etcd", "A machine of etcd. Steps can stop etcd here, and rules can cut the machine.");
const OTHER_STORE: (&str, &str) =
    ("store", "A machine of the store. netsplit enters it, and rules can be put there.");

/// The parts that people most often add, if the inventory does not have them.
const OBSERVER: &str = "\
# The outside view is taken from a node that the scenario does not touch. Another host sees more:
# [observer]
# transport = \"ssh:HOST\"
";
const CLIENT: &str = "\
netsplit's client writes as an application does that knows every node. Yours may go another way:
[client]
connect = \"host=ADDRESS port=6432 dbname=NAME user=NAME\"
from = \"ssh:HOST\"";
const HAPROXY: &str = "
# If your applications use HAProxy, scenarios expect something else. Add its host to the targets of `netsplit discover`, or write:
# [haproxy]
# primary = \"ADDRESS:5000\"
# replica = \"ADDRESS:5001\"
# stats_socket = \"/run/haproxy/admin.sock\"
# proxies = { primary = \"NAME\", replica = \"NAME\" }  # the names of the two sections in haproxy.cfg
# [[haproxy.on]]  # its machine; if omitted, netsplit reads the stats socket on the observer's host
# name = \"NAME\"
# transport = \"ssh:HOST\"
# address = \"ADDRESS\"
";

impl Inventory {
    /// Returns the text of a new inventory. `title` says where it comes from. `notes` are about nodes, by their names, and about the
    /// tables `[timings]`, `[system]`, `[postgres]`, `[kubernetes]`, `[etcd]`, `[haproxy]` and `[client]`.
    /// Those about `[[node]]` come after the nodes.
    pub fn written(&self, title: &str, notes: &[(String, String)]) -> Result<String, toml::ser::Error> {
        let mut text = comment(title) + "\n";
        let remarks = |what: &str| -> Vec<&str> {
            notes.iter().filter(|(about, _)| about == what).map(|(_, note)| note.as_str()).collect()
        };
        // Returns the notes about a table, or else what is true of most inventories.
        let remark_or = |what: &str, usual: &str| {
            let remarks = remarks(what).join("\n");
            if remarks.is_empty() { usual.to_owned() } else { remarks }
        };
        let mut add = |about: &str, heading: &str, part: String| {
            let about = if about.is_empty() { String::new() } else { comment(about) };
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{about}{heading}{part}");
        };
        if self.profile().has("[patroni]") {
            let lines = line("scope", &self.scope)? + &line("namespace", &self.namespace)?;
            add("Patroni's `scope` and `namespace`.", "", lines);
        }
        if let Some(group) = &self.citus_group {
            add("The nodes are this group of a Citus cluster.", "", line("citus_group", group)?);
        }
        if !self.protect.is_empty() {
            let about = "Operators reach the cluster this way, so netsplit refuses a cut of it.";
            add(about, "", line("protect", &self.protect)?);
        }
        if let Some(address) = &self.virtual_address {
            add("Runs show which machines hold this address.", "", line("virtual_address", address)?);
        }
        if let Some(system) = &self.system {
            add(&remark_or("[system]", "Patroni does not manage this cluster."), "", line("system", system)?);
        } else if self.profile().has("[timings]") {
            let about = remark_or("[timings]", "Patroni's dynamic configuration, in seconds.");
            add(&about, "[timings]\n", described(&self.timings)?);
            let about = "How Patroni is set up. Scenarios expect different things for it.";
            add(about, "[patroni]\n", described(&self.patroni)?);
        }
        if let Some(login) = &self.postgres {
            add("The login for PostgreSQL.", "[postgres]\n", toml::to_string(login)?);
        }
        for note in remarks("[postgres]") {
            add(note, "", String::new());
        }
        if let Some(table) = &self.kubernetes {
            add(&remark_or("[kubernetes]", "The nodes are pods."), "[kubernetes]\n", described(table)?);
        }
        if !self.etcd.is_empty() {
            let (name, about) = if self.etcd_urls().is_empty() { OTHER_STORE } else { ETCD };
            let table = EtcdEndpoints { on: Vec::new(), ..self.etcd.clone() };
            add("The configuration store.", &format!("[{name}]\n"), described(&table)?);
            for machine in &self.etcd.on {
                add(about, &format!("[[{name}.on]]\n"), toml::to_string(&Machine::from(machine))?);
            }
            for note in remarks("[etcd]") {
                add(note, "", String::new());
            }
        }
        if let Some(haproxy) = &self.haproxy {
            add(&remarks("[haproxy]").join("\n"), "[haproxy]\n", explained(haproxy));
            for machine in &haproxy.on {
                let about =
                    "A machine of HAProxy. Steps can stop HAProxy here, and rules can cut the machine.";
                add(about, "[[haproxy.on]]\n", toml::to_string(&Machine::from(machine))?);
            }
        }
        if let Some(observer) = &self.observer {
            add("netsplit watches the cluster from this host.", "[observer]\n", toml::to_string(observer)?);
        }
        if let Some(client) = &self.client {
            let about = format!(
                "netsplit's client writes as your applications do. `dbname` and `user` can be added, and `from = \"{}\"` says where \
                 they run.",
                self.any_place()
            );
            add(&about, "[client]\n", toml::to_string(client)?);
        }
        for client in &self.clients {
            add(
                "A client that behaves as one of your applications.",
                "[[clients]]\n",
                toml::to_string(client)?,
            );
        }
        if !self.accept.is_default() {
            add(
                "What is acceptable, for limits that neither the scenario nor the suite sets.",
                "[accept]\n",
                toml::to_string(&self.accept)?,
            );
        }
        for (node, lines) in self.nodes.iter().zip(self.lines_of_nodes()?) {
            add(&remarks(&node.name).join("\n"), "[[node]]\n", lines);
        }
        for note in remarks("[[node]]") {
            add(note, "", String::new());
        }
        let client = remark_or("[client]", &CLIENT.replace(HOST, self.any_place()));
        Ok(text + &self.hints(&client) + &self.sites_as_toml()?)
    }

    /// Returns the comments about the tables that the inventory lacks. `client` is the one about `[client]`.
    fn hints(&self, client: &str) -> String {
        let has_postgres = self.profile().has("[postgres]");
        let mut text = String::new();
        for (is_known, hint) in [
            (
                self.observer.is_some() || self.profile().unwatched.is_some(),
                OBSERVER.replace(HOST, self.any_place()),
            ),
            (self.client.is_some() || !has_postgres, format!("\n{}", comment(client))),
            (self.haproxy.is_some() || self.kubernetes.is_some() || !has_postgres, HAPROXY.to_owned()),
        ] {
            text.push_str(if is_known { "" } else { &hint });
        }
        text
    }

    /// Returns the lines of each node's table. A key means the same in all nodes, so only its first line has an explanation.
    fn lines_of_nodes(&self) -> Result<Vec<String>, toml::ser::Error> {
        let mut explained = BTreeSet::new();
        let lines_of = |node: &Node| {
            let lines = described_without(node, self.cluster_of(&node.name).profile().unused_keys)?;
            let is_new = |line: &&str| !line.starts_with('#') || explained.insert((*line).to_owned());
            Ok(lines.lines().filter(is_new).map(|line| line.to_owned() + "\n").collect())
        };
        self.nodes.iter().map(lines_of).collect()
    }

    /// Returns the form of a target from which this cluster can be reached.
    fn any_place(&self) -> &'static str {
        if self.kubernetes.is_some() { "pod:NAMESPACE/NAME" } else { HOST }
    }
}

/// Returns the lines of `[haproxy]`, each with its explanation.
fn explained(haproxy: &HaproxyEndpoints) -> String {
    let names = |names: &BTreeMap<String, String>| (!names.is_empty()).then(|| Value::from(names.clone()));
    let lines = [
        (
            "primary",
            "Clients write here: HAProxy asks Patroni which node is the primary.",
            Some(haproxy.primary.to_string().into()),
        ),
        (
            "replica",
            "Clients read here: HAProxy asks Patroni which nodes are replicas.",
            haproxy.replica.map(|address| address.to_string().into()),
        ),
        (
            "stats_socket",
            "`stats socket`: HAProxy's own view of the nodes, which is in the reports, too.",
            haproxy.stats_socket.as_ref().map(|path| path.display().to_string().into()),
        ),
        (
            "stats_url",
            "`stats uri`: HAProxy's own view of the nodes, which is in the reports, too. The agent reads a password on the host.",
            haproxy.stats_url.clone().map(Value::from),
        ),
        ("proxies", "The names of the sections in haproxy.cfg.", names(&haproxy.proxies)),
        ("servers", "The nodes whose servers have other names in haproxy.cfg.", names(&haproxy.servers)),
    ];
    let written = |(key, about, value): (&str, &str, Option<Value>)| {
        value.map(|value| format!("{}{key} = {value}\n", comment(about)))
    };
    lines.into_iter().filter_map(written).collect()
}

/// Returns a comment, also for a text of several lines. TOML allows no control characters there.
fn comment(text: &str) -> String {
    format!("# {}\n", visible(text).replace('\n', "\n# "))
}

fn line(key: &str, value: &impl Serialize) -> Result<String, toml::ser::Error> {
    toml::to_string(&BTreeMap::from([(key, value)]))
}

/// Returns the lines of a table, each below its description in the schema.
fn described<T: Serialize + JsonSchema>(table: &T) -> Result<String, toml::ser::Error> {
    described_without(table, &[])
}

/// Does the same, and leaves some keys out.
fn described_without<T: Serialize + JsonSchema>(
    table: &T,
    unused: &[&str],
) -> Result<String, toml::ser::Error> {
    let schema = schema::read::<T>();
    let explained = |line: &str| {
        let key = line.split(' ').next().unwrap_or_default();
        let about = schema["properties"][key]["description"].as_str().map_or_default(comment);
        (!unused.contains(&key)).then(|| about + line + "\n")
    };
    Ok(toml::to_string(table)?.lines().filter_map(explained).collect())
}

#[cfg(test)]
mod tests {
    use crate::cluster::*;

    fn node(name: &str, last: u8) -> Node {
        Node::new(name, format!("ssh:{name}").parse().expect("a target"), [10, 0, 0, last].into())
    }

    #[test]
    fn a_new_inventory_reads_back_as_it_was() {
        let node = |name: &str, last| Node {
            socket_dir: Some("/run/postgresql".into()),
            patroni_log: Some("journal:patroni.service".to_owned().into()),
            ..Node::new(name, format!("ssh:dba@{name}").parse().expect("a target"), [10, 0, 0, last].into())
        };
        let cluster = Inventory {
            protect: vec!["192.0.2.10:22".parse().expect("an address")],
            patroni: PatroniSetup {
                version: Some("4.1.5".to_owned()),
                local: Some(LocalConnection::Socket),
                https: true,
                failsafe: Some(true),
                ..PatroniSetup::default()
            },
            etcd: EtcdEndpoints::at(vec!["https://10.0.0.1:2379".to_owned()]),
            ..Inventory::new("main", Timings::DEFAULT, vec![node("db1", 1), node("db2", 2)])
        };
        let notes = [("db2", "Not reached:\nno route to host."), ("[[node]]", "There may be another node.")]
            .map(|(about, note)| (about.to_owned(), note.to_owned()));
        let text = cluster.written("Found by `netsplit discover ssh:db1`.", &notes).expect("TOML");
        assert_eq!(Inventory::parse(&text, "x.toml").expect("a good inventory"), cluster);
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_key_is_explained_where_it_first_appears() {
        // db1 could not be asked.
        let asked = |name: &str, last| Node { data_dir: Some("/data".into()), ..node(name, last) };
        let nodes = vec![node("db1", 1), asked("db2", 2), asked("db3", 3)];
        let text = Inventory::new("main", Timings::DEFAULT, nodes).written("Found.", &[]).expect("TOML");
        let explained = "rest_port = 8008\n# PostgreSQL's data directory.\ndata_dir = \"/data\"\n";
        assert!(text.contains(explained), "{text}");
        assert_eq!(text.matches("# PostgreSQL's data directory.").count(), 1, "{text}");
        assert_eq!(text.matches("# The port of Patroni's REST API.").count(), 1, "{text}");
    }

    #[test]
    fn machines_without_postgresql_are_explained() {
        let haproxy = HaproxyEndpoints {
            stats_url: Some("http://127.0.0.1:7000/".to_owned()),
            proxies: [("primary".to_owned(), "pg writes".to_owned())].into(),
            on: vec![node("ha1", 9)],
            ..HaproxyEndpoints::at(([10, 0, 0, 100], 5000).into())
        };
        let cluster = Inventory {
            etcd: EtcdEndpoints {
                on: vec![node("etcd1", 4)],
                ..EtcdEndpoints::at(vec!["http://10.0.0.4:2379".to_owned()])
            },
            haproxy: Some(haproxy),
            client: Some(Client { connect: "host=10.0.0.100 port=5000".to_owned(), from: None }),
            ..Inventory::new("main", Timings::DEFAULT, vec![node("db1", 1)])
        };
        let notes = [("[haproxy]".to_owned(), "As /etc/haproxy/haproxy.cfg says.".to_owned())];
        let text = cluster.written("Found.", &notes).expect("TOML");
        assert_eq!(Inventory::parse(&text, "x.toml").expect("a good inventory"), cluster);
        let expected = "
# As /etc/haproxy/haproxy.cfg says.
[haproxy]
# Clients write here: HAProxy asks Patroni which node is the primary.
primary = \"10.0.0.100:5000\"
# `stats uri`: HAProxy's own view of the nodes, which is in the reports, too. The agent reads a password on the host.
stats_url = \"http://127.0.0.1:7000/\"
# The names of the sections in haproxy.cfg.
proxies = { primary = \"pg writes\" }

# A machine of HAProxy. Steps can stop HAProxy here, and rules can cut the machine.
[[haproxy.on]]
name = \"ha1\"
transport = \"ssh:ha1\"
address = \"10.0.0.9\"
";
        assert!(text.contains(expected) && !text.contains("If your applications use HAProxy"), "{text}");
    }
}
