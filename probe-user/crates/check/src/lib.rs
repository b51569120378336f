//! The verdict on a run, and its reasons. `causes` explains each harm on any system, and `patroni` adds the causes of Patroni.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod causes;
pub mod patroni;
pub mod verdict;
