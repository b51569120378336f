//! How the cluster ended.

use super::Ground;
use netsplit_model::{
    accept::TimeLimit,
    clock::{BootInstant, in_seconds},
    events::{Checkpoint, Environment, EventKind, NodeRole},
};
use netsplit_record::{Accepted, Health, RESOLUTION, app, checkpoint, health, milliseconds, put_back};
use netsplit_scenario::Evidence;

#[derive(Default)]
pub(super) struct Recovered {
    pub(super) ground: Ground,
    pub(super) after_s: Option<f64>,
    pub(super) limit_s: Option<f64>,
}

pub(super) fn of(evidence: &Evidence<'_>) -> Recovered {
    let events = &evidence.events;
    let Some(on) = events.iter().find_map(|event| event.after::<Environment>()) else {
        return Recovered::default();
    };
    let unknown = |said: String| Ground::new(Accepted::Unknown, said);
    if let Some(why) = on.why_no_health() {
        return Recovered {
            ground: unknown(format!("whether the cluster is healthy is unknown: {why}")),
            ..Recovered::default()
        };
    }
    let waited_from = checkpoint(events, Checkpoint::PutBack);
    let limit = on.recovery().filter(|_| waited_from.is_some());
    // Without a checkpoint, the clients have ended before the record did.
    let last_write = || events.iter().rfind(|event| event.kind() == EventKind::Write).map(|it| it.boot_ns);
    let end = checkpoint(events, Checkpoint::End).or_else(last_write).unwrap_or(evidence.end);
    let Some(from) = put_back(events).or(evidence.zero.map(|zero| zero.at)) else {
        return Recovered::default();
    };
    let nodes: Vec<_> = on.nodes.iter().map(String::as_str).collect();
    let at = |now| health(events, &nodes, from, now);
    let after = |at: BootInstant| in_seconds(at.since(from).as_secs_f64());
    let mut state = at(end);
    // A gap can begin between the recovery and the end of the run.
    if let (Health::Unseen(_) | Health::Unsettled, Some(before @ Health::Since { .. })) =
        (&state, checkpoint(events, Checkpoint::Healthy).map(at))
    {
        state = before;
    }
    let mut after_s = None;
    let ground = match state {
        Health::Since { .. } if let Some(node) = went_down(evidence, end) => Ground::new(
            Accepted::No,
            format!("the cluster had become healthy, but {node} was down when the run ended"),
        ),
        Health::Since { at, earliest } => {
            let is_exact = at.since(earliest) < RESOLUTION;
            let has_client =
                !evidence.coverage.gaps(&app()).any(|gap| gap.until.is_none() && gap.since < at + RESOLUTION);
            after_s = (is_exact && has_client).then(|| milliseconds(at.since(from).as_secs_f64()));
            let said = match (put_back(events), at > from) {
                (Some(_), true) => {
                    format!(
                        "the cluster was healthy {}{} after all was put back",
                        if is_exact { "" } else { "at most " },
                        after(at)
                    )
                }
                (Some(_), false) => "the cluster was healthy when all was put back, and stayed so".to_owned(),
                (None, _) => "the cluster was healthy when the run ended".to_owned(),
            };
            let said = if has_client {
                said
            } else {
                format!("{said}, as far as its nodes show: the client was not seen")
            };
            // The default only says how long a run waits. A scenario may wait longer itself.
            match on.accept.as_ref().and_then(|accept| accept.recovery) {
                Some(TimeLimit::AtMost(most)) if at > from + most => {
                    let holds = if earliest > from + most { Accepted::No } else { Accepted::Unknown };
                    Ground::new(
                        holds,
                        format!("{said}, and {} is acceptable", in_seconds(most.as_secs_f64())),
                    )
                }
                _ if !has_client => unknown(said),
                _ => Ground::new(Accepted::Yes, said),
            }
        }
        _ if end < from || (end == from && waited_from.is_none()) => {
            unknown("the run ended before it saw whether the cluster recovers".to_owned())
        }
        Health::Lacks(lacks) if limit.is_some_and(|limit| end >= from + limit) => {
            let said = format!(
                "the cluster was not healthy {} after all was put back: {}",
                after(end),
                lacks.join("; ")
            );
            Ground::new(Accepted::No, said)
        }
        Health::Lacks(lacks) => unknown(format!(
            "the cluster was not healthy yet when the run ended, {} after all was put back: {}",
            after(end),
            lacks.join("; ")
        )),
        Health::Unsettled => unknown(format!(
            "the cluster looked healthy for a moment when the run ended, {} after all was put back",
            after(end)
        )),
        Health::Unseen(gap) => unknown(format!(
            "whether the cluster recovered is unknown, because {} was not seen at the end: {}",
            gap.of, gap.why
        )),
    };
    Recovered { ground, after_s, limit_s: limit.map(|limit| limit.as_secs_f64()) }
}

/// Returns a node whose server went down after this moment, while the rows were read back.
fn went_down<'e>(evidence: &'e Evidence<'_>, after: BootInstant) -> Option<&'e str> {
    let is_down = |node: &&str| {
        let here = evidence.events.iter().rev().filter(|event| event.node.as_deref() == Some(node));
        let known = here.filter_map(|event| event.after()).find(|role| !matches!(role, NodeRole::Unknown(_)));
        matches!(known, Some(NodeRole::Down(_))) || evidence.last.inside.get(*node) == Some(&None)
    };
    let later = evidence
        .events
        .iter()
        .filter(|event| event.boot_ns > after && matches!(event.kind(), EventKind::Role | EventKind::Inside));
    later.filter_map(|event| event.node.as_deref()).find(is_down)
}
