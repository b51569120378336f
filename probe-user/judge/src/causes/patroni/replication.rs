//! What follows from waiting for a standby, and from not waiting.

use super::log;
use crate::{
    causes::{
        Cause, Run,
        patroni::command::Varied,
        run::{lasted, later},
    },
    record::{Outage, patroni::Decision},
};
use netsplit_model::events::{Event, EventKind, InsideState, LeaderKey, Standbys};

/// The seconds within which commits go on after their standby was replaced.
const SLACK: u64 = 4;

/// The proposed `wal_sender_timeout`, in seconds.
const SENDER_TIMEOUT: u64 = 10;

fn is_synchronous(standbys: Option<&Standbys>, name: &str) -> bool {
    let standby = standbys.and_then(|standbys| standbys.get(name));
    standby.is_some_and(|standby| ["sync", "quorum"].contains(&standby.sync_state.as_str()))
}

/// The primary stayed, and commits went on as soon as a synchronous standby was given up.
pub(super) fn wait_for_a_standby(run: &Run<'_>) -> Option<Cause> {
    let causes = run.outages.iter().filter_map(|outage| Some((outage.length(), waited(run, outage)?)));
    causes.max_by_key(|(length, _)| *length).map(|(_, cause)| cause)
}

fn waited(run: &Run<'_>, outage: &Outage) -> Option<Cause> {
    const KEY: &str = "postgresql.parameters.wal_sender_timeout";
    let (begin, end) = (outage.begin, outage.seen_until);
    let view = run.view(begin);
    let primary = view.holder()?;
    let is_within = |at| begin < at && at <= end;
    if run.all::<Option<LeaderKey>>().any(|(event, _)| is_within(event.boot_ns))
        || run.of::<InsideState>(primary).any(|(event, _)| is_within(event.boot_ns))
    {
        return None;
    }
    let (before, standbys) = run.last::<Option<Standbys>>(primary, begin)?;
    let is_at_the_end = |at| {
        begin < at && at <= later(end, SLACK) && end <= later(at, run.environment.timings.loop_wait + SLACK)
    };
    let mut synchronous = standbys
        .iter()
        .flatten()
        .map(|(name, _)| name)
        .filter(|name| is_synchronous(standbys.as_ref(), name));
    let (standby, given_up, now) = synchronous.find_map(|name| {
        let mut changes = run.of::<Option<Standbys>>(primary).filter(|(event, _)| event.boot_ns > begin);
        let (event, now) = changes.find(|(_, now)| now.is_some() && !is_synchronous(now.as_ref(), name))?;
        is_at_the_end(event.boot_ns).then_some((name, event, now))
    })?;
    let is_replacement = |decision| matches!(decision, Decision::Synchronous(_));
    let replaced = log(run).find(|said| {
        said.node == primary
            && is_at_the_end(said.event.boot_ns)
            && said.decision().is_some_and(is_replacement)
    });
    let still_streams = now.iter().any(|now| now.contains_key(standby));
    let (shows, how) = if still_streams {
        (format!("{standby} is no longer synchronous"), "Patroni gave it up")
    } else {
        (
            format!("{standby} no longer streams from {primary}"),
            "its stream ended. A silent stream ends after `wal_sender_timeout`, 60 s by default",
        )
    };
    let mut events = vec![
        run.witness(before, format!("{standby} is a synchronous standby of {primary}")),
        run.witness(given_up, shows),
    ];
    events.extend(replaced.map(|said| said.witness(run)));
    let to = format!("{SENDER_TIMEOUT}s");
    let effect = "ends a silent stream sooner, so that Patroni chooses another standby. A standby that stalls for that long must connect again.";
    let advice =
        run.advice(&Varied { key: KEY, from: run.lab_value(KEY).unwrap_or("60s"), to: &to }, &[], effect);
    Some(Cause {
        name: "synchronous-standby".to_owned(),
        what: format!("Commits waited for {}, although {primary} stayed the primary.", lasted(begin, end)),
        because: format!("Each commit needed the synchronous standby {standby}, until {how}."),
        events,
        change: advice.filter(|_| end > later(begin, SENDER_TIMEOUT + SLACK)),
    })
}

/// Acknowledged writes were lost in a failover to a standby for which commits had not waited.
pub(super) fn asynchronous(run: &Run<'_>) -> Option<Cause> {
    let is_read_back = |event: &&&Event| matches!(event.kind(), EventKind::RowsFound | EventKind::RowsKept);
    let found = *run.evidence.events.iter().rfind(is_read_back)?;
    let each =
        run.history.clients.iter().filter_map(|client| Some((client, run.history.lost_by(client)?.len())));
    let losers: Vec<_> = each.filter(|(_, lost)| *lost > 0).collect();
    let lost = losers.iter().map(|(_, lost)| *lost).reduce(|one, other| one + other)?;
    let names: Vec<_> = losers.iter().map(|(client, _)| client.name.as_str()).collect();
    let by = if run.history.clients.len() > 1 { format!(", of {}", names.join(", ")) } else { String::new() };
    run.takeovers().iter().find_map(|takeover| {
        let (old, new) = (takeover.old, takeover.new);
        let mut states = run.of::<Option<Standbys>>(old).filter(|(event, _)| event.boot_ns < takeover.event.boot_ns);
        let streamed = states.rfind(|(_, standbys)| standbys.iter().any(|standbys| standbys.contains_key(new)));
        let was_asynchronous = streamed.map(|(_, standbys)| standbys.iter().flatten().all(|(_, it)| it.sync_state == "async"));
        if run.setup.synchronous == Some(true) || !was_asynchronous.unwrap_or(run.setup.synchronous == Some(false)) {
            return None;
        }
        let mut events = vec![
            run.witness(takeover.event, format!("{new} takes the leader key")),
            run.witness(found, "the rows are read back"),
        ];
        events.extend(streamed.map(|(event, _)| run.witness(event, format!("{new} is an asynchronous standby of {old}"))));
        let effect = "lets each commit wait for a standby, and lets only that standby take over. Commits are slower, and hang while it is silent.";
        let writes = if lost == 1 { "write was" } else { "writes were" };
        Some(Cause {
            name: "asynchronous-replication".to_owned(),
            what: format!("{lost} acknowledged {writes} lost{by}."),
            because: format!("Replication is asynchronous: {old} acknowledged writes without waiting for a standby. {new} took over without them."),
            events,
            change: run.advice(&Varied { key: "synchronous_mode", from: "false", to: "true" }, &[], effect),
        })
    })
}
