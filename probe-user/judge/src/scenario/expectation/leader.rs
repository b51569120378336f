//! Expectations about the leader key.

use super::{Evaluation, Evidence, Window};
use crate::{record::TransitionKind, scenario::Expression};
use netsplit_model::policy::Role;

pub(super) fn lost(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let Some(leader) = &evidence.roles.leader else { return no_leader("leader lost") };
    let what = format!("{leader} loses the leader key");
    window.judge_first(&what, evidence, |from| {
        evidence.first_change(from, |change| change.what.ends_a_leadership()).map(|lost| lost.at)
    })
}

pub(super) fn elected(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    let Some(leader) = &evidence.roles.leader else { return no_leader("new leader") };
    let what = format!("another leader than {leader}");
    let found = |from| evidence.first_change(from, |change| change.elects_another_than(Some(leader)));
    let mut evaluation = window.judge_first(&what, evidence, |from| found(from).map(|elected| elected.at));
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

/// Checks that the same node held the leader key from the first cut on: for this long after the zero, or to the end.
pub(super) fn unchanged(evidence: &Evidence<'_>, length: Option<&Expression>) -> Evaluation {
    let Some(leader) = &evidence.roles.leader else { return no_leader("leader unchanged") };
    let (expected, to) = match (length.map(|length| evidence.span(length)).transpose(), evidence.zero) {
        (Err(why), _) => return Evaluation::unknown("leader unchanged", why),
        (Ok(Some(length)), Some(zero)) => {
            let expected = format!("{leader} holds the leader key for {:.1} s", length.as_secs_f64());
            (expected, zero.at + length)
        }
        _ => (format!("{leader} holds the leader key throughout"), evidence.end),
    };
    let from = evidence.first_cut.unwrap_or_default();
    match evidence.first_change(from, |change| change.at <= to && change.what.ends_a_leadership()) {
        None if to > evidence.end => Evaluation::too_early(expected, to.since(evidence.end)),
        None => Evaluation::met(true, expected, "it did"),
        Some(change) => {
            let now = change.to.as_ref().map_or("no node held it".to_owned(), |to| format!("{to} held it"));
            evidence.seen_at(false, expected, &now, change.at)
        }
    }
}

/// Checks that the node holds the leader key at the end of the run.
pub(super) fn is(evidence: &Evidence<'_>, node: &Role) -> Evaluation {
    let nodes = evidence.nodes_of(node);
    if nodes.is_empty() {
        let observed = format!("no node was {node} in this run");
        return Evaluation::unknown(format!("{node} holds the leader key at the end"), observed);
    }
    let expected = format!("{} holds the leader key at the end", nodes.join(" or "));
    let Some(holder) = &evidence.last.leader else {
        return Evaluation::unknown(expected, "the leader key was never seen");
    };
    let mut changes = evidence.transitions.iter();
    let since = changes.rfind(|it| it.what.ends_a_leadership() || it.what == TransitionKind::LeaderElected);
    let (met, observed) = match holder {
        Some(holder) => (nodes.contains(holder), format!("{holder} did")),
        None => (false, "no node did".to_owned()),
    };
    Evaluation::met(met, expected, observed).at(since.map(|since| since.at_s))
}

fn no_leader(expected: &str) -> Evaluation {
    Evaluation::unknown(expected, "no node was seen to hold the leader key when the cut was applied")
}
