//! What the clients of all systems share: their pace, and how they stop.

use std::time::Duration;

use tokio::time::{Interval, MissedTickBehavior, interval, sleep};

use super::observers::StopSignal;
use netsplit_model::{clock::BootInstant, events::Trouble};

/// The watch is ready when this was seen: one completed write of `app`.
pub(super) const WRITES: &str = "client write";

/// The error of a write that was in flight when its client was stopped.
pub(super) const ENDED_FIRST: &str = "the run ended first";

/// How long a running operation may continue after its client is stopped.
const LAST_GRACE: Duration = Duration::from_millis(400);

/// The pace of a client's operations.
pub(super) struct Pace(Interval);

impl Pace {
    pub(super) fn new(period: Duration) -> Self {
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        ticks.reset();
        Self(ticks)
    }

    /// Waits for the next period, or for `pause` after a failure. Returns `false` if the client is stopped.
    pub(super) async fn next(&mut self, pause: Option<Duration>, stop: &mut StopSignal) -> bool {
        let due = async {
            match pause {
                Some(pause) => {
                    sleep(pause).await;
                    self.0.reset();
                }
                None => drop(self.0.tick().await),
            }
        };
        tokio::select! {
            biased;
            () = stop.asked() => false,
            () = due => true,
        }
    }
}

/// Waits for `work`, and only a little longer after the client is stopped.
pub(super) async fn unless_stopped<T>(mut stop: StopSignal, work: impl Future<Output = T>) -> Option<T> {
    let stopped = async {
        stop.asked().await;
        sleep(LAST_GRACE).await;
    };
    tokio::select! {
        done = work => Some(done),
        () = stopped => None,
    }
}

pub(super) fn milliseconds(since: BootInstant) -> u64 {
    u64::try_from(BootInstant::now().since(since).as_millis()).unwrap_or(u64::MAX)
}

/// Reports a problem of a client that says nothing about the cluster.
pub(super) fn trouble(client: &str, what: &str) -> Trouble {
    Trouble(format!("the client `{client}` {what}"))
}
