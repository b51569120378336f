//! The clients of a run: those that every run has, and those of `[[clients]]`.

mod connect;
mod declared;
mod identity;
mod plan;
#[cfg(test)]
mod tests;

pub use declared::{DeclaredClient, Does, OnTimeout, Session};
pub use identity::ClusterIdentity;
pub use netsplit_text::document::Patience;
pub use plan::{
    APP, BESIDE, ClientOrder, ClientPlan, ClientsOrder, Counts, NEW_CONNECTIONS, PATIENT, READER, Route,
    client_in_words,
};
