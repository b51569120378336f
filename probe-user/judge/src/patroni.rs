//! What only the runs and comparisons of PostgreSQL have, under Patroni and under another manager.

use crate::{
    compare::{Factor, Measure, OF_POSTGRES, VariantError},
    system::{Judged, Versions},
};
use netsplit_causes::Explained;
use netsplit_model::cluster::{Inventory, Setup};
use netsplit_patroni::PATRONI;
use netsplit_record::View;

pub(crate) struct Postgres;

impl Judged for Postgres {
    fn measures(&self) -> &'static [Measure] {
        OF_POSTGRES
    }
}

pub(crate) struct Patroni;

impl Judged for Patroni {
    fn is_seen(&self, _: &Inventory, view: &View) -> bool {
        view.list.is_some()
    }

    /// Refuses a cluster in maintenance mode, because Patroni would not repair there what the scenario breaks.
    fn refusal(&self, cluster: &Inventory, view: &View) -> Option<String> {
        view.list.as_ref().filter(|list| list.paused)?;
        let in_lab = cluster.lab.as_ref().map(|lab| {
            format!(" (in this lab: `netsplit lab exec --name {} mon -- patronictl resume`)", lab.name)
        });
        Some(format!(
            "Patroni is in maintenance mode, so the run did not start. In this mode, Patroni neither starts PostgreSQL again nor \
             promotes a standby. `patronictl resume` ends it{}",
            in_lab.unwrap_or_default()
        ))
    }

    fn versions(&self, cluster: &Inventory, installed: Versions) -> Versions {
        let setup = cluster.setup();
        let mut versions = Versions::from_iter(setup.version.map(|version| ("patroni".to_owned(), version)));
        versions.extend(installed);
        // A host can have an etcd that the cluster does not use.
        if setup.store.is_some_and(|store| !store.is_etcd()) {
            versions.remove("etcd");
        }
        versions
    }

    /// What is known of a lab follows from its options.
    fn setup(&self, cluster: &Inventory) -> Setup {
        if cluster.lab.is_some() { cluster.patroni.clone() } else { cluster.setup() }
    }

    fn explained(&self) -> &'static dyn Explained {
        PATRONI
    }

    fn check_factor(&self, _: &Factor, _: &Inventory) -> Result<(), VariantError> {
        Ok(())
    }
}
