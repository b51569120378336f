//! `delay = "100ms"`, and `rate` with `queue`: how long the actions `delay` and `throttle` hold packets back.

use std::{fmt, time::Duration};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    amount::{rate_in_words, rate_schema, read_rate},
    span::{nanoseconds, written},
};
use crate::{
    document::{Reported, Span, Table, Value},
    schema::{self, Key, flag, table},
};

/// The time by which a rule delays packets.
///
/// A policy file has it as `delay = "100ms"`, or as `delay = { time = "100ms", jitter = "20ms", reorder = true }`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Delay {
    /// The rate and the queue of the action `throttle`. Missing for `delay`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttle: Option<Throttle>,
    /// The delay without jitter, in nanoseconds. It is 0 for a `throttle` without a `delay`.
    pub time_ns: u64,
    /// The largest random change of the delay, in nanoseconds. A delay is up to that much longer or shorter, and every value
    /// is equally likely. It is at most `time_ns`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub jitter_ns: u64,
    /// Whether a packet may overtake earlier packets of the same rule, interface and direction. Otherwise, a late packet
    /// holds up the packets behind it, as in a queue.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reorder: bool,
}

/// A thin link. Each interface and direction of a rule has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Throttle {
    /// The rate of IP packets, with their headers, in bits per second.
    pub bits_per_second: u64,
    /// The longest time that a packet waits for the link, in nanoseconds. One that would wait longer is dropped.
    pub queue_ns: u64,
}

/// The default of `queue`.
const QUEUE_NS: u64 = 200_000_000;

impl Delay {
    pub const fn new(time_ns: u64, jitter_ns: u64, reorder: bool) -> Self {
        Self { throttle: None, time_ns, jitter_ns, reorder }
    }

    /// Reads `delay`, `rate` and `queue` of a rule. Returns the place of the first of them, too.
    pub(crate) fn read_keys(rule: &Table<'_>) -> Result<Option<(Self, Span)>, Reported> {
        let [delay, rate, queue] = [Self::KEY, "rate", "queue"].map(|key| rule.optional(key));
        match (delay, rate, queue) {
            (None, None, None) => Ok(None),
            (Some(delay), None, None) => Ok(Some((Self::read(&delay)?, delay.span()))),
            (delay, Some(rate), queue) => {
                let delay = delay.as_ref().map_or(Ok(Self::new(0, 0, false)), Self::read);
                let (bits, queue) = (read_rate(&rate), queue.as_ref().map_or(Ok(QUEUE_NS), late));
                let throttle = Some(Throttle { bits_per_second: bits?, queue_ns: queue? });
                Ok(Some((Self { throttle, ..delay? }, rate.span())))
            }
            (_, None, Some(queue)) => {
                Err(queue.refuse("a `queue` without a `rate`", "nothing empties it", "add rate = \"1Mbit\""))
            }
        }
    }

    /// Returns the keys that [`Self::read_keys`] reads.
    pub fn keys(about: &str) -> Vec<Key> {
        let queue = "How long a packet of the action `throttle` may wait. One that would wait longer is dropped. The default is `200ms`.";
        vec![
            Key::optional(Self::KEY, Self::schema(about)),
            Key::optional(
                "rate",
                rate_schema("The bandwidth of the action `throttle`, for each interface and direction."),
            ),
            Key::optional("queue", schema::span(queue)),
        ]
    }

    /// The longest delay. An attempt to connect by TCP gives up well before that.
    pub const LONGEST: Duration = Duration::from_mins(10);

    /// Its key in a rule.
    const KEY: &'static str = "delay";

    pub fn read(value: &Value<'_>) -> Result<Self, Reported> {
        if !value.is_table() {
            return Ok(Self::new(late(value)?, 0, false));
        }
        let table = value.table("`delay`")?;
        let time = table
            .required("time", "say how long packets are delayed: time = \"100ms\"")
            .and_then(|value| late(&value));
        let jitter = table.optional("jitter").map(|value| late(&value).map(|ns| (ns, value))).transpose();
        let reorder = table.optional("reorder").map_or(Ok(false), |value| value.boolean());
        table.finish();
        let (time_ns, jitter, reorder) = (time?, jitter?, reorder?);
        let jitter_ns = match jitter {
            None => 0,
            Some((ns, _)) if ns <= time_ns => ns,
            Some((_, value)) => {
                let help = "write a `jitter` of at most `time`: no packet can leave before it arrives";
                return Err(value.refuse(
                    "`jitter` is longer than `time`",
                    "longer than the delay itself",
                    help,
                ));
            }
        };
        if reorder && jitter_ns == 0 {
            let help = "add a `jitter`, or leave `reorder` out; with a `probability` on the rule, the packets that are \
                        not hit overtake the others anyway";
            return Err(value.refuse(
                "nothing can be reordered without a `jitter`",
                "all packets have the same delay",
                help,
            ));
        }
        Ok(Self::new(time_ns, jitter_ns, reorder))
    }

    /// Returns the JSON schema of what [`Self::read`] reads.
    pub fn schema(about: &str) -> serde_json::Value {
        let keys = [
            Key::required("time", schema::span("The delay without jitter.")),
            Key::optional(
                "jitter",
                schema::span("The largest random change of the delay, up or down. It is at most `time`."),
            ),
            Key::optional("reorder", flag("Whether packets may overtake each other. This needs a `jitter`.")),
        ];
        json!({"description": about, "anyOf": [schema::span(about), table(about, &keys)]})
    }

    pub(crate) fn has_jitter(&self) -> bool {
        self.jitter_ns > 0
    }
}

/// Continues the word "delay", as in ` by 100ms, 20ms more or less`.
impl fmt::Display for Delay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Throttle { bits_per_second, queue_ns }) = self.throttle {
            write!(f, " to {}, with a queue of {}", rate_in_words(bits_per_second), written(queue_ns))?;
            if self.time_ns == 0 {
                return Ok(());
            }
            f.write_str(", and delay")?;
        }
        write!(f, " by {}", written(self.time_ns))?;
        if self.has_jitter() {
            write!(f, ", {} more or less", written(self.jitter_ns))?;
        }
        if self.reorder {
            f.write_str(", in any order")?;
        }
        Ok(())
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
const fn is_zero(ns: &u64) -> bool {
    *ns == 0
}

fn late(value: &Value<'_>) -> Result<u64, Reported> {
    let ns = nanoseconds(value)?;
    if ns > 0 && Duration::from_nanos(ns) <= Delay::LONGEST {
        return Ok(ns);
    }
    Err(value.refuse(
        format!("`{}` must be more than 0 and at most 10 minutes", value.key()),
        "out of range",
        "write a time span such as \"100ms\"",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document;

    fn read(text: &str) -> Result<Delay, String> {
        let read = document::read("delay.toml", text, |table| {
            let delay = table.required("delay", "").and_then(|value| Delay::read(&value));
            table.finish();
            delay
        });
        read.map_err(|rejected| netsplit_fakes::drawn(&rejected))
    }

    #[test]
    fn delays_are_parsed_and_printed() {
        for (text, printed) in [
            ("delay = \"100ms\"", " by 100ms"),
            ("delay = { time = \"1s\" }", " by 1s"),
            ("delay = { time = \"100ms\", jitter = \"20ms\" }", " by 100ms, 20ms more or less"),
            (
                "delay = { time = \"100ms\", jitter = \"100ms\", reorder = true }",
                " by 100ms, 100ms more or less, in any order",
            ),
        ] {
            assert_eq!(read(text).map(|delay| delay.to_string()), Ok(printed.to_owned()));
        }
    }

    #[test]
    fn invalid_delays_are_reported_with_a_fix() {
        let problems: Vec<_> = [
            "delay = 100",
            "delay = \"0s\"",
            "delay = \"11m\"",
            "delay = { jitter = \"1s\" }",
            "delay = { time = \"1ms\", jitter = \"2ms\" }",
            "delay = { time = \"1ms\", reorder = true }",
        ]
        .map(|text| read(text).expect_err(text))
        .into();
        insta::assert_snapshot!(problems.join("\n"));
    }
}
