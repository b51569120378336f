//! `shorter_than = 100`: only short packets, such as handshakes and acknowledgements.

use std::ops::RangeInclusive;

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    policy::amount::{bytes_schema, read_bytes},
};

/// The number of bytes that an IP packet must stay below to match, counted as for `longer_than`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct ShorterThan(pub u16);

/// In bytes.
const BOUNDS: RangeInclusive<i64> = 1..=65_535;

impl Narrow for ShorterThan {
    const KEY: &'static str = "shorter_than";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        read_bytes(value, BOUNDS).map(Self)
    }

    fn schema() -> serde_json::Value {
        bytes_schema(
            "The number of bytes that an IP packet must stay below to match, counted from the IP header on.",
            &BOUNDS,
        )
    }

    fn phrase(&self) -> String {
        format!("packets shorter than {} bytes", self.0)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.shorter_than = self.0;
    }
}
