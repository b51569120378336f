//! Jobs that wait for a cluster, and the workers that run them: the common part of suites and comparisons.
//!
//! Each worker has its own [`ClusterPool`], its only access to the clusters. It takes one [`Job`] after another, and brings its cluster
//! back to health between them. Every [`CrewNotice`] goes to the journal first, then to the progress display.

mod false_starts;
mod forecast;
mod labs;
mod pool;
mod progress;
pub(crate) mod search;
mod worker;

pub use forecast::{Forecast, about};
pub(crate) use pool::Crew;
pub use pool::{ClusterPool, GoOn, Job};
pub use progress::{CrewListener, CrewNotice, LabWork};
