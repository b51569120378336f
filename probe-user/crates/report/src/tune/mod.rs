//! What a tuning has found.

pub mod answer;
pub mod page;
pub mod row;
#[cfg(test)]
mod tests;
