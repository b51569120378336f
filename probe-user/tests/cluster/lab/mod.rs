//! Tests labs with real clusters: they are started, inspected, damaged, repaired, and removed without a trace.

mod half;
mod heal;
mod life;
mod system;
mod two;
mod versions;
