//! Made-up clusters and results, for the tests of this crate and of reports. They need this crate's own types, so they cannot stand in
//! `probe-user/testing`.

pub mod comparison;
pub mod hunt;
#[cfg(test)]
pub(crate) mod pool;
pub mod system;
