//! The clients of a run: those that every run has, and those of `[[clients]]`.

mod connect;
mod declared;
mod identity;
mod plan;
#[cfg(test)]
mod tests;

pub use declared::{DeclaredClient, Does, OnTimeout, Session};
pub use identity::ClusterIdentity;
pub use plan::ANY_SITE;
pub use plan::{
    APP, BESIDE, ClientOrder, ClientPlan, Counts, NEW_CONNECTIONS, PATIENT, READER, Route, client_in_words,
};

/// The query for all that a new table in the schema `netsplit`, or its rows, would reach. Each row of its answer names one such thing.
///
/// A slot with `pgoutput` gets only what a publication has. The triggers of three extensions only log, or keep their own catalogues.
pub const DEPENDENTS: &str = include_str!("dependents.sql");
