//! Why clients could not write although a node was writable: where the Service led them.

use std::time::Duration;

use crate::{Cause, PhaseState, Run, Subject, Witness, run::lasted};
use netsplit_model::{
    clock::BootInstant,
    events::{Event, WriteOutcome},
};
use netsplit_record::{View, Write};

/// Kubernetes needs a moment to follow a new primary. A longer time is a cause.
const MOMENT: Duration = Duration::from_secs(2);

/// A time in which the leader was writable, and the Service for writes did not lead to it alone.
struct Astray<'r> {
    first: &'r Event,
    end: BootInstant,
    leader: String,
}

/// Returns the leader and the Service's nodes, if the Service does not lead to the writable leader alone.
pub(crate) fn astray(view: &View) -> Option<(String, String)> {
    let (leader, service) = (view.holder()?, view.kubernetes.writes.as_ref()?);
    // A Service that leads to other pods, such as poolers, never leads to the leader.
    let is_of_nodes = service.nodes.iter().all(|node| view.kubernetes.pods.contains_key(node));
    let is_wrong = is_of_nodes && !service.nodes.iter().eq([leader]);
    (is_wrong && view.writable().iter().any(|node| node == leader))
        .then(|| (leader.to_owned(), service.leads_to()))
}

fn times<'r>(run: &Run<'r>) -> Vec<Astray<'r>> {
    let (mut view, mut now, mut all) = (View::default(), None, Vec::<Astray<'r>>::new());
    for &event in &run.evidence.events {
        if let Some(open) = all.last_mut().filter(|_| now.is_some()) {
            open.end = event.boot_ns;
        }
        view.take(event);
        let next = astray(&view);
        if let Some((leader, _)) = next.clone().filter(|_| next != now) {
            all.push(Astray { first: event, end: event.boot_ns, leader });
        }
        now = next;
    }
    all
}

/// Returns the writes that began in this time and got no acknowledgement, of the clients that count and do not choose a node themselves.
fn missed<'r>(run: &Run<'r>, time: &Astray<'_>) -> Vec<&'r Write> {
    let clients = run.history.counted().filter(|it| !run.chooses_its_node(it));
    let then = clients
        .flat_map(|client| &client.writes)
        .filter(|it| (time.first.boot_ns..time.end).contains(&it.begin));
    then.filter(|write| write.outcome != WriteOutcome::Acknowledged).collect()
}

/// Writes failed while the leader was writable, and the Service led to no pod, to another one, or to several.
pub(crate) fn service_led_astray(run: &Run<'_>) -> Option<Cause> {
    let long = times(run).into_iter().filter(|time| time.end.since(time.first.boot_ns) >= MOMENT);
    let harmful = long.map(|time| (missed(run, &time), time)).filter(|(missed, _)| !missed.is_empty());
    let (missed, Astray { first, end, leader }) =
        harmful.max_by_key(|(_, it)| it.end.since(it.first.boot_ns))?;
    // The change of a Service can arrive before that of the pod which caused it.
    let view = run.view(first.boot_ns + MOMENT / 2);
    let service = view.kubernetes.writes.as_ref()?;
    let (name, nodes) = (&service.service, service.leads_to());
    let pod = |node: &String| view.kubernetes.pods.get(node)?.as_ref();
    let stale = service
        .nodes
        .iter()
        .find(|node| **node != leader && pod(node).is_some_and(|it| it.primary == Some(true)));
    let why = match (stale, pod(&leader)) {
        (Some(node), _) => format!(" {node} still had the primary's label."),
        (_, Some(own)) if own.primary == Some(false) => {
            format!(" {leader} did not have the primary's label.")
        }
        (_, Some(own)) if !own.ready => format!(" The pod of {leader} was not ready."),
        _ => String::new(),
    };
    let write = missed.iter().min_by_key(|write| write.end)?;
    let failed = Witness {
        line: write.line,
        at_s: run.zero.seconds(write.end),
        shows: "a write is not acknowledged".to_owned(),
    };
    let count =
        if missed.len() == 1 { "1 write was".to_owned() } else { format!("{} writes were", missed.len()) };
    let what = format!(
        "{count} not acknowledged within {}, although {leader} led and was writable.",
        lasted(first.boot_ns, end)
    );
    let because = format!("The Service {name} led to {nodes}.{why}");
    let events =
        vec![run.witness(first, format!("{leader} is writable, and {name} leads to {nodes}")), failed];
    let part = run
        .longest_phase(|it| it.seen.state == PhaseState::NoRoute && it.from < end && first.boot_ns < it.to);
    Some(Cause { part, ..Cause::new("service", Subject::Outage, what, because, events) })
}
