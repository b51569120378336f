//! The part of netsplit that works on one host. It joins the crates that cut, observe and act, and answers a controller.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! It knows neither scenarios nor reports.

mod doubts;
mod inspect;
mod local;
pub mod observe;
mod serve;
mod system;

pub use local::Local;
pub use serve::{VERSION, is_ours};
pub use serve::{boot, serve, serve_in_pod};
