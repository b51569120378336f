//! The part of netsplit that works on one host: it enforces cuts in the kernel, watches servers, and pauses or ends
//! processes.
//!
//! All code that needs privileges is in this crate. It uses `netsplit-model`, and knows neither scenarios nor reports.

mod access;
mod act;
pub mod backend;
pub mod cut;
mod discover;
mod examine;
mod explain;
pub mod host;
mod local;
pub mod observe;
mod secrets;
mod serve;

pub use act::{ServiceManager, Systemd, keep_link};
pub use examine::judge_log;
pub use local::Local;
pub use serve::{boot, serve, serve_in_pod};
