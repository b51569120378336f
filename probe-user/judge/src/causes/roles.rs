//! The causes that follow from roles and clients alone, and so exist for every system. netsplit knows no setting of such a system.

use super::{
    Cause, Finder, Run, Witness,
    run::{lasted, later},
};
use crate::record::{Outage, Transition, TransitionKind, Write, sources_of_lead};
use netsplit_model::clock::BootInstant;

pub(super) const CAUSES: [Finder; 4] = [old_leader_wrote, failover, no_failover, after_the_revert];

/// A stop of writes that begins within this many seconds after the revert is put down to the revert.
const SOON: u64 = 15;

fn cause(name: &str, what: &str, because: String, events: Vec<Witness>) -> Cause {
    Cause { name: name.to_owned(), what: format!("{what}."), because, events, change: None }
}

/// Returns the changes of the leader after the zero.
fn takeovers<'r>(run: &Run<'r>) -> impl Iterator<Item = (&'r Transition, &'r str)> {
    let zero = run.zero.at;
    let all = run
        .evidence
        .transitions
        .iter()
        .filter(move |one| one.at >= zero && one.elects_another_than(one.from.as_deref()));
    all.filter_map(|one| Some((one, one.to.as_deref()?)))
}

/// Returns the event at a moment as a witness.
fn witness_at(run: &Run<'_>, at: BootInstant, shows: impl Into<String>) -> Witness {
    let line = run.evidence.events.iter().find(|event| event.boot_ns >= at).and_then(|event| event.line);
    Witness { line, at_s: run.zero.seconds(at), shows: shows.into() }
}

fn of_write(run: &Run<'_>, write: &Write, shows: String) -> Witness {
    Witness { line: write.line, at_s: run.zero.seconds(write.end), shows }
}

/// A leader acknowledged writes that its successor does not have.
fn old_leader_wrote(run: &Run<'_>) -> Option<Cause> {
    takeovers(run).find_map(|(takeover, new)| {
        let old = takeover.from.as_deref()?;
        let of_clients = run.history.clients.iter().flat_map(|client| {
            let lost = run.history.lost_by(client).unwrap_or_default();
            client.acknowledged().filter(move |write| lost.binary_search(&write.id).is_ok())
        });
        let mut lost: Vec<_> = of_clients.filter(|write| write.node.as_deref() == Some(old)).collect();
        lost.sort_by_key(|write| write.end);
        let (first, newest) = (lost.first()?, lost.last()?);
        let beyond = if newest.end > takeover.at {
            format!(
                ", and {old} went on acknowledging writes for {} after that",
                lasted(takeover.at, newest.end)
            )
        } else {
            String::new()
        };
        Some(cause(
            "old-leader-wrote",
            &format!(
                "{old} acknowledged writes from {} to {} that were lost: {} in all",
                run.when(first.end),
                run.when(newest.end),
                lost.len()
            ),
            format!(
                "{old} acknowledged them although {new} did not have them. {new} took over at {}{beyond}.",
                run.when(takeover.at)
            ),
            vec![
                of_write(run, first, format!("{old} acknowledges the first write that was lost")),
                witness_at(run, takeover.at, format!("{new} says that it leads")),
                of_write(run, newest, format!("{old} acknowledges the last write that was lost")),
            ],
        ))
    })
}

fn longest<'r>(run: &'r Run<'_>) -> Option<&'r Outage> {
    run.outages.iter().max_by_key(|outage| outage.length())
}

/// The longest outage was the time until another node led, and the client had found it.
fn failover(run: &Run<'_>) -> Option<Cause> {
    let (outage, end) = longest(run).and_then(|outage| Some((outage, outage.end?)))?;
    let (takeover, new) =
        takeovers(run).filter(|(one, _)| outage.begin <= one.at && one.at <= later(end, 1)).last()?;
    let (elected, found) = (takeover.at.min(end), lasted(takeover.at.min(end), end));
    Some(cause(
        "failover",
        &format!("Clients could not write for {}, while {new} took over", lasted(outage.begin, end)),
        format!(
            "The cluster needed {} until {new} said that it leads, and the client {found} more to write there.",
            lasted(outage.begin, elected)
        ),
        vec![
            witness_at(run, outage.begin, "the last write before the outage"),
            witness_at(run, takeover.at, format!("{new} says that it leads")),
            witness_at(run, end, "the first write after the outage"),
        ],
    ))
}

/// The longest outage lasted longer than a failover may take, and no other node took over.
fn no_failover(run: &Run<'_>) -> Option<Cause> {
    let outage = longest(run).filter(|outage| outage.length() > run.environment.failover())?;
    let leader = run.view(outage.begin).holder()?.to_owned();
    let has_moved =
        takeovers(run).any(|(one, _)| outage.begin <= one.at && one.at <= later(outage.seen_until, 1));
    let roles = sources_of_lead(run.environment.kind(), &run.evidence.nodes);
    let is_seen = run.evidence.coverage.hiding(&roles, outage.begin, outage.seen_until).is_none();
    (!has_moved && is_seen).then(|| {
        cause(
            "no-failover",
            &format!(
                "Clients could not write for {}, and no node took over from {leader}",
                lasted(outage.begin, outage.seen_until)
            ),
            "No other node said that it leads, although the outage was longer than `failover`.".to_owned(),
            vec![witness_at(run, outage.begin, "the last write before the outage")],
        )
    })
}

/// Writes went on to the end of the cut, and stopped after it.
fn after_the_revert(run: &Run<'_>) -> Option<Cause> {
    let revert = run.evidence.revert?;
    let outage = run.outages.iter().find(|outage| {
        revert <= later(outage.begin, 1) && outage.begin <= later(revert, SOON) && outage.seen_until > revert
    })?;
    let is_of_leader = |one: &&Transition| {
        matches!(one.what, TransitionKind::LeaderLost | TransitionKind::LeaderMoved)
            && revert <= one.at
            && one.at <= outage.seen_until
    };
    let lost = run.evidence.transitions.iter().find(is_of_leader)?;
    let leader = lost.from.as_deref()?;
    Some(cause(
        "after-the-revert",
        &format!("Clients could not write for {} after the revert", lasted(outage.begin, outage.seen_until)),
        format!(
            "{leader} led at the end of the cut, and lost the lead {} after the nodes could reach each other again.",
            lasted(revert, lost.at)
        ),
        vec![
            witness_at(run, revert, "the cut is reverted"),
            witness_at(run, lost.at, format!("{leader} no longer leads")),
        ],
    ))
}
