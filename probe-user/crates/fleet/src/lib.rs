//! The controller's side of a cluster on several hosts.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! `ssh` starts an agent on a host, and copies it there if necessary. `kubernetes` does so in a pod. `session` speaks with it, and converts its clock. `arrivals` says
//! which events came late or are lost. `remote` connects again if a connection is lost, and opens a new session if its agent is gone. `members` knows which
//! agent can enter which node. `Fleet` makes one agent of all: it sends each part of a request to the host that it is about, and puts the
//! answers together.

mod arrivals;
mod awaited;
mod binary;
mod change;
mod clock;
mod fleet;
pub mod kubernetes;
mod members;
mod remote;
mod session;
mod ssh;
mod sudo;

pub use fleet::Fleet;
pub use members::FleetMember;
pub use remote::Remote;
pub use session::this_run;
