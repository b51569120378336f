//! The grounds of a recording. netsplit made no fault, so it only knows how the cluster was at both ends.

use std::{collections::BTreeMap, time::Duration};

use super::{Ground, Grounds, MeasuredRun, coverage};
use netsplit_base::clock::{BootInstant, in_seconds};
use netsplit_history::{
    Accepted, Health, History, OutageEnd, View, WRITE_PAUSE, WorkInWords, Zero, before, checkpoint, health,
    lacks_now, stale_reads,
};
use netsplit_protocol::events::RunMethod;
use netsplit_protocol::events::{Checkpoint, Environment, Watched};
use netsplit_spec::clients::{Does, client_in_words};

/// The reads and the WAL of this last time show the state at the end.
const LAST_SECONDS: Duration = Duration::from_secs(5);

pub(super) fn of(outcome: &MeasuredRun<'_>, zero: Zero) -> Grounds {
    let evidence = outcome.evidence;
    let gaps = coverage::gaps(evidence, zero);
    let fault = Ground::new(Accepted::Yes, "the record has no fault that had to last");
    let mut grounds = Grounds { fault, coverage: coverage::of(&gaps), gaps, ..Grounds::default() };
    let on = evidence.events.iter().find_map(|event| event.after::<Environment>());
    if let Some(on) = on.filter(|on| on.why_no_health().is_none()) {
        let nodes: Vec<_> = on.nodes.iter().map(String::as_str).collect();
        let at_first = lacks_now(&before(&evidence.events, zero.at).collect::<Vec<_>>(), &nodes);
        grounds.baseline = state("began", &at_first);
        let end = at_the_end(outcome, &nodes, zero.at);
        grounds.ended_unhealthy = matches!(end, End::Unhealthy { .. });
        grounds.recovery = end.ground(outcome);
        grounds.recovery_limit_s = on.recovery().map(|limit| limit.as_secs_f64());
    }
    grounds
}

/// How the cluster was when the recording ended.
enum End {
    Healthy { unchecked: Vec<String>, has_doubt: bool },
    Unhealthy { lacks: Vec<String> },
    Unseen { said: String },
}

impl End {
    fn ground(self, outcome: &MeasuredRun<'_>) -> Ground {
        let events = &outcome.evidence.events;
        let are_strict = RunMethod::of(events).has_strict_defaults;
        match self {
            Self::Healthy { unchecked, has_doubt } => {
                let said = [vec![state("ended", &[]).said], unchecked].concat().join("; ");
                Ground::new(if are_strict && has_doubt { Accepted::Unknown } else { Accepted::Yes }, said)
            }
            // A record that lacks its end does not show how the cluster was left.
            Self::Unhealthy { lacks } if are_strict && checkpoint(events, Checkpoint::End).is_some() => {
                Ground { holds: Accepted::No, ..state("ended", &lacks) }
            }
            Self::Unhealthy { lacks } => state("ended", &lacks),
            Self::Unseen { said } => Ground::new(Accepted::Unknown, said),
        }
    }
}

fn at_the_end(outcome: &MeasuredRun<'_>, nodes: &[&str], begin: BootInstant) -> End {
    let events = &outcome.evidence.events;
    let end = checkpoint(events, Checkpoint::End).unwrap_or(outcome.evidence.end);
    let seen = View::after(before(events, end)).checkup(nodes);
    match health(events, nodes, begin, end) {
        Health::Since { .. } | Health::Unsettled => {
            let work = WorkInWords::between(events, nodes, begin.max(end - LAST_SECONDS), end);
            let mut lacks = lasting_faults(outcome, end);
            if lacks.is_empty() {
                lacks = work.lacks;
            }
            if lacks.is_empty() {
                End::Healthy { unchecked: work.unchecked, has_doubt: work.has_doubt }
            } else {
                End::Unhealthy { lacks }
            }
        }
        Health::Lacks(_) if seen.lacks.is_empty() && !seen.unseen.is_empty() => {
            let unseen = seen.unseen.join("; ");
            End::Unseen {
                said: format!("the cluster's health was unknown when the recording ended: {unseen}"),
            }
        }
        Health::Lacks(lacks) => End::Unhealthy { lacks },
        // The gap of one node does not hide what other sources show.
        Health::Unseen(gap)
            if !seen.lacks.is_empty()
                && matches!(gap.of, Watched::Node(_) | Watched::State(_) | Watched::Role(_))
                && !outcome.evidence.coverage.is_blind(&[Watched::Outside], end) =>
        {
            End::Unhealthy { lacks: seen.lacks }
        }
        Health::Unseen(gap) => {
            End::Unseen { said: format!("{} was not seen when the recording ended: {}", gap.of, gap.why) }
        }
    }
}

/// Returns the signs of a fault that is still in force. A standby that is cut off says for a minute that it streams, for example.
fn lasting_faults(outcome: &MeasuredRun<'_>, end: BootInstant) -> Vec<String> {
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

/// Returns how the cluster was at a moment. That it was not healthy is no error: a recording can begin in any state.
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
