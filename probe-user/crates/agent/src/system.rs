//! Chooses the code for a cluster's kind of system.

use netsplit_node::observe::{Commands, Observed};
use netsplit_postgres::{Postgres, discover, discover_machine};
use netsplit_protocol::agent::{Discovered, PatroniChoice, Refused};
use netsplit_spec::{
    cluster::{Inventory, Target},
    system::SystemKind,
};

pub(crate) fn observed(cluster: &Inventory) -> Box<dyn Observed + '_> {
    match cluster.kind() {
        SystemKind::Patroni | SystemKind::Postgres => Box::new(Postgres::of(cluster)),
        SystemKind::Commands | SystemKind::Nodes => Box::new(Commands::of(cluster)),
    }
}

/// Looks for PostgreSQL and Patroni on a machine. If a file describes the system, only the machine's addresses are needed.
pub(crate) fn discover_for(
    cluster: Option<&Inventory>,
    target: &Target,
    choice: &PatroniChoice,
) -> Result<Discovered, Refused> {
    match cluster.map(Inventory::kind) {
        Some(SystemKind::Postgres | SystemKind::Commands) if *choice == PatroniChoice::default() => {
            Ok(discover_machine(target))
        }
        _ => discover(target, choice),
    }
}
