//! The real runner and judge against the simulated cluster.

mod cases;
mod digest;
mod map;
mod seeds;
