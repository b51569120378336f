//! The environment variables of a system's commands. A value never becomes a part of a command's text.

use std::collections::BTreeMap;

use crate::cluster::{Inventory, Node};

impl Inventory {
    /// Returns the variables of a command that is about this node.
    pub fn variables(&self, node: &Node) -> BTreeMap<String, String> {
        let mut variables = BTreeMap::new();
        if let Some(system) = &self.system {
            variables.clone_from(&system.env);
            if let Some(folder) = &system.file_dir {
                variables.insert("NETSPLIT_FILE_DIR".to_owned(), folder.display().to_string());
            }
            for (name, port) in &system.ports {
                let name = name.as_str().to_ascii_uppercase().replace('-', "_");
                variables.insert(format!("NETSPLIT_PORT_{name}"), port.to_string());
            }
        }
        for (name, value) in self.node_variables(node).into_iter().chain(self.cluster_variables()) {
            if let Some(value) = value {
                variables.insert(name.to_owned(), value);
            }
        }
        variables
    }

    /// Returns the variables that describe one node. Those without a value are not set.
    fn node_variables(&self, node: &Node) -> [(&'static str, Option<String>); 4] {
        let index = self.nodes.iter().position(|other| other.name == node.name);
        [
            ("NETSPLIT_NODE", Some(node.name.clone())),
            ("NETSPLIT_ADDRESS", Some(node.address.to_string())),
            ("NETSPLIT_INDEX", index.map(|index| (index + 1).to_string())),
            ("NETSPLIT_DIR", node.dir.as_ref().map(|dir| dir.display().to_string())),
        ]
    }

    /// Returns the variables that describe the whole cluster. Those without a value are not set.
    fn cluster_variables(&self) -> [(&'static str, Option<String>); 5] {
        let addresses: Vec<_> = self.nodes.iter().map(|node| node.address.to_string()).collect();
        let members: Vec<_> =
            self.nodes.iter().map(|node| format!("{}={}", node.name, node.address)).collect();
        [
            ("NETSPLIT_FIRST", addresses.first().cloned()),
            ("NETSPLIT_NODES", Some(addresses.join(" "))),
            ("NETSPLIT_MEMBERS", Some(members.join(" "))),
            ("NETSPLIT_GROUP", self.groups().first().map(ToString::to_string)),
            ("NETSPLIT_COUNT", Some(self.nodes.len().to_string())),
        ]
    }
}
