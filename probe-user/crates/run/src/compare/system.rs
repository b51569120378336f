//! What a comparison can vary and measure on the system that it runs on.

pub(super) use super::patroni::{LAB, SETTINGS, is_version, mistyped_setting, timings};

use super::{
    Factor, VariantError, described,
    measure::{COURSE, FIGURES, Measure, NEED_ROLES, OF_ALL_CLIENTS, OF_PLACES, OF_STANDBYS, SPEED, joined},
    patroni, postgres,
};
use crate::system::judged;
use netsplit_protocol::events::Environment;
use netsplit_spec::cluster::Inventory;

/// All measures, in the order of the reports: RTO, RPO and split brain come first.
pub const MEASURES: &[Measure] = &joined::<29>(&[
    FIGURES,
    COURSE,
    postgres::MEASURES,
    patroni::MEASURES,
    OF_ALL_CLIENTS,
    SPEED,
    OF_PLACES,
    OF_STANDBYS,
]);

/// Returns the measures that runs in this environment can have.
pub(super) fn measures(on: Option<&Environment>) -> Vec<Measure> {
    let Some(system) = on.and_then(|on| on.system.as_ref()) else { return MEASURES.to_vec() };
    let own = judged(system.kind).measures();
    // A system can do all its harm on the side that was cut off, so the numbers of all clients stand beside the figures.
    let mut all = [FIGURES, OF_ALL_CLIENTS, COURSE, own, SPEED, OF_PLACES, OF_STANDBYS].concat();
    all.retain(|measure| system.roles || !NEED_ROLES.contains(&measure.name));
    all.retain(|measure| system.kind.profile().replays_a_log || measure.name != "unreplicated");
    all
}

/// Refuses the factors that this cluster does not have.
pub fn check_factors(factors: &[Factor], cluster: &Inventory) -> Result<(), VariantError> {
    let cluster = &*cluster.cluster_of(cluster.names().first().unwrap_or(&""));
    factors.iter().try_for_each(|factor| judged(cluster.kind()).check_factor(factor, cluster))
}

/// Refuses a factor that a cluster without Patroni does not have.
pub(crate) fn check_described_factor(factor: &Factor, cluster: &Inventory) -> Result<(), VariantError> {
    described::check(factor, cluster)?;
    if patroni::is_factor(&factor.key) {
        return Err(VariantError::nowhere(&factor.key, "only Patroni has it", &described::factors(cluster)));
    }
    Ok(())
}

impl Measure {
    /// Returns the row that this measure has in the report of a single run. That report has one row for each kind of client.
    pub fn row(&self) -> &'static str {
        match self.name.split_once('_') {
            Some(("postgres", _)) => "new connections that failed",
            Some(("rest", _)) => "REST API requests that failed",
            _ => self.title,
        }
    }
}

/// Returns whether two runs had the same kind of cluster.
pub(super) fn are_alike(one: &Environment, other: &Environment) -> bool {
    let lab = |on: &Environment| on.lab.as_ref().map(|lab| (lab.local, lab.etcd_members));
    let set = |on: &Environment| on.lab.as_ref().map(|lab| lab.set.clone());
    (&one.system, one.timings, &one.versions, lab(one), set(one))
        == (&other.system, other.timings, &other.versions, lab(other), set(other))
}
