//! What `HAProxy` says about the ways to PostgreSQL: in its configuration (`parse`, `words`), and while it runs (`running`). `routes`
//! chooses the sections of one cluster. Pure.

mod checks;
mod config;
mod connections;
mod parse;
mod routes;
mod running;
#[cfg(test)]
mod tests;
mod uncopied;
mod words;

pub use checks::HaproxyChecks;
pub use config::{HaproxyConfig, HaproxySection, HaproxyServer, ServerTrait};
pub use connections::{BackendServer, HaproxyBackend};
pub use routes::HaproxyRoute;
