//! The report of a comparison, in every format.

mod csv;
mod directory;
mod html;
mod markdown;
mod short;
mod table;
mod terminal;
#[cfg(test)]
mod tests;

pub use csv::runs_csv;
pub use directory::{rebuild, write};
pub use markdown::markdown;
pub use table::each;
pub use terminal::terminal;
