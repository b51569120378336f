//! What a cluster lacks to be healthy: now, before a fault, and after all was put back.
//!
//! The rules return the types of `lack`, and only `words` turns those into sentences.

mod baseline;
mod checkup;
mod hopeless;
mod lack;
mod patroni;
mod pooler;
mod recovery;
mod servers;
mod system;
mod timelines;
mod words;
mod work;

pub use baseline::lacks_for_a_fault;
pub use checkup::Checkup;
pub use hopeless::Hopeless;
pub use lack::ClusterLack;
pub use recovery::{Health, WorkInWords, health};
pub use system::{lacks_now, replays};
pub(crate) use work::{STANDSTILL, Work};
