//! How much two runs of an unchanged cluster differ.

use std::time::Duration;

use serde::Serialize;

use netsplit_check::verdict::RunResult;
use netsplit_history::{ClientResult, WRITE_PAUSE};
use netsplit_protocol::events::{Environment, Event, Source};
use netsplit_spec::{
    clients::{APP, ClientPlan, Does},
    cluster::HaproxyChecks,
};

/// The interval in Patroni's example of `haproxy.cfg`. Only the record of a lab has the real one.
const USUAL_CHECK_S: f64 = 3.0;

/// The periods that a fault can meet at any point, in seconds, and the pace of the clients.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Noise {
    /// Patroni's `loop_wait`, or a quarter of another system's `failover`.
    pub cluster_s: f64,
    /// The interval of the proxy's checks. 0 without a proxy.
    pub proxy_s: f64,
    /// The timeout of netsplit's client.
    pub client_s: f64,
    /// The rate of the clients that count.
    pub writes_per_second: f64,
}

impl Noise {
    pub(super) fn of(result: &RunResult, events: &[Event]) -> Self {
        let environment = result.environment.as_ref();
        let has_proxy = events.iter().any(|event| event.source == Source::Haproxy);
        let plan = events.iter().filter_map(Event::after::<ClientPlan>).find(|plan| plan.name == APP);
        let writers = result.clients.iter().filter(|client| client.counts && client.does == Does::Write);
        Self {
            cluster_s: environment.map_or(0.0, round_s),
            proxy_s: if has_proxy { environment.and_then(check_s).unwrap_or(USUAL_CHECK_S) } else { 0.0 },
            client_s: plan.and_then(|plan| plan.timeout.0).unwrap_or(WRITE_PAUSE).as_secs_f64(),
            writes_per_second: writers.map(rate).fold(0.0, |sum, rate| sum + rate),
        }
    }

    pub fn seconds(self) -> f64 {
        self.cluster_s + self.proxy_s + self.client_s
    }

    pub fn writes(self) -> f64 {
        (self.seconds() * self.writes_per_second).ceil()
    }

    /// Takes the shorter periods, so that a slower setting does not hide its own effect.
    pub(super) fn shared_with(self, other: Self) -> Self {
        Self {
            cluster_s: self.cluster_s.min(other.cluster_s),
            proxy_s: self.proxy_s.min(other.proxy_s),
            client_s: self.client_s.min(other.client_s),
            writes_per_second: self.writes_per_second.max(other.writes_per_second),
        }
    }
}

/// Returns the highest rate of a client, since the time before the fault can be too short to show it.
fn rate(client: &ClientResult) -> f64 {
    let speeds = [client.speed.before, client.speed.under, client.speed.after];
    speeds.into_iter().flatten().map(|speed| speed.per_second).fold(0.0, f64::max)
}

fn round_s(environment: &Environment) -> f64 {
    let loop_wait = Duration::from_secs(environment.timings.loop_wait);
    environment.described_failover().map_or(loop_wait, |failover| failover / 4).as_secs_f64()
}

fn check_s(environment: &Environment) -> Option<f64> {
    let checks = HaproxyChecks::of_lab(environment.timings, &environment.lab.as_ref()?.set);
    Some(f64::from(checks.inter) / 1e3)
}
