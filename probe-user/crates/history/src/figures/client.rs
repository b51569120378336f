//! What one client met: its outage, its lost writes, and its stale reads.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Speeds, stale_reads,
    waits::{self, is_on_a_route},
};
use crate::{ClientHistory, History, Outage, Write, Zero, milliseconds};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{Rows, WriteOutcome};
use netsplit_spec::{
    accept::Accept,
    clients::{Counts, Does},
    cluster::Target,
};

/// A node must go on acknowledging writes for this long before a client counts as cut off from it.
const STILL_WRITABLE: Duration = Duration::from_secs(1);

/// A client of the run, and what it met.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct ClientResult {
    /// The client's name.
    pub name: String,
    /// The host where the client ran. `null` if the record does not say it.
    pub from: Option<Target>,
    /// The machine of the cluster at that host. `null` if the client ran outside the cluster, or if the record does not say it.
    pub machine: Option<String>,
    /// How the client reached the cluster. `null` if the record does not say it.
    pub route: Option<String>,
    /// Whether the client wrote or read.
    pub does: Does,
    /// Whether the client wrote to one node alone, on that node's own host.
    #[serde(default)]
    pub beside: bool,
    /// Whether the client counts for the verdict.
    pub counts: bool,
    /// The key of `[accept]` that makes the client count. `null` if it counts, or if no key does that.
    pub counts_with: Option<String>,
    /// The client's longest time without an acknowledged write, in seconds. `null` for a client that reads, or beside a node that need not
    /// take writes.
    pub outage: Option<f64>,
    /// Whether `outage` is only a lower bound.
    pub outage_at_least: bool,
    /// The number of its acknowledged writes. `null` for a client that reads.
    pub acknowledged: Option<u64>,
    /// The number of its acknowledged writes that were lost. `null` for a client that reads, or if netsplit did not read the rows back.
    pub lost_writes: Option<u64>,
    /// The number of its writes that are stored more than once. Missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_twice: Option<u64>,
    /// The number of its writes that are stored although they failed. Missing if that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_but_stored: Option<u64>,
    /// How stale its stalest read was, in seconds: the time since the first acknowledged write that it lacked, and that the cluster kept.
    /// `null` for a client that writes, or if no read had an answer.
    pub stalest_read: Option<f64>,
    /// The number of rows that the client read, and that were gone after the run. `null` if it read nothing, or if netsplit did not read the
    /// rows back.
    pub seen_then_lost: Option<u64>,
    /// The node that went on acknowledging the writes of others while a cut kept this client from writing. `null` if netsplit saw none.
    pub cut_off: Option<CutOff>,
    /// Its latency and its rate before, under and after the fault.
    #[serde(default)]
    pub speed: Speeds,
}

/// A primary that stayed writable while a cut kept a client from writing.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct CutOff {
    /// The node that acknowledged the client's last write before the outage.
    pub node: String,
    /// How long the node went on acknowledging the writes of other clients, in seconds.
    pub seconds: f64,
}

/// What all clients of a run met together, also those that do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct AllClients {
    /// The longest outage of any client, in seconds.
    pub outage_s: Option<f64>,
    /// `None` if the lost writes of a client are unknown.
    pub lost_writes: Option<u64>,
}

impl AllClients {
    /// Returns `None` for a run with a single client.
    pub(super) fn of(clients: &[ClientResult]) -> Option<Self> {
        let writers = clients.iter().filter(|client| client.acknowledged.is_some());
        (clients.len() > 1).then(|| Self {
            outage_s: clients.iter().filter_map(|client| client.outage).reduce(f64::max),
            lost_writes: writers.map(|client| client.lost_writes).sum(),
        })
    }
}

impl ClientResult {
    /// Returns the result of each client, in the order of the history.
    pub fn all(history: &History, zero: Zero, accept: &Accept) -> Vec<Self> {
        history.clients.iter().map(|client| Self::of(client, history, zero, accept)).collect()
    }

    fn of(client: &ClientHistory, history: &History, zero: Zero, accept: &Accept) -> Self {
        let plan = client.plan.as_ref();
        let does = plan.map_or_default(|plan| plan.does);
        let is_writer = does == Does::Write;
        let counts = counts_for_the_verdict(client, accept);
        let outage = waits::outage(client, history, zero);
        let writes = if is_writer { WriteCounts::of(client, history) } else { WriteCounts::default() };
        Self {
            name: client.name.clone(),
            from: plan.map(|plan| plan.from.clone()),
            machine: plan.and_then(|plan| plan.machine.clone()),
            route: plan.map(|plan| plan.route.clone()),
            does,
            beside: client.is_beside(),
            counts,
            counts_with: if counts { None } else { key_to_count(client).map(str::to_owned) },
            outage: outage.as_ref().and_then(|longest| longest.figure.value),
            outage_at_least: outage.is_some_and(|longest| longest.figure.at_least),
            acknowledged: writes.acknowledged,
            lost_writes: writes.lost,
            stored_twice: writes.stored_twice,
            failed_but_stored: writes.failed_but_stored,
            stalest_read: if is_writer { None } else { stalest_read(client, history, zero) },
            seen_then_lost: seen_then_lost(client, history),
            cut_off: cut_off(client, history),
            speed: Speeds::of(client, history),
        }
    }
}

fn counts_for_the_verdict(client: &ClientHistory, accept: &Accept) -> bool {
    match client.counts() {
        Counts::Always => true,
        Counts::WithLostWritesAnywhere => accept.lost_writes_anywhere().is_some(),
        Counts::WithStaleReads => accept.stale_reads_s().is_some(),
        Counts::Shown => false,
    }
}

/// Returns the key of `[accept]` that makes the client count for the verdict.
fn key_to_count(client: &ClientHistory) -> Option<&'static str> {
    match client.counts() {
        Counts::WithLostWritesAnywhere => Some("lost_writes_anywhere"),
        Counts::WithStaleReads => Some("stale_reads"),
        Counts::Always | Counts::Shown => None,
    }
}

/// What became of a client's writes. A number is `None` if it is unknown, or if the client only reads.
#[derive(Default)]
struct WriteCounts {
    acknowledged: Option<u64>,
    lost: Option<u64>,
    stored_twice: Option<u64>,
    failed_but_stored: Option<u64>,
}

impl WriteCounts {
    fn of(client: &ClientHistory, history: &History) -> Self {
        Self {
            acknowledged: Some(client.acknowledged().count() as u64),
            lost: client.lost().map(|lost| lost.len() as u64),
            stored_twice: stored_twice(client, history),
            failed_but_stored: failed_but_stored(client, history),
        }
    }
}

/// Counts the client's rows that its store had more than once after the run.
fn stored_twice(client: &ClientHistory, history: &History) -> Option<u64> {
    let duplicates = history.twice.get(client.store.as_ref()?)?;
    let Some(ranges) = duplicates.0.get(&client.name) else { return Some(0) };
    Some(ranges.iter().map(|[first, last]| last - first + 1).sum())
}

/// Counts the client's failed writes whose rows its store had after the run.
fn failed_but_stored(client: &ClientHistory, history: &History) -> Option<u64> {
    let kept = history.kept_for(client)?;
    let failed = client.writes.iter().filter(|write| write.outcome == WriteOutcome::Failed);
    Some(failed.filter(|write| kept.has(&client.name, write.id)).count() as u64)
}

/// Returns the age of the client's stalest read from the first fault on, in seconds.
fn stalest_read(client: &ClientHistory, history: &History, zero: Zero) -> Option<f64> {
    let reads = stale_reads(client, history).into_iter().filter(|(read, _)| read.end > history.start(zero));
    let age = reads.map(|(_, age)| age).max()?;
    Some(milliseconds(age.as_secs_f64()))
}

/// Counts the rows that the client read, and that were gone after the run.
fn seen_then_lost(client: &ClientHistory, history: &History) -> Option<u64> {
    if client.reads.is_empty() {
        return None;
    }
    let seen: Rows = client.reads.iter().flat_map(|read| read.rows.ranges()).collect();
    Some(history.gone_of(client, &seen)? as u64)
}

/// Returns the longest time in which the client could not write during a cut, while the client beside its last node could.
fn cut_off(client: &ClientHistory, history: &History) -> Option<CutOff> {
    if !is_on_a_route(client) {
        return None;
    }
    let acknowledged: Vec<_> = client.acknowledged().collect();
    let mut times = Vec::new();
    for (_, wait) in client.waits() {
        if wait.is_stop()
            && let Some(node) = last_node(&acknowledged, wait.begin)
            && !was_only_slow(client, wait, node, history)
        {
            times.push((writable_under_a_cut(node, wait, history), node));
        }
    }
    let (lasted, node) = times.into_iter().max()?;
    if lasted < STILL_WRITABLE {
        return None;
    }
    Some(CutOff { node: node.clone(), seconds: milliseconds(lasted.as_secs_f64()) })
}

/// Returns the node that executed the last of these writes that had ended by `until`.
fn last_node<'h>(writes: &[&'h Write], until: BootInstant) -> Option<&'h String> {
    let earlier = &writes[..writes.partition_point(|write| write.end <= until)];
    earlier.last()?.node.as_ref()
}

/// Returns whether `node` acknowledged the first write of the outage under a cut. That write was only slow, for example because the client
/// tried another host first.
fn was_only_slow(client: &ClientHistory, outage: Outage, node: &String, history: &History) -> bool {
    let first = writes_after(client, outage.begin).first();
    first.is_some_and(|write| is_acknowledged_under_a_cut(write, node, history))
}

/// Returns how long `node` went on acknowledging the writes of the clients beside the nodes, during the outage and under a cut. A pause of
/// [`STILL_WRITABLE`] or more does not count.
fn writable_under_a_cut(node: &String, outage: Outage, history: &History) -> Duration {
    let mut acknowledgements = Vec::new();
    for beside in history.clients.iter().filter(|client| client.is_beside()) {
        for write in writes_after(beside, outage.begin) {
            if write.end >= outage.seen_until {
                break;
            }
            if is_acknowledged_under_a_cut(write, node, history) {
                acknowledgements.push(write.end);
            }
        }
    }
    acknowledgements.sort_unstable();
    let pauses = acknowledgements.windows(2).map(|pair| pair[1].since(pair[0]));
    pauses.filter(|pause| *pause < STILL_WRITABLE).sum()
}

/// Returns the client's writes that ended after a moment.
fn writes_after(client: &ClientHistory, at: BootInstant) -> &[Write] {
    &client.writes[client.writes.partition_point(|write| write.end <= at)..]
}

fn is_acknowledged_under_a_cut(write: &Write, node: &String, history: &History) -> bool {
    write.outcome == WriteOutcome::Acknowledged
        && write.node.as_ref() == Some(node)
        && history.cuts.iter().any(|(from, to)| (*from..=*to).contains(&write.end))
}
