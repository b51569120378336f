//! The metrics of a run as rows of a name and a value.

use crate::{
    number_row::{Behind, NOTHING, OF_FIGURES, Row, count, seconds},
    system,
};
use netsplit_judge::{record::TransitionKind, verdict::RunResult};
use netsplit_model::{
    events::{EventKind, WriteOutcome},
    system::SystemFacts,
};

/// Returns the rows. Of those that netsplit has no way to measure on this cluster, only the figures' rows stay, and say why.
pub(crate) fn rows(result: &RunResult) -> Vec<Row> {
    let metrics = &result.metrics;
    let all = metrics.all_clients.clone().unwrap_or_default();
    let facts = result.environment.as_ref().and_then(|on| on.system.as_ref());
    let why = |lacks: fn(&SystemFacts) -> Option<&'static str>| facts.and_then(lacks);
    let (roles, client) = (why(SystemFacts::why_no_roles), why(SystemFacts::why_no_client));
    let (unread, writable) = (why(SystemFacts::why_unread), why(SystemFacts::why_not_seen_writable));
    let [outage, lost, split_brain] = OF_FIGURES;
    let moment = |name, at_s, why| (name, seconds(at_s), Behind::Moment(at_s), why);
    let writes = |name, number, outcome| (name, count(number), Behind::Writes(outcome), client);
    let (found, kept) = (Behind::Events(EventKind::RowsFound), Behind::Events(EventKind::RowsKept));
    let two = Behind::Changes(&[TransitionKind::TwoPrimariesBegin, TransitionKind::TwoPrimariesEnd]);
    let of_nodes = [
        moment("cluster reacted", metrics.detection_s, roles),
        moment("leader lost", metrics.leader_lost_s, roles),
        moment("new leader", metrics.new_leader_s, roles),
        moment("writes stopped", metrics.writes_stopped_s, client),
        moment("first write back", metrics.writes_back_s, client),
        (outage, seconds(metrics.longest_outage_s()), Behind::LongestOutage, client),
        moment("node out of service", metrics.member_lost_s, roles),
        moment("node back in service", metrics.member_back_s, roles),
        (
            "node back after revert",
            seconds(metrics.member_back_after_revert_s),
            Behind::AfterRevert(metrics.member_back_s),
            roles,
        ),
    ];
    let (speed, acknowledged) = (metrics.under_the_fault, WriteOutcome::Acknowledged);
    let rate = speed.map_or(NOTHING.to_owned(), |speed| speed.per_second.to_string());
    let of_writes = [
        (split_brain, seconds(metrics.two_writable_primaries_s), two, writable),
        writes("writes acknowledged", metrics.writes_acknowledged, acknowledged),
        writes("write attempts failed", metrics.writes_failed, WriteOutcome::Failed),
        writes("writes with an unknown result", metrics.writes_unknown, WriteOutcome::Unknown),
        (lost, metrics.lost_writes().map_or(NOTHING.to_owned(), |lost| lost.to_string()), found, unread),
        ("writes duplicated", count(metrics.writes_duplicated), found, unread),
        ("lost by all clients", count(all.lost_writes_anywhere), kept, unread),
        (
            "longest wait of any client",
            seconds(all.outage_anywhere_s),
            Behind::Events(EventKind::ClientWrite),
            client,
        ),
        ("partial outage", seconds(metrics.stranded_s), Behind::Events(EventKind::ClientWrite), client),
        (
            "clients could not read",
            seconds(metrics.read_outage_s),
            Behind::Events(EventKind::ClientRead),
            unread,
        ),
        ("stalest read", seconds(all.stalest_read_s), Behind::Events(EventKind::ClientRead), unread),
        ("writes a second under the fault", rate, Behind::Writes(acknowledged), client),
        writes("median latency under the fault, ms", speed.and_then(|speed| speed.median_ms), acknowledged),
        writes("p99 latency under the fault, ms", speed.and_then(|speed| speed.p99_ms), acknowledged),
    ];
    let shown = |(name, value, behind, why): (&'static str, String, Behind, Option<&str>)| match why {
        None => Some((name, value, behind)),
        Some(why) => OF_FIGURES.contains(&name).then(|| (name, format!("unknown: {why}"), behind)),
    };
    let (of_servers, at_the_end) = system::of(system::kind_of(result)).numbers(result);
    of_nodes
        .into_iter()
        .filter_map(shown)
        .chain(of_servers)
        .chain(of_writes.into_iter().filter_map(shown))
        .chain(at_the_end)
        .collect()
}
