//! The causes that follow from roles and clients alone, and so exist for every system. netsplit knows no setting of such a system.

use crate::{
    Cause, Explained, Finder, PhaseState, Run, Subject, Witness,
    fatal::quoted,
    news::is_refused_by_the_leader,
    run::{earlier, lasted, later},
    slow_stream, unreplicated,
};
use netsplit_model::{
    clock::BootInstant,
    events::{Applied, NodeRole},
};
use netsplit_record::{ClientHistory, Transition, WRITE_PAUSE, Write, sources_of_lead};

/// The account of a system of which netsplit knows only roles and clients.
pub const BY_ROLES: &dyn Explained = &ByRoles;

struct ByRoles;

impl Explained for ByRoles {
    fn causes(&self) -> &'static [Finder] {
        &[
            failover,
            no_failover,
            after_the_revert,
            node_took_no_writes,
            unreplicated::cause,
            slow_stream::cause,
        ]
    }
}

/// A stop of writes that begins within this many seconds after the revert is put down to the revert.
const SOON: u64 = 15;

/// Returns the changes of the leader between two moments.
fn takeovers<'r>(run: &Run<'r>, from: BootInstant, to: BootInstant) -> impl Iterator<Item = &'r Transition> {
    let all = run.evidence.transitions.iter().filter(move |one| (from..=later(to, 1)).contains(&one.at));
    all.filter(|one| one.elects_another_than(one.from.as_deref()))
}

/// Returns the event at a moment as a witness.
fn witness_at(run: &Run<'_>, at: BootInstant, shows: impl Into<String>) -> Witness {
    let line = run.evidence.events.iter().find(|event| event.boot_ns >= at).and_then(|event| event.line);
    Witness { line, at_s: run.zero.seconds(at), shows: shows.into() }
}

/// Another node took over during the outage.
fn failover(run: &Run<'_>) -> Option<Cause> {
    let outage = run.outage()?;
    let takeover = takeovers(run, outage.begin, outage.end?).last()?;
    let (old, new) = takeover.from.as_deref().zip(takeover.to.as_deref())?;
    // If the old peer took writes again at the same time, the application only happened to ask another one first.
    let then = earlier(takeover.at, 1).max(later(outage.begin, 1))..later(takeover.at, 2);
    let mut writes = run.history.clients.iter().flat_map(ClientHistory::acknowledged);
    let is_of_old = |write: &Write| write.node.as_deref() == Some(old) && then.contains(&write.end);
    let had_stalled = run.phases.iter().any(|phase| phase.seen.state == PhaseState::LeaderStalled);
    if takeover.is_among_peers() && had_stalled && writes.any(is_of_old) {
        return None;
    }
    let (shows, did) = if takeover.is_among_peers() {
        ("acknowledges a write", "took the application's writes")
    } else {
        ("says that it leads", "took over")
    };
    let events = vec![
        witness_at(run, outage.begin, "the outage begins"),
        witness_at(run, takeover.at, format!("{new} {shows}")),
    ];
    let what = format!(
        "{new} {did} {} after the outage began.",
        lasted(outage.begin, takeover.at.max(outage.begin))
    );
    let because = format!("{new} {did} from {old} at {:+.1} s.", run.zero.seconds(takeover.at));
    let part = run.longest_phase(|phase| phase.from < takeover.at && !phase.seen.state.is_of_the_client());
    Some(Cause { part, ..Cause::new("failover", Subject::Outage, what, because, events) })
}

/// The outage lasted longer than a failover may take, and no other node took over.
fn no_failover(run: &Run<'_>) -> Option<Cause> {
    let outage = run.outage().filter(|outage| outage.length() > run.environment.failover())?;
    let leader = run.view(outage.begin).holder()?.to_owned();
    let roles = sources_of_lead(run.environment.kind(), &run.evidence.nodes);
    if takeovers(run, outage.begin, outage.seen_until).next().is_some()
        || run.evidence.coverage.hiding(&roles, outage.begin, outage.seen_until).is_some()
    {
        return None;
    }
    let part = run.longest_phase(|_| true);
    if part.is_some_and(|part| is_refused_by_the_leader(run, &run.phases[part])) {
        return None;
    }
    let what = format!("No node took over from {leader}.");
    let because =
        "No other node took over, although the outage was longer than a failover should take.".to_owned();
    let events = vec![witness_at(run, outage.begin, "the outage begins")];
    Some(Cause { part, ..Cause::new("no-failover", Subject::Outage, what, because, events) })
}

/// Writes went on to the end of the cut, and stopped after it.
fn after_the_revert(run: &Run<'_>) -> Option<Cause> {
    let revert = run.evidence.revert?;
    let outage = run.outages.iter().find(|outage| {
        revert <= later(outage.begin, 1) && outage.begin <= later(revert, SOON) && outage.seen_until > revert
    })?;
    let is_of_leader =
        |one: &&Transition| one.what.ends_a_leadership() && (revert..=outage.seen_until).contains(&one.at);
    let lost = run.evidence.transitions.iter().find(is_of_leader)?;
    let leader = lost.from.as_deref()?;
    let what =
        format!("Clients could not write for {} after the revert.", lasted(outage.begin, outage.seen_until));
    let (happened, shows) = match (lost.is_among_peers(), &lost.to) {
        (false, _) => (format!("{leader} lost the lead"), format!("{leader} no longer leads")),
        (true, None) => ("No peer was left".to_owned(), format!("{leader} is no longer a peer")),
        (true, Some(new)) => {
            (format!("The application moved from {leader} to {new}"), format!("{new} acknowledges a write"))
        }
    };
    let because =
        format!("{happened} {} after the nodes could reach each other again.", lasted(revert, lost.at));
    let events = vec![witness_at(run, revert, "the cut is reverted"), witness_at(run, lost.at, shows)];
    let part = run.longest_phase(|phase| phase.from < outage.seen_until && outage.begin < phase.to);
    Some(Cause { part, ..Cause::new("after-the-revert", Subject::Outage, what, because, events) })
}

/// Something has failed, and a node took no writes of the client on its own host, while the applications could write.
fn node_took_no_writes(run: &Run<'_>) -> Option<Cause> {
    let clients =
        run.history.clients.iter().filter(|it| it.is_beside() && run.history.has_outages(it, run.zero.at));
    let waits = clients.flat_map(|client| client.waits().into_iter().map(move |(_, wait)| (client, wait)));
    let (client, wait) = waits
        .filter(|(_, wait)| wait.seen_until > run.history.start(run.zero))
        .max_by_key(|(_, wait)| wait.length())?;
    let rto = run.wait.map(|wait| wait.outage.length()).unwrap_or_default();
    let node = client
        .plan
        .as_ref()?
        .machine
        .as_ref()
        .filter(|_| run.has_failed && wait.length() > rto + WRITE_PAUSE)?;
    let middle = wait.begin + wait.length() / 2;
    let is_cut = run.of::<Applied>(node).any(|(event, _)| event.boot_ns <= middle)
        && run.evidence.revert.is_none_or(|at| middle < at);
    let state = match run.view(middle).roles.of(node) {
        Some(NodeRole::Down(_)) => " while it was down",
        _ if is_cut => " while it was cut",
        _ => "",
    };
    let error = run
        .usual_error(client, wait.begin, wait.seen_until)
        .map(|error| format!(" The client got {}.", quoted(error)));
    let what = format!("{node} took no writes for {}.", lasted(wait.begin, wait.seen_until));
    let because = format!("{node} took no writes on its own host{state}.{}", error.unwrap_or_default());
    let events = vec![witness_at(run, wait.begin, format!("a write on {node} is not acknowledged in time"))];
    Some(Cause::new("node-took-no-writes", Subject::Client, what, because, events))
}
