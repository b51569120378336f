//! `above_rate = { rate = "1Mbit", burst = "16kB" }`: a rate limit. Packets above the rate are hit. With `action = "drop"` that
//! is a policer, which needs no queue and so no qdisc.

use probe_ebpf::abi::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Narrow;
use netsplit_text::{
    document::{Reported, Value},
    schema::{Key, any_case, table},
};

/// A rate limit. Only packets that exceed it match.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct AboveRate {
    /// The rate in bits per second.
    pub bits_per_second: u64,
    /// The number of bytes that may pass at once above the rate.
    pub burst_bytes: u64,
}

/// The units of a rate, in bits a second, as tc(8) writes them.
const RATES: &[(&str, u64)] = &[("gbit", 1_000_000_000), ("mbit", 1_000_000), ("kbit", 1_000), ("bit", 1)];
const SIZES: &[(&str, u64)] = &[("mb", 1_000_000), ("kb", 1_000), ("b", 1)];

/// Reads a number with its unit. It is at most 10^12, so that a byte takes at least a few picoseconds.
fn amount(value: &Value<'_>, units: &[(&str, u64)], help: &str) -> Result<u64, Reported> {
    let text = value.text_or_number()?.trim().to_ascii_lowercase().replace("bit/s", "bit");
    let read = units.iter().find_map(|(unit, factor)| {
        let number: f64 = text.strip_suffix(unit)?.trim_end().parse().ok()?;
        #[expect(clippy::cast_precision_loss, reason = "a round number")]
        let amount = number * *factor as f64;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 1 and 10^12")]
        (1.0..=1e12).contains(&amount).then_some(amount.round() as u64)
    });
    read.ok_or_else(|| {
        let label = if text.ends_with("bps") {
            "`bps` means bytes to tc, and bits to most people"
        } else {
            "not a number with a known unit, or out of range"
        };
        value.refuse(format!("`{}` is not understood", value.key()), label, help)
    })
}

const RATE: &str = "write bits a second, as in \"500kbit\", \"1Mbit\" or \"1Gbit\"";

/// Reads a rate, in bits a second.
pub(crate) fn read_rate(value: &Value<'_>) -> Result<u64, Reported> {
    amount(value, RATES, RATE)
}

pub(crate) fn rate_schema(about: &str) -> serde_json::Value {
    amount_schema(about, RATES, "1Mbit")
}

/// Upper and lower case, and a space before the unit, are allowed, as in [`amount`].
fn amount_schema(about: &str, units: &[(&str, u64)], example: &str) -> serde_json::Value {
    let units: Vec<_> = units.iter().map(|(unit, _)| *unit).collect();
    let pattern = format!("^\\s*[+.0-9Ee-]+\\s*(?:{})(?:/[Ss])?\\s*$", any_case(&units));
    json!({"type": "string", "pattern": pattern, "description": about, "examples": [example]})
}

pub(crate) fn rate_in_words(bits_per_second: u64) -> String {
    let (unit, factor) = RATES
        .iter()
        .find(|(_, factor)| bits_per_second.is_multiple_of(*factor))
        .copied()
        .unwrap_or(("bit", 1));
    format!("{} {unit}/s", bits_per_second / factor)
}

/// Reads the rate and the burst. A rate alone needs no table.
fn rate_and_burst(value: &Value<'_>) -> Result<(u64, Option<u64>), Reported> {
    if !value.is_table() {
        return Ok((amount(value, RATES, RATE)?, None));
    }
    let table = value.table("`above_rate`")?;
    let rate = table.required("rate", RATE).and_then(|rate| amount(&rate, RATES, RATE));
    let burst = table
        .optional("burst")
        .map(|value| amount(&value, SIZES, "write bytes, as in \"1500B\", \"16kB\" or \"1MB\""))
        .transpose();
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
        let amount = amount_schema;
        let keys = [
            Key::required("rate", amount("The rate in bits per second.", RATES, "1Mbit")),
            Key::optional(
                "burst",
                amount("The number of bytes that may pass at once above the rate.", SIZES, "16kB"),
            ),
        ];
        let about = "A rate limit. Only packets that exceed it match.";
        json!({"description": about, "anyOf": [amount(about, RATES, "1Mbit"), table(about, &keys)]})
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
