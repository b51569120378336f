//! The lab of a primary cluster and its standby cluster.

use std::{fs, time::Duration};

use serde_json::{Value, json};

use super::{Shape, config, health::Probe};
use crate::{Lab, LabError, LabView, Options, processes};
use netsplit_model::cluster::{Inventory, Node, Site, StandbySection};

/// A standby site that has not caught up in this time is made anew. It can have another history than the primary.
pub(super) const TO_CATCH_UP: Duration = Duration::from_secs(20);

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
    #[doc(hidden)]
    pub fn is_pair(&self) -> bool {
        self.system.is_none() && Shape::of(self).is_pair
    }
}

impl Lab {
    /// Makes the first site the primary again, and the second one a new copy of it. That repairs every state that a drill can leave.
    pub(super) async fn make_standby_site_anew(
        &self,
        first: &Shape,
        second: &Shape,
    ) -> Result<bool, LabError> {
        let probe = Probe::new(first);
        let mut is_promoted = false;
        for node in &first.nodes {
            is_promoted =
                is_promoted || probe.configure(*node, &json!({"standby_cluster": Value::Null})).await;
        }
        if !is_promoted {
            return Ok(false);
        }
        let servers = second.nodes.iter().chain(&second.etcd).map(|host| self.layout().on(*host));
        for place in servers {
            processes::kill_all(std::slice::from_ref(&place.target))?;
            for folder in [place.data_dir(), place.home.join("etcd")].iter().filter(|folder| folder.exists())
            {
                fs::remove_dir_all(folder).map_err(LabError::file("remove", folder))?;
            }
        }
        Ok(true)
    }
}
