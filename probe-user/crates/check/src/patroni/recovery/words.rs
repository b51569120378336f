//! The sentences about a node that did not come back.

use super::{
    AbsentNode, FailedRewind, MissingRewind, Rewind, StuckPrimary,
    advice::{Remedy, SLOTS},
};
use crate::{
    causes::{Advice, Cause, Run, Subject, fatal::quoted, name},
    patroni::command::{self, Varied},
};

const REINIT: &str = "This standby needs `patronictl reinit` now.";

pub(super) fn describe(absent: &AbsentNode<'_>, run: &Run<'_>) -> Cause {
    let node = absent.node;
    let (mut sentences, mut events) = (Vec::new(), Vec::new());
    let name = match &absent.rewind {
        Some(Rewind::Failed(FailedRewind { failure, stderr, .. })) => {
            sentences.push("It has WAL that the new primary lacks, and `pg_rewind` failed.".to_owned());
            if let Some(line) = stderr {
                events.push(line.witness(run));
            }
            events.push(failure.witness(run));
            name::REWIND_FAILED
        }
        Some(Rewind::NeverRan(MissingRewind { primary, timeline, seen, follows })) => {
            let StuckPrimary { new, new_timeline, .. } = primary;
            sentences.push(format!(
                "It stayed on WAL timeline {timeline}, and {new} is on timeline {new_timeline}. Its Patroni follows {new}, but never ran `pg_rewind`."
            ));
            events.push(run.witness(seen, format!("{node} is read-only on timeline {timeline}")));
            events.push(follows.witness(run));
            "not-rewound"
        }
        None => "not-back",
    };
    if let Some(error) = absent.error {
        sentences.push(format!("Its log says {}.", quoted(error.words)));
        events.push(run.witness(error.event, format!("{node} logs its error")));
    }
    let role = if absent.is_stuck_primary { "The old primary " } else { "" };
    let what = format!("{role}{node} did not come back.");
    Cause::new(name, Subject::Recovery, what, sentences.join(" "), events)
        .holding(&[node], run.evidence.end..run.evidence.end)
}

pub(super) fn advise(remedy: Remedy<'_>, run: &Run<'_>) -> Option<Advice> {
    match remedy {
        Remedy::OpenPaths(paths) => paths.advice(),
        Remedy::CopyAfterFailedRewind => {
            let effect = "lets Patroni delete the node's data and copy the new primary. Writes that only this node has are then gone for ever.";
            advise_to_turn_on("postgresql.remove_data_directory_on_rewind_failure", effect, run)
        }
        Remedy::UsePgRewind => {
            let effect = "lets Patroni remove the WAL that the new primary lacks. It needs `wal_log_hints` or data checksums, which write more WAL.";
            advise_to_turn_on("postgresql.use_pg_rewind", effect, run)
        }
        Remedy::AllowLogin { local_address } => Some(advise_a_login(local_address)),
        Remedy::UseSlots => {
            let effect = format!(
                "lets the primary keep the WAL that an absent standby needs. That can fill its disk. {REINIT}"
            );
            command::advice(run, &Varied { key: SLOTS, from: "false", to: "true" }, &[], &effect)
        }
        Remedy::KeepMoreWal => {
            let effect = format!(
                "must hold all WAL of the time for which a standby has no slot. The primary needs that much disk. {REINIT}"
            );
            Some(Advice { setting: "postgresql.parameters.wal_keep_size".to_owned(), effect, command: None })
        }
    }
}

/// Returns `None` if the setting is on already.
fn advise_to_turn_on(key: &str, effect: &str, run: &Run<'_>) -> Option<Advice> {
    command::advice(run, &Varied { key, from: run.setting(key).unwrap_or("false"), to: "true" }, &[], effect)
}

fn advise_a_login(local_address: Option<&str>) -> Advice {
    let effect = match local_address {
        Some(address) => format!(
            "must allow this login from {address}, on every node. Before a rewind, Patroni asks its own PostgreSQL for the timeline."
        ),
        None => "must allow this user from the other nodes, on every node. Anyone on those hosts can then try this login.".to_owned(),
    };
    Advice { setting: "pg_hba.conf".to_owned(), effect, command: None }
}
