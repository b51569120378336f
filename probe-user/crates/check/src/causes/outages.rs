//! Each outage of a recording, with its reason.

use std::{cmp::Reverse, time::Duration};

use crate::causes::{
    Explained, Run,
    fatal::quoted,
    missing::Obstacles,
    phases::{self, LONG, Wait},
};
use netsplit_history::{ClientHistory, Outage, OutageEnd};
use netsplit_protocol::events::WriteOutcome;
use netsplit_spec::clients::{APP, client_in_words};

/// To divide an outage into phases reads the whole record. So only the longest ones get that, and the others the client's error.
const MOST_DIVIDED: usize = 100;

pub(crate) struct ExplainedOutage {
    pub outage: Outage,
    /// Whether a gap of the client can hide a part of it.
    pub has_gap: bool,
    pub because: String,
    pub end: OutageEnd,
}

/// Returns the waits that are outages, the longest first. Of clients that waited at the same time, the one with the longest wait counts.
/// `is_part_of` says whether the second outage belongs to the first, which is the longer one.
pub(crate) fn distinct_waits<'r>(run: &Run<'r>, is_part_of: fn(Outage, Outage) -> bool) -> Vec<Wait<'r>> {
    let mut waits = Vec::new();
    for client in run.history.behind_the_rto() {
        for (session, outage) in client.waits() {
            if outage.seen_until > run.zero.at
                && (outage.is_stop() || client.name == APP && has_failed(client, outage))
            {
                waits.push(Wait { client, session, outage });
            }
        }
    }
    waits.sort_by_key(|wait| Reverse(wait.outage.length()));
    let mut distinct = Vec::<Wait<'r>>::new();
    for wait in waits {
        if !distinct.iter().any(|longer| is_part_of(longer.outage, wait.outage)) {
            distinct.push(wait);
        }
    }
    distinct
}

/// Returns the outages in order.
pub(crate) fn each_outage(run: &Run<'_>, system: &dyn Explained) -> Vec<ExplainedOutage> {
    let waits_of_app = run.history.client(APP).map(ClientHistory::waits);
    let mut all = Vec::new();
    for wait @ Wait { client, outage, .. } in distinct_waits(run, overlap) {
        let mut because = if all.len() < MOST_DIVIDED && !outage.length().is_zero() {
            by_phases(&run.about(wait), system)
        } else if let Some(error) = run.usual_error(client, outage.begin, outage.seen_until) {
            format!("The client got {}.", quoted(error))
        } else {
            "The client waited for an answer.".to_owned()
        };
        if client.name != APP
            && let Some(waits) = &waits_of_app
            && !waits.iter().any(|(_, own)| own.length() >= outage.length() / 2 && overlap(*own, outage))
        {
            because.insert_str(
                0,
                &format!(
                    "That is the wait of {}; the open connection waited less, or not at all. ",
                    client_in_words(&client.name)
                ),
            );
        }
        all.push(ExplainedOutage {
            outage,
            has_gap: has_gap(wait),
            because,
            end: OutageEnd::of(outage, client, run.history),
        });
    }
    all.sort_by_key(|one| one.outage.begin);
    all
}

/// Returns whether a gap of the client can hide a part of its wait.
pub(crate) fn has_gap(Wait { client, outage, .. }: Wait<'_>) -> bool {
    let near = Duration::from_secs(1);
    client.gaps.iter().any(|gap| gap.is_long() && gap.overlaps(outage.begin - near, outage.seen_until + near))
}

fn overlap(one: Outage, other: Outage) -> bool {
    one.begin < other.seen_until && other.begin < one.seen_until
}

/// Returns whether a wait began with a write that was not acknowledged, and a later one was.
fn has_failed(client: &ClientHistory, wait: Outage) -> bool {
    let first = client.writes.get(client.writes.partition_point(|write| write.end < wait.begin));
    wait.end.is_some() && first.is_some_and(|write| write.outcome != WriteOutcome::Acknowledged)
}

/// Returns the words of the first phase, and of the long ones.
fn by_phases(run: &Run<'_>, system: &dyn Explained) -> String {
    let longest = run.phases.iter().map(phases::Stretch::length).max().unwrap_or_default();
    let mut sentences = Vec::new();
    for (stretch, phase) in run.phases.iter().zip(phases::in_words(run, system, &Obstacles::of(run)).0) {
        if (sentences.is_empty() || stretch.length() >= longest.min(LONG))
            && !sentences.contains(&phase.because)
        {
            sentences.push(phase.because);
        }
    }
    sentences.join(" ")
}
