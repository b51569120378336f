//! What an agent does on a node of any system, besides cutting it: `observe` has the observers and clients, and `act` the actions.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.

pub mod act;
pub mod observe;
