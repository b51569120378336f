//! Expectations about the leader.

use super::{Evaluation, Evidence, TimeOrigin, Window, gaps::Sighting};
use crate::Expression;
use netsplit_history::{RESOLUTION, Transition, TransitionKind, View, sources_of_lead};
use netsplit_spec::policy::Role;

pub(super) fn lost(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let Some(leader) = &evidence.roles.leader else { return no_leader(evidence, "leader lost") };
    let lead = evidence.lead();
    let what = format!("{leader} loses {lead}");
    first(evidence, window, &what, |change| change.what.ends_a_leadership(), ended)
}

/// Returns when a leadership ended. The old leader, or its successor, can have been unseen.
fn ended(evidence: &Evidence<'_>, change: &Transition) -> Sighting {
    let nodes: Vec<_> = change.from.iter().chain(&change.to).cloned().collect();
    evidence.sighting(&sources_of_lead(evidence.last.kind, &nodes), change.at)
}

/// Returns when a node began to lead.
fn began(evidence: &Evidence<'_>, change: &Transition) -> Sighting {
    evidence.sighting(&sources_of_lead(evidence.last.kind, change.to.as_slice()), change.at)
}

/// Judges the first such change of the leader key.
fn first(
    evidence: &Evidence<'_>,
    window: &Window,
    what: &str,
    wanted: impl Fn(&Transition) -> bool,
    when: fn(&Evidence<'_>, &Transition) -> Sighting,
) -> Evaluation {
    let bounds = match window.bounds(what, evidence) {
        Ok(bounds) => bounds,
        Err(evaluation) => return evaluation,
    };
    let change = evidence.first_change(evidence.first_effect(bounds.from), wanted);
    window.judge(
        what,
        evidence,
        bounds,
        &evidence.lead_sources(),
        change.map(|change| when(evidence, change)),
    )
}

pub(super) fn elected(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let Some(leader) = &evidence.roles.leader else { return no_leader(evidence, "new leader") };
    let what = if evidence.start.roles.is_peer(leader) {
        format!("the application moves from {leader} to another peer")
    } else {
        format!("another leader than {leader}")
    };
    let mut evaluation =
        first(evidence, window, &what, |change| change.elects_another_than(Some(leader)), began);
    if let (Some(at_s), Some(holder)) = (evaluation.at_s, &evidence.roles.new_leader) {
        let same = evidence
            .transitions
            .iter()
            .any(|t| t.at_s.total_cmp(&at_s).is_eq() && t.to.as_ref() == Some(holder));
        if same {
            evaluation.observed = format!("{holder} {}", evaluation.observed);
        }
    }
    evaluation
}

/// Checks that the same node held the leader key from the first cut on, or from a later moment: for this long, or to the end.
pub(super) fn unchanged(
    evidence: &Evidence<'_>,
    after: &TimeOrigin,
    length: Option<&Expression>,
) -> Evaluation {
    const WHAT: &str = "leader unchanged";
    let lead = evidence.lead();
    let sources = evidence.lead_sources();
    let (leader, from, start, since) = if *after == TimeOrigin::Hit {
        let Some(leader) = evidence.roles.leader.clone() else { return no_leader(evidence, WHAT) };
        let zero = evidence.zero.map(|zero| zero.at);
        (leader, evidence.first_cut.or(zero).unwrap_or_default(), zero, String::new())
    } else {
        let since = format!(" after{after}");
        let from = match after.moment(evidence) {
            Ok(from) => from,
            Err(why) => return Evaluation::unknown(WHAT, why),
        };
        let then = View::after(evidence.events.iter().copied().take_while(|event| event.boot_ns < from));
        let expected = format!("one node holds {lead} throughout{since}");
        let is_vague = |change: &Transition| {
            (change.what.ends_a_leadership() || change.what == TransitionKind::LeaderElected)
                && ended(evidence, change).earliest < from
        };
        match then.leader {
            // The key may have changed its holder before this moment, or after it.
            _ if evidence.first_change(from, is_vague).is_some()
                || evidence.coverage.is_blind(&sources, from) =>
            {
                return Evaluation::unknown(
                    expected,
                    format!("unknown: netsplit did not see who held {lead} then"),
                );
            }
            None => return Evaluation::unknown(expected, format!("{lead} was never seen")),
            Some(None) => return evidence.seen_at(false, expected, &format!("no node held {lead}"), from),
            Some(Some(leader)) => (leader, from, Some(from), since),
        }
    };
    let (expected, to) = match (length.map(|length| evidence.span(length)).transpose(), start) {
        (Err(why), _) => return Evaluation::unknown(WHAT, why),
        (Ok(Some(length)), Some(start)) => {
            (format!("{leader} holds {lead} for {:.1} s{since}", length.as_secs_f64()), start + length)
        }
        _ => (format!("{leader} holds {lead} throughout{since}"), evidence.end),
    };
    let may_be_in_time = |change: &Transition| ended(evidence, change).earliest <= to;
    let Some(change) =
        evidence.first_change(from, |change| change.what.ends_a_leadership() && may_be_in_time(change))
    else {
        return match evidence.hidden(&sources, &expected, start.unwrap_or(from), to) {
            Some(unseen) => unseen,
            None if to > evidence.end => Evaluation::too_early(evidence, expected, to),
            None => Evaluation::met(true, expected, format!("{leader} kept {lead}")),
        };
    };
    let now = format!("{} held {lead}", change.to.as_deref().unwrap_or("no node"));
    let seen = ended(evidence, change);
    if change.at <= to && seen.at.since(seen.earliest) < RESOLUTION {
        return evidence.seen_at(false, expected, &now, change.at);
    }
    let observed = format!("{leader} lost {lead} {}", evidence.between(&sources, seen));
    if change.at <= to {
        Evaluation::met(false, expected, observed)
    } else {
        Evaluation::unknown(expected, format!("unknown: {observed}"))
    }
}

/// Checks that the node holds the leader key at the end of the run.
pub(super) fn is(evidence: &Evidence<'_>, node: &Role) -> Evaluation {
    let (nodes, lead) = (evidence.nodes_of(node), evidence.lead());
    if nodes.is_empty() {
        let observed = format!("no node was {node} in this run");
        return Evaluation::unknown(format!("{node} holds {lead} at the end"), observed);
    }
    let expected = format!("{} holds {lead} at the end", nodes.join(" or "));
    let Some(holder) = &evidence.last.leader else {
        return Evaluation::unknown(expected, format!("{lead} was never seen"));
    };
    if let Some(unseen) = evidence.hidden_at_the_end(&evidence.lead_sources(), &expected) {
        return unseen;
    }
    let mut changes = evidence.transitions.iter();
    let since = changes.rfind(|it| it.what.ends_a_leadership() || it.what == TransitionKind::LeaderElected);
    let met = holder.as_ref().is_some_and(|holder| nodes.contains(holder));
    let roles = &evidence.last.roles;
    let observed = match holder.as_deref() {
        Some(peer) if roles.is_peer(peer) && roles.written_to() == Some(peer) => {
            format!("the application used the peer {peer} at the end")
        }
        Some(peer) if roles.is_peer(peer) => format!("{peer} was a peer at the end"),
        holder => format!("{} held {lead} at the end", holder.unwrap_or("no node")),
    };
    Evaluation::met(met, expected, observed).at(since.map(|since| since.at_s))
}

fn no_leader(evidence: &Evidence<'_>, expected: &str) -> Evaluation {
    let lead = evidence.lead();
    Evaluation::unknown(expected, format!("no node was seen to hold {lead} at the start"))
}
