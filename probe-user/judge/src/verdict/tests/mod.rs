//! Tests that judge whole records.

mod causes;
mod clients;
mod gaps;
mod speed;
mod systems;
