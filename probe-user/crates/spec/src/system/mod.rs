//! The system under test: the table `[system]`, which describes every cluster that Patroni does not manage.

mod check;
mod file;
mod ids;
mod kind;
mod psql;
mod server;
mod shape;
mod table;
#[cfg(test)]
mod tests;
mod variables;
mod word;

pub use file::{LabNodes, SystemFile};
pub use ids::{RunNumber, ids_in};
pub use kind::{DeclaredKind, Lead, Profile, SystemKind};
pub use server::ServerSpec;
pub use table::{Period, System, SystemFacts};
pub use word::Word;
