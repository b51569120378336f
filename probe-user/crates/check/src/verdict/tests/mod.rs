//! Tests that judge whole records.

mod addresses;
mod causes;
mod caveats;
mod clients;
mod endings;
mod gaps;
mod missing;
mod places;
mod reasons;
mod recordings;
mod servers;
mod shapes;
mod speed;
mod standbys;
mod store_election;
mod systems;
mod takeover;
