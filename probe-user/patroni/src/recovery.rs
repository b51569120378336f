//! Why a node did not come back as a standby.

use crate::{
    Said,
    command::{self, Varied},
    log,
};
use netsplit_causes::{
    Advice, Cause, Run, Subject, Takeover,
    fatal::{self, Fatal, quoted},
    later,
};
use netsplit_model::events::{Applied, InsideState, PathUse, Reverted};
use netsplit_record::{patroni::Decision, put_back};

/// The seconds in which a standby that can follow a new primary reaches its timeline. PostgreSQL asks again every 5 s.
pub(crate) const TO_FOLLOW: u64 = 10;

/// A node did not serve when the run ended, and its log says why.
pub(crate) fn not_back(run: &Run<'_>) -> Option<Cause> {
    let since = put_back(&run.evidence.events).filter(|_| run.has_failed)?;
    let takeover = run.takeovers().pop();
    let mut absent: Vec<_> =
        run.evidence.nodes.iter().filter(|node| !run.evidence.last.serves(node)).collect();
    absent.sort_by_key(|node| takeover.as_ref().is_none_or(|it| it.old != *node));
    let stuck = takeover.as_ref().filter(|it| stays_behind(run, it).is_some());
    stuck.map(|it| it.old).into_iter().chain(absent.into_iter().map(String::as_str)).find_map(|node| {
        let takeover = stuck.filter(|it| it.old == node);
        // Patroni tries a rewind only once, and that can have been before the last step.
        let from = takeover.map_or(since, |it| it.event.boot_ns.min(since));
        let words = fatal::of(run, node, from, run.evidence.end);
        let own: Vec<_> = log(run).filter(|said| said.node == node && said.event.boot_ns >= from).collect();
        let of_rewind = takeover.filter(|_| !words.is_some_and(is_of_the_host));
        let mut cause =
            of_rewind.and_then(|it| rewind_failed(run, &own).or_else(|| not_rewound(run, it, &own)));
        if let Some(words) = words {
            let cause = cause.get_or_insert_with(|| {
                blank("not-back", String::new()).advising(access(words).or_else(|| keep_wal(run, words)))
            });
            let space = if cause.because.is_empty() { "" } else { " " };
            cause.because = format!("{}{space}Its log says {}.", cause.because, quoted(words.words));
            cause.events.push(run.witness(words.event, format!("{node} logs its error")));
        }
        let who = if takeover.is_some() { format!("The old primary {node}") } else { node.to_owned() };
        Some(cause?.saying(format!("{who} did not come back.")))
    })
}

fn blank(name: &str, because: String) -> Cause {
    Cause::new(name, Subject::Recovery, String::new(), because, Vec::new())
}

/// Returns whether the error is one that a new copy of the data would meet, too.
fn is_of_the_host(fatal: Fatal<'_>) -> bool {
    ["pg_hba.conf", "authentication failed", "No space left", "Permission denied"]
        .iter()
        .any(|it| fatal.words.contains(it))
}

fn access(fatal: Fatal<'_>) -> Option<Advice> {
    let mut words = fatal.words.split(|it: char| it.is_whitespace() || "\"«»,".contains(it));
    let effect = match words.find(|word| ["127.0.0.1", "::1", "[local]"].contains(word)) {
        Some(own) => format!("must allow this login from {own}, on every node. Before a rewind, Patroni asks its own PostgreSQL for the timeline."),
        None => "must allow this user from the other nodes, on every node. Anyone on those hosts can then try this login.".to_owned(),
    };
    fatal.words.contains("pg_hba.conf").then(|| Advice {
        setting: "pg_hba.conf".to_owned(),
        effect,
        command: None,
    })
}

/// Returns the advice for a standby that needs WAL which the primary has removed.
fn keep_wal(run: &Run<'_>, fatal: Fatal<'_>) -> Option<Advice> {
    const SLOTS: &str = "postgresql.use_slots";
    const SIZE: &str = "postgresql.parameters.wal_keep_size";
    if !fatal.words.contains("has already been removed") {
        return None;
    }
    let repair = "This standby needs `patronictl reinit` now.";
    if run.setting(SLOTS) == Some("false") {
        let effect = format!(
            "lets the primary keep the WAL that an absent standby needs. That can fill its disk. {repair}"
        );
        return command::advice(run, &Varied { key: SLOTS, from: "false", to: "true" }, &[], &effect);
    }
    let effect = format!(
        "must hold all WAL of the time for which a standby has no slot. The primary needs that much disk. {repair}"
    );
    Some(Advice { setting: SIZE.to_owned(), effect, command: None })
}

/// Returns the new primary's WAL timeline, if the old primary has not reached it.
fn stays_behind(run: &Run<'_>, takeover: &Takeover<'_>) -> Option<u32> {
    let last = &run.evidence.last;
    let timeline = last.inside_now(takeover.new)?.as_ref()?.timeline;
    last.inside_now(takeover.old)?
        .as_ref()
        .is_none_or(|inside| inside.timeline < timeline)
        .then_some(timeline)
}

fn rewind_failed(run: &Run<'_>, own: &[Said<'_>]) -> Option<Cause> {
    const KEY: &str = "postgresql.remove_data_directory_on_rewind_failure";
    let last = own.iter().rposition(|said| matches!(said.decision(), Some(Decision::RewindFailed(_))))?;
    let is_repaired =
        |said: &Said<'_>| said.text == "pg_rewind exit code=0" || said.text.contains("is set. removing");
    if own[last..].iter().any(is_repaired) {
        return None;
    }
    let failed = own[last].event.boot_ns;
    let source = Vec::from_iter(run.view(failed).holder().map(str::to_owned));
    let closed = run.closed(PathUse::Replication, failed).from(&[own[last].node]).to(&source).fully().some();
    let varied = Varied { key: KEY, from: run.setting(KEY).unwrap_or("false"), to: "true" };
    let error = own[..last].iter().rfind(|said| said.text.trim_start().starts_with("stderr="));
    let effect = "lets Patroni delete the node's data and copy the new primary. Writes that only this node has are then gone for ever.";
    Some(
        blank("rewind-failed", "It has WAL that the new primary lacks, and `pg_rewind` failed.".to_owned())
            .shown_by(error.into_iter().chain([&own[last]]).map(|said| said.witness(run)).collect())
            .advising(
                closed
                    .map_or_else(|| command::advice(run, &varied, &[], effect), |paths| Some(paths.advice())),
            ),
    )
}

/// A Patroni that can rewind or copy compares the timelines before it follows a new leader, and logs that.
fn not_rewound(run: &Run<'_>, takeover: &Takeover<'_>, own: &[Said<'_>]) -> Option<Cause> {
    const KEY: &str = "postgresql.use_pg_rewind";
    let (Takeover { old, new, .. }, timeline) = (takeover, stays_behind(run, takeover)?);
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
    let effect = "lets Patroni remove the WAL that the new primary lacks. It needs `wal_log_hints` or data checksums, which write more WAL.";
    let because = format!(
        "It stayed on WAL timeline {}, and {new} is on timeline {timeline}. Its Patroni follows {new}, but never ran `pg_rewind`.",
        inside.timeline
    );
    Some(
        blank("not-rewound", because)
            .shown_by(vec![
                run.witness(seen, format!("{old} is read-only on timeline {}", inside.timeline)),
                follows.witness(run),
            ])
            .advising(command::advice(
                run,
                &Varied { key: KEY, from: run.setting(KEY).unwrap_or("false"), to: "true" },
                &[],
                effect,
            )),
    )
}
