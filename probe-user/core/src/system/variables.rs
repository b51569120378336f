//! The environment variables of a system's commands. A value never becomes a part of a command's text.

use std::collections::BTreeMap;

use crate::cluster::{Inventory, Node};

impl Inventory {
    /// Returns the variables of a command that is about this node.
    pub fn variables(&self, node: &Node) -> BTreeMap<String, String> {
        let each = |part: fn(&Node) -> String| self.nodes.iter().map(part).collect::<Vec<_>>().join(" ");
        let index = self.nodes.iter().position(|other| other.name == node.name);
        let own = [
            ("NODE", Some(node.name.clone())),
            ("ADDRESS", Some(node.address.to_string())),
            ("INDEX", index.map(|index| (index + 1).to_string())),
            ("DIR", node.dir.as_ref().map(|dir| dir.display().to_string())),
            (
                "FILE_DIR",
                self.system.as_ref().and_then(|it| Some(it.file_dir.as_ref()?.display().to_string())),
            ),
            ("FIRST", self.nodes.first().map(|first| first.address.to_string())),
            ("NODES", Some(each(|node| node.address.to_string()))),
            ("MEMBERS", Some(each(|node| format!("{}={}", node.name, node.address)))),
            ("GROUP", self.groups().first().map(ToString::to_string)),
            ("COUNT", Some(self.nodes.len().to_string())),
        ];
        let mut all = self.system.as_ref().map(|system| system.env.clone()).unwrap_or_default();
        all.extend(own.into_iter().filter_map(|(name, value)| Some((format!("NETSPLIT_{name}"), value?))));
        for (name, port) in self.system.iter().flat_map(|system| &system.ports) {
            let name = name.as_str().to_ascii_uppercase().replace('-', "_");
            all.insert(format!("NETSPLIT_PORT_{name}"), port.to_string());
        }
        all
    }
}
