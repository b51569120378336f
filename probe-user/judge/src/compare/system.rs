//! The seam between a comparison and the system that it runs on.

pub(super) use super::patroni::{LAB, SETTINGS, is_version, mistyped_setting, timings};

use super::{
    measure::{COURSE, FIGURES, Measure, OF_ALL_CLIENTS, joined},
    patroni, postgres,
};
use netsplit_model::events::Environment;

/// All measures, in the order of the reports: RTO, RPO and split brain come first.
pub const MEASURES: &[Measure] = &joined::<23>(&[FIGURES, COURSE, postgres::MEASURES, patroni::MEASURES, OF_ALL_CLIENTS]);

impl Measure {
    /// Returns the row that this measure has in the report of a single run. That report has one row for each kind of client.
    pub fn row(&self) -> &'static str {
        match self.name.split_once('_') {
            Some(("postgres", _)) => "new connections met",
            Some(("rest", _)) => "REST API requests met",
            _ => self.title,
        }
    }
}

/// Returns whether two runs had the same kind of cluster.
pub(super) fn are_alike(one: &Environment, other: &Environment) -> bool {
    let lab = |on: &Environment| on.lab.as_ref().map(|lab| (lab.local, lab.etcd_members));
    (one.timings, &one.versions, lab(one)) == (other.timings, &other.versions, lab(other))
}
