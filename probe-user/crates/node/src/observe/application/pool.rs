//! Sends rounds of concurrent requests. One request at a time can use the same connection or worker for ever.

use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::time::sleep;

use super::probe::{Outcome, Probe};

use netsplit_protocol::events::AppRounds;

/// The numbers of concurrent requests that are tried, until the healthy application bears one.
const WIDTHS: [usize; 3] = [16, 8, 4];

/// This many rounds in a row must succeed.
const GOOD_ROUNDS: usize = 5;

const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Pool<'p> {
    pub(super) application: String,
    pub(super) probe: &'p Probe,
}

impl Pool<'_> {
    pub(super) async fn before_the_fault(&self) -> AppRounds {
        let mut rounds = self.rounds(WIDTHS[0], self.probe.limit).await;
        for width in &WIDTHS[1..] {
            if rounds.failed > 0 {
                sleep(self.probe.limit).await;
                rounds = self.rounds(*width, self.probe.limit).await;
            }
        }
        rounds
    }

    /// A sound pool can fail once for each old connection. So the rounds begin again until `within` is over. The pauses grow, so that
    /// luck gets few chances.
    pub(super) async fn after_the_recovery(&self, width: usize, within: Duration) -> AppRounds {
        let (began, mut pause) = (Instant::now(), PAUSE);
        loop {
            // A request that hangs takes its connection out of the pool, so a later round would not meet it.
            let limit = within.saturating_sub(began.elapsed()).max(self.probe.longest());
            let rounds = self.rounds(width, limit).await;
            if rounds.failed == 0 || began.elapsed() >= within {
                return rounds;
            }
            pause *= 2;
            sleep(pause.min(within.saturating_sub(began.elapsed()))).await;
        }
    }

    /// Ends with the first round in which a request fails.
    async fn rounds(&self, requests: usize, limit: Duration) -> AppRounds {
        let ask = async |_| match self.probe.ask_within(limit).await {
            Outcome::Works => None,
            Outcome::Fails(why) | Outcome::NoAnswer(why) | Outcome::OwnTrouble(why) => Some(why),
        };
        let mut errors = Vec::new();
        for _ in 0..GOOD_ROUNDS {
            // A request that hangs ends last, so its error is the one that is named.
            let round: FuturesUnordered<_> = (0..requests).map(ask).collect();
            errors.extend(round.collect::<Vec<_>>().await.into_iter().flatten());
            if !errors.is_empty() {
                break;
            }
            sleep(PAUSE).await;
        }
        AppRounds {
            application: self.application.clone(),
            requests,
            failed: errors.len(),
            error: errors.pop(),
        }
    }
}

/// Returns how many concurrent requests an application gets whose answers took `usual` before the fault, and take `now`. A queue of
/// netsplit's own requests must not make a slower application miss its `limit`.
pub(super) fn bearable(width: usize, usual: Duration, now: Duration, limit: Duration) -> usize {
    if now <= 2 * usual {
        return width;
    }
    let fitting = usize::try_from(limit.as_nanos() / (2 * now).as_nanos()).unwrap_or(width);
    // A single request shows no more than the probe does.
    if fitting < 2 { 0 } else { fitting.min(width) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_application_that_became_slow_gets_fewer_requests() {
        for (usual, now, expected) in [(5, 30, 16), (400, 450, 16), (5, 400, 2), (5, 900, 0)] {
            let [usual, now, limit] = [usual, now, 2000].map(Duration::from_millis);
            assert_eq!(bearable(16, usual, now, limit), expected);
        }
    }
}
