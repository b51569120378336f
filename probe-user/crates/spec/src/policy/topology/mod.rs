//! Topologies: partitions of the whole cluster by their shape, which become ordinary rules.
//!
//! In the words of NEAT (Alquraan et al., OSDI 2018): a split, an isolation and a majority are complete partitions, a bridge, a
//! ring and an edge are partial ones, and one-way is simplex. As in Jepsen's `complete-grudge`, the first step is a pure map from
//! each member to those that it cannot hear (`unheard`). The rules follow from it.

mod generate;
mod host;
mod model;
#[cfg(test)]
mod tests;
mod unheard;

pub use model::{Member, Shape, ShapeKind, Topology};
