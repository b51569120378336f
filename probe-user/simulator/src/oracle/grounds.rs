//! Checks the four grounds.

use netsplit_judge::record::Accepted;

use super::{Fact, Oracle};
use crate::{
    Hindrance, Recovery,
    time::{Span, seconds},
    truth::State,
};

impl Oracle<'_> {
    pub(super) fn check_grounds(&mut self) {
        let (truth, grounds) = (self.truth, &self.result.grounds);
        if truth.first_fault.is_none() {
            if grounds.baseline.holds == Accepted::Yes {
                self.object("ground baseline", &grounds.baseline.said, "no fault began");
            }
            return;
        }
        if !truth.was_ready {
            self.object("baseline", "the first fault may begin", "a standby lacked the clients' table");
        }
        // The run does not wait for a recovery that the scenario does not ask for.
        let may_be_open = self.case.script.limits.recovery == Recovery::Any;
        let is_steady = if self.is_disturbed { Fact::Close } else { Fact::True };
        let all = [
            ("baseline", &grounds.baseline, is_steady, false),
            ("fault", &grounds.fault, self.has_cut_held(), false),
            ("coverage", &grounds.coverage, self.was_all_seen(), false),
            ("recovery", &grounds.recovery, self.has_recovered(), may_be_open),
        ];
        for (name, ground, fact, may_be_open) in all {
            let said = format!("{:?}: {}", ground.holds, ground.said);
            match (ground.holds, fact) {
                (Accepted::Yes, Fact::False) => {
                    self.object(format!("ground {name}"), said, "it does not hold");
                }
                (Accepted::No, Fact::True) => self.object(format!("ground {name}"), said, "it holds"),
                (Accepted::Unknown, Fact::True | Fact::False) if !self.is_disturbed && !may_be_open => {
                    self.object(format!("vague ground {name}"), said, "nothing disturbed the run");
                }
                _ => {}
            }
        }
        if let Some((said, restored)) = grounds.healthy_after_s.zip(truth.restored) {
            let after = self.healthy_since().map(|since| seconds(since.saturating_sub(restored)));
            // A shorter pause of writes is no outage, and so does not delay the recovery.
            if after
                .is_none_or(|after| (after - said).abs() > seconds(self.slack.max(self.pause_at_revert())))
            {
                self.object("healthy_after_s", said.to_string(), format!("the truth is {after:?}"));
            }
        }
    }

    pub(super) fn has_cut_held(&self) -> Fact {
        self.at_most(self.truth.cut_short_by(), 0)
    }

    /// Returns whether nothing was hidden from the first fault until the runner ended the clients.
    fn was_all_seen(&self) -> Fact {
        let watched = Span { from: self.truth.zero(), to: self.truth.end_asked.unwrap_or_default() };
        let hidden = self.truth.schedule.0.iter().map(|(hindrance, span)| match hindrance {
            Hindrance::Late(_) | Hindrance::SlowUnmarked(_) => 0,
            // A write in flight goes on, and only a longer silence shows.
            Hindrance::Silent(_) => span.overlap(watched).saturating_sub(2000),
            _ => span.overlap(watched),
        });
        let longest = hidden.max().unwrap_or_default();
        self.at_most(longest.saturating_sub(super::PACE), 0)
    }

    fn pause_at_revert(&self) -> u64 {
        let pause = self.case.behaviour.hiccup;
        if super::is_stop(pause) == Fact::True { 0 } else { pause + 100 }
    }

    /// Returns since when the cluster was healthy, if it was so when the run ended.
    fn healthy_since(&self) -> Option<u64> {
        self.truth
            .spans(State::is_healthy)
            .last()
            .filter(|span| span.to == self.truth.ended)
            .map(|span| span.from)
    }

    /// Returns whether the cluster became healthy in the time that the scenario allows.
    pub(super) fn has_recovered(&self) -> Fact {
        let Some(restored) = self.truth.restored else { return Fact::Close };
        // Recovery includes the store. If the store does not answer the observer, the record does not show whether it runs.
        if self.truth.schedule.0.iter().any(|(it, span)| {
            *it == Hindrance::StoreUnseen && span.to > restored && span.from < self.truth.ended
        }) {
            return self.healthy_since().map_or(Fact::False, |_| Fact::Close);
        }
        match self.case.script.limits.recovery {
            Recovery::Any | Recovery::Usual => self.healthy_since().is_some().into(),
            Recovery::Within(limit) => self.within(self.healthy_since(), restored, limit),
        }
    }
}
