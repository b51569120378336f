//! `above_rate = { rate = "1Mbit", burst = "16kB" }`: a rate limit. Packets above the rate are hit. With `action = "drop"` that
//! is a policer, which needs no queue and so no qdisc.

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Narrow;
use crate::{
    document::{Reported, Value},
    policy::amount::{RATE, rate_in_words, rate_schema, read_rate, read_size, size_schema},
    schema::{Key, table},
};

/// A rate limit. Only packets that exceed it match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AboveRate {
    /// The rate in bits per second.
    pub bits_per_second: u64,
    /// The number of bytes that may pass at once above the rate.
    pub burst_bytes: u64,
}

/// Reads the rate and the burst. A rate alone needs no table.
fn rate_and_burst(value: &Value<'_>) -> Result<(u64, Option<u64>), Reported> {
    if !value.is_table() {
        return Ok((read_rate(value)?, None));
    }
    let table = value.table("`above_rate`")?;
    let rate = table.required("rate", RATE).and_then(|rate| read_rate(&rate));
    let burst = table.optional("burst").map(|value| read_size(&value)).transpose();
    table.finish();
    Ok((rate?, burst?))
}

impl Narrow for AboveRate {
    const KEY: &'static str = "above_rate";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        let (bits_per_second, burst) = rate_and_burst(value)?;
        // A tenth of a second at this rate, but at least the largest piece that the network stack passes on at once.
        let burst_bytes = burst.unwrap_or_else(|| (bits_per_second / 80).max(65_536));
        Ok(Self { bits_per_second, burst_bytes })
    }

    fn schema() -> serde_json::Value {
        let keys = [
            Key::required("rate", rate_schema("The rate in bits per second.")),
            Key::optional("burst", size_schema("The number of bytes that may pass at once above the rate.")),
        ];
        let about = "A rate limit. Only packets that exceed it match.";
        json!({"description": about, "anyOf": [rate_schema(about), table(about, &keys)]})
    }

    fn phrase(&self) -> String {
        format!(
            "packets above {} and a burst of {} bytes",
            rate_in_words(self.bits_per_second),
            self.burst_bytes
        )
    }

    fn fill(&self, sieve: &mut Sieve) {
        const PS_PER_SECOND: u64 = 1_000_000_000_000;
        let ps_per_byte = (PS_PER_SECOND * 8 / self.bits_per_second.max(1)).max(1);
        sieve.pace.ps_per_byte = ps_per_byte;
        let burst_ns = u128::from(self.burst_bytes) * u128::from(ps_per_byte) / 1000;
        sieve.pace.burst_ns = u64::try_from(burst_ns).unwrap_or(u64::MAX);
    }
}
