//! Tests that judge whole records.

mod causes;
mod clients;
mod gaps;
mod shapes;
mod speed;
mod systems;
