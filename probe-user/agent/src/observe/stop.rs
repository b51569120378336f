//! The signal with which a watch ends its observers.

use std::time::Duration;

use tokio::sync::watch;

/// The watch's side. Creates [`StopSignal`]s and asks them all to stop.
#[derive(Debug)]
pub(super) struct Stopper {
    asked: watch::Sender<Option<Duration>>,
}

/// One observer's side.
#[derive(Clone, Debug)]
pub(super) struct StopSignal {
    asked: watch::Receiver<Option<Duration>>,
}

impl Stopper {
    pub(super) fn new() -> Self {
        Self { asked: watch::Sender::new(None) }
    }

    pub(super) fn handle(&self) -> StopSignal {
        StopSignal { asked: self.asked.subscribe() }
    }

    /// Asks all observers to stop, and to take at most `last_check` for their last check.
    pub(super) fn stop(&self, last_check: Duration) {
        self.asked.send_replace(Some(last_check));
    }
}

impl StopSignal {
    pub(super) async fn asked(&mut self) {
        // An error means that the sender was dropped, which is a stop as well.
        let _ = self.asked.wait_for(Option::is_some).await;
    }

    /// Returns how long the last check may take: zero if the watch was dropped.
    pub(super) fn last_check(&self) -> Duration {
        self.asked.borrow().unwrap_or_default()
    }
}
