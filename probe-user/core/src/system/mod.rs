//! The system under test: the table `[system]`, which describes every cluster that Patroni does not manage.

mod check;
mod file;
mod ids;
mod server;
mod table;
#[cfg(test)]
mod tests;
mod variables;
mod word;

pub use file::SystemFile;
pub use ids::{RunNumber, ids_in};
pub use server::ServerSpec;
pub use table::{DeclaredKind, Period, System, SystemFacts, SystemKind};
pub use word::Word;
