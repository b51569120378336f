//! What is acceptable: the `[accept]` table of a scenario, a suite or an inventory.
//!
//! An expectation predicts what the cluster does. A limit says what the operator accepts. A run passes only if both hold.
//! Without a table, no acknowledged write of any client may be lost or stored twice, no node may diverge, no logical slot may be lost, two
//! nodes may never be writable at the same time, the cluster must recover, and an outage may last for any time.

mod limit;

pub use limit::{ANY, Limit};

use limit::Subject;

use std::{fmt, str::FromStr, time::Duration};

use jiff::SignedDuration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    cluster::Inventory,
    document::{NoSpan, Problem, Reported, Scalar, Value, any_time_span},
};

/// The limits for an acceptable result. The strictest one of the scenario, the suite and the inventory counts. For `recovery`, the first
/// of these counts. The same holds for the limits on writes if the run has no client that writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Accept {
    /// The longest acceptable time without an acknowledged write (RTO), such as `30s`, or `any`. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<TimeLimit>,
    /// The largest acceptable number of lost acknowledged writes (RPO), or `any`. The default is 0, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_writes: Option<CountLimit>,
    /// The longest acceptable time with two writable nodes (split brain) or two holders of a virtual address, such as `10s`, or `any`. The default is `0s`, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split_brain: Option<TimeLimit>,
    /// The largest acceptable number of lost acknowledged writes of all clients, those beside the nodes included, or `any`. The default is
    /// the limit of `lost_writes`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_writes_anywhere: Option<CountLimit>,
    /// The largest acceptable age of what a client reads, such as `5s`, or `any`. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_reads: Option<TimeLimit>,
    /// The longest acceptable time for which an acknowledged write has reached no standby of PostgreSQL, such as `10s`, or `any`. netsplit measures
    /// times from 2 s. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreplicated: Option<TimeLimit>,
    /// The longest acceptable time in which a client gets no answer to its reads, such as `10s`, or `any`. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_outage: Option<TimeLimit>,
    /// The longest acceptable time until the cluster is healthy after the faults are removed, such as `2m`. With `any`, the run does not wait. If no
    /// table sets it, the run waits for a minute more than two failovers take.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<TimeLimit>,
    /// The longest acceptable time for 99 % of the acknowledged writes under the fault, such as `500ms`, or `any`. The default is `any`, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<TimeLimit>,
    /// The largest acceptable number of outages of a client, or `any`. An outage lasts at least 2 s. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outages: Option<CountLimit>,
    /// The longest acceptable sum of a client's outages, such as `1m`, or `any`. The default is `any`, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_outage: Option<TimeLimit>,
    /// The largest acceptable number of writes of all clients that are stored more than once, or `any`. The default is 0, if no table
    /// sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_twice: Option<CountLimit>,
    /// The largest acceptable number of writes that only some nodes have after the recovery, or `any`. The default is 0, if no table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diverged: Option<CountLimit>,
    /// The largest acceptable number of writes of all clients that are stored although they failed, or `any`. The default is `any`, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_but_stored: Option<CountLimit>,
    /// The largest acceptable number of lost logical replication slots, or `any`. netsplit refuses a run that can lose more. The default is 0, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_slots: Option<CountLimit>,
    /// The longest acceptable time in which the clients in one location cannot write while others can, such as `10s`, or `any`. The default is `any`, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded: Option<TimeLimit>,
    /// Whether a run with clients in only one location meets the limit `stranded`. The default is `false`: such a run is `UNKNOWN`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded_optional: Option<bool>,
    /// Whether the run ends its faults as soon as `outage`, `outages`, `total_outage`, `split_brain`, `stale_reads`, `unreplicated` or `read_outage` can no longer be met. The default is `false`, if no
    /// table sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abort: Option<bool>,
    /// The reason for the limits. Required if they accept lost or doubled writes, lost slots, nodes that have diverged, or two writable nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub because: Option<String>,
}

/// Whether a run has clients that write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writers {
    Some,
    None,
}

impl Inventory {
    pub fn writers(&self) -> Writers {
        if self.why_no_client().is_none() { Writers::Some } else { Writers::None }
    }
}

/// The longest acceptable time: a time span such as `30s`, or `any` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(try_from = "Scalar", into = "String")]
#[schemars(with = "String", extend("examples" = ["30s", "1m 30s", "any"]))]
pub enum TimeLimit {
    /// The longest acceptable time.
    AtMost(Duration),
    /// There is no limit.
    Any,
}

/// The largest acceptable number: a whole number, or `any` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(untagged)]
pub enum CountLimit {
    /// The largest acceptable number.
    AtMost(u64),
    /// There is no limit.
    Any(Any),
}

/// The word `any`, which means that there is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Any {
    /// There is no limit.
    Any,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}: {}", why.fix())]
pub struct NoTime {
    why: NoSpan,
}

const NO_REASON: &str = "`[accept]` allows lost writes, lost slots or two writable nodes without a reason";
const REASON: &str = "add because = \"…\": the reports show the reason beside the results";

impl Accept {
    pub fn read(value: &Value<'_>) -> Result<Self, Reported> {
        let table = value.table("`[accept]`")?;
        let span = |key| table.optional(key).map(|value| value.own()).transpose();
        let (outage, split_brain) = (span("outage"), span("split_brain"));
        let number = |key| table.optional(key).map(|value| value.own()).transpose();
        let (lost_writes, anywhere) = (number("lost_writes"), number("lost_writes_anywhere"));
        let (stale_reads, recovery, latency) = (span("stale_reads"), span("recovery"), span("latency"));
        let (outages, total_outage) = (number("outages"), span("total_outage"));
        let (stored_twice, failed_but_stored) = (number("stored_twice"), number("failed_but_stored"));
        let (lost_slots, stranded) = (number("lost_slots"), span("stranded"));
        let diverged = number("diverged");
        let (unreplicated, read_outage) = (span("unreplicated"), span("read_outage"));
        let stranded_optional = table.optional("stranded_optional").map(|value| value.boolean()).transpose();
        let because = table.optional("because").map(|value| value.text()).transpose();
        let abort = table.optional("abort").map(|value| value.boolean()).transpose();
        let (place, problems) = (table.span(), table.problems());
        table.finish();
        let because = because?.map(|text| text.trim().to_owned());
        let read = Self {
            outage: outage?,
            lost_writes: lost_writes?,
            split_brain: split_brain?,
            lost_writes_anywhere: anywhere?,
            stale_reads: stale_reads?,
            unreplicated: unreplicated?,
            read_outage: read_outage?,
            recovery: recovery?,
            latency: latency?,
            outages: outages?,
            total_outage: total_outage?,
            stored_twice: stored_twice?,
            diverged: diverged?,
            failed_but_stored: failed_but_stored?,
            lost_slots: lost_slots?,
            stranded: stranded?,
            stranded_optional: stranded_optional?,
            abort: abort?,
            because,
        };
        match read.mistake() {
            None => Ok(read),
            Some((message, help)) => {
                Err(problems.report(Problem::new(message).at(place, "`because` is missing").help(help)))
            }
        }
    }

    /// Returns what is wrong with the table as a whole, and the fix. A stored file can lack the reason for other limits, so only a run asks
    /// for that.
    pub fn mistake(&self) -> Option<(&'static str, &'static str)> {
        let main = [Limit::LOST_WRITES.key, Limit::SPLIT_BRAIN.key, Limit::LOST_SLOTS.key];
        self.without_a_reason().iter().any(|key| main.contains(key)).then_some((NO_REASON, REASON))
    }

    /// Returns the keys that accept harm, if the table gives no reason.
    pub fn without_a_reason(&self) -> Vec<&'static str> {
        if self.because.as_deref().is_some_and(|because| !because.is_empty()) {
            return Vec::new();
        }
        self.looser_than_default().map(|limit| limit.key).collect()
    }

    fn looser_than_default(&self) -> impl Iterator<Item = &Limit> {
        Limit::ALL.iter().filter(|limit| limit.set_in(self) > Some(limit.default))
    }

    /// Returns these limits, and those of `outer` where this table has no limit.
    #[must_use]
    pub fn or(&self, outer: &Self) -> Self {
        self.merged(outer, |_| false)
    }

    /// Returns the stricter limits of two tables. This table decides `recovery`, and the limits on writes if there are no `writers`.
    #[must_use]
    pub fn strictest(&self, outer: &Self, writers: Writers) -> Self {
        let (own, outer) = (self.for_all_clients_beside(outer), outer.for_all_clients_beside(self));
        own.merged(&outer, |limit| {
            let competes = match limit.subject {
                Subject::Writes => writers == Writers::Some,
                Subject::Cluster => true,
                Subject::Recovery => false,
            };
            competes && limit.set_in(&outer).is_some_and(|most| Some(most) < limit.set_in(&own))
        })
    }

    /// A table's `lost_writes` is for all clients. So it also has to stand against another table's `lost_writes_anywhere`.
    fn for_all_clients_beside(&self, other: &Self) -> Self {
        let mut table = self.clone();
        if other.lost_writes_anywhere.is_some() {
            table.lost_writes_anywhere = self.lost_writes_anywhere.or(self.lost_writes);
        }
        table
    }

    /// Takes each limit from `outer` that this table lacks, or for which `is_overridden` says so. The reasons follow their limits.
    fn merged(&self, outer: &Self, is_overridden: impl Fn(Limit) -> bool) -> Self {
        let is_of_outer = |limit: Limit| limit.set_in(self).is_none() || is_overridden(limit);
        let mut reasons = Vec::new();
        let own_harm: Vec<_> = self.looser_than_default().collect();
        let is_overruled = !own_harm.is_empty() && own_harm.iter().all(|limit| is_of_outer(**limit));
        if !is_overruled {
            reasons.extend(self.because.as_deref());
        }
        if outer.looser_than_default().any(|limit| is_of_outer(*limit)) {
            reasons.extend(outer.because.as_deref());
        }
        reasons.dedup();
        let because = (!reasons.is_empty()).then(|| reasons.join(" "));
        Self { because, ..limit::merged(self, outer, is_of_outer) }
    }

    /// Returns whether no limit is named.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the longest acceptable outage in seconds; `None` for any.
    pub fn outage_s(&self) -> Option<f64> {
        Limit::OUTAGE.in_force(self)
    }

    /// Returns the largest acceptable number of lost writes; `None` for any.
    pub fn lost_writes(&self) -> Option<f64> {
        Limit::LOST_WRITES.in_force(self)
    }

    /// Returns the largest acceptable number of lost writes of all clients; `None` for any.
    pub fn lost_writes_anywhere(&self) -> Option<f64> {
        self.lost_writes_anywhere.map_or(self.lost_writes(), CountLimit::number)
    }

    /// Returns the largest acceptable age of a read in seconds; `None` for any.
    pub fn stale_reads_s(&self) -> Option<f64> {
        Limit::STALE_READS.in_force(self)
    }

    /// Returns the largest acceptable 99th percentile of the writes under the fault in seconds; `None` for any.
    pub fn latency_s(&self) -> Option<f64> {
        Limit::LATENCY.in_force(self)
    }

    /// Returns how long a run waits for a healthy cluster after all is put back; `None` if it does not wait.
    pub fn recovery(&self, failover: Duration) -> Option<Duration> {
        match self.recovery {
            None => Some(failover.saturating_mul(2).saturating_add(Duration::from_mins(1))),
            Some(TimeLimit::AtMost(most)) => Some(most),
            Some(TimeLimit::Any) => None,
        }
    }

    /// Returns the longest acceptable split brain in seconds; `None` for any.
    pub fn split_brain_s(&self) -> Option<f64> {
        Limit::SPLIT_BRAIN.in_force(self)
    }
}

impl FromStr for CountLimit {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim().eq_ignore_ascii_case("any") {
            return Ok(Self::Any(Any::Any));
        }
        // The fix does not name `any`: that switches the limit off.
        let most = text.trim().trim_end_matches(".0").parse();
        most.map(Self::AtMost).map_err(|_| "not a number of writes: write a whole number, such as 0")
    }
}

impl<'de> Deserialize<'de> for CountLimit {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Scalar::deserialize(deserializer)?.0.parse().map_err(serde::de::Error::custom)
    }
}

impl CountLimit {
    /// Returns the number; `None` for any.
    #[expect(clippy::cast_precision_loss, reason = "no limit is as large as 2^53")]
    pub fn number(self) -> Option<f64> {
        match self {
            Self::AtMost(most) => Some(most as f64),
            Self::Any(_) => None,
        }
    }
}

impl TimeLimit {
    /// Returns the time in seconds; `None` for any.
    pub fn seconds(self) -> Option<f64> {
        match self {
            Self::AtMost(most) => Some(most.as_secs_f64()),
            Self::Any => None,
        }
    }
}

impl FromStr for TimeLimit {
    type Err = NoTime;

    fn from_str(text: &str) -> Result<Self, NoTime> {
        if text.trim().eq_ignore_ascii_case("any") {
            return Ok(Self::Any);
        }
        any_time_span(text).map(Self::AtMost).map_err(|why| NoTime { why })
    }
}

impl TryFrom<Scalar> for TimeLimit {
    type Error = NoTime;

    fn try_from(text: Scalar) -> Result<Self, NoTime> {
        text.0.parse()
    }
}

impl fmt::Display for TimeLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtMost(most) => {
                write!(f, "{:#}", SignedDuration::try_from(*most).unwrap_or(SignedDuration::MAX))
            }
            Self::Any => f.write_str("any"),
        }
    }
}

impl From<TimeLimit> for String {
    fn from(time: TimeLimit) -> Self {
        time.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::read;

    fn accept(text: &str) -> Result<Accept, String> {
        let whole = format!("[accept]\n{text}");
        let read = read("x.toml", &whole, |file| {
            let accept = Accept::read(&file.required("accept", "write it")?);
            file.finish();
            accept
        });
        read.map_err(|rejected| format!("{:?}", miette::Report::new(rejected)))
    }

    fn limits(accept: &Accept) -> [Option<f64>; 3] {
        [accept.outage_s(), accept.lost_writes(), accept.split_brain_s()]
    }

    #[test]
    fn the_default_accepts_no_lost_writes_and_no_split_brain() {
        assert_eq!(limits(&Accept::default()), [None, Some(0.0), Some(0.0)]);
    }

    #[test]
    fn more_than_the_default_needs_a_reason() {
        assert_eq!(limits(&accept("outage = '1m 30s'").unwrap())[0], Some(90.0));
        assert_eq!(
            limits(&accept("outage = 'ANY'\nlost_writes = '0'").unwrap()),
            [None, Some(0.0), Some(0.0)]
        );
        for (more, limits_then) in [
            ("lost_writes = 3", [None, Some(3.0), Some(0.0)]),
            ("lost_writes = 'any'", [None, None, Some(0.0)]),
            ("lost_slots = 1", [None, Some(0.0), Some(0.0)]),
            ("split_brain = '40s'", [None, Some(0.0), Some(40.0)]),
            ("split_brain = 'any'", [None, Some(0.0), None]),
        ] {
            let refused = accept(more).unwrap_err();
            assert!(refused.contains("allows lost writes") && refused.contains("because = "), "{refused}");
            let read = accept(&format!("{more}\nbecause = 'so it is'")).unwrap();
            assert_eq!(limits(&read), limits_then, "{more}");
        }
    }

    #[test]
    fn invalid_limits_are_refused_at_their_place() {
        for (text, said) in [
            ("outage = 'soon'", "`outage` cannot be `soon`"),
            ("outage = 30", "for seconds"),
            ("lost_writes = 'all'", "such as 0"),
            ("lost_writes = -1", "`lost_writes` cannot be `-1`"),
            ("split_brian = '0s'", "did you mean `split_brain`"),
        ] {
            let refused = accept(text).unwrap_err();
            assert!(refused.contains(said), "{text}: {refused}");
        }
    }

    #[test]
    fn the_strictest_written_limit_counts() {
        let scenario =
            accept("outage = 'any'\nsplit_brain = 'any'\nrecovery = '9m'\nbecause = 'Patroni hangs.'")
                .unwrap();
        let inventory =
            accept("outage = '1m'\nlost_writes = 2\nsplit_brain = '0s'\nrecovery = '1m'\nbecause = 'Async.'")
                .unwrap();
        let all = scenario.strictest(&inventory, Writers::Some);
        assert_eq!(limits(&all), [Some(60.0), Some(2.0), Some(0.0)]);
        assert_eq!((all.recovery, all.because.as_deref()), (scenario.recovery, Some("Async.")));
        assert_eq!(limits(&inventory.strictest(&scenario, Writers::Some)), limits(&all));
        assert_eq!(limits(&scenario.strictest(&inventory, Writers::None)), [None, Some(2.0), Some(0.0)]);
        assert_eq!(scenario.strictest(&Accept::default(), Writers::Some), scenario);

        let as_defaults = scenario.or(&inventory);
        assert_eq!(limits(&as_defaults), [None, Some(2.0), None]);
        assert_eq!(as_defaults.because.as_deref(), Some("Patroni hangs. Async."));
    }

    #[test]
    fn the_limit_of_lost_writes_is_for_all_clients_unless_they_have_their_own() {
        for (text, most) in [
            ("", Some(0.0)),
            ("lost_writes = 5", Some(5.0)),
            ("lost_writes = 'any'", None),
            ("lost_writes_anywhere = 'any'", None),
            ("lost_writes = 5\nlost_writes_anywhere = 9", Some(9.0)),
        ] {
            assert_eq!(
                accept(&format!("{text}\nbecause = 'x'")).unwrap().lost_writes_anywhere(),
                most,
                "{text}"
            );
        }
    }

    #[test]
    fn lost_writes_stands_against_a_looser_limit_for_all_clients() {
        let scenario = accept("lost_writes_anywhere = 'any'").unwrap();
        let inventory = accept("lost_writes = 0").unwrap();
        assert_eq!(scenario.strictest(&inventory, Writers::Some).lost_writes_anywhere(), Some(0.0));
        assert_eq!(inventory.strictest(&scenario, Writers::Some).lost_writes_anywhere(), Some(0.0));
    }

    #[test]
    fn limits_survive_a_round_trip_through_toml_and_json() {
        let accept =
            accept("outage = '90s'\nlost_writes = 'any'\nsplit_brain = '500ms'\nbecause = 'x'").unwrap();
        let toml = toml::to_string(&accept).unwrap();
        assert_eq!(toml::from_str::<Accept>(&toml).unwrap(), accept, "{toml}");
        let json = serde_json::to_string(&accept).unwrap();
        assert_eq!(serde_json::from_str::<Accept>(&json).unwrap(), accept, "{json}");
    }
}
