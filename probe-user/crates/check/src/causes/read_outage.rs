//! What is known of reads without an answer, beyond the faults that they depend on.

use crate::causes::{
    Cause, LineKind, Run, Subject,
    fatal::quoted,
    lasted,
    reasons::{Blame, Harm, Timeline},
    route::holders_in_words,
    run::most_frequent,
};
use netsplit_protocol::events::{ClientRead, PathUse};
use netsplit_spec::clients::client_in_words;

/// Adds what the reads lacked to their timeline, and the advice to open closed paths. Returns the same as a cause.
pub(crate) fn explain(
    run: &Run<'_>,
    harm: &Harm<'_>,
    blame: &Blame<'_>,
    timeline: &mut Timeline,
) -> Option<Cause> {
    let (client, wait) = (harm.client?.name.as_str(), harm.time);
    let failed: Vec<_> = run
        .all::<ClientRead>()
        .filter(|(event, read)| {
            read.client == client
                && read.rows.is_none()
                && (wait.begin..=wait.seen_until).contains(&event.boot_ns)
        })
        .collect();
    let &(first, _) = failed.first()?;
    let halfway = wait.begin + wait.length() / 2;
    let mut standbys: Vec<_> = run.evidence.nodes.iter().collect();
    standbys.retain(|node| run.leader_at(wait.begin) != Some(node));
    let mut missing = Vec::from_iter(run.stopped_look_ups(halfway).map(|look_up| look_up.to_string()));
    if let Some((address, holders)) = run.address_of(harm.client?, halfway)
        && holders.is_empty()
    {
        missing.push(holders_in_words(address, &holders));
    }
    if blame.is_empty() {
        missing.extend(standbys.iter().filter_map(|standby| run.why_away(standby, halfway)));
        let error = most_frequent(failed.iter().filter_map(|(_, read)| read.error.as_deref()));
        missing.extend(error.map(|error| format!("Most reads ended with {}", quoted(error))));
    }
    for clause in missing {
        timeline.add(run, LineKind::Missing, first.boot_ns, None, format!("{clause}."));
    }
    let uses = [PathUse::ProxyChecks, PathUse::ProxyWrites, PathUse::Clients];
    let closed =
        uses.into_iter().find_map(|used_for| run.closed(used_for, first.boot_ns).to(&standbys).some());
    let advice = closed.filter(|_| blame.has_a_cut()).and_then(|paths| paths.advice());
    timeline.advise(&advice);
    if harm.is_minor {
        return None;
    }
    let what = format!(
        "The reads of {} had no answer for {}, from {} on.",
        client_in_words(client),
        lasted(wait.begin, wait.seen_until),
        run.when(wait.begin)
    );
    let events = vec![run.witness(first, format!("a read of {client} fails"))];
    Some(
        Cause::new("read-outage", Subject::Reads, what, timeline.because(), events)
            .advising(advice)
            .with_a_reason(),
    )
}
