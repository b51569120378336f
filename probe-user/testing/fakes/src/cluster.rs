//! The files of a cluster.

use std::path::Path;

use netsplit_spec::cluster::{HaproxyConfig, Inventory, InventoryFile, Sites};

/// Reads the text of `haproxy.cfg`, without `HAProxy`'s variables and without looking up names.
pub fn haproxy_config(text: &str) -> HaproxyConfig {
    HaproxyConfig::parse(text, None, &|_| None)
}

/// Writes the inventory of a cluster without sites.
pub fn save_inventory(inventory: &Inventory, file: impl AsRef<Path>) {
    InventoryFile { inventory: inventory.clone(), sites: Sites::new() }.save(file.as_ref()).unwrap();
}
