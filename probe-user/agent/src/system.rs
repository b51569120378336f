//! Chooses the code for a cluster's kind of system.

use netsplit_model::{cluster::Inventory, system::SystemKind};
use netsplit_observe::{Commands, Observed};
use netsplit_postgres::Postgres;

pub(crate) fn observed(cluster: &Inventory) -> Box<dyn Observed + '_> {
    match cluster.kind() {
        SystemKind::Patroni | SystemKind::Postgres => Box::new(Postgres::of(cluster)),
        SystemKind::Commands | SystemKind::Nodes => Box::new(Commands::of(cluster)),
    }
}
