//! What a run checks before its first fault, and after it has put everything back.

use std::time::Duration;

use super::{
    attempt::{Attempt, EarlyEnd, event},
    live::RunNotice,
};
use netsplit_base::clock::BootInstant;
use netsplit_history::{
    Health, History, by_group, health, in_any_group, in_order, lacks_for_a_fault, put_back, zero,
};
use netsplit_protocol::events::{Checkpoint, Environment, Event};

/// A run says what it waits for only after this time.
pub(super) const QUIET: Duration = Duration::from_secs(5);

/// How long a run still watches a cluster that became healthy just before its limit.
const LAST_LOOK: Duration = Duration::from_secs(4);

/// An agent reports a stall this long after its end, at the latest.
const REPORTED: Duration = Duration::from_millis(750);

/// A place that was cut off has some time to come back. Until it has, it is unknown whether it is stranded.
fn each_place_writes(events: &[Event]) -> bool {
    let Some(zero) = zero(events) else { return true };
    let history = History::of(&in_order(events), zero);
    let places = history.places();
    let mut waits = places.iter().flat_map(|place| &place.clients).flat_map(|client| client.waits());
    places.len() < 2 || waits.all(|(_, wait)| wait.end.is_some() || !wait.is_stop())
}

impl Attempt<'_> {
    /// Waits until a fault may begin: the cluster is healthy, every node has what the clients need, and the clients write steadily.
    pub(super) fn check_baseline(&mut self) -> Result<(), EarlyEnd> {
        let (nodes, patience) = (self.inventory.names(), self.waits.for_health(self.inventory));
        let lacks = |events: &[Event]| {
            in_any_group(events, |own| lacks_for_a_fault(&in_order(own), &nodes, BootInstant::now()))
        };
        let mut holds = self.wait(QUIET.min(patience), |events| lacks(events).is_empty())?;
        if !holds {
            let what = format!("waiting for a steady cluster: {}", lacks(self.live.events()).join("; "));
            self.progress.notice(RunNotice::Waiting(&what));
            holds = self.wait(patience.saturating_sub(QUIET), |events| lacks(events).is_empty())?;
        }
        if !holds {
            let lacks = lacks(self.live.events()).join("; ");
            let seconds = patience.as_secs();
            return Err(EarlyEnd::Failed(format!(
                "the cluster was not steady within {seconds} s, so no fault began: {lacks}"
            )));
        }
        self.sink.send(event(Checkpoint::Baseline));
        Ok(())
    }

    pub(super) fn time_for_recovery(&self) -> Option<Duration> {
        self.live.events().iter().find_map(Event::after::<Environment>)?.recovery()
    }

    /// Waits until the cluster is healthy, as long as `[accept]` allows. The verdict judges the result.
    pub(super) fn wait_for_recovery(&mut self) -> Result<(), EarlyEnd> {
        let Some(limit) = self.time_for_recovery().filter(|_| !self.has_given_up_a_host) else {
            return Ok(());
        };
        let from = put_back(&in_order(self.live.events())).unwrap_or_else(BootInstant::now);
        let nodes = self.inventory.names();
        let states = |events: &[Event], at| -> Vec<_> {
            by_group(events).iter().map(|group| health(&in_order(&group.events), &nodes, from, at)).collect()
        };
        let is_healthy =
            |events: &[Event], at| states(events, at).iter().all(|it| matches!(it, Health::Since { .. }));
        let left = || (from + limit).since(BootInstant::now());
        if !self.wait(QUIET.min(left()), |events| is_healthy(events, BootInstant::now()))? {
            let what =
                format!("waiting for a healthy cluster, for at most {:.0} s", left().as_secs_f64().ceil());
            self.progress.notice(RunNotice::Waiting(&what));
        }
        loop {
            if !self.wait(left(), |events| is_healthy(events, BootInstant::now()))? {
                self.wait(LAST_LOOK, |events| {
                    !states(events, BootInstant::now()).contains(&Health::Unsettled)
                })?;
                return Ok(());
            }
            let seen = BootInstant::now();
            self.wait(REPORTED, |_| false)?;
            if is_healthy(self.live.events(), seen) && is_healthy(self.live.events(), BootInstant::now()) {
                self.sink.send(event(Checkpoint::Healthy).seen_at(seen));
                return self.wait(left(), each_place_writes).map(drop);
            }
            if left().is_zero() {
                return Ok(());
            }
        }
    }
}
