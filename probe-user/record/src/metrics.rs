//! Calculates the numbers of a run from its events.

use std::{collections::BTreeSet, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    ClientResult, ClientsMet, Figures, History, MarkedTwice, Outage, PrimaryMark, Speed, Transition,
    TransitionKind, TwoPrimaries, View, Zero, ZeroFrom, checkpoint,
    clients::clients_met,
    health::{STANDSTILL, Work},
    outages, transitions, two_holders, two_primaries,
    zero::{in_order, milliseconds, zero},
};
use netsplit_model::{
    clients::APP,
    clock::BootInstant,
    events::{
        Checkpoint, ClientWrite, Environment, Event, EventKind, InsideState, NodeRole, OfKind, RowsFound,
        RowsKept, StepMark, WriteOutcome,
    },
};

/// The measurements of a run. Times count from the event in `zero`. `null` means that something did not happen, or that netsplit could not
/// see it. Numbers about writes are those of the client `app`, except in `all_clients`.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Metrics {
    /// The event that the times count from. It is the first packet hit, if a cut hit a packet.
    pub zero: Option<ZeroFrom>,
    /// When the cluster first [reacted](TransitionKind::is_reaction), in seconds. netsplit's own cut and probes do not count as a reaction.
    pub detection_s: Option<f64>,
    /// When the leader lost the leader key, in seconds: the key was gone, or another node held it.
    pub leader_lost_s: Option<f64>,
    /// When another node than before took the leader key, in seconds.
    pub new_leader_s: Option<f64>,
    /// When writes stopped, in seconds. From then on, no write was acknowledged for at least 2 seconds.
    pub writes_stopped_s: Option<f64>,
    /// When the first write after `writes_stopped_s` was acknowledged, in seconds.
    pub writes_back_s: Option<f64>,
    /// When a node that had a cut or an action no longer [took part](View::takes_part) in the cluster, in seconds. A node takes part if its
    /// member key exists, its REST API answers 200, and `HAProxy` has it UP.
    #[serde(default)]
    pub member_lost_s: Option<f64>,
    /// When all nodes that had a cut or an action [served](View::serves) again, in seconds: each takes part, the standbys have caught up, and reads are answered. Only
    /// the time after the last revert or action counts.
    pub member_back_s: Option<f64>,
    /// The time in seconds from the last revert or action until all nodes that had a cut or an action served again.
    pub member_back_after_revert_s: Option<f64>,
    /// The longest time without an acknowledged write, in seconds, as far as netsplit saw it. Times below 2 seconds do not count.
    pub write_outage_longest_s: Option<f64>,
    /// The number of writes that the client knows to be committed. `null` if no client wrote.
    pub writes_acknowledged: Option<u64>,
    /// The number of writes that were certainly not committed.
    pub writes_failed: Option<u64>,
    /// The number of writes of which the client does not know whether they were committed.
    pub writes_unknown: Option<u64>,
    /// The number of acknowledged writes that were not in the table after the run. `null` if netsplit did not read the table.
    pub writes_lost: Option<u64>,
    /// The number of writes that were in the table more than once after the run.
    pub writes_duplicated: Option<u64>,
    /// The number of writes that were in the table after the run, but were never acknowledged.
    pub writes_unacknowledged: Option<u64>,
    /// What clients met at the nodes that had a cut or an action.
    #[serde(default)]
    pub clients: ClientsMet,
    /// When a replica stopped streaming, in seconds, according to its primary or to its own state in `patronictl list`.
    #[serde(default)]
    pub streaming_lost_s: Option<f64>,
    /// The total time in seconds in which two or more nodes were writable.
    pub two_writable_primaries_s: Option<f64>,
    /// Each time in which two or more nodes were writable. The list is empty if there was none. `null` if netsplit watched no PostgreSQL
    /// over its Unix socket.
    pub two_writable_primaries: Option<Vec<TwoWritable>>,
    /// Each time in which two or more machines held a virtual address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub two_holders: Vec<TwoHolders>,
    /// Each time in which Kubernetes took two or more pods for the primary.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub two_pods: Vec<TwoPods>,
    /// What all clients met together. Missing if the run had only the client `app`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_clients: Option<AllClients>,
    /// The longest time in which the clients in one location could not write while others could, in seconds. Missing if that is unknown, or if the run had
    /// only one location.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded_s: Option<f64>,
    /// The longest time for which an acknowledged write had reached no standby, in seconds. Missing if that is unknown.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unreplicated_s: Option<f64>,
    /// The longest time in which a client got no answer to its reads, in seconds. Missing if that is unknown.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub read_outage_s: Option<f64>,
    /// The latency and the rate of the client `app` under the fault. Missing if they are unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub under_the_fault: Option<Speed>,
    /// The WAL timeline of the primary at the start of the fault.
    pub timeline_before: Option<u32>,
    /// The highest WAL timeline of a primary at the end of the run.
    pub timeline_after: Option<u32>,
}

/// A time in which two or more nodes would have accepted writes.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TwoWritable {
    /// The nodes that would have accepted writes.
    pub nodes: Vec<String>,
    /// When this time began, in seconds from the start of the fault.
    pub from_s: f64,
    /// When this time ended, or netsplit no longer saw one of the nodes, in seconds from the start of the fault. If neither happened, this is the
    /// last event of the run.
    pub to_s: f64,
    /// Whether these nodes were still writable when the run ended.
    pub open: bool,
}

impl TwoWritable {
    fn of(window: TwoPrimaries, zero: Zero) -> Self {
        let (from_s, to_s) = (zero.seconds(window.begin), zero.seconds(window.seen_until));
        Self { from_s, to_s, open: window.end.is_none(), nodes: window.nodes }
    }
}

/// A time in which two or more machines held a virtual address.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TwoHolders {
    /// The virtual address.
    pub address: IpAddr,
    /// The machines, and when they held it.
    pub held: TwoWritable,
}

/// A time in which Kubernetes took two or more pods for the primary.
#[derive(Clone, Debug, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct TwoPods {
    /// What the pods had in common.
    pub mark: PrimaryMark,
    /// Their nodes, and when they had it.
    pub held: TwoWritable,
}

/// What all clients of a run met together. `null` means that netsplit could not see it.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct AllClients {
    /// The longest outage of the clients that count, in seconds (RTO).
    pub outage_s: Option<f64>,
    /// The lost acknowledged writes of the clients that count (RPO).
    pub lost_writes: Option<f64>,
    /// The longest outage of any client, in seconds.
    pub outage_anywhere_s: Option<f64>,
    /// The lost acknowledged writes of all clients.
    pub lost_writes_anywhere: Option<u64>,
    /// The age of the stalest read, in seconds.
    pub stalest_read_s: Option<f64>,
}

impl AllClients {
    /// Returns `None` for a run with a single client.
    pub fn of(clients: &[ClientResult], figures: &Figures) -> Option<Self> {
        let writers = clients.iter().filter(|client| client.acknowledged.is_some());
        (clients.len() > 1).then(|| Self {
            outage_s: figures.outage_of_the_cluster().value,
            lost_writes: figures.lost_writes.value,
            outage_anywhere_s: clients.iter().filter_map(|client| client.outage).reduce(f64::max),
            lost_writes_anywhere: writers.map(|client| client.lost_writes).sum(),
            stalest_read_s: figures.stale_reads.as_ref().and_then(|figure| figure.value),
        })
    }
}

pub fn metrics(events: &[Event]) -> Metrics {
    let Some(zero) = zero(events) else { return Metrics::default() };
    let ordered = in_order(events);
    let transitions = transitions(events);
    let first = |wanted: &dyn Fn(&Transition) -> bool| {
        transitions
            .iter()
            .find(|transition| transition.at >= zero.at && wanted(transition))
            .map(|found| found.at_s)
    };
    let old_leader = View::after(before(&ordered, zero.at)).holder().map(str::to_owned);
    let touched = touched(&ordered);
    let mut metrics = Metrics {
        zero: Some(zero.from),
        detection_s: first(&|transition| transition.what.is_reaction()),
        leader_lost_s: first(&|transition| transition.what.ends_a_leadership()),
        new_leader_s: first(&|transition| transition.elects_another_than(old_leader.as_deref())),
        streaming_lost_s: first(&|transition| stream_lost(transition, &touched)),
        timeline_before: timeline(before(&ordered, zero.at)),
        timeline_after: timeline(ordered.iter().copied()),
        ..Metrics::default()
    };
    metrics.take_writes(&ordered, zero);
    metrics.take_primaries(&ordered, zero);
    let holders = two_holders(&ordered).into_iter().flatten();
    metrics.two_holders =
        holders.map(|(address, it)| TwoHolders { address, held: TwoWritable::of(it, zero) }).collect();
    for mark in PrimaryMark::ALL {
        let marked = MarkedTwice::of(&ordered, mark);
        metrics.two_pods.extend(marked.windows().map(|window| {
            let open = marked.open.as_ref() == Some(window);
            TwoPods { mark, held: TwoWritable { open, ..TwoWritable::of(window.clone(), zero) } }
        }));
    }
    metrics.clients = clients_met(&ordered, zero, &touched);
    metrics.member_lost_s = member_lost(&ordered, zero).map(|lost| zero.seconds(lost));
    if let Some((revert, back)) = member_back(&ordered) {
        metrics.member_back_s = Some(zero.seconds(back));
        metrics.member_back_after_revert_s = Some(milliseconds(back.seconds_after(revert)));
    }
    metrics
}

impl Metrics {
    /// Returns the longest outage of the clients that count, in seconds. Times below 2 seconds do not count.
    pub fn longest_outage_s(&self) -> Option<f64> {
        let Some(all) = &self.all_clients else { return self.write_outage_longest_s };
        all.outage_s.filter(|seconds| *seconds >= crate::WRITE_PAUSE.as_secs_f64())
    }

    /// Returns the lost writes of the clients that count.
    #[expect(clippy::cast_precision_loss, reason = "counts of a run's writes are small")]
    pub fn lost_writes(&self) -> Option<f64> {
        self.all_clients.as_ref().map_or(self.writes_lost.map(|lost| lost as f64), |all| all.lost_writes)
    }

    fn take_writes(&mut self, ordered: &[&Event], zero: Zero) {
        let start = zero.or_first_fault(ordered);
        let outages: Vec<_> =
            outages(ordered).into_iter().filter(|outage| outage.seen_until > start).collect();
        if let Some(outage) = outages.iter().find(|outage| outage.seen_until > zero.at) {
            self.writes_stopped_s = Some(zero.seconds(outage.begin));
            self.writes_back_s = outage.end.map(|end| zero.seconds(end));
        }
        self.write_outage_longest_s = outages.into_iter().max_by_key(Outage::length).map(|it| it.seconds());
        for write in payloads::<ClientWrite>(ordered) {
            let acknowledged = self.writes_acknowledged.get_or_insert(0);
            let failed = self.writes_failed.get_or_insert(0);
            let unknown = self.writes_unknown.get_or_insert(0);
            match write.outcome {
                WriteOutcome::Acknowledged => *acknowledged += 1,
                WriteOutcome::Failed => *failed += 1,
                WriteOutcome::Unknown => *unknown += 1,
            }
        }
        if let Some(rows) = payloads::<RowsFound>(ordered).last() {
            self.writes_lost = Some(rows.lost.len() as u64);
            self.writes_duplicated = Some(rows.duplicated.len() as u64);
            self.writes_unacknowledged = Some(rows.unacknowledged.len() as u64);
        } else if payloads::<RowsKept>(ordered).next().is_some() {
            // An `app` that has started again does not know its earlier writes.
            let history = History::of(ordered, zero);
            self.writes_lost =
                history.client(APP).and_then(|app| history.lost_by(app)).map(|lost| lost.len() as u64);
        }
    }

    fn take_primaries(&mut self, ordered: &[&Event], zero: Zero) {
        let Some(windows) = two_primaries(ordered) else { return };
        let windows = windows.into_iter().map(|window| TwoWritable::of(window, zero));
        let windows = self.two_writable_primaries.insert(windows.collect());
        let lengths = windows.iter().map(|window| window.to_s - window.from_s);
        self.two_writable_primaries_s = (!windows.is_empty()).then(|| milliseconds(lengths.sum()));
    }
}

/// Returns whether a standby stopped streaming. A primary can report a stream as active long after the standby has lost it, and the other
/// way round, so both views count. The view of a node that was cut does not count, because its Patroni may be unable to ask.
fn stream_lost(transition: &Transition, touched: &BTreeSet<String>) -> bool {
    let streamed =
        || transition.from.as_deref() == Some("streaming") && !touched.contains(&transition.subject);
    transition.what == TransitionKind::StreamingEnds
        || transition.what == TransitionKind::ListState && streamed()
}

/// Returns when the first node that was cut or acted on no longer took part, from the zero on.
fn member_lost(ordered: &[&Event], zero: Zero) -> Option<BootInstant> {
    let nodes = touched(ordered);
    let mut view = View::default();
    ordered.iter().find_map(|event| {
        view.take(event);
        let lost = event.boot_ns >= zero.at && nodes.iter().any(|node| is_away(&view, node));
        lost.then_some(event.boot_ns)
    })
}

/// Returns whether the node is seen not to take part.
fn is_away(view: &View, node: &str) -> bool {
    !view.takes_part(node) && !matches!(view.roles.of(node), Some(NodeRole::Unknown(_)))
}

/// Returns the last revert or action on a node, and when every node that was cut or acted on served again after it. Returns
/// `None` if none of these nodes ever stopped taking part, or if some never came back.
///
/// They are back only when the standbys have replayed what the leader had after that revert or action, and reads are answered.
///
/// Each action is judged by itself: a node must have been away since the last action began, or at that moment.
///
/// `events` must be in order.
pub fn member_back(ordered: &[&Event]) -> Option<(BootInstant, BootInstant)> {
    let member = MemberReturn::of(ordered)?;
    Some((member.fault_ended, member.back?))
}

/// The return of the nodes that had a cut or an action, and that the servers list as serving again.
#[derive(Clone, Copy, Debug)]
pub struct MemberReturn {
    /// The end of the last cut or action on a node.
    fault_ended: BootInstant,
    /// Since when they serve, and the standbys and the readers work. `None` if the record does not show that work.
    pub back: Option<BootInstant>,
    /// Whether nothing was seen to fail, and yet the record does not show since when all works.
    pub is_inexact: bool,
}

impl MemberReturn {
    /// Returns `None` if the nodes were never away, or the servers do not list them as serving again. `ordered` must be in order.
    pub fn of(ordered: &[&Event]) -> Option<Self> {
        let fault_ended = end_of_last_fault(ordered)?;
        let environment = ordered.iter().find_map(|event| event.after::<Environment>());
        let nodes: Vec<_> = environment.iter().flat_map(|on| &on.nodes).map(String::as_str).collect();
        let work = Work::since(ordered, &nodes, fault_ended);
        // A standby whose stream has stalled was away, although the servers have listed it all the time.
        let has_stalled = work.has_failed() || work.since.is_some();
        let serves = member_serves(ordered, fault_ended, has_stalled)?;
        if has_standby_without_replay(ordered) {
            // That run did not wait for the work. Only a standstill after the fault shows that its time is wrong.
            let listed = member_serves(ordered, fault_ended, false).unwrap_or(serves);
            let end = checkpoint(ordered, Checkpoint::End).or(ordered.last().map(|last| last.boot_ns))?;
            let back = if work.has_failed() && end.since(fault_ended) >= STANDSTILL {
                None
            } else {
                work.since.filter(|at| at.since(listed) >= STANDSTILL).or(Some(listed))
            };
            return Some(Self { fault_ended, back, is_inexact: false });
        }
        // Any other run that has ended without such events may not have waited either, so only what it has seen counts against it.
        let may_be_older = has_ended(ordered) && !has_replay(ordered);
        let is_unproven = work.has_failed() || work.is_undecided() && !may_be_older;
        let back = if is_unproven { None } else { work.since.max(Some(serves)) };
        Some(Self { fault_ended, back, is_inexact: work.is_inexact() })
    }
}

/// Returns whether the record is of a release that did not ask its standbys what they have replayed.
fn has_standby_without_replay(ordered: &[&Event]) -> bool {
    let is_standby =
        |event: &&Event| matches!(event.after(), Some(InsideState::Answers(it)) if it.in_recovery);
    has_ended(ordered) && !has_replay(ordered) && ordered.iter().any(is_standby)
}

fn has_replay(ordered: &[&Event]) -> bool {
    ordered.iter().any(|event| event.kind() == EventKind::Replay)
}

/// The oldest records have no checkpoints.
fn has_ended(ordered: &[&Event]) -> bool {
    checkpoint(ordered, Checkpoint::End).is_some() || checkpoint(ordered, Checkpoint::Baseline).is_none()
}

/// Returns the end of the last cut or action on a node. `None` while the first cut is in force.
fn end_of_last_fault(ordered: &[&Event]) -> Option<BootInstant> {
    let revert = ordered.iter().rfind(|event| event.kind() == EventKind::Reverted).map(|event| event.boot_ns);
    if revert.is_none() && cuts(ordered).next().is_some() {
        return None;
    }
    revert.into_iter().chain(actions(ordered).map(|(_, _, end)| end)).max()
}

/// Returns since when the servers list the nodes as serving, from the moment `last` on.
fn member_serves(ordered: &[&Event], last: BootInstant, has_stalled: bool) -> Option<BootInstant> {
    let nodes = touched(ordered);
    let starts: Vec<_> = actions(ordered).map(|(_, began, _)| began).collect();
    let first_fault = cuts(ordered).map(|event| event.boot_ns).chain(starts.iter().copied()).min()?;
    let mut last_action = starts.into_iter().max();
    // A record without a baseline keeps the meaning with which its steps have waited.
    let has_baseline = checkpoint(ordered, Checkpoint::Baseline).is_some();
    let is_back = if has_baseline { View::serves } else { View::takes_part };
    // A PostgreSQL can be back before its manager or its proxy has missed it.
    let is_silent = |view: &View, node: &str| has_baseline && view.inside_now(node) == Some(&None);
    let is_any_away = |view: &View| nodes.iter().any(|node| is_away(view, node) || is_silent(view, node));
    let mut view = View::default();
    let mut was_away = false;
    for event in ordered {
        // A node that was away only before the last action does not count.
        if last_action.take_if(|began| event.boot_ns >= *began).is_some() {
            was_away = is_any_away(&view);
        }
        view.take(event);
        if !was_away && event.boot_ns >= first_fault {
            was_away = is_any_away(&view);
        }
        if event.boot_ns >= last && (was_away || has_stalled) && nodes.iter().all(|node| is_back(&view, node))
        {
            return Some(event.boot_ns);
        }
    }
    None
}

/// Returns the events at which cuts came into force.
fn cuts<'event>(ordered: &[&'event Event]) -> impl Iterator<Item = &'event Event> {
    ordered.iter().copied().filter(|event| event.kind() == EventKind::Applied)
}

/// Returns the actions on nodes: the node, the beginning and the end.
fn actions(ordered: &[&Event]) -> impl Iterator<Item = (String, BootInstant, BootInstant)> {
    let all =
        ordered.iter().filter_map(|event| Some((event.after::<StepMark>()?.action.as_ref()?, event.boot_ns)));
    all.flat_map(|(action, end)| action.names().map(move |node| (node.to_owned(), action.began, end)))
}

/// Returns the nodes that were cut or that an action was done to.
pub fn touched(ordered: &[&Event]) -> BTreeSet<String> {
    let cut = cuts(ordered).filter_map(|event| event.node.clone());
    cut.chain(actions(ordered).map(|(node, ..)| node)).collect()
}

/// Returns the highest WAL timeline that a primary reported.
fn timeline<'event>(events: impl Iterator<Item = &'event Event>) -> Option<u32> {
    let primaries = events.filter_map(|event| match event.after()? {
        InsideState::Answers(inside) => Some(inside).filter(|inside| !inside.in_recovery),
        InsideState::Refuses(_) | InsideState::Unseen { .. } | InsideState::Silent => None,
    });
    primaries.map(|inside| inside.timeline).max()
}

pub fn before<'event>(ordered: &[&'event Event], at: BootInstant) -> impl Iterator<Item = &'event Event> {
    ordered.iter().copied().take_while(move |event| event.boot_ns < at)
}

fn payloads<'run, T: OfKind + 'run>(ordered: &[&'run Event]) -> impl Iterator<Item = &'run T> {
    ordered.iter().filter_map(|event| event.after())
}
