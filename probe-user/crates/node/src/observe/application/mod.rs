//! A user's own application in a run: its commands, its probe, its output and its sockets.

mod command;
mod life;
mod output;
mod pool;
mod probe;
mod refusal;
mod route;
mod sockets;
#[cfg(test)]
mod tests;

pub use life::Starting;
pub use route::Route;
