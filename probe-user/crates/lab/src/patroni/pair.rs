//! The lab of a primary cluster and its standby cluster.

use super::{Shape, config};
use crate::{LabView, Options};
use netsplit_spec::cluster::{Inventory, Node, Site, StandbySection};

/// Returns what is wrong with the roles of these clusters, if they are two.
pub(super) fn problem_of_roles(views: &[LabView]) -> Option<String> {
    match (views.len(), views.iter().filter(|view| view.has_primary()).count()) {
        (2, 0) => Some("no site has a primary".to_owned()),
        (2, 2) => Some("both sites have a primary".to_owned()),
        _ => None,
    }
}

/// Adds the keys of a cluster to a site. `alone` is the inventory of only that cluster.
pub(crate) fn with_cluster(site: Site, alone: Inventory) -> Site {
    let is_its_own = |machine: &Node| site.has(&machine.name);
    let mut etcd = alone.etcd;
    etcd.on.retain(is_its_own);
    Site {
        scope: alone.scope,
        timings: Some(alone.timings),
        patroni: alone.patroni,
        standby_cluster: Some(StandbySection {
            primary_slot_name: Some(config::SLOT.to_owned()),
            ..StandbySection::default()
        }),
        etcd,
        ..site
    }
}

impl Options {
    /// Returns whether the lab has a primary cluster and its standby cluster.
    pub fn is_pair(&self) -> bool {
        self.system.is_none() && Shape::of(self).is_pair
    }
}
