//! The course of a run: when things happened, and what became of the writes of `app`.

use std::{collections::BTreeSet, net::IpAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    ClientsMet, History, PrimaryMark, RoleHistory, Stops, Transition, TransitionKind, TwoPrimaries, View,
    Zero, ZeroFrom, before,
    clients::clients_met,
    members::{member_back, member_lost, touched},
    zero::milliseconds,
};
use netsplit_protocol::events::{Event, GapCause, InsideState, RunMethod, WriteOutcome};
use netsplit_spec::clients::APP;

/// The course of a run. Times count from the event in `zero`. `null` means that something did not happen, or that netsplit could not see
/// it. Numbers about writes are those of the client `app`.
#[derive(Clone, Debug, Default, PartialEq, JsonSchema, Serialize, Deserialize)]
pub struct Course {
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
    /// The number of writes that were in the table after the run, but were never acknowledged. `null` if the record may lack writes.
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
    /// The WAL timeline of the primary at the start of the fault, and the highest one of a primary at the end of the run.
    #[serde(skip)]
    pub timelines: (Option<u32>, Option<u32>),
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
    fn new(window: TwoPrimaries, zero: Zero) -> Self {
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

impl Course {
    /// Takes the numbers of a run from its history and its transitions. `ordered` must be in order.
    pub fn measure(ordered: &[&Event], history: &History, transitions: &[Transition], zero: Zero) -> Self {
        let first = |wanted: &dyn Fn(&Transition) -> bool| {
            transitions
                .iter()
                .find(|transition| transition.at >= zero.at && wanted(transition))
                .map(|found| found.at_s)
        };
        let old_leader = View::after(before(ordered, zero.at)).holder().map(str::to_owned);
        let touched = touched(ordered);
        let mut course = Self {
            zero: Some(zero.from),
            detection_s: first(&|transition| transition.what.is_reaction()),
            leader_lost_s: first(&|transition| transition.what.ends_a_leadership()),
            new_leader_s: first(&|transition| transition.elects_another_than(old_leader.as_deref())),
            streaming_lost_s: first(&|transition| stream_lost(transition, &touched)),
            timelines: (timeline(before(ordered, zero.at)), timeline(ordered.iter().copied())),
            ..Self::default()
        };
        course.take_writes(history, zero, &RunMethod::of(ordered));
        course.take_primaries(&history.roles, zero);
        let holders = history.roles.two_holders.iter().flatten();
        course.two_holders = holders
            .map(|(address, it)| TwoHolders { address: *address, held: TwoWritable::new(it.clone(), zero) })
            .collect();
        let roles = &history.roles;
        for (mark, marked) in
            [(PrimaryMark::Label, &roles.two_labelled), (PrimaryMark::Service, &roles.two_endpoints)]
        {
            course.two_pods.extend(marked.windows().map(|window| {
                let open = marked.open.as_ref() == Some(window);
                TwoPods { mark, held: TwoWritable { open, ..TwoWritable::new(window.clone(), zero) } }
            }));
        }
        course.clients = clients_met(ordered, zero, &touched);
        course.member_lost_s = member_lost(ordered, zero).map(|lost| zero.seconds(lost));
        if let Some((revert, back)) = member_back(ordered) {
            course.member_back_s = Some(zero.seconds(back));
            course.member_back_after_revert_s = Some(milliseconds(back.seconds_after(revert)));
        }
        course
    }

    /// Adds the counts and the split brain of another group. The other times stay those of this one.
    pub fn add_group(&mut self, other: Self) {
        for (own, more) in [
            (&mut self.writes_acknowledged, other.writes_acknowledged),
            (&mut self.writes_failed, other.writes_failed),
            (&mut self.writes_unknown, other.writes_unknown),
            (&mut self.writes_lost, other.writes_lost),
            (&mut self.writes_duplicated, other.writes_duplicated),
            (&mut self.writes_unacknowledged, other.writes_unacknowledged),
        ] {
            *own = own.zip(more).map(|(own, more)| own + more);
        }
        if other.two_writable_primaries_s > self.two_writable_primaries_s {
            self.two_writable_primaries_s = other.two_writable_primaries_s;
        }
        if let Some(windows) = other.two_writable_primaries.filter(|windows| !windows.is_empty()) {
            self.two_writable_primaries.get_or_insert_default().extend(windows);
        }
    }

    fn take_writes(&mut self, history: &History, zero: Zero, method: &RunMethod) {
        if let Some(app) = history.client(APP) {
            let Stops { first, longest } = Stops::find(app, history, zero);
            self.writes_stopped_s = first.map(|stop| zero.seconds(stop.begin));
            self.writes_back_s = first.and_then(|stop| stop.end).map(|end| zero.seconds(end));
            self.write_outage_longest_s = longest.map(|stop| stop.seconds());
            let count = |outcome| {
                let such = app.writes.iter().filter(|write| write.outcome == outcome);
                (!app.writes.is_empty()).then(|| such.count() as u64)
            };
            self.writes_acknowledged = count(WriteOutcome::Acknowledged);
            self.writes_failed = count(WriteOutcome::Failed);
            self.writes_unknown = count(WriteOutcome::Unknown);
            if let Some((_, rows)) = &app.rows {
                self.writes_lost = Some(rows.lost.len() as u64);
                self.writes_duplicated = Some(rows.duplicated.len() as u64);
                // Acknowledgements can have gone with a connection.
                let has_all_writes = app.gaps.iter().all(|gap| gap.cause != GapCause::Connection);
                if has_all_writes || method.agent_compares_rows {
                    self.writes_unacknowledged = Some(rows.unacknowledged.len() as u64);
                }
            }
        }
    }

    fn take_primaries(&mut self, roles: &RoleHistory, zero: Zero) {
        if !roles.was_writability_watched {
            return;
        }
        let windows = roles.two_writable.iter().map(|window| TwoWritable::new(window.clone(), zero));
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

/// Returns the highest WAL timeline that a primary reported.
fn timeline<'event>(events: impl Iterator<Item = &'event Event>) -> Option<u32> {
    let primaries = events.filter_map(|event| match event.after()? {
        InsideState::Answers(inside) => Some(inside).filter(|inside| !inside.in_recovery),
        InsideState::Refuses(_) | InsideState::Unseen { .. } | InsideState::Silent => None,
    });
    primaries.map(|inside| inside.timeline).max()
}
