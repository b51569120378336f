//! `nth = { every = 3 }`: regular loss.

use std::ops::RangeInclusive;

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    schema::{Key, integer, table},
};

/// The one packet of every so many that a rule hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Nth {
    /// The length of the cycle, in packets.
    pub every: u32,
    /// The place in the cycle of the packet that is hit, from 0.
    pub packet: u32,
}

const EVERY: RangeInclusive<i64> = 2..=0xffff_ffff;

impl Narrow for Nth {
    const KEY: &'static str = "nth";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        let table = value.table("`nth`")?;
        let every = table.required("every", "write nth = { every = 3 } for one packet of three");
        let packet = table.optional("packet");
        table.finish();
        let every: u32 = every?.integer(EVERY)?;
        Ok(Self { every, packet: packet.map_or(Ok(0), |packet| packet.integer(0..=i64::from(every) - 1))? })
    }

    fn schema() -> serde_json::Value {
        let place = "The place in the cycle of the packet that is hit, from 0. The default is 0.";
        let keys = [
            Key::required("every", integer("The length of the cycle, in packets.", &EVERY)),
            Key::optional("packet", integer(place, &(0..=*EVERY.end() - 1))),
        ];
        table("The one packet of every so many that the rule hits.", &keys)
    }

    fn phrase(&self) -> String {
        format!("packet {} of every {}", u64::from(self.packet) + 1, self.every)
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.nth.every = self.every;
        sieve.nth.packet = self.packet;
    }
}
