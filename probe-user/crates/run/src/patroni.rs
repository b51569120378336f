//! What only the runs and comparisons of PostgreSQL have, under Patroni and under another manager.

use crate::{
    compare::{Factor, Measure, OF_POSTGRES, VariantError},
    system::{Judged, Versions},
};
use netsplit_history::View;
use netsplit_spec::cluster::{Inventory, PatroniSetup};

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

    fn refusal(&self, cluster: &Inventory, view: &View) -> Option<String> {
        netsplit_check::patroni::refusal(cluster, view)
    }

    fn versions(&self, cluster: &Inventory, installed: Versions) -> Versions {
        netsplit_check::patroni::versions(cluster, installed)
    }

    /// What is known of a lab follows from its options.
    fn setup(&self, cluster: &Inventory) -> PatroniSetup {
        if cluster.lab.is_some() { cluster.patroni.clone() } else { cluster.setup() }
    }

    fn check_factor(&self, _: &Factor, _: &Inventory) -> Result<(), VariantError> {
        Ok(())
    }
}
