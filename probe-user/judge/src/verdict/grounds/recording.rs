//! The grounds of a recording. netsplit made no fault, so it only knows how the cluster was at both ends.

use super::{Ground, Grounds, coverage};
use netsplit_model::{
    clock::BootInstant,
    events::{Checkpoint, Environment},
};
use netsplit_record::{Accepted, Health, Zero, before, checkpoint, health, lacks_now};
use netsplit_scenario::Evidence;

pub(super) fn of(evidence: &Evidence<'_>, zero: Zero) -> Grounds {
    let gaps = coverage::gaps(evidence, zero);
    let fault = Ground::new(Accepted::Yes, "the record has no fault that had to last");
    let mut grounds = Grounds { fault, coverage: coverage::of(&gaps), gaps, ..Grounds::default() };
    let on = evidence.events.iter().find_map(|event| event.after::<Environment>());
    if let Some(on) = on.filter(|on| on.why_no_health().is_none()) {
        let nodes: Vec<_> = on.nodes.iter().map(String::as_str).collect();
        grounds.baseline =
            state("began", &lacks_now(&before(&evidence.events, zero.at).collect::<Vec<_>>(), &nodes));
        grounds.recovery = at_the_end(evidence, &nodes, zero.at);
        grounds.recovery_limit_s = on.recovery().map(|limit| limit.as_secs_f64());
    }
    grounds
}

fn at_the_end(evidence: &Evidence<'_>, nodes: &[&str], begin: BootInstant) -> Ground {
    let end = checkpoint(&evidence.events, Checkpoint::End).unwrap_or(evidence.end);
    match health(&evidence.events, nodes, begin, end) {
        Health::Since { .. } | Health::Unsettled
            if evidence.last.list.as_ref().is_some_and(|list| list.paused) =>
        {
            state("ended", &["Patroni is in maintenance mode, and would not fail over".to_owned()])
        }
        Health::Since { .. } | Health::Unsettled => state("ended", &[]),
        Health::Lacks(lacks) => state("ended", &lacks),
        Health::Unseen(gap) => Ground::new(
            Accepted::Unknown,
            format!("{} was not seen when the recording ended: {}", gap.of, gap.why),
        ),
    }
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
