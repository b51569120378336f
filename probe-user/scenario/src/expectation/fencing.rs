//! The expectation `fenced`.

use super::{Evaluation, Evidence, ExpectationVerdict, Window, gaps::Sighting};
use netsplit_model::{
    document::{Reported, Table, in_a_row},
    events::Watched,
    policy::{Namer, Role},
};
use netsplit_record::{Fencing, RESOLUTION};

/// Which nodes the cluster has to fence.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ExpectedFencing {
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
        let mut found = match self.at_most {
            Some(0) => none_is_fenced(evidence, window),
            _ => self.one_is_fenced(evidence, window),
        };
        let Some(most) = self.at_most else { return found };
        if most > 0 {
            found.expected = format!("{}, and at most {most} in all", found.expected);
        }
        let mut victims: Vec<_> = seen_fencings(evidence).map(|fencing| &fencing.node).collect();
        victims.sort();
        victims.dedup();
        if victims.len() > most {
            let all: Vec<_> = seen_fencings(evidence).map(Fencing::in_words).collect();
            return Evaluation::met(false, found.expected, all.join("; "));
        }
        if found.verdict != ExpectationVerdict::Pass {
            return found;
        }
        // A host that stays silent can have been fenced, too.
        let others = evidence.nodes.iter().filter(|node| !victims.contains(node));
        let others: Vec<_> = others.cloned().map(Watched::Node).collect();
        let unconfirmed = evidence.history.fencings.iter().find(|fencing| !victims.contains(&&fencing.node));
        match unconfirmed {
            Some(fencing) => Evaluation::unknown(found.expected, format!("unknown: {}", fencing.in_words())),
            None => evidence.hidden_at_the_end(&others, &found.expected).unwrap_or(found),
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
        if let Some(fencing) = seen_fencings(evidence).find(is_meant) {
            let at = fencing.at().max(bounds.from);
            let mut found = window.judge(&what, evidence, bounds, &[], Some(Sighting { earliest: at, at }));
            found.observed = format!("{} {}", fencing.in_words(), found.observed);
            return found;
        }
        let found = window.judge(&what, evidence, bounds, &sources, None);
        if let Some(fencing) = evidence.history.fencings.iter().find(is_meant) {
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
