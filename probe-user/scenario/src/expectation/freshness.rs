//! Expectations about how far standbys fall behind, and how stale the clients' reads are.

use std::{collections::BTreeMap, fmt, time::Duration};

use super::{Evaluation, Evidence};
use crate::Expression;
use netsplit_model::{
    clock::BootInstant,
    document::{Reported, Value},
    events::{WalPosition, Watched},
    policy::Role,
};
use netsplit_record::{History, View, stale_reads};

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

/// The largest value of a measure in a run: how large it was, on which node, and when.
type Peak = (Size, String, BootInstant);

/// Checks the largest lag of these nodes from the zero on.
pub(super) fn lag(
    evidence: &Evidence<'_>,
    role: &Role,
    at_least: Option<&Amount>,
    at_most: Option<&Amount>,
) -> Evaluation {
    let nodes = evidence.nodes_of(role);
    let what = format!(
        "the largest lag of {}",
        if nodes.is_empty() { role.to_string() } else { nodes.join(" and ") }
    );
    let lags = lags(evidence, &nodes);
    let peak = |bound: Size| {
        let size = |lag: &Lag| {
            if matches!(bound, Size::Time(_)) { Size::Time(lag.time) } else { Size::Bytes(lag.bytes) }
        };
        let lag = lags.iter().reduce(|most, lag| if size(lag) > size(most) { lag } else { most })?;
        Some((size(lag), lag.node.clone(), lag.at))
    };
    let is_unseen = |node: &&String| {
        let (state, zero) =
            ([Watched::State((*node).clone())], evidence.zero.map(|zero| zero.at).unwrap_or_default());
        evidence.coverage.hiding(&state, zero, evidence.end).is_some()
            || lags.iter().all(|lag| lag.node != **node)
    };
    let is_hidden = |leader: &&String| {
        evidence
            .coverage
            .hiding(
                &[Watched::State((*leader).clone())],
                evidence.first_cut.unwrap_or_default(),
                evidence.end,
            )
            .is_some()
    };
    let unseen = nodes
        .iter()
        .find(is_unseen)
        .or(evidence.roles.leader.iter().find(is_hidden))
        .map(|node| format!("the WAL position of {node} was not seen all the time"));
    let unseen = unseen.or_else(|| nodes.is_empty().then(|| format!("no node was {role} in this run")));
    bounded(evidence, &what, [at_least, at_most], peak, unseen)
}

/// Checks the stalest read of a client from the zero on.
pub(super) fn stale(
    evidence: &Evidence<'_>,
    name: &str,
    at_least: Option<&Expression>,
    at_most: Option<&Expression>,
) -> Evaluation {
    let history = evidence.zero.map(|zero| History::of(&evidence.events, zero)).unwrap_or_default();
    let client = history.client(name);
    let reads = client.map(|client| stale_reads(client, &history)).unwrap_or_default();
    let stalest = reads
        .into_iter()
        .filter(|(read, _)| Some(read.end) > evidence.zero.map(|zero| zero.at))
        .max_by_key(|(_, age)| *age);
    let peak = stalest.map(|(read, age)| (Size::Time(age), read.node.clone().unwrap_or_default(), read.end));
    let unanswered = evidence.zero.and_then(|zero| history.longest_wait_of(history.reader(name), zero));
    let limit = at_most.and_then(|most| evidence.span(most).ok());
    let unseen = if peak.is_none() {
        Some(format!("no read of {name} had an answer"))
    } else if let Some(((_, wait), limit)) = unanswered.zip(limit)
        && wait.length() > limit
    {
        Some(format!("no read of {name} had an answer for {}", Size::Time(wait.length())))
    } else {
        client.and_then(|it| it.unseen.clone())
    };
    let [at_least, at_most] = [at_least, at_most].map(|bound| bound.cloned().map(Amount::Time));
    let what = format!("the age of the stalest read of {name}");
    bounded(evidence, &what, [at_least.as_ref(), at_most.as_ref()], |_| peak.clone(), unseen)
}

/// Compares a peak with its lower and upper bound. `peak` returns it in the unit of a bound. `unseen` says why it may have been higher.
fn bounded(
    evidence: &Evidence<'_>,
    what: &str,
    bounds: [Option<&Amount>; 2],
    peak: impl Fn(Size) -> Option<Peak>,
    unseen: Option<String>,
) -> Evaluation {
    let size = |amount: &Amount| match amount {
        Amount::Time(span) => evidence.span(span).map(Size::Time),
        Amount::Bytes(bytes) => Ok(Size::Bytes(*bytes)),
    };
    let (at_least, at_most) = match bounds.map(|bound| bound.map(size).transpose()) {
        [Ok(at_least), Ok(at_most)] => (at_least, at_most),
        [Err(why), _] | [_, Err(why)] => return Evaluation::unknown(what, why),
    };
    let words = [at_least.map(|it| format!("at least {it}")), at_most.map(|it| format!("at most {it}"))];
    let expected = format!("{what} is {}", words.into_iter().flatten().collect::<Vec<_>>().join(" and "));
    let Some((size, node, at)) = at_most.or(at_least).and_then(&peak) else {
        return Evaluation::unknown(expected, unseen.unwrap_or_default());
    };
    let is_too_high = at_most.is_some_and(|most| size > most);
    let is_too_low = at_least.is_some_and(|least| peak(least).is_none_or(|(size, ..)| size < least));
    let observed = if node.is_empty() { size.to_string() } else { format!("{size} on {node}") };
    match unseen {
        Some(why) if !is_too_high && (is_too_low || at_most.is_some()) => {
            Evaluation::unknown(expected, format!("{observed}, but {why}"))
        }
        _ => Evaluation::met(!is_too_high && !is_too_low, expected, observed).at(evidence.seconds(at)),
    }
}

/// How far a node was behind the leader at one moment.
struct Lag {
    node: String,
    at: BootInstant,
    bytes: u64,
    /// The time since the leader had written more than the node has received.
    time: Duration,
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
            let time = missing.map(|(_, since)| event.boot_ns.since(*since)).unwrap_or_default();
            Some(Lag { node: standby.clone(), at: event.boot_ns, bytes: position.saturating_sub(own), time })
        }));
    }
    lags
}
