//! One group of a system, as its observers and clients on this host share it. A system without groups is one.

use super::SharedRoles;
use crate::observe::subject::Reporter;
use netsplit_spec::cluster::Inventory;

#[derive(Clone, Debug)]
pub(crate) struct Group {
    /// The cluster, with only this group.
    pub(crate) cluster: Inventory,
    pub(crate) reporter: Reporter,
    pub(crate) roles: SharedRoles,
}

impl Group {
    pub(crate) fn all(cluster: &Inventory, of_first: &Reporter) -> Vec<Self> {
        let group = |(place, cluster): (usize, Inventory)| {
            let name = cluster.groups().first().filter(|_| place > 0);
            let reporter = name.map_or_else(|| of_first.clone(), |name| of_first.of_group(*name));
            Self { cluster, reporter, roles: SharedRoles::default() }
        };
        cluster.by_group().into_iter().enumerate().map(group).collect()
    }
}
