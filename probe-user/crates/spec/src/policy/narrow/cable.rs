//! `pull_cable = true`: a drop that also stops ARP and IPv6 neighbour discovery.

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    schema::flag,
};

/// What a rule does to ARP and IPv6 neighbour discovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cable {
    /// They pass.
    Plugged,
    /// The rule drops them.
    Pulled,
    /// The rule drops them for the addresses that the node gets during the cut. An exception needs its present addresses.
    PulledForNewAddresses,
    /// The rule drops them for the virtual address, also if routers need them for the node's other addresses.
    PulledForVirtualAddress,
}

impl Narrow for Cable {
    const KEY: &'static str = "pull_cable";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        Ok(if value.boolean()? { Self::Pulled } else { Self::Plugged })
    }

    fn schema() -> serde_json::Value {
        flag(
            "Whether a drop also stops ARP and IPv6 neighbour discovery, as a dead port of a switch does. With `true`, the default \
             protocol is `any`, and the default direction is `both`.",
        )
    }

    fn phrase(&self) -> String {
        if *self == Self::Plugged { "not ARP" } else { "also ARP" }.to_owned()
    }

    /// The ruleset has a set of these rules, so they need no sieve.
    fn fill(&self, _: &mut Sieve) {}
}
