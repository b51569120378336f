//! One result against an earlier one: what changed, and whether that is worse.
//!
//! [`Side::read`] judges a directory again and writes nothing. [`changes`] is pure.

mod change;
mod checks;
mod figures;
mod noise;
mod rows;
mod settings;
mod side;
#[cfg(test)]
mod tests;

pub use change::{Change, Changes, Check, Difference, Quantity, RowChanges, SettingChange, Trend};
pub use noise::Noise;
pub use rows::changes;
pub use side::{AgainstError, Side};
