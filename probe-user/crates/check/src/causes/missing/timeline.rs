//! What was missing in each part of the longest outage.

use std::ops::Range;

use super::{Missing, scene::Scene};
use crate::causes::{Run, phases::TO_NOTICE};
use netsplit_base::clock::BootInstant;
use netsplit_history::{RESOLUTION, View};
use netsplit_protocol::events::{Event, EventKind};

/// All that is missing for a time, in the order in which it is needed.
pub(super) struct Lacking {
    pub(super) time: Range<BootInstant>,
    pub(super) all: Vec<Missing>,
}

impl Lacking {
    fn has_one_like(&self, missing: &Missing) -> bool {
        self.all.iter().any(|other| other.is_like(missing))
    }
}

/// Returns what was missing during the longest outage. What was still missing when clients wrote again was not needed, and is left out.
pub(super) fn timeline(run: &Run<'_>) -> Vec<Lacking> {
    let Some(wait) = run.wait.filter(|wait| wait.outage.length() >= RESOLUTION) else { return Vec::new() };
    let time = wait.outage.begin..wait.outage.end.unwrap_or(wait.outage.seen_until) + TO_NOTICE;
    let changes: Vec<_> =
        run.evidence.events.iter().copied().filter(|event| changes_the_scene(event)).collect();
    let mut scene = Scene::new(run, wait.client, time.start);
    let moments = moments(&scene, &changes, time);

    let mut changes = changes.into_iter().peekable();
    let mut timeline = Vec::new();
    for pair in moments.windows(2) {
        scene.at = pair[0];
        while let Some(event) = changes.next_if(|event| event.boot_ns <= scene.at) {
            scene.take(event);
        }
        timeline.push(Lacking { time: pair[0]..pair[1], all: scene.missing() });
    }
    if let Some(back) = wait.outage.end
        && !run.has_its_leader_back()
    {
        leave_out_the_needless(&mut timeline, back);
    }
    timeline
}

fn changes_the_scene(event: &Event) -> bool {
    let kind = event.kind();
    View::holds(kind) || matches!(kind, EventKind::Pooler | EventKind::Addresses)
}

/// Returns the moments within a time at which something can begin or cease to be missing, in order and with both ends.
fn moments(scene: &Scene<'_>, changes: &[&Event], time: Range<BootInstant>) -> Vec<BootInstant> {
    let run = scene.run;
    let mut moments: Vec<_> = changes.iter().map(|event| event.boot_ns).collect();
    for absence in &run.absences {
        moments.extend([absence.time.start, absence.time.end]);
    }
    for cut in &run.history.layout.cuts {
        moments.extend([cut.from, cut.to]);
    }
    for without_name in &scene.without_name {
        moments.extend([without_name.start, without_name.end]);
    }
    for gap in run.evidence.coverage.all() {
        moments.extend([gap.since, gap.end()]);
    }
    moments.retain(|at| time.contains(at));
    moments.extend([time.start, time.end]);
    moments.sort_unstable();
    moments.dedup();
    moments
}

fn leave_out_the_needless(timeline: &mut [Lacking], writes_back: BootInstant) {
    let after = &timeline[timeline.partition_point(|lacking| lacking.time.end <= writes_back)..];
    let needless = needless(after);
    for lacking in timeline {
        lacking.all.retain(|missing| !needless.iter().any(|other| other.is_like(missing)));
    }
}

/// Returns what clients did not need. `after` is the part of the timeline in which they wrote again.
///
/// Observers need some time to see that a thing is back. So it is needless only if it stays missing to the end of the timeline.
fn needless(after: &[Lacking]) -> Vec<Missing> {
    let mut needless = Vec::new();
    for missing in after.iter().flat_map(|lacking| &lacking.all) {
        if missing.can_be_given_up() || missing.is_partial() {
            continue;
        }
        if after.iter().all(|lacking| lacking.has_one_like(missing)) {
            needless.push(missing.clone());
        }
    }
    needless
}
