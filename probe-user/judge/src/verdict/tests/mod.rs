//! Tests that judge whole records.

mod causes;
mod clients;
mod gaps;
mod places;
mod shapes;
mod speed;
mod systems;
