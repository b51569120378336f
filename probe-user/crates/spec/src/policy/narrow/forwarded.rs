//! `forwarded = false`: only the packets that the node itself sends or receives.

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Narrow;
use crate::{
    document::{Reported, Value},
    schema::flag,
};

/// Whether a rule also matches the packets that the node only passes on, as a router or a bridge.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Forwarded(bool);

impl Forwarded {
    /// The rule spares these packets, as iptables' `INPUT` and `OUTPUT` do.
    pub const SPARED: Self = Self(false);
}

impl Narrow for Forwarded {
    const KEY: &'static str = "forwarded";

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        value.boolean().map(Self)
    }

    fn schema() -> serde_json::Value {
        flag(
            "Whether the rule also matches the packets that the node only passes on, such as those of its containers. \
             The default is `true`.",
        )
    }

    fn phrase(&self) -> String {
        if self.0 { "also forwarded" } else { "not forwarded" }.to_owned()
    }

    /// The ruleset has a set of these rules, so they need no sieve.
    fn fill(&self, _: &mut Sieve) {}
}
