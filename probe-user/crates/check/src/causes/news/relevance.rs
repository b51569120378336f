//! Which lines can be about a phase at all, by their time and their place.

use std::{ops::Range, time::Duration};

use super::series::Series;
use crate::causes::{
    Run, earlier,
    phases::{LONG, Stretch, TO_NOTICE},
};
use netsplit_base::clock::BootInstant;
use netsplit_protocol::events::{CommandResult, ServerLine, StepEffect};

/// The reason for a long outage can be logged this long before it begins.
const BEFORE_THE_OUTAGE: Duration = Duration::from_secs(10);

/// Returns the time in which the reason for a phase can have been logged. What came with its end, or with the clean-up, is no reason.
pub(super) fn time_of(run: &Run<'_>, phase: &Stretch) -> Range<BootInstant> {
    let outage = run.phases.first().map_or(phase.from, |first| first.from);
    let from = if phase.from < outage + LONG {
        outage - phase.length().clamp(TO_NOTICE, BEFORE_THE_OUTAGE)
    } else {
        phase.from - TO_NOTICE
    };
    let middle = phase.from + phase.length() / 2;
    let clean_up = run.history.clean_up.filter(|at| middle < *at).unwrap_or(phase.to);
    from..earlier(phase.to, 1).max(middle).min(clean_up)
}

pub(super) fn is_of_another_group(run: &Run<'_>, series: &Series<'_>) -> bool {
    !run.leaders_of_groups.is_empty()
        && series.speaker.node.is_some_and(|node| run.evidence.last.roles.without_data().contains(node))
}

/// etcd warns of each request that takes 0.1 s, as some do on any busy machine. Less than a second of that causes no outage.
pub(super) fn is_a_short_delay(series: &Series<'_>) -> bool {
    let is_short = |line: &ServerLine| {
        let Some((_, rest)) = line.text.split_once("took too long") else { return false };
        let is_in_number = |letter: char| letter.is_ascii_digit() || letter == '.';
        rest.trim_start_matches(|letter| !is_in_number(letter))
            .trim_start_matches(is_in_number)
            .starts_with("ms")
    };
    series.events.iter().all(|event| event.after().is_some_and(is_short))
}

/// A server that a step stops says once that it leaves.
pub(super) fn is_of_an_orderly_stop(run: &Run<'_>, series: &Series<'_>) -> bool {
    let mut stops = run.history.layout.actions.iter().filter(|action| action.effect == StepEffect::Stop);
    stops.any(|stop| {
        stop.machines.iter().any(|machine| Some(machine.as_str()) == series.speaker.node)
            && series.events.iter().all(|event| (stop.began..stop.began + TO_NOTICE).contains(&event.boot_ns))
    })
}

/// What is still said again and again when clients write did not keep them from writing. A leader that was replaced can go on failing.
pub(super) fn outlasts_the_outage(run: &Run<'_>, series: &Series<'_>) -> bool {
    let Some(end) = run.wait.and_then(|wait| wait.outage.end) else { return false };
    // The record has only the changes of `ready`.
    if let Some(failure) = series.events[0].after::<CommandResult>() {
        let later = end + 2 * TO_NOTICE;
        return later < run.evidence.end && run.view(later).commands.values().any(|result| result == failure);
    }
    let while_writing = series.events.iter().filter(|event| {
        let noticed = event.boot_ns - TO_NOTICE;
        noticed > end && run.outage_between(noticed, event.boot_ns + TO_NOTICE).is_none()
    });
    while_writing.count() > 1 && series.speaker.node.is_none_or(|node| run.view(end + TO_NOTICE).serves(node))
}
