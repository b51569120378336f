//! Why clients could not write although a node was writable: where the Service led them.

use std::{collections::BTreeSet, time::Duration};

use crate::causes::{Cause, PhaseState, Run, Subject, Witness, run::lasted};
use netsplit_base::clock::BootInstant;
use netsplit_history::{View, Write};
use netsplit_protocol::events::{Event, PodState, ServiceState, WriteOutcome};

/// Kubernetes needs a moment to follow a new primary. A longer time is a cause.
const MOMENT: Duration = Duration::from_secs(2);

pub(crate) fn service_led_astray(run: &Run<'_>) -> Option<Cause> {
    let astray = ServiceAstray::find(run)?;
    Some(astray.describe(run).in_part(astray.phase(run)))
}

/// The longest time in which writes failed while the leader was writable, and the Service led to no pod, to another one, or to several.
struct ServiceAstray<'r> {
    time: TimeAstray<'r>,
    /// The Service for writes, shortly after that time began.
    service: ServiceState,
    /// Why the Service led there, if the pods show that.
    reason: Option<PodReason>,
    /// The number of writes that got no acknowledgement.
    missed: usize,
    /// The one of those writes that ended first.
    first_missed: &'r Write,
}

/// A time in which the leader was writable, and the Service for writes did not lead to it alone.
struct TimeAstray<'r> {
    first: &'r Event,
    end: BootInstant,
    leader: String,
}

/// A writable leader, and the nodes to which the Service for writes leads in its place or beside it.
#[derive(PartialEq, Eq)]
pub(crate) struct WrongRoute {
    leader: String,
    nodes: BTreeSet<String>,
}

enum PodReason {
    /// This other node still had the primary's label.
    StaleLabel(String),
    LeaderWithoutLabel,
    LeaderNotReady,
}

impl<'r> ServiceAstray<'r> {
    fn find(run: &Run<'r>) -> Option<Self> {
        let mut harmful = Vec::new();
        for time in times_astray(run).into_iter().filter(|time| time.length() >= MOMENT) {
            let missed = missed_writes(run, &time);
            if !missed.is_empty() {
                harmful.push((time, missed));
            }
        }
        let (time, missed) = harmful.into_iter().max_by_key(|(time, _)| time.length())?;
        // The change of a Service can arrive before that of the pod which caused it.
        let view = run.view(time.first.boot_ns + MOMENT / 2);
        let service = view.kubernetes.writes.clone()?;
        Some(Self {
            reason: PodReason::find(&view, &service, &time.leader),
            time,
            service,
            missed: missed.len(),
            first_missed: missed.into_iter().min_by_key(|write| write.end)?,
        })
    }

    /// Returns the longest phase without a route that overlaps this time.
    fn phase(&self, run: &Run<'_>) -> Option<usize> {
        let (begin, end) = (self.time.first.boot_ns, self.time.end);
        run.longest_phase(|phase| {
            phase.seen.state == PhaseState::NoRoute && phase.from < end && begin < phase.to
        })
    }
}

impl TimeAstray<'_> {
    fn length(&self) -> Duration {
        self.end.since(self.first.boot_ns)
    }
}

impl PodReason {
    fn find(view: &View, service: &ServiceState, leader: &str) -> Option<Self> {
        for node in &service.nodes {
            if node != leader && pod_of(view, node).is_some_and(|pod| pod.primary == Some(true)) {
                return Some(Self::StaleLabel(node.clone()));
            }
        }
        let pod = pod_of(view, leader)?;
        if pod.primary == Some(false) {
            Some(Self::LeaderWithoutLabel)
        } else if pod.ready {
            None
        } else {
            Some(Self::LeaderNotReady)
        }
    }
}

fn pod_of<'v>(view: &'v View, node: &str) -> Option<&'v PodState> {
    view.kubernetes.pods.get(node)?.as_ref()
}

/// Returns the leader and the Service's nodes, if the Service does not lead to the writable leader alone.
pub(crate) fn astray(view: &View) -> Option<WrongRoute> {
    let (leader, service) = (view.holder()?, view.kubernetes.writes.as_ref()?);
    // A Service that leads to other pods, such as poolers, never leads to the leader.
    let is_of_nodes = service.nodes.iter().all(|node| view.kubernetes.pods.contains_key(node));
    let is_wrong = is_of_nodes && !service.nodes.iter().eq([leader]);
    if !is_wrong || !view.writable().iter().any(|node| node == leader) {
        return None;
    }
    Some(WrongRoute { leader: leader.to_owned(), nodes: service.nodes.clone() })
}

/// Returns the times in order. A new one begins whenever the leader or the Service's nodes change.
fn times_astray<'r>(run: &Run<'r>) -> Vec<TimeAstray<'r>> {
    let mut times = Vec::<TimeAstray<'r>>::new();
    let mut view = View::default();
    let mut route_before = None;
    for &event in &run.evidence.events {
        if route_before.is_some()
            && let Some(open) = times.last_mut()
        {
            open.end = event.boot_ns;
        }
        view.take(event);
        let route = astray(&view);
        if route != route_before
            && let Some(WrongRoute { leader, .. }) = &route
        {
            times.push(TimeAstray { first: event, end: event.boot_ns, leader: leader.clone() });
        }
        route_before = route;
    }
    times
}

/// Returns the writes that began in this time and got no acknowledgement, of the clients that count and do not choose a node themselves.
fn missed_writes<'r>(run: &Run<'r>, time: &TimeAstray<'_>) -> Vec<&'r Write> {
    let clients = run.history.counted().filter(|client| !run.chooses_its_node(client));
    clients
        .flat_map(|client| &client.writes)
        .filter(|write| (time.first.boot_ns..time.end).contains(&write.begin))
        .filter(|write| write.outcome != WriteOutcome::Acknowledged)
        .collect()
}

impl ServiceAstray<'_> {
    fn describe(&self, run: &Run<'_>) -> Cause {
        let TimeAstray { first, end, leader } = &self.time;
        let (name, nodes) = (&self.service.service, self.service.leads_to());
        let count = match self.missed {
            1 => "1 write was".to_owned(),
            count => format!("{count} writes were"),
        };
        let what = format!(
            "{count} not acknowledged within {}, although {leader} led and was writable.",
            lasted(first.boot_ns, *end)
        );
        let why = match &self.reason {
            Some(PodReason::StaleLabel(node)) => format!(" {node} still had the primary's label."),
            Some(PodReason::LeaderWithoutLabel) => format!(" {leader} did not have the primary's label."),
            Some(PodReason::LeaderNotReady) => format!(" The pod of {leader} was not ready."),
            None => String::new(),
        };
        let because = format!("The Service {name} led to {nodes}.{why}");
        let events = vec![
            run.witness(first, format!("{leader} is writable, and {name} leads to {nodes}")),
            Witness {
                line: self.first_missed.line,
                at_s: run.zero.seconds(self.first_missed.end),
                shows: "a write is not acknowledged".to_owned(),
            },
        ];
        Cause::new("service", Subject::Outage, what, because, events).holding(&[leader], first.boot_ns..*end)
    }
}
