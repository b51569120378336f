//! Checks the two figures of the standbys.

use netsplit_history::Figure;

use super::{Oracle, RESOLUTION, excuses::ALL};
use crate::{
    Behaviour, System,
    time::{Ms, seconds},
};

/// The time between two positions or reads.
const SAMPLING: Ms = 1000;

impl Oracle<'_> {
    pub(super) fn check_standbys(&mut self) {
        let (truth, figures) = (self.truth, &self.result.figures);
        if self.case.system != System::Patroni {
            if figures.unreplicated.is_some() {
                self.object(
                    "figure unreplicated",
                    format!("{:?}", figures.unreplicated),
                    "no node has a WAL",
                );
            }
            return;
        }
        // No standby reports the position that it gets in the last moment.
        let has_lasted = truth.alone.iter().any(|span| span.to > truth.ended - RESOLUTION);
        self.check_wait("unreplicated", figures.unreplicated.as_ref(), truth.unreplicated(), has_lasted);
        let has_lasted = !truth.at(truth.clients_ended - RESOLUTION).can_read;
        self.check_wait("read outage", figures.read_outage.as_ref(), truth.read_outage(), has_lasted);
    }

    fn has_close_twin(&self) -> bool {
        // The leader passes a twin that is fewer rows ahead before its next positions show that.
        const CLOSE: usize = 50;
        let Behaviour { stays_broken, twin, .. } = self.case.behaviour;
        stays_broken && twin.is_some_and(|ahead| ahead < CLOSE) && self.truth.new_leader().is_some()
    }

    /// WAL positions and reads come once a second, so each end of a wait can be wrong by that.
    fn check_wait(&mut self, name: &str, figure: Option<&Figure>, length: Ms, has_lasted: bool) {
        let is_hidden = self.is_hidden(ALL) || self.is_start_hidden();
        let slack = seconds(self.slack + RESOLUTION);
        let is_right = match figure.and_then(|figure| Some((figure.value?, figure.at_least))) {
            None => is_hidden,
            Some((said, _)) if said > seconds(length) + slack => false,
            Some((_, true)) if is_hidden => true,
            // A position on a twin timeline that is close to the leader's looks like one that the standby has received.
            Some((_, true)) if name == "unreplicated" && self.has_close_twin() => true,
            // While no client writes, no position shows that a wait goes on.
            Some((said, true)) if has_lasted => {
                said >= seconds(length.saturating_sub(self.truth.ended - self.truth.clients_ended)) - slack
            }
            // The manual makes 0 of a wait that was seen to be shorter than the resolution.
            Some((said, false)) if said <= 0.0 => length <= self.slack + RESOLUTION + SAMPLING,
            Some((said, at_least)) => said >= seconds(length) - slack && (!at_least || has_lasted),
        };
        if !is_right {
            let truth = format!("the truth is {:.2}", seconds(length));
            self.object(format!("figure {name}"), format!("{figure:?}"), truth);
        }
    }
}
