//! What became of the old primary after a failover.

use super::{Said, log};
use crate::{
    causes::{
        Cause, Run,
        patroni::command::Varied,
        run::{Takeover, lasted, later},
    },
    record::{patroni::Decision, two_primaries},
};
use netsplit_model::{
    cluster::Server,
    events::{Applied, InsideState, RestState, Reverted, ServerProcess},
};

/// The seconds in which a standby that can follow a new primary reaches its timeline. PostgreSQL asks again every 5 s.
const TO_FOLLOW: u64 = 10;

/// The old primary's Patroni hung or was gone, and no watchdog stopped its PostgreSQL.
pub(super) fn stayed_writable(run: &Run<'_>) -> Option<Cause> {
    if run.setup.watchdog == Some(true) {
        return None;
    }
    let takeovers = run.takeovers();
    two_primaries(&run.evidence.events)?.iter().find_map(|window| {
        let has = |node: &str| window.nodes.iter().any(|one| one == node);
        let Takeover { old, new, event } = takeovers.iter().rfind(|one| has(one.old) && has(one.new) && one.event.boot_ns <= later(window.begin, 2))?;
        // A Patroni that only netsplit cannot reach still writes its log.
        let round = run.environment.timings.loop_wait + 1;
        let is_recent = |said: &Said<'_>| said.event.boot_ns <= window.begin && window.begin <= later(said.event.boot_ns, round);
        let works = |said: Said<'_>| said.decision().is_some() || said.text.contains("DCS is not accessible") || said.text.contains("continue to run as");
        if log(run).filter(|said| said.node == *old).filter(is_recent).any(works) {
            return None;
        }
        let mut processes = run.of::<ServerProcess>(old).filter(|(event, _)| event.boot_ns <= window.begin);
        let ended = processes.rfind(|(_, it)| it.server == Server::Patroni).filter(|(_, it)| it.pid.is_none());
        let silent = run.last::<RestState>(old, window.begin).filter(|(_, rest)| rest.status().is_none());
        let (state, shown) = match (ended, silent) {
            (Some((event, _)), _) => ("did not run", event),
            (None, Some((event, _))) => ("did not answer", event),
            (None, None) => return None,
        };
        let effect = "resets the host of a leader whose Patroni stops working, before the leader key expires. In Patroni's \
            configuration, that is `watchdog.mode: required`, with a device.";
        Some(Cause {
            name: "no-watchdog".to_owned(),
            what: format!("{old} stayed writable for {} beside the new primary {new}.", lasted(window.begin, window.seen_until)),
            because: format!("Patroni on {old} {state}, and did not stop its PostgreSQL in time. No watchdog did that instead."),
            events: vec![
                run.witness(shown, format!("Patroni on {old} {state}")),
                run.witness(event, format!("{new} takes the leader key")),
            ],
            change: run.advice(&Varied { key: "watchdog", from: "false", to: "true" }, &[], effect),
        })
    })
}

/// The old primary has WAL that the new one lacks, and was not rewound.
pub(super) fn cannot_rejoin(run: &Run<'_>) -> Option<Cause> {
    let takeover = run.takeovers().pop().filter(|_| run.has_failed)?;
    let (old, last) = (takeover.old, &run.evidence.last);
    let timeline = last.inside_now(takeover.new)?.as_ref()?.timeline;
    if last.inside_now(old)?.as_ref().is_some_and(|inside| inside.timeline >= timeline) {
        return None;
    }
    let own: Vec<_> =
        log(run).filter(|said| said.node == old && said.event.boot_ns >= takeover.event.boot_ns).collect();
    let cause = rewind_failed(run, &own).or_else(|| not_rewound(run, &takeover, &own, timeline))?;
    Some(Cause { what: format!("The old primary {old} did not come back as a standby."), ..cause })
}

fn rewind_failed(run: &Run<'_>, own: &[Said<'_>]) -> Option<Cause> {
    const KEY: &str = "postgresql.remove_data_directory_on_rewind_failure";
    let last = own.iter().rposition(|said| matches!(said.decision(), Some(Decision::RewindFailed(_))))?;
    let is_repaired =
        |said: &Said<'_>| said.text == "pg_rewind exit code=0" || said.text.contains("is set. removing");
    if own[last..].iter().any(is_repaired) {
        return None;
    }
    let error = own[..last].iter().rfind(|said| said.text.trim_start().starts_with("stderr="));
    let effect = "lets Patroni delete the node's data and copy the new primary. Writes that only this node has are then gone for ever.";
    Some(Cause {
        name: "rewind-failed".to_owned(),
        what: String::new(),
        because: "It has WAL that the new primary lacks, and `pg_rewind` failed.".to_owned(),
        events: error.into_iter().chain([&own[last]]).map(|said| said.witness(run)).collect(),
        change: run.advice(
            &Varied { key: KEY, from: run.lab_value(KEY).unwrap_or("false"), to: "true" },
            &[],
            effect,
        ),
    })
}

/// A Patroni that can rewind or copy compares the timelines before it follows a new leader, and logs that.
fn not_rewound(run: &Run<'_>, takeover: &Takeover<'_>, own: &[Said<'_>], timeline: u32) -> Option<Cause> {
    const KEY: &str = "postgresql.use_pg_rewind";
    let Takeover { old, new, .. } = takeover;
    let is_cut = run.all::<Applied>().count() > run.all::<Reverted>().count();
    if is_cut
        || own.iter().any(|said| said.text.starts_with("Local timeline=") || said.text.contains("pg_rewind"))
    {
        return None;
    }
    let free = run.evidence.revert.unwrap_or_default();
    let follows =
        own.iter().find(|said| said.event.boot_ns >= free && said.text.contains("following a leader"))?;
    let (seen, InsideState::Answers(inside)) = run.of::<InsideState>(old).next_back()? else { return None };
    if !inside.in_recovery || later(follows.event.boot_ns.max(seen.boot_ns), TO_FOLLOW) > run.evidence.end {
        return None;
    }
    let effect =
        "lets Patroni remove the WAL that the new primary lacks. It needs `wal_log_hints` or data checksums.";
    Some(Cause {
        name: "not-rewound".to_owned(),
        what: String::new(),
        because: format!(
            "It stayed on WAL timeline {}, and {new} is on timeline {timeline}. Its Patroni follows {new}, but never ran `pg_rewind`.",
            inside.timeline
        ),
        events: vec![
            run.witness(seen, format!("{old} is read-only on timeline {}", inside.timeline)),
            follows.witness(run),
        ],
        change: run.advice(&Varied { key: KEY, from: "false", to: "true" }, &[], effect),
    })
}
