//! `from_packet = 10`, `from_byte = 65536`: a connection that is cut in the middle.

use std::ops::RangeInclusive;

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    policy::amount::{bytes_schema, read_bytes},
    schema::integer,
};

/// The number of the first packet in a flow that matches. All later packets match, too. The count starts at 1 when the rule
/// comes into force, and includes only packets in the rule's direction. Segments that the network stack passes on as one piece
/// count as one packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct FromPacket(pub u64);

/// The number of a byte in a flow. The packet with this byte matches, and all later packets match, too. IP headers are
/// counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct FromByte(pub u64);

/// At least 2: with 1, the rule would hit the whole flow.
const BOUNDS: RangeInclusive<i64> = 2..=i64::MAX;

impl Narrow for FromPacket {
    const KEY: &'static str = "from_packet";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        value.integer(BOUNDS).map(Self)
    }

    fn schema() -> serde_json::Value {
        integer(
            "The number of the first packet in a flow that matches, counted from 1. All later packets match, too.",
            &BOUNDS,
        )
    }

    fn phrase(&self) -> String {
        format!("from packet {} of a flow on", self.0)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.position.packet = self.0;
    }
}

impl Narrow for FromByte {
    const KEY: &'static str = "from_byte";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        read_bytes(value, BOUNDS).map(Self)
    }

    fn schema() -> serde_json::Value {
        bytes_schema(
            "The number of a byte in a flow. The packet with this byte matches, and all later packets match, too. \
             IP headers are counted.",
            &BOUNDS,
        )
    }

    fn phrase(&self) -> String {
        format!("from byte {} of a flow on", self.0)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.position.byte = self.0;
    }
}
