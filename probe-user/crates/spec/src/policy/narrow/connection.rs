//! `only_open = true`, `idle = "5s"`, `share = 0.25`: conditions that choose whole TCP connections.

use probe_ebpf::narrow::Sieve;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Narrow, Probability};
use crate::{
    document::{Reported, Value},
    policy::span::{nanoseconds, written},
    schema::{between, flag, span},
};

/// A cut comes into force a moment after its clock begins. A much shorter time would be over by then.
const LEAST_IDLE_NS: u64 = 100_000_000;

/// Whether a rule hits only the connections that were open when the cut began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct OnlyOpen(pub bool);

/// How long a connection must have carried no packet before a rule hits it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Idle {
    /// The time in nanoseconds.
    pub time_ns: u64,
}

/// The share of the connections that a rule hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Share(#[schemars(with = "f64")] pub Probability);

impl Narrow for OnlyOpen {
    const KEY: &'static str = "only_open";
    const TCP_ONLY: bool = true;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        value.boolean().map(Self)
    }

    fn is_set(&self) -> bool {
        self.0
    }

    fn schema() -> serde_json::Value {
        flag(
            "Whether the rule hits only the TCP connections that were open when the cut began, as a firewall does that has lost its \
             state. New connections work.",
        )
    }

    fn phrase(&self) -> String {
        "only connections from before the cut".to_owned()
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.forgetting.only_open = self.0.into();
    }
}

impl Narrow for Idle {
    const KEY: &'static str = "idle";
    const TCP_ONLY: bool = true;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        let time_ns = nanoseconds(value)?;
        if time_ns < LEAST_IDLE_NS {
            let help = "write a time such as \"5s\"; only_open = true hits all open connections at once";
            return Err(value.refuse("`idle` must be at least 100ms", "too short", help));
        }
        Ok(Self { time_ns })
    }

    fn schema() -> serde_json::Value {
        span(
            "The idle timeout of a firewall or NAT, at least 100 ms. The rule hits a TCP connection from the moment when it has carried \
             no packet in either direction for that long. A keepalive is a packet. The time counts from the start of the cut.",
        )
    }

    fn phrase(&self) -> String {
        format!("only connections that were idle for {}", written(self.time_ns))
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.forgetting.idle_ns = self.time_ns;
    }
}

impl Narrow for Share {
    const KEY: &'static str = "share";
    const TCP_ONLY: bool = true;

    fn read(value: &Value<'_>) -> Result<Self, Reported> {
        Probability::new(value.share()?).map(Self).ok_or_else(|| {
            let help =
                "write 0.25 or \"25%\" for one connection of four; leave it out to match all connections";
            value.refuse("`share` must be between 0 and 1", "not a share of the connections", help)
        })
    }

    fn schema() -> serde_json::Value {
        between(
            "The share of the TCP connections that the rule hits, as one dead path of several does. A hash of the addresses and ports \
             chooses them.",
            0,
            1,
        )
    }

    fn phrase(&self) -> String {
        format!("only {} of the connections", self.0.share())
    }

    fn fill(&self, sieve: &mut Sieve) {
        sieve.share.of_2_32 = self.0.of_2_32();
    }
}
