//! The expectation `fenced`.

use std::collections::BTreeSet;

use super::{Evaluation, Evidence, ExpectationVerdict, Window, gaps::Sighting};
use netsplit_history::{Fencing, RESOLUTION};
use netsplit_protocol::events::Watched;
use netsplit_spec::{
    document::{Reported, Table, in_a_row},
    policy::{Namer, Role},
};

/// Which nodes the cluster has to fence.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpectedFencing {
    /// One of these has to be fenced.
    pub(super) node: Role,
    /// The same in a cluster of two nodes, of which neither has a majority.
    on_two_nodes: Option<Role>,
    /// How many nodes may be fenced in the whole run. With 0, none has to be.
    at_most: Option<usize>,
}

impl ExpectedFencing {
    pub(super) fn read(table: &Table<'_>) -> Result<Self, Reported> {
        let role = |key| table.optional(key).map(|value| Role::read(&value, Namer::Step)).transpose();
        let (node, on_two_nodes) = (role("node"), role("on_two_nodes"));
        let at_most =
            table.optional("at_most").map(|value| value.integer(0..=i64::from(u16::MAX))).transpose();
        Ok(Self { node: node?.unwrap_or(Role::All), on_two_nodes: on_two_nodes?, at_most: at_most? })
    }

    pub(super) fn evaluate(&self, evidence: &Evidence<'_>, window: &Window) -> Evaluation {
        match self.at_most {
            None => self.one_is_fenced(evidence, window),
            Some(0) => unless_more_are_fenced(none_is_fenced(evidence, window), evidence, 0),
            Some(most) => {
                let found = self.one_is_fenced(evidence, window);
                let expected = format!("{}, and at most {most} in all", found.expected);
                unless_more_are_fenced(Evaluation { expected, ..found }, evidence, most)
            }
        }
    }

    fn one_is_fenced(&self, evidence: &Evidence<'_>, window: &Window) -> Evaluation {
        let role = self.on_two_nodes.as_ref().filter(|_| evidence.nodes.len() == 2).unwrap_or(&self.node);
        let nodes = evidence.nodes_of(role);
        if nodes.is_empty() {
            let observed = format!("no node was {role} in this run");
            return Evaluation::unknown(format!("{role} is fenced"), observed);
        }
        let what = format!("{} is fenced", in_a_row(&nodes, "or"));
        let bounds = match window.bounds(&what, evidence) {
            Ok(bounds) => bounds,
            Err(evaluation) => return evaluation,
        };
        let is_meant =
            |fencing: &&Fencing| nodes.contains(&fencing.node) && fencing.at() + RESOLUTION >= bounds.from;
        let sources: Vec<_> = nodes.iter().cloned().map(Watched::Node).collect();
        if let Some(fencing) = seen_fencings(evidence).filter(|fencing| !fencing.is_doubtful).find(is_meant) {
            let at = fencing.at().max(bounds.from);
            let found = window.judge(&what, evidence, bounds, &[], Some(Sighting { earliest: at, at }));
            return Evaluation { observed: format!("{}, {}", found.observed, fencing.in_words()), ..found };
        }
        let found = window.judge(&what, evidence, bounds, &sources, None);
        if let Some(fencing) = evidence.history.fencings.iter().find(is_meant) {
            // The window is over, and the node was seen all the time.
            if fencing.down.is_none() && found.verdict == ExpectationVerdict::Fail {
                let observed =
                    format!("{}; it went on answering, so check the fence agent", fencing.in_words());
                return Evaluation { observed, ..found };
            }
            let unconfirmed = format!("unknown: {}", fencing.in_words());
            return Evaluation::unknown(found.expected, unconfirmed).open(evidence, bounds.to());
        }
        match seen_fencings(evidence).next() {
            Some(other) if found.verdict == ExpectationVerdict::Fail => {
                Evaluation { observed: format!("{} instead", other.in_words()), ..found }
            }
            _ => found,
        }
    }
}

/// Returns `found`, unless more than `most` nodes went down, or may have.
fn unless_more_are_fenced(found: Evaluation, evidence: &Evidence<'_>, most: usize) -> Evaluation {
    let victims: BTreeSet<_> = seen_fencings(evidence).map(|fencing| &fencing.node).collect();
    if victims.len() > most {
        let all: Vec<_> = seen_fencings(evidence).map(Fencing::in_words).collect();
        if victims.len() > 1
            && seen_fencings(evidence).all(|fencing| fencing.report.is_none() && !fencing.is_doubtful)
        {
            let observed = format!("{} were reset, as when nodes fence each other", in_a_row(victims, "and"));
            return Evaluation::met(false, found.expected, observed);
        }
        return Evaluation::met(false, found.expected, all.join("; "));
    }
    if found.verdict != ExpectationVerdict::Pass {
        return found;
    }
    if let Some(unconfirmed) =
        evidence.history.fencings.iter().find(|fencing| !victims.contains(&fencing.node))
    {
        return Evaluation::unknown(found.expected, format!("unknown: {}", unconfirmed.in_words()));
    }
    let others = evidence.nodes.iter().filter(|node| !victims.contains(node));
    let others: Vec<_> = others.cloned().map(Watched::Node).collect();
    evidence.hidden_at_the_end(&others, &found.expected).unwrap_or(found)
}

fn none_is_fenced(evidence: &Evidence<'_>, window: &Window) -> Evaluation {
    const WHAT: &str = "no node is fenced";
    match window.bounds(WHAT, evidence) {
        Ok(bounds) if evidence.end < bounds.to() => {
            Evaluation::too_early(evidence, WHAT.to_owned(), bounds.to())
        }
        Ok(_) => Evaluation::met(true, WHAT, "no node was fenced"),
        Err(evaluation) => evaluation,
    }
}

/// Returns the fencings of which netsplit has seen that the host went down.
fn seen_fencings<'e>(evidence: &'e Evidence<'_>) -> impl Iterator<Item = &'e Fencing> {
    evidence.history.fencings.iter().filter(|fencing| fencing.down.is_some())
}
