//! Expectations about how far standbys fall behind, and how stale the clients' reads are.

use std::{collections::BTreeMap, fmt, time::Duration};

use super::{Evaluation, Evidence};
use crate::Expression;
use netsplit_base::clock::BootInstant;
use netsplit_history::{View, stale_reads};
use netsplit_protocol::events::{WalPosition, Watched};
use netsplit_spec::{
    document::{Reported, Value},
    policy::Role,
};

/// A bound of a lag.
#[derive(Clone, Debug, PartialEq)]
pub enum Amount {
    Time(Expression),
    Bytes(u64),
}

/// PostgreSQL's units of size, the largest first.
const UNITS: [(&str, u64); 4] = [("GB", 1 << 30), ("MB", 1 << 20), ("kB", 1 << 10), ("B", 1)];

impl Amount {
    pub(super) fn read(value: Value<'_>) -> Result<Self, Reported> {
        let Some(text) = value.as_text().map(str::trim).filter(|text| text.ends_with('B')) else {
            return Expression::read(value).map(Self::Time);
        };
        let bytes = UNITS
            .iter()
            .find_map(|(unit, size)| text.strip_suffix(unit)?.trim().parse::<u64>().ok()?.checked_mul(*size));
        bytes.map(Self::Bytes).ok_or_else(|| {
            let help = "write a whole number with B, kB, MB or GB, as in \"1MB\", or a time span";
            value.refuse(format!("`{}` cannot be `{text}`", value.key()), "not a size", help)
        })
    }

    /// Returns the amount in this run, or why it has no value there.
    fn evaluate(&self, evidence: &Evidence<'_>) -> Result<Size, String> {
        match self {
            Self::Time(span) => evidence.span(span).map(Size::Time),
            Self::Bytes(bytes) => Ok(Size::Bytes(*bytes)),
        }
    }
}

/// An amount in one run.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
enum Size {
    Time(Duration),
    Bytes(u64),
}

impl fmt::Display for Size {
    #[expect(clippy::cast_precision_loss, reason = "one decimal is shown")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Time(time) => write!(f, "{:.1} s", time.as_secs_f64()),
            Self::Bytes(bytes) => match UNITS[..3].iter().find(|(_, size)| bytes >= *size) {
                Some((unit, size)) => write!(f, "{:.1} {unit}", bytes as f64 / *size as f64),
                None => write!(f, "{bytes} B"),
            },
        }
    }
}

/// The bounds of an expectation in one run. They can have different units.
#[derive(Clone, Copy)]
struct Limits {
    at_least: Option<Size>,
    at_most: Option<Size>,
}

impl Limits {
    fn evaluate(
        evidence: &Evidence<'_>,
        at_least: Option<&Amount>,
        at_most: Option<&Amount>,
    ) -> Result<Self, String> {
        Ok(Self {
            at_least: at_least.map(|amount| amount.evaluate(evidence)).transpose()?,
            at_most: at_most.map(|amount| amount.evaluate(evidence)).transpose()?,
        })
    }
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.at_least, self.at_most) {
            (Some(least), Some(most)) => write!(f, "at least {least} and at most {most}"),
            (Some(least), None) => write!(f, "at least {least}"),
            (None, Some(most)) => write!(f, "at most {most}"),
            (None, None) => Ok(()),
        }
    }
}

/// The largest value of a measure in a run.
#[derive(Clone)]
struct Peak {
    size: Size,
    /// The node that had it. Empty if that is unknown.
    node: String,
    at: BootInstant,
}

/// Checks the largest lag of these nodes from the zero on.
pub(super) fn lag(
    evidence: &Evidence<'_>,
    role: &Role,
    at_least: Option<&Amount>,
    at_most: Option<&Amount>,
) -> Evaluation {
    let nodes = evidence.nodes_of(role);
    let names = if nodes.is_empty() { role.to_string() } else { nodes.join(" and ") };
    let what = format!("the largest lag of {names}");
    let limits = match Limits::evaluate(evidence, at_least, at_most) {
        Ok(limits) => limits,
        Err(why) => return Evaluation::unknown(what, why),
    };
    let lags = lags(evidence, &nodes);
    let unseen = match node_with_unseen_position(evidence, &nodes, &lags) {
        Some(node) => Some(format!("the WAL position of {node} was not seen all the time")),
        None if nodes.is_empty() => Some(format!("no node was {role} in this run")),
        None => None,
    };
    bounded(evidence, &what, limits, |bound| largest_lag(&lags, bound), unseen)
}

/// Returns the largest lag in the unit of a bound. Of equal lags, it returns the first.
fn largest_lag(lags: &[Lag], bound: Size) -> Option<Peak> {
    let mut largest = lags.first()?;
    for lag in lags {
        if lag.in_unit_of(bound) > largest.in_unit_of(bound) {
            largest = lag;
        }
    }
    Some(Peak { size: largest.in_unit_of(bound), node: largest.node.clone(), at: largest.at })
}

/// Returns the first of the standbys whose WAL position was not seen all the time, or else the leader if its position was not.
fn node_with_unseen_position<'n>(
    evidence: &'n Evidence<'_>,
    standbys: &'n [String],
    lags: &[Lag],
) -> Option<&'n str> {
    let zero = evidence.zero.map_or_default(|zero| zero.at);
    for standby in standbys {
        if has_gap_since(evidence, standby, zero) || lags.iter().all(|lag| lag.node != *standby) {
            return Some(standby);
        }
    }
    let leader = evidence.roles.leader.as_deref()?;
    has_gap_since(evidence, leader, evidence.first_cut.unwrap_or_default()).then_some(leader)
}

/// Returns whether a gap can hide a state of the node between this moment and the end of the run.
fn has_gap_since(evidence: &Evidence<'_>, node: &str, from: BootInstant) -> bool {
    evidence.coverage.hiding(&[Watched::State(node.to_owned())], from, evidence.end).is_some()
}

/// Checks the stalest read of a client from the zero on.
pub(super) fn stale(
    evidence: &Evidence<'_>,
    name: &str,
    at_least: Option<&Expression>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let what = format!("the age of the stalest read of {name}");
    let (at_least, at_most) = (at_least.cloned().map(Amount::Time), at_most.cloned().map(Amount::Time));
    let limits = match Limits::evaluate(evidence, at_least.as_ref(), at_most.as_ref()) {
        Ok(limits) => limits,
        Err(why) => return Evaluation::unknown(what, why),
    };
    let peak = stalest_read(evidence, name);
    let unseen = match peak {
        Some(_) => why_reads_may_be_staler(evidence, name, limits),
        None => Some(format!("no read of {name} had an answer")),
    };
    bounded(evidence, &what, limits, |_| peak.clone(), unseen)
}

/// Returns the client's stalest read that ended after the zero. Of equally stale reads, it returns the last.
fn stalest_read(evidence: &Evidence<'_>, name: &str) -> Option<Peak> {
    let (history, zero) = (&evidence.history, evidence.zero?);
    let reads = stale_reads(history.client(name)?, history).into_iter();
    let (read, age) = reads.filter(|(read, _)| read.end > zero.at).max_by_key(|(_, age)| *age)?;
    Some(Peak { size: Size::Time(age), node: read.node.clone().unwrap_or_default(), at: read.end })
}

/// Returns why the client may have missed a staler read: it had no answer for longer than the upper bound, or was not seen all the time.
fn why_reads_may_be_staler(evidence: &Evidence<'_>, name: &str, limits: Limits) -> Option<String> {
    let history = &evidence.history;
    if let (Some(zero), Some(Size::Time(limit))) = (evidence.zero, limits.at_most)
        && let Some((_, wait)) = history.longest_wait_of(history.reader(name), zero)
        && wait.length() > limit
    {
        return Some(format!("no read of {name} had an answer for {}", Size::Time(wait.length())));
    }
    history.client(name)?.unseen.clone()
}

/// Compares a peak with its limits. `peak_for` returns it in the unit of a bound. `unseen` says why it may have been higher.
fn bounded(
    evidence: &Evidence<'_>,
    what: &str,
    limits: Limits,
    peak_for: impl Fn(Size) -> Option<Peak>,
    unseen: Option<String>,
) -> Evaluation {
    let expected = format!("{what} is {limits}");
    let Some(Peak { size, node, at }) = limits.at_most.or(limits.at_least).and_then(&peak_for) else {
        return Evaluation::unknown(expected, unseen.unwrap_or_default());
    };
    let is_too_high = limits.at_most.is_some_and(|most| size > most);
    let is_too_low =
        limits.at_least.is_some_and(|least| peak_for(least).is_none_or(|peak| peak.size < least));
    let observed = if node.is_empty() { size.to_string() } else { format!("{size} on {node}") };
    let higher_peak_matters = !is_too_high && (is_too_low || limits.at_most.is_some());
    if higher_peak_matters && let Some(why) = unseen {
        return Evaluation::unknown(expected, format!("{observed}, but {why}"));
    }
    Evaluation::met(!is_too_high && !is_too_low, expected, observed).at(evidence.seconds(at))
}

/// How far a node was behind the leader at one moment.
struct Lag {
    node: String,
    at: BootInstant,
    bytes: u64,
    /// The time since the leader had written more than the node has received.
    time: Duration,
}

impl Lag {
    fn in_unit_of(&self, bound: Size) -> Size {
        match bound {
            Size::Time(_) => Size::Time(self.time),
            Size::Bytes(_) => Size::Bytes(self.bytes),
        }
    }
}

/// Returns the lag of each of the nodes at each position of the leader, from the zero on.
fn lags(evidence: &Evidence<'_>, nodes: &[String]) -> Vec<Lag> {
    let mut view = View::default();
    let mut positions: BTreeMap<&String, u64> = BTreeMap::new();
    // The positions of the present leader, in rising order.
    let (mut leader, mut written) = (None, Vec::<(u64, BootInstant)>::new());
    let mut lags = Vec::new();
    for event in &evidence.events {
        view.take(event);
        let (Some(node), Some(position)) = (&event.node, event.after().and_then(WalPosition::bytes)) else {
            continue;
        };
        positions.insert(node, position);
        if view.holder() != Some(node) {
            continue;
        }
        if leader.replace(node) != Some(node) {
            written.clear();
        }
        written.push((position, event.boot_ns));
        // The position of a standby that is not seen is out of date.
        let is_seen =
            |other: &String| !evidence.coverage.is_blind(&[Watched::State(other.clone())], event.boot_ns);
        let standbys = nodes.iter().filter(|other| {
            *other != node && is_seen(other) && Some(event.boot_ns) > evidence.zero.map(|it| it.at)
        });
        lags.extend(standbys.filter_map(|standby| {
            let own = *positions.get(standby)?;
            let missing = written.get(written.partition_point(|(position, _)| *position <= own));
            let time = missing.map_or_default(|(_, since)| event.boot_ns.since(*since));
            Some(Lag { node: standby.clone(), at: event.boot_ns, bytes: position.saturating_sub(own), time })
        }));
    }
    lags
}
