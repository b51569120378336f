//! Checks the verdict on each expectation.

use netsplit_scenario::ExpectationVerdict;
use netsplit_spec::clients::APP;

use super::{Fact, Oracle, RESOLUTION, excuses::Need, is_stop};
use crate::{
    Expect, Fault, Hindrance, System,
    time::{Ms, Span},
    truth::State,
};

impl Oracle<'_> {
    pub(super) fn check_expectations(&mut self) {
        for (place, expect) in self.case.script.expectations.iter().enumerate() {
            let kind: String = format!("{expect:?}").chars().take_while(char::is_ascii_alphabetic).collect();
            let Some(judged) = self.result.expectations.iter().find(|it| it.name == format!("e{place}"))
            else {
                self.object(format!("expectation {kind}"), "nothing", "the scenario has it");
                continue;
            };
            let said = format!("{:?}: {} ({})", judged.verdict, judged.expected, judged.observed);
            match (judged.verdict, self.is_met(*expect)) {
                (ExpectationVerdict::Pass, Fact::False) => {
                    self.object(format!("expectation {kind}"), said, "it is not met");
                }
                (ExpectationVerdict::Fail, Fact::True) => {
                    self.object(format!("expectation {kind}"), said, "it is met");
                }
                (ExpectationVerdict::Error, _) if !self.may_be_open(*expect) => {
                    self.object(format!("vague expectation {kind}"), said, "no gap touches it");
                }
                _ => {}
            }
        }
    }

    /// Returns whether the expectation may be unknown.
    pub(super) fn may_be_open(&self, expect: Expect) -> bool {
        let (zero, end) = (self.truth.zero(), self.truth.ended);
        let (needs, from, to): (&[Need], _, _) = match expect {
            // The client beside a node that takes no writes pauses, and so cannot tell a pause near the limit from a stop.
            Expect::WritesContinue { all: true } if self.is_met(expect) == Fact::Close => return true,
            // The client beside a node has no power either.
            Expect::WritesContinue { all: true } if self.truth.fenced().is_some() => return true,
            Expect::WritesContinue { all: true } => (&[Need::Clients, Need::Nodes], zero, end),
            Expect::WritesContinue { .. } | Expect::WritesStopAtMost(_) | Expect::WritesBack(_) => {
                (&[Need::Clients], zero, end)
            }
            Expect::WritesStopWithin(limit) => (&[Need::Clients], zero, zero + limit * 1000),
            Expect::LeaderLost(limit) | Expect::NewLeader(limit) => {
                (&[Need::Lead], zero, zero + limit * 1000)
            }
            Expect::LeaderUnchanged => (&[Need::Lead], zero, end),
            Expect::LeaderIs(_) => (&[Need::Lead], end, end),
            Expect::NeverTwoWritable | Expect::TwoWritableAtLeast(_) => (&[Need::Nodes], zero, end),
            Expect::NothingLost { .. } => return self.may_hide_losses() || self.has_ended_first(expect),
            Expect::MemberBack(_) => (&[Need::Clients, Need::Lead, Need::Nodes], zero, end),
        };
        self.is_hidden_between(needs, from, to) || self.has_ended_first(expect)
    }

    /// Returns whether the run, or its fault, has ended before the cluster gave the answer.
    fn has_ended_first(&self, expect: Expect) -> bool {
        let ends_in_outage = !self.truth.at(self.truth.clients_ended).is_available;
        let is_ended_by_clean_up = self
            .truth
            .outages()
            .iter()
            .any(|outage| self.truth.clean_up.is_some_and(|at| outage.widened(self.slack).contains(at)));
        matches!(expect, Expect::NothingLost { .. }) && !self.has_settled()
            || matches!(expect, Expect::WritesStopAtMost(_)) && is_ended_by_clean_up
            || matches!(expect, Expect::WritesStopAtMost(_) | Expect::WritesBack(_)) && ends_in_outage
            || matches!(expect, Expect::NeverTwoWritable | Expect::TwoWritableAtLeast(_))
                && self.truth.first(self.truth.clients_ended, State::is_split).is_some()
    }

    pub(super) fn is_met(&self, expect: Expect) -> Fact {
        let (truth, zero) = (self.truth, self.truth.zero());
        let outages = truth.outages();
        let any_stop =
            |spans: &[Span]| spans.iter().map(|it| is_stop(it.length())).max().unwrap_or(Fact::False);
        let stop_with = |moment: fn(&Span) -> Option<Ms>, limit| {
            let each =
                outages.iter().map(|it| is_stop(it.length()).min(self.within(moment(it), zero, limit)));
            each.max().unwrap_or(Fact::False)
        };
        match expect {
            Expect::WritesContinue { all: true } if self.case.system == System::Quorum => {
                // The client beside a follower writes only once a second.
                let shorter = |span: Span| match span.length() {
                    length if length < RESOLUTION + 2000 => is_stop(length).min(Fact::Close),
                    _ => Fact::True,
                };
                let beside =
                    (0..3).flat_map(|node| truth.refusals(move |state| state.nodes[node].takes_writes));
                !beside.map(shorter).chain([any_stop(&outages)]).max().unwrap_or(Fact::False)
            }
            Expect::WritesContinue { .. } => !any_stop(&outages),
            Expect::WritesStopWithin(limit) => stop_with(|outage| Some(outage.from), limit),
            Expect::WritesStopAtMost(limit) => self.at_most(truth.longest_outage(), limit),
            Expect::WritesBack(limit) => stop_with(|outage| Some(outage.to), limit).max(!any_stop(&outages)),
            Expect::LeaderUnchanged => self.throughout(|state| state.leader == Some(0)),
            Expect::LeaderLost(limit) => self
                .within(truth.leader_lost(), zero, limit)
                .min(!self.throughout(|state| state.leader == Some(0))),
            Expect::NewLeader(limit) => self.within(truth.new_leader(), zero, limit),
            Expect::LeaderIs(node) => {
                let [early, last] =
                    [truth.ended - self.slack, truth.ended].map(|at| truth.at(at).leader == Some(node));
                if early == last { last.into() } else { Fact::Close }
            }
            Expect::NeverTwoWritable => self.at_most(truth.split_brain(), 0),
            Expect::TwoWritableAtLeast(limit) => !self.at_most(truth.split_brain(), limit),
            Expect::NothingLost { all } => (truth.lost_by(|client| all || client == APP) == 0).into(),
            Expect::MemberBack(limit) => self.members_are_back(limit),
        }
    }

    /// Returns whether a condition was always true. A break that is shorter than the resolution may stay unseen.
    fn throughout(&self, holds: impl Fn(&State) -> bool) -> Fact {
        let breaks = self.truth.spans(|state| !holds(state));
        self.at_most(breaks.into_iter().map(Span::length).max().unwrap_or_default(), 0)
    }

    /// Returns the nodes that had a cut or an action.
    pub(super) fn touched(&self) -> impl Iterator<Item = usize> {
        self.case.script.faults.iter().map(
            |(Fault::Cut { node, .. }
             | Fault::Link { node }
             | Fault::Quiet { node, .. }
             | Fault::Stop { node }
             | Fault::Kill { node, .. })| *node,
        )
    }

    fn members_are_back(&self, limit: u64) -> Fact {
        let truth = self.truth;
        let from = if self.case.script.stops_a_server() { truth.stop_due } else { truth.cut_ended };
        // A node that someone else has started is back before its step.
        let Some(from) = from.filter(|_| truth.hindrances().all(|it| it != Hindrance::Undone)) else {
            return Fact::Close;
        };
        let back = truth.first(from + 100, |state| {
            state.standbys_work() && self.touched().all(|node| state.nodes[node].serves)
        });
        // The manual lets the expectation fail for a node that never left.
        let away = truth.spans(|state| self.touched().any(|node| !state.nodes[node].is_member));
        let before = away.into_iter().filter(|span| back.is_none_or(|back| span.from <= back));
        let has_left = !self.at_most(before.map(Span::length).max().unwrap_or_default(), 0);
        let at_the_latest =
            self.within(back.map(|back| back + self.to_catch_up()), from, limit).max(Fact::Close);
        self.within(back, from, limit).min(at_the_latest).min(has_left.max(Fact::Close))
    }
}
