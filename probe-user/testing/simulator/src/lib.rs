//! Runs the real runner and judge against a simulated cluster whose truth is known, in virtual time.
//!
//! This is an inner part of netsplit. To cut from your own tests, begin with the crate `netsplit-kit`.
//!
//! A seed draws a [`Case`]. [`simulate`] runs it, and the oracle compares each statement of the result with the truth.
//! `docs/design/simulator.md` has the method and its limits.

mod agent;
mod case;
mod clients;
mod cluster;
mod disturbance;
mod night;
mod observers;
mod oracle;
mod outbox;
mod run;
mod script;
mod time;
mod truth;
mod world;

pub use case::{Behaviour, Case, Place, Stall, System};
pub use disturbance::{Disturbance, Hindrance, OBSERVER};
pub use night::{Night, night, recorded_night};
pub use oracle::Contradiction;
pub use run::{Run, record_of, simulate, simulate_all};
pub use script::{Ending, Expect, Fault, Limits, Recovery, Script};
pub use truth::Truth;
