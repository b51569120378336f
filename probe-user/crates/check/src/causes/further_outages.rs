//! The outages of a run beside the longest one. Each becomes a cause with its time, its length and its reason.

use crate::causes::{
    Account, Cause, Explained, Run, Subject,
    account::ExplainedWait,
    lasted,
    outages::{distinct_waits, has_gap},
    phases::Wait,
    reasons::{Fault, Timeline},
    roles::witness_at,
};
use netsplit_history::{Outage, recording};

const NAME: &str = "further-outage";

/// A link that flaps can make dozens of outages. Only this many get a reason, the longest first.
const MOST_EXPLAINED: usize = 8;

/// Returns their timelines. `refused` are the causes that do not explain the longest outage.
pub(crate) fn add_to(
    account: &mut Account,
    refused: &mut Vec<Cause>,
    run: &Run<'_>,
    system: &dyn Explained,
    faults: &[Fault],
) -> Vec<Timeline> {
    let waits = further_waits(run);
    let (explained, others) = waits.split_at(waits.len().min(MOST_EXPLAINED));
    let mut timelines = Vec::new();
    for &wait in explained {
        let about_it = run.about(wait);
        let outage = ExplainedWait::new(&about_it, system, faults, &[]);
        let Some(timeline) = outage.timeline(&about_it, faults) else { continue };
        let mut causes = outage.account.causes;
        causes.retain(|cause| cause.about == Subject::Outage && cause.part.is_some());
        let mut further = describe(run, wait, &timeline, &causes);
        // A cause that belongs to no phase of the longest outage can be about this one.
        let is_repeated = |known: &Cause| {
            known.part.is_none()
                && causes.iter().any(|cause| cause.name == known.name && cause.events == known.events)
        };
        for list in [&mut account.causes, &mut *refused] {
            if let Some(known) = list.extract_if(.., |known| is_repeated(known)).last() {
                further.name = known.name;
            }
        }
        let of_phases = account.phases.iter().flat_map(|phase| &phase.changes);
        let given: Vec<_> = of_phases.chain(account.causes.iter().flat_map(|cause| &cause.change)).collect();
        let mut changes = outage.account.phases.into_iter().flat_map(|phase| phase.changes);
        let change = changes.find(|advice| given.iter().all(|other| other.setting != advice.setting));
        account.causes.push(further.advising(change).with_a_reason());
        timelines.push(timeline);
    }
    account.causes.extend(describe_the_rest(run, others));
    timelines
}

/// Returns the outages of 2 s or more, except for the one that has the run's phases. A recording lists its outages itself.
fn further_waits<'r>(run: &Run<'r>) -> Vec<Wait<'r>> {
    let Some(longest) = run.wait else { return Vec::new() };
    if recording(&run.evidence.events).is_some() {
        return Vec::new();
    }
    let stops = run.history.stops_of_the_cluster();
    let mut waits = distinct_waits(run, lies_within);
    waits.retain(|wait| stops.contains(&wait.outage) && !lies_within(longest.outage, wait.outage));
    waits
}

/// Returns whether more than half of an outage lies within a longer one. One client's next outage can begin just before another's ends.
fn lies_within(longer: Outage, shorter: Outage) -> bool {
    let (from, to) = (longer.begin.max(shorter.begin), longer.seen_until.min(shorter.seen_until));
    from < to && 2 * to.since(from) > shorter.length()
}

fn describe(run: &Run<'_>, wait: Wait<'_>, timeline: &Timeline, causes: &[Cause]) -> Cause {
    let outage = wait.outage;
    let bound = if outage.end.is_none() || has_gap(wait) { "at least " } else { "" };
    let stopped = if wait.client.had_before_a_gap(outage) { "still failed" } else { "also stopped" };
    let what = format!(
        "Writes {stopped} at {:+.1} s, for {bound}{}.",
        run.zero.seconds(outage.begin),
        lasted(outage.begin, outage.seen_until)
    );
    let mut events = vec![witness_at(run, outage.begin, "the outage begins")];
    events.extend(causes.iter().flat_map(|cause| cause.events.clone()));
    Cause::new(NAME, Subject::Outage, what, timeline.because(), events)
}

/// Returns one cause for all outages that get no reason. `waits` has the longest first.
fn describe_the_rest(run: &Run<'_>, waits: &[Wait<'_>]) -> Option<Cause> {
    let longest = waits.first()?.outage;
    let last = waits.iter().map(|wait| wait.outage.begin).max()?;
    let what = format!(
        "The run had {} more of these outages, of up to {}.",
        waits.len(),
        lasted(longest.begin, longest.seen_until)
    );
    let because = "netsplit explains only the longer ones.".to_owned();
    Some(Cause::new(
        NAME,
        Subject::Outage,
        what,
        because,
        vec![witness_at(run, last, "the last of them begins")],
    ))
}
