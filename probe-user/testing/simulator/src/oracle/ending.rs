//! Checks how the outage is said to have ended.

use netsplit_history::OutageEnd;

use super::{Fact, Oracle, excuses::Need, is_stop};
use crate::{
    Ending,
    time::{Ms, Span},
};

impl Oracle<'_> {
    pub(super) fn check_ending(&mut self) {
        let is_hidden = self.is_hidden(&[Need::Clients]);
        let longest = self.truth.longest_outage();
        let said = &self.result.figures.outage_end;
        let is_right = match said {
            None => is_hidden || is_stop(longest) != Fact::True,
            Some(OutageEnd::Unknown) => {
                is_hidden || self.truth.cut_short_by() > 0 || self.begins_at_the_clean_up()
            }
            Some(end) => self.truth.outages().into_iter().any(|outage| {
                // Only a gap can make a shorter outage stand for the run, if the cluster has ended it.
                let can_be_meant = end.needed_help() || is_hidden || outage.length() + self.slack >= longest;
                can_be_meant && self.has_ended_so(outage, end)
            }),
        };
        if !is_right {
            self.object("end of the outage", format!("{said:?}"), "it did not end so");
        }
    }

    /// Returns whether an outage began between the steps of the clean-up. The record cannot show whether a later step was needed to end it.
    fn begins_at_the_clean_up(&self) -> bool {
        let Some((from, to)) = self.truth.clean_up.zip(self.truth.restored) else { return false };
        let clean_up = Span { from, to }.widened(self.slack);
        self.case.script.stops_a_server()
            && self.truth.outages().iter().any(|outage| clean_up.contains(outage.from))
    }

    fn has_ended_so(&self, outage: Span, end: &OutageEnd) -> bool {
        let truth = self.truth;
        let is_near = |at: Option<Ms>| at.is_some_and(|at| outage.widened(self.slack).contains(at));
        let is_inside = |at: Option<Ms>| at.is_some_and(|at| outage.from + self.slack < at && at < outage.to);
        // The last write can be acknowledged in the step in which the clients end.
        let is_over = outage.to <= truth.clients_ended && truth.at(outage.to).is_available;
        // The other nodes elect a successor whether or not the first leader returns.
        let has_failed_over = truth.at(outage.to).leader != Some(0);
        match end {
            OutageEnd::Nothing => is_near(Some(truth.clients_ended)),
            OutageEnd::CleanUp => is_over && is_near(truth.clean_up),
            OutageEnd::Revert => {
                is_over && !is_inside(truth.clean_up) && (is_near(truth.cut_due) || is_near(truth.cut_ended))
            }
            OutageEnd::Step { .. } => {
                let was_needed = !has_failed_over || self.is_hidden(&[Need::Lead, Need::Clients]);
                is_over && was_needed && self.case.script.ending != Ending::Open && is_near(truth.stop_due)
            }
            OutageEnd::Cluster => {
                // The reset of a host is the cluster's own reaction.
                let reverted = truth.cut_ended.filter(|_| truth.fenced().is_none());
                is_over && (has_failed_over || !is_inside(reverted) && !is_inside(truth.stop_ended))
            }
            OutageEnd::Several { after } => after.iter().all(|end| match end {
                OutageEnd::Revert => is_over && (is_near(truth.cut_due) || is_near(truth.cut_ended)),
                other => self.has_ended_so(outage, other),
            }),
            _ => false,
        }
    }
}
