//! Compiles a plan into the tables that the eBPF programs read, and asks them about packets. Pure.

mod ask;
mod compile;
mod traffic;

pub use ask::{PacketContext, PacketQuery};
pub use compile::{CompileError, RankedRule, Tables, action as abi_action, compile, compile_cuts};
pub use traffic::Traffic;
