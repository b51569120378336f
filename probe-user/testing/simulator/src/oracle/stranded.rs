//! Checks the figure of stranded places.

use super::{Oracle, PACE, RESOLUTION, excuses::ALL};
use crate::{
    Fault, System,
    case::NODES,
    time::{Ms, Span, seconds},
};

impl Oracle<'_> {
    /// Returns the longest time in which a node took no writes. A client can miss a short moment between two such times.
    pub(super) fn longest_refusal(&self, node: usize) -> Ms {
        let spans = self.truth.refusals(|state| state.nodes[node].takes_writes);
        let near = spans.chunk_by(|one, next| next.from - one.to < PACE);
        near.map(|same| same[same.len() - 1].to - same[0].from).max().unwrap_or_default()
    }

    /// Returns the time in which a node took no writes, while the cluster did.
    fn alone(&self, node: usize) -> Ms {
        let spans = self.truth.refusals(|state| !state.is_available || state.nodes[node].takes_writes);
        spans.into_iter().map(Span::length).sum()
    }

    pub(super) fn check_stranded(&mut self) {
        let figure = self.result.figures.stranded.clone();
        if self.case.system != System::Quorum {
            if figure.is_some() {
                self.object(
                    "figure stranded",
                    format!("{figure:?}"),
                    "only the applications have a route that is meant to serve",
                );
            }
            return;
        }
        // A node that is isolated or stopped is no harm of the cluster, unless it never comes back, or the cluster has reset it.
        let least = match self.case.script.faults[..] {
            [Fault::Link { node }] => self.alone(node),
            _ => 0,
        };
        let most = if self.case.behaviour.stays_broken {
            (0..NODES.len()).map(|node| self.alone(node)).max().unwrap_or_default()
        } else {
            self.truth.fenced().map_or(least, |node| self.alone(node))
        };
        let (is_hidden, slack) = (self.is_hidden(ALL), self.slack + RESOLUTION);
        let (value, is_open) =
            figure.as_ref().map_or((None, true), |it| (it.value, it.at_least || it.value.is_none()));
        let said = value.unwrap_or_default();
        let is_too_long = !is_hidden && (said > seconds(most + slack) || most == 0 && said > 0.0);
        let at_the_end = self.truth.at(self.truth.clients_ended);
        let may_be_bound = is_hidden || at_the_end.nodes.iter().any(|node| !node.takes_writes);
        let is_too_short = !(is_open && may_be_bound) && said + seconds(slack) < seconds(least);
        if is_too_long || is_too_short || value.is_none() && !self.truth.is_disturbed() {
            let truth = format!("the truth is between {:.2} and {:.2}", seconds(least), seconds(most));
            self.object("figure stranded", format!("{figure:?}"), truth);
        }
    }
}
