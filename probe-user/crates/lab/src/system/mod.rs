//! The lab of a `[system]`: nodes that run the servers of a file.

mod create;
mod health;
mod options;
mod servers;
mod sql;

pub(crate) use create::create;
pub use options::SystemOptions;
pub(crate) use servers::SystemLab;
