//! The grounds of a recording. netsplit made no fault, so it only knows how the cluster was at both ends.

use std::{collections::BTreeMap, time::Duration};

use super::{Ground, Grounds, Outcome, coverage};
use netsplit_model::{
    clients::{Does, client_in_words},
    clock::{BootInstant, in_seconds},
    events::{Checkpoint, Environment},
};
use netsplit_record::{
    Accepted, Health, History, OutageEnd, WRITE_PAUSE, WorkInWords, Zero, before, checkpoint, health,
    lacks_now, stale_reads,
};

/// The reads and the WAL of this last time show the state at the end.
const LAST_SECONDS: Duration = Duration::from_secs(5);

pub(super) fn of(outcome: &Outcome<'_>, zero: Zero) -> Grounds {
    let evidence = outcome.evidence;
    let gaps = coverage::gaps(evidence, zero);
    let fault = Ground::new(Accepted::Yes, "the record has no fault that had to last");
    let mut grounds = Grounds { fault, coverage: coverage::of(&gaps), gaps, ..Grounds::default() };
    let on = evidence.events.iter().find_map(|event| event.after::<Environment>());
    if let Some(on) = on.filter(|on| on.why_no_health().is_none()) {
        let nodes: Vec<_> = on.nodes.iter().map(String::as_str).collect();
        grounds.baseline =
            state("began", &lacks_now(&before(&evidence.events, zero.at).collect::<Vec<_>>(), &nodes));
        (grounds.recovery, grounds.ended_unhealthy) = at_the_end(outcome, &nodes, zero.at);
        grounds.recovery_limit_s = on.recovery().map(|limit| limit.as_secs_f64());
    }
    grounds
}

/// Returns how the cluster was at the end, and whether it was seen to be unhealthy.
fn at_the_end(outcome: &Outcome<'_>, nodes: &[&str], begin: BootInstant) -> (Ground, bool) {
    let evidence = outcome.evidence;
    let end = checkpoint(&evidence.events, Checkpoint::End).unwrap_or(evidence.end);
    match health(&evidence.events, nodes, begin, end) {
        Health::Since { .. } | Health::Unsettled => {
            let last_seconds = begin.max(end - LAST_SECONDS);
            let work = WorkInWords::between(&evidence.events, nodes, last_seconds, end);
            let mut lacks = lasting_faults(outcome, end);
            if lacks.is_empty() {
                lacks = work.lacks;
            }
            let ground = state("ended", &lacks);
            let said = [vec![ground.said], work.unchecked].concat().join("; ");
            (Ground { said, ..ground }, !lacks.is_empty())
        }
        Health::Lacks(lacks) => (state("ended", &lacks), true),
        Health::Unseen(gap) => {
            let said = format!("{} was not seen when the recording ended: {}", gap.of, gap.why);
            (Ground::new(Accepted::Unknown, said), false)
        }
    }
}

/// Returns the signs of a fault that is still in force. A standby that is cut off says for a minute that it streams, for example.
fn lasting_faults(outcome: &Outcome<'_>, end: BootInstant) -> Vec<String> {
    let mut signs = Vec::new();
    if outcome.evidence.last.list.as_ref().is_some_and(|list| list.paused) {
        signs.push("Patroni is in maintenance mode, and would not fail over".to_owned());
    }
    if outcome.figures.outage_end == Some(OutageEnd::Nothing) {
        signs.push("a client cannot write".to_owned());
    }
    signs.extend(signs_of_readers(outcome.history, end));
    signs
}

/// Names the readers that get no answer in the last seconds, and then the nodes whose last stale answer in those seconds was too old.
fn signs_of_readers(history: &History, end: BootInstant) -> Vec<String> {
    let mut signs = Vec::new();
    let mut last_age_by_node = BTreeMap::new();
    for client in &history.clients {
        if client.plan.as_ref().is_none_or(|plan| plan.does != Does::Read) {
            continue;
        }
        if client.reads.last().is_some_and(|read| end.since(read.end) > LAST_SECONDS) {
            signs.push(format!("{} gets no answer", client_in_words(&client.name)));
        }
        for (read, age) in stale_reads(client, history) {
            if end.since(read.end) <= LAST_SECONDS {
                last_age_by_node.insert(read.node.as_deref().unwrap_or("a standby"), age);
            }
        }
    }
    for (node, age) in last_age_by_node {
        if age >= WRITE_PAUSE {
            signs.push(format!("{node} is {} behind", in_seconds(age.as_secs_f64())));
        }
    }
    signs
}

/// A cluster that is not healthy breaks no limit here, because the operator's fault may still be in force.
fn state(moment: &str, lacks: &[String]) -> Ground {
    if lacks.is_empty() {
        Ground::new(Accepted::Yes, format!("the cluster was healthy when the recording {moment}"))
    } else {
        Ground::new(
            Accepted::Unknown,
            format!("the cluster was not healthy when the recording {moment}: {}", lacks.join("; ")),
        )
    }
}
