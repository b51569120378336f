//! Reads a policy from a file's TOML, or from the options for one rule.
//!
//! Both become [`Draft`](super::terms::Draft)s, whose terms know where they were written, and go through the same checks.

mod address;
#[cfg(feature = "clap")]
mod arguments;
mod cable;
mod except;
mod file;
mod lines;
mod port;
mod rule;
pub mod schema;
mod shadow;
mod term;
#[cfg(test)]
mod tests;
mod topology;
mod word;

#[cfg(feature = "clap")]
pub use arguments::RuleOptions;
pub use file::{parse, part, read_parts, reject_part};
pub(super) use term::{Keyword, ReadValue, Term};
pub(super) use {
    cable::set_defaults,
    except::reject_with,
    shadow::without_covered,
    word::{Wrong, interface, peer},
};

/// The key that extends a cut to all addresses of its machines. It is no term, because a plan has only the addresses.
const ALL_ADDRESSES: &str = "all_addresses";

/// The key that says whether a run needs traffic on a rule. It is no term, because it changes nothing in a plan.
const MUST_HIT: &str = "must_hit";
