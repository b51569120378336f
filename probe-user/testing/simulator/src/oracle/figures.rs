//! Checks the three figures, and what each client met.

use netsplit_check::verdict::figures::rows;
use netsplit_history::{Accepted, Figure};
use netsplit_spec::clients::{APP, NEW_CONNECTIONS, PATIENT};

use super::{Fact, Oracle, excuses::Need, is_stop};
use crate::{
    case::place,
    time::{Span, seconds},
    truth::State,
};

/// The truth about a figure.
pub(super) struct Measure {
    value: f64,
    /// How far a figure may be from the value.
    slack: f64,
    /// Whether a gap or the manual allows a bound.
    pub(super) may_be_bound: bool,
    pub(super) is_acceptable: Fact,
}

impl Measure {
    fn agrees(&self, said: f64, at_least: bool) -> bool {
        said <= self.value + self.slack && (at_least || said >= self.value - self.slack)
    }
}

impl Oracle<'_> {
    /// Returns the truth about RTO, RPO and split brain.
    pub(super) fn measures(&self) -> [Measure; 3] {
        let (truth, limits) = (self.truth, self.case.script.limits);
        let time = |length, spans: Vec<Span>, limit: Option<u64>, need| Measure {
            value: seconds(length),
            slack: seconds(self.slack),
            may_be_bound: self.is_hidden(&[need]) || spans.into_iter().any(|span| self.is_cut_short(span)),
            is_acceptable: limit.map_or(Fact::True, |limit| self.at_most(length, limit)),
        };
        let lost = truth.lost_by(|client| [APP, NEW_CONNECTIONS].contains(&client));
        let lost = Measure {
            value: count(lost),
            slack: 0.0,
            may_be_bound: !self.has_settled() || self.may_hide_losses(),
            is_acceptable: limits.lost_writes.is_none_or(|limit| lost <= limit).into(),
        };
        let mut split =
            time(truth.split_brain(), truth.spans(State::is_split), limits.split_brain, Need::Nodes);
        if truth.split_brain() == 0 {
            split.slack = 0.0;
        }
        [time(truth.longest_outage(), truth.outages(), limits.outage, Need::Clients), lost, split]
    }

    /// Returns whether a time lasted until the cut ended, until the clean-up, or until the run ended.
    fn is_cut_short(&self, span: Span) -> bool {
        let span = span.widened(self.slack);
        [self.truth.cut_due, self.truth.cut_ended, self.truth.clean_up]
            .into_iter()
            .flatten()
            .any(|end| span.contains(end))
            || span.to > self.truth.clients_ended
    }

    /// Returns whether one node led when the clients ended, no other one said so, and the clients had time to write there.
    pub(super) fn has_settled(&self) -> bool {
        let [before, state] = [super::PACE, 0].map(|early| self.truth.at(self.truth.clients_ended - early));
        let is_settled =
            |state: &State| state.is_available && state.nodes.iter().filter(|node| node.leads).count() == 1;
        is_settled(before) && is_settled(state)
    }

    pub(super) fn check_figures(&mut self) {
        for (row, measure) in rows(&self.result.figures).iter().zip(self.measures()) {
            let Figure { value, at_least, accepted, rests_on, .. } = row.figure;
            let said = format!("{} {}, accepted: {accepted:?} ({rests_on})", row.name, row.value());
            let truth = format!("the truth is {:.2}", measure.value);
            let is_misjudged = matches!(
                (accepted, measure.is_acceptable),
                (Accepted::Yes, Fact::False) | (Accepted::No, Fact::True)
            );
            if is_misjudged || value.is_some_and(|value| !measure.agrees(value, *at_least)) {
                self.object(format!("figure {}", row.term), said, truth);
            } else if (*at_least || value.is_none()) && !measure.may_be_bound {
                self.object(
                    format!("vague figure {}", row.term),
                    said,
                    format!("no gap touches it, and {truth}"),
                );
            }
        }
        self.check_clean_up();
        self.check_clients();
    }

    /// Checks that an outage which lasted when the steps ended is a bound. It may never have ended by itself.
    fn check_clean_up(&mut self) {
        let (Some(at), outage) = (self.truth.clean_up, &self.result.figures.outage) else { return };
        let lasts =
            |span: &Span| span.from + self.slack < at && at < span.to && is_stop(span.length()) == Fact::True;
        let is_closed = outage.value.is_some() && !outage.at_least
            || outage.limit.is_some() && outage.accepted == Accepted::Yes;
        if is_closed && self.truth.outages().iter().any(lasts) {
            self.object(
                "outage without end",
                format!("{outage:?}"),
                "it lasted when the clean-up ended the fault",
            );
        }
    }

    fn check_clients(&mut self) {
        let [outage, ..] = self.measures();
        for client in &self.result.clients {
            let name = &client.name;
            // The other clients write less often than `app`.
            let pace = if name == APP {
                0.0
            } else if name == PATIENT {
                2.0
            } else {
                1.0
            };
            let mut own = Measure { slack: outage.slack + pace, ..outage };
            if let Some(node) = client.machine.as_deref().filter(|_| client.beside).map(place) {
                // After a refusal, the client beside a follower pauses for a second more.
                own = Measure { value: seconds(self.longest_refusal(node)), slack: own.slack + 1.0, ..own };
            }
            if let Some(said) = client.outage.filter(|said| !own.agrees(*said, client.outage_at_least)) {
                let bound = if client.outage_at_least { "at least " } else { "" };
                let said = format!("{name} could not write for {bound}{said} s");
                self.object("outage of a client", said, format!("the truth is {:.2}", own.value));
            }
            let lost = self.truth.lost_by(|it| it == name);
            if let Some(said) =
                client.lost_writes.filter(|said| *said > lost || *said < lost && self.has_settled())
            {
                self.object(
                    "lost writes of a client",
                    format!("{name} lost {said}"),
                    format!("it lost {lost}"),
                );
            }
        }
    }
}

fn count(rows: u64) -> f64 {
    u32::try_from(rows).map_or(f64::INFINITY, f64::from)
}
