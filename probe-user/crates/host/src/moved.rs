//! Where the pods of the cluster are now.
//!
//! Observers, clients and actions keep the addresses of the inventory, which then serve as names. They look an address up here when they
//! open a connection, and look it up backwards when a server names its own. Every other address stays as it is.
//!
//! The table belongs to the process, as its name does (`own`): a process follows the pods of one cluster at a time.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Mutex,
};

use netsplit_base::threads::lock;
use netsplit_spec::cluster::{Inventory, PodAddresses, replace_addresses};

/// The address that each pod has now, by its address in the inventory.
static NOW: Mutex<BTreeMap<IpAddr, IpAddr>> = Mutex::new(BTreeMap::new());

/// For each address that a pod has had: the inventory's address of the pod that had it last. A pod that is deleted without grace still
/// answers its open sessions for a moment.
static HOLDERS: Mutex<BTreeMap<IpAddr, IpAddr>> = Mutex::new(BTreeMap::new());

/// The right to change the table. Dropping it empties the table.
pub struct Following;

impl Following {
    pub fn note(&self, cluster: &Inventory, addresses: &PodAddresses) {
        let now = addresses.by_address_in(cluster);
        lock(&HOLDERS).extend(now.iter().map(|(named, now)| (*now, *named)));
        *lock(&NOW) = now;
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        lock(&NOW).clear();
        lock(&HOLDERS).clear();
    }
}

/// Returns today's address of the machine that has this one in the inventory.
pub fn address_now(named: IpAddr) -> IpAddr {
    lock(&NOW).get(&named).copied().unwrap_or(named)
}

/// Does the same for an address with a port.
pub fn socket_address_now(mut named: SocketAddr) -> SocketAddr {
    named.set_ip(address_now(named.ip()));
    named
}

/// Does the same for each address in a text.
pub fn with_addresses_now(text: &str) -> String {
    replace_addresses(text, &lock(&NOW))
}

/// Returns the inventory's address of the machine that was seen at this one.
pub fn address_in_inventory(seen: IpAddr) -> IpAddr {
    lock(&HOLDERS).get(&seen).copied().unwrap_or(seen)
}
