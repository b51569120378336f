//! `seed = 7`: repeats the same random choices.

use std::ops::RangeInclusive;

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    schema::integer,
};

/// The seed of a rule's random choices, for its probability and for the jitter of its delay. The same seed and the same
/// packets give the same choices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Seed(pub u64);

/// The whole numbers of TOML from 0 on.
const BOUNDS: RangeInclusive<i64> = 0..=i64::MAX;

impl Narrow for Seed {
    const KEY: &'static str = "seed";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        value.integer(BOUNDS).map(Self)
    }

    fn schema() -> serde_json::Value {
        integer(
            "The seed of the random choices for `probability` and `jitter`. The same seed and the same packets give \
             the same choices.",
            &BOUNDS,
        )
    }

    fn phrase(&self) -> String {
        format!("seed {}", self.0)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.chance.seed = self.0;
    }
}
