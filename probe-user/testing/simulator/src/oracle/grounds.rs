//! Checks the four grounds.

use netsplit_history::Accepted;

use super::{
    Fact, Oracle, PACE,
    excuses::{ALL, Need},
};
use crate::{
    Behaviour, Hindrance, Recovery, System,
    time::{START, Span, seconds},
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
        let may_be_open = self.case.script.limits.recovery == Recovery::Any
            || self.is_recovery_hidden()
            || self.has_late_twin();
        let is_steady = if self.is_start_hidden() { Fact::Close } else { Fact::True };
        let all = [
            ("baseline", &grounds.baseline, is_steady, false),
            ("fault", &grounds.fault, self.have_faults_held(), false),
            ("coverage", &grounds.coverage, self.was_all_seen(), truth.is_disturbed()),
            ("recovery", &grounds.recovery, self.has_recovered(), may_be_open),
        ];
        for (name, ground, fact, may_be_open) in all {
            let said = format!("{:?}: {}", ground.holds, ground.said);
            match (ground.holds, fact) {
                (Accepted::Yes, Fact::False) => {
                    self.object(format!("ground {name}"), said, "it does not hold");
                }
                (Accepted::No, Fact::True) => self.object(format!("ground {name}"), said, "it holds"),
                (Accepted::Unknown, Fact::True | Fact::False) if !may_be_open => {
                    self.object(format!("vague ground {name}"), said, "no gap touches it");
                }
                _ => {}
            }
        }
        if let Some((said, restored)) = grounds.healthy_after_s.zip(truth.restored) {
            let after = self.healthy_since().map(|since| seconds(since.saturating_sub(restored)));
            // A shorter pause of writes is no outage, and so does not delay the recovery.
            let slack = seconds(self.slack.max(self.pause_at_revert()));
            let store_back = seconds(self.store_back().saturating_sub(restored));
            if after.is_none_or(|after| {
                said < after - slack - seconds(self.short_stall())
                    || said > after.max(store_back) + slack + seconds(self.to_catch_up())
            }) {
                self.object("healthy_after_s", said.to_string(), format!("the truth is {after:?}"));
            }
        }
    }

    pub(super) fn is_start_hidden(&self) -> bool {
        match self.truth.first_fault {
            Some(fault) => self.is_hidden_between(&[Need::Clients], START, fault),
            None => self.is_hidden(ALL),
        }
    }

    pub(super) fn is_recovery_hidden(&self) -> bool {
        self.is_hidden_between(ALL, self.truth.restored.unwrap_or(START), self.truth.ended)
            || self.has_ended_blindly()
    }

    /// Returns whether each fault lasted as written. One that was late may make the run invalid.
    pub(super) fn have_faults_held(&self) -> Fact {
        let faults = Span { from: self.truth.zero(), to: self.truth.restored.unwrap_or_default() };
        let mut all = self.truth.schedule.0.iter();
        if all.any(|(it, span)| *it == Hindrance::Suspended && span.overlap(faults) > 0) {
            return Fact::Close;
        }
        let is_late = self.truth.ends().any(|(due, ended)| ended > due + PACE);
        self.at_most(self.truth.cut_short_by(), 0).min(if is_late { Fact::Close } else { Fact::True })
    }

    /// Returns whether nothing was hidden from the first fault until the runner ended the clients.
    fn was_all_seen(&self) -> Fact {
        let watched = Span { from: self.truth.zero(), to: self.truth.end_asked.unwrap_or_default() };
        let hidden = self.truth.schedule.0.iter().map(|(hindrance, span)| match hindrance {
            Hindrance::Late(_)
            | Hindrance::SlowUnmarked(_)
            | Hindrance::Undone
            | Hindrance::Suspended
            | Hindrance::Behind => 0,
            // A write in flight goes on, and only a longer silence shows.
            Hindrance::Silent(_) => span.overlap(watched).saturating_sub(2000),
            _ => span.overlap(watched),
        });
        let longest = hidden.max().unwrap_or_default();
        self.at_most(longest.saturating_sub(PACE), 0)
    }

    /// Returns how much later than the cluster's own lists a follower can be seen to have the leader's rows.
    pub(super) fn to_catch_up(&self) -> u64 {
        let Behaviour { lag, rejoin, reads_fail, stall, .. } = self.case.behaviour;
        // Without Patroni, a node says that it follows before it does.
        let until_it_streams = if self.case.system == System::Patroni { 0 } else { rejoin };
        // The leader's position, the follower's, and the reads come once a second.
        let sampling = if stall.is_some() || self.is_recovery_hidden() { 1000 } else { reads_fail.min(1000) };
        until_it_streams + if lag > 0 { lag + 2000 } else { sampling }
    }

    /// Returns when the store last began to answer the observer again. Recovery includes the store.
    fn store_back(&self) -> u64 {
        let unseen = self.truth.schedule.0.iter().filter(|(it, _)| *it == Hindrance::StoreUnseen);
        unseen.map(|(_, span)| span.to).filter(|to| *to < self.truth.ended).max().unwrap_or_default()
    }

    /// Returns whether a standby began to stream from a twin timeline so late that its standstill cannot show before the end.
    fn has_late_twin(&self) -> bool {
        // The leader has to pass it and to report that, and then a standstill takes 3 s.
        const TO_SHOW: u64 = 6000;
        let stalls = self.truth.spans(|state| state.nodes.iter().any(|node| node.is_stalled));
        self.case.behaviour.twin.is_some()
            && stalls.last().is_some_and(|stall| stall.from + TO_SHOW > self.truth.ended)
    }

    fn pause_at_revert(&self) -> u64 {
        let pause = self.case.behaviour.hiccup;
        if super::is_stop(pause) == Fact::True { 0 } else { pause + 100 }
    }

    /// Returns the length of a stall that the cluster lacked last, if it was below the resolution. By the manual, that delays no recovery.
    fn short_stall(&self) -> u64 {
        let stalls =
            self.truth.spans(|state| state.is_available && state.nodes.iter().any(|node| node.is_stalled));
        let last = stalls.into_iter().find(|stall| Some(stall.to) == self.healthy_since());
        last.map(Span::length).filter(|length| super::is_stop(*length) != Fact::True).unwrap_or_default()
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
            Recovery::Within(limit) => {
                let caught_up = self.healthy_since().map(|since| since.max(restored) + self.to_catch_up());
                let at_the_latest = self.within(caught_up, restored, limit).max(Fact::Close);
                self.within(self.healthy_since(), restored, limit).min(at_the_latest)
            }
        }
    }
}
