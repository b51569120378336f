//! The screen of `netsplit watch`: a model that is built from events, and its drawing. All of it is pure; `cli::watch` has the
//! terminal and the observers.
//!
//! - [`ClusterState`] processes events and the data of `netsplit status`. It knows the current state, since when it holds, and what
//!   changed. Its memory is limited, however long the watch lasts.
//! - [`draw`] draws it on a terminal of any size. [`ScreenLook`] has the signs and colours; [`ScrollState`] has the scroll positions.
//! - Colour is never the only sign of anything.

mod changes;
mod cluster_state;
mod cuts;
mod draw;
mod look;
mod now;
mod scroll;
mod system;
#[cfg(test)]
mod tests;
mod words;
mod writes;

pub use cluster_state::ClusterState;
pub use cuts::{CutRow, RuleRow};
pub use draw::draw;
use draw::{Cell, CellData, Column, ScreenData, roles};
pub use look::{ScreenLook, Signs};
pub use now::Now;
use scroll::Pane;
pub use scroll::{ScrollBy, ScrollState};
