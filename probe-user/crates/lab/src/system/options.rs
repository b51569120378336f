//! The options of a system's lab, and the inventory that follows from them.

use crate::{
    LabError, Layout,
    layout::Machine,
    postgres,
    sites::{self, LabSite},
};
use netsplit_spec::{
    cluster::{Inventory, LabFacts, Node, Observer, Postgres, Server, Timings, lab_setting},
    system::{LabNodes, SystemFile},
};

/// The system of a lab.
#[derive(Clone, Debug)]
pub struct SystemOptions {
    /// The system, with the nodes, the limits and the clients of its lab.
    pub description: SystemFile,
    /// Changes to the system's `env`, each as `NAME=VALUE`. The last one for a name counts.
    pub set: Vec<String>,
    /// The file as the user has named it, for the commands that errors propose.
    pub file: String,
}

impl SystemOptions {
    const USUAL_NODES: u8 = 3;

    /// Returns the options with which the lab of this inventory was made, unless it is Patroni's.
    pub(crate) fn of(inventory: &Inventory) -> Option<Self> {
        if inventory.is_pair() {
            return None;
        }
        let (system, set) = (inventory.system.clone()?, inventory.lab.as_ref()?.set.clone());
        let has_usual_nodes = inventory.nodes.len() == usize::from(Self::USUAL_NODES)
            && inventory.nodes.iter().all(|node| node.server.is_empty());
        let mut node = Vec::new();
        if system.nodes.is_none() && !has_usual_nodes {
            node.extend(
                inventory.nodes.iter().map(|node| LabNodes { count: None, server: node.server.clone() }),
            );
        }
        let description =
            SystemFile { system, node, accept: inventory.accept.clone(), clients: inventory.clients.clone() };
        Some(Self { description, set, file: "FILE".to_owned() })
    }

    /// Checks that the system has a variable for each setting.
    pub fn check(&self) -> Result<(), LabError> {
        let mut system = self.description.system.clone();
        self.set
            .iter()
            .try_for_each(|setting| system.set(setting))
            .and_then(|()| self.check_sites())
            .map_err(LabError::Setting)
    }

    fn check_sites(&self) -> Result<(), String> {
        let sizes = self.sizes();
        let (count, asked) = (sizes.iter().sum::<u8>(), self.asked_nodes());
        if sizes.is_empty() && lab_setting::value(&self.set, lab_setting::SITES_ROUND_TRIP).is_some() {
            Err("a round trip between sites is set, but the lab has no sites; add `--sites 3`".to_owned())
        } else if sizes.contains(&0) {
            Err("only Patroni's lab has a site with nothing but etcd; give each site a node".to_owned())
        } else if let Some(asked) = asked.filter(|asked| count > 0 && *asked != count) {
            Err(format!("the sites have {count} nodes together, but the system has {asked}"))
        } else if !sizes.is_empty() && !(3..=9).contains(&count) {
            Err(format!("the sites have {count} nodes together, but the lab of a system has 3 to 9"))
        } else {
            Ok(())
        }
    }

    /// Returns the number of nodes, if the file or the command line says it.
    fn asked_nodes(&self) -> Option<u8> {
        u8::try_from(self.description.own_servers().len())
            .ok()
            .filter(|count| *count > 0)
            .or(self.description.system.nodes)
    }

    fn sizes(&self) -> Vec<u8> {
        sites::sizes(&self.set, Some(self.asked_nodes().unwrap_or(Self::USUAL_NODES)))
    }

    pub(crate) fn sites(&self) -> Vec<LabSite> {
        LabSite::sharing(&self.sizes(), self.nodes())
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = Machine> {
        let of_sites = self.sizes().into_iter().reduce(|one, other| one + other);
        Machine::nodes(self.asked_nodes().or(of_sites).unwrap_or(Self::USUAL_NODES))
    }

    pub(crate) fn inventory(&self, layout: &Layout) -> Inventory {
        let mut system = self.description.system.clone();
        for setting in &self.set {
            // `check` reports an unknown name before a lab is made.
            let _ = system.set(setting);
        }
        for value in system.env.values_mut() {
            *value = netsplit_setup::with_postgres_version(value);
        }
        let mut own_servers = self.description.own_servers().into_iter();
        let has_postgres = system.profile().knows(Server::Postgres);
        let port = system.ports.iter().find(|(name, _)| name.as_str() == Server::Postgres.word());
        let nodes = self.nodes().map(|machine| {
            let dir = layout.folder(machine.name);
            let plain = Node::new(machine.name, layout.namespace(machine.name), machine.address.into());
            Node {
                data_dir: has_postgres.then(|| postgres::data_dir(layout, &machine)),
                socket_dir: has_postgres.then(|| dir.clone()),
                postgres_port: port.filter(|_| has_postgres).map_or(plain.postgres_port, |(_, port)| *port),
                dir: Some(dir),
                server: own_servers.next().unwrap_or_default(),
                ..plain
            }
        });
        let nodes = nodes.collect();
        Inventory {
            observer: Some(Observer { transport: layout.target(Machine::MON) }),
            postgres: has_postgres.then(|| Postgres {
                user: "postgres".to_owned(),
                password: "netsplit".to_owned(),
                database: "postgres".to_owned(),
            }),
            lab: Some(LabFacts::of_system(layout.name().to_string(), self.set.clone())),
            accept: self.description.accept.clone(),
            clients: self.description.clients.clone(),
            system: Some(system),
            ..Inventory::new("", Timings::none(), nodes)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::LabName;

    fn options(keys: &str, set: &[&str]) -> SystemOptions {
        let text = format!("[system]\nfailover = '5s'\n{keys}\n[system.server.a]\nstart = 'a'");
        let description = SystemFile::parse(&text, "s.toml").expect("a good file");
        SystemOptions { description, set: set.iter().map(ToString::to_string).collect(), file: String::new() }
    }

    #[test]
    fn the_inventory_has_the_nodes_and_the_settings() {
        let asked = options("kind = 'commands'\nnodes = 9\nenv = { MODE = 'a' }", &["MODE=b", "MODE=c"]);
        let layout = Layout::of(&LabName::default());
        let inventory = asked.inventory(&layout);
        assert_eq!(inventory.nodes[8].transport.to_string(), "netns:netsplit-n9");
        let all = inventory.variables(&inventory.nodes[8]);
        assert_eq!(
            ["MODE", "NETSPLIT_ADDRESS", "NETSPLIT_DIR"].map(|name| &all[name]),
            ["c", "10.88.0.19", "/var/lib/netsplit/lab/default/n9"]
        );
        assert!(inventory.postgres.is_none() && inventory.nodes[0].data_dir.is_none());
        let again = SystemOptions::of(&inventory).expect("a system's lab");
        assert_eq!(again.inventory(&layout), inventory, "a lab that is made again is the same");
    }

    #[test]
    fn postgres_has_its_data_and_its_socket_in_the_folder_of_the_node() {
        let asked = options("kind = 'postgres'\nports = { postgres = 5433 }", &[]);
        let inventory = asked.inventory(&Layout::of(&LabName::default()));
        let (node, dir) = (&inventory.nodes[2], Path::new("/var/lib/netsplit/lab/default/n3"));
        assert_eq!((node.data_dir.clone(), node.socket_dir.as_deref()), (Some(dir.join("data")), Some(dir)));
        assert_eq!((inventory.nodes.len(), node.postgres_port), (3, 5433));
    }

    #[test]
    fn nodes_of_different_kinds_have_their_own_servers() {
        let text = "[system]\nkind = 'commands'\nfailover = '5s'\n[[node]]\nserver.judge.start = 'j'\n\
            [[node]]\ncount = 3\nserver.a = { start = 'a', after = 'b' }\nserver.b.start = 'b'";
        let asked = SystemOptions {
            description: SystemFile::parse(text, "s.toml").unwrap(),
            ..options("kind = 'commands'", &[])
        };
        let layout = Layout::of(&LabName::default());
        let inventory = asked.inventory(&layout);
        let servers =
            |node| inventory.described_servers(node).iter().map(Server::word).collect::<Vec<_>>().join(" ");
        assert_eq!(inventory.nodes.iter().map(servers).collect::<Vec<_>>(), ["judge", "b a", "b a", "b a"]);
        assert_eq!(SystemOptions::of(&inventory).unwrap().inventory(&layout), inventory);
    }

    #[test]
    fn a_setting_needs_a_variable() {
        let refused = options("kind = 'commands'\nenv = { MODE = 'a' }", &["MOED=b"]).check();
        assert!(refused.expect_err("no such variable").to_string().contains("did you mean `MODE`?"));
    }

    #[test]
    fn the_limits_and_clients_of_the_file_reach_the_inventory() {
        let text = include_str!("../../../../../policies/systems/etcd.toml").to_owned()
            + "[accept]\noutage = '9s'\n[[clients]]\nname = 'reports'\ndoes = 'read'\nfrom = 'n3'";
        let options = SystemOptions {
            description: SystemFile::parse(&text, "s.toml").unwrap(),
            set: Vec::new(),
            file: String::new(),
        };
        let layout = Layout::of(&LabName::default());
        let inventory = options.inventory(&layout);
        assert_eq!((inventory.accept.outage_s(), &*inventory.clients[0].name), (Some(9.0), "reports"));
        assert_eq!(SystemOptions::of(&inventory).unwrap().inventory(&layout), inventory);
        assert!(SystemFile::parse(&text.replace("'n3'", "'n4'"), "s.toml").is_err());
    }
}
