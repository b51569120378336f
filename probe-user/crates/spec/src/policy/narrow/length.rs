//! `longer_than = 1400`: a path-MTU black hole. Health checks pass, WAL does not.

use std::ops::RangeInclusive;

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    policy::amount::{bytes_schema, read_bytes},
};

/// The number of bytes that an IP packet must exceed to match, counted from the IP header on, as for an MTU. If the network
/// stack passes on several segments at once, the length of each segment counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct LongerThan(pub u32);

/// In bytes.
const BOUNDS: RangeInclusive<i64> = 1..=65_534;

impl Narrow for LongerThan {
    const KEY: &'static str = "longer_than";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        read_bytes(value, BOUNDS).map(Self)
    }

    fn schema() -> serde_json::Value {
        bytes_schema(
            "The number of bytes that an IP packet must exceed to match, counted from the IP header on.",
            &BOUNDS,
        )
    }

    fn phrase(&self) -> String {
        format!("packets longer than {} bytes", self.0)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.length.longer_than = self.0;
    }
}
