//! Checks a run with two groups: each as a run of its own, and then how the result joins them.

use netsplit_check::verdict::{RunResult, RunVerdict};
use netsplit_protocol::events::{Event, EventKind, Observation};
use netsplit_scenario::ExpectationVerdict;

use super::{Contradiction, contradictions};
use crate::{Case, Expect, Truth, case::SHARD, run::prepare};

pub(crate) fn of_shards(
    [first, second]: [(&Case, &Truth); 2],
    events: &[Event],
    whole: &RunResult,
) -> Vec<Contradiction> {
    let mut of_first: Vec<_> = events.iter().filter(|it| it.kind() != EventKind::InGroup).cloned().collect();
    if let Observation::Environment(on) = &mut of_first[0].observation {
        on.after.system.iter_mut().for_each(|system| system.groups.truncate(1));
    }
    let of_second = events.iter().filter_map(|event| event.seen_by(SHARD.parse().expect("a word"))).collect();
    // Only an expectation that limits harm is about each group.
    let mut case = second.0.clone();
    case.script.expectations.retain(|it| {
        matches!(
            it,
            Expect::WritesContinue { .. }
                | Expect::WritesStopAtMost(_)
                | Expect::WritesBack(_)
                | Expect::NothingLost { .. }
                | Expect::NeverTwoWritable
        )
    });
    let mut found = Vec::new();
    let each = [(first, of_first, "a"), ((&case, second.1), of_second, SHARD)].map(
        |((case, truth), events, name)| {
            let result = RunResult::of("simulation", prepare(&case.scenario()).scenario(), &events);
            let own = contradictions(case, truth, &result).into_iter();
            found.extend(own.map(|it| Contradiction { said: format!("group {name}: {}", it.said), ..it }));
            result
        },
    );
    let fails = |it: &RunResult| it.expectations.iter().any(|one| one.verdict == ExpectationVerdict::Fail);
    let passes = |it: &RunResult| it.verdict == RunVerdict::Pass;
    let lost = each.iter().filter_map(|it| it.figures.lost_writes.value).reduce(|one, other| one + other);
    let agreements = [
        (
            "outage",
            whole.figures.outage.value
                == each.iter().filter_map(|it| it.figures.outage.value).reduce(f64::max),
        ),
        ("lost writes", whole.figures.lost_writes.value == lost),
        ("expectations", fails(whole) == each.iter().any(fails)),
        ("verdict", !passes(whole) || each.iter().all(passes)),
    ];
    found.extend(agreements.iter().filter(|(_, agrees)| !agrees).map(|(what, _)| Contradiction {
        subject: format!("{what} of all groups"),
        said: format!("{:?}: {:?}", whole.verdict, whole.reason),
        truth: "that does not follow from the groups".to_owned(),
    }));
    found
}
