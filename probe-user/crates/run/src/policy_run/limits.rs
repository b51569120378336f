//! The default limits of a cut's run. The inventory's `[accept]` overrides them.

use std::time::Duration;

use super::{LeaderEvent, RunTimes};
use netsplit_history::FigureKind;
use netsplit_spec::{
    accept::{Accept, CountLimit, TimeLimit},
    clients::Does,
    cluster::Inventory,
    system::System,
};

/// A client writes this many rows in a second. Asynchronous replication can lose them in any crash.
pub(crate) const LAST_WRITES: u32 = 10;

const MOST_OUTAGES: u32 = 3;

/// Returns the longest outage that is no harm, if the inventory has no limit.
pub(crate) fn default_outage(cluster: &Inventory) -> Duration {
    let Some(system) = cluster.system_facts() else {
        // Patroni's failover begins when the leader key expires.
        return cluster.timings.ttl() + Duration::from_secs(cluster.timings.loop_wait + 8);
    };
    // A client can begin a write to the old leader at the last moment.
    let failover = system.failover.map_or_default(|period| period.0);
    let write = cluster.system.as_ref().map_or_default(System::timeout);
    failover + write.max(failover / 2)
}

/// Returns the limits of a run. A map also shows an outage or a failed recovery that `any` accepts, so they get its own limits then.
pub(crate) fn of_a_run(own: &Accept, times: RunTimes) -> Accept {
    let time = |own: Option<TimeLimit>, default_s| {
        own.filter(|own| *own != TimeLimit::Any).or(Some(TimeLimit::AtMost(Duration::from_secs(default_s))))
    };
    let mut limits = own.clone();
    limits.outage = time(own.outage, times.outage_s);
    limits.recovery = time(own.recovery, times.after_s + times.recovery_s);
    limits
}

/// Returns the limits for the figures that only some runs have.
pub(crate) fn of_other_figures(cluster: &Inventory, times: RunTimes) -> Vec<(FigureKind, f64)> {
    let [outage_s, stranded_s] =
        [times.outage_s, times.stranded_s()].map(|seconds| Duration::from_secs(seconds).as_secs_f64());
    let mut limits =
        vec![(FigureKind::Outages, f64::from(MOST_OUTAGES)), (FigureKind::TotalOutage, 1.25 * outage_s)];
    // Each standby that is cut off has stale reads. They are harm only for a reader that the inventory declares.
    if cluster.declared_clients().iter().any(|client| client.does == Does::Read) {
        limits.push((FigureKind::StaleReads, stranded_s));
    }
    limits.retain(|(kind, _)| set_in(&cluster.accept, *kind).is_none());
    limits.push((FigureKind::Stranded, stranded_s));
    limits
}

/// Returns all these limits for the scenario of a policy, which nothing judges after its verdict.
pub(super) fn of_a_policy(cluster: &Inventory, times: RunTimes, then: Option<LeaderEvent>) -> Accept {
    let own =
        if then == Some(LeaderEvent::Crash) { with_last_writes(cluster) } else { cluster.accept.clone() };
    let mut defaults = of_a_run(&own, times);
    let counts_outages = own.outage != Some(TimeLimit::Any);
    for (kind, most) in of_other_figures(cluster, times) {
        let time = |factor: u32| Some(TimeLimit::AtMost(factor * Duration::from_secs_f64(most)));
        match kind {
            FigureKind::Outages if counts_outages => {
                defaults.outages = Some(CountLimit::AtMost(MOST_OUTAGES.into()));
            }
            FigureKind::TotalOutage if counts_outages => {
                defaults.total_outage = time(if then.is_some() { 2 } else { 1 });
            }
            FigureKind::StaleReads => defaults.stale_reads = time(1),
            FigureKind::Stranded if own.stranded.is_none() => {
                (defaults.stranded, defaults.stranded_optional) = (time(1), Some(true));
            }
            _ => {}
        }
    }
    defaults.because = None;
    own.or(&defaults)
}

/// Returns the limits for a cut whose end may end its outage. Such an outage is only a lower bound, which would leave a limit undecided.
pub(super) fn of_a_short_cut(own: &Accept, times: RunTimes) -> Accept {
    let mut limits = own.or(&of_a_run(own, times));
    limits.because.clone_from(&own.because);
    (limits.outage, limits.total_outage) = (Some(TimeLimit::Any), own.total_outage.map(|_| TimeLimit::Any));
    limits.stranded = own.stranded.map(|_| TimeLimit::Any);
    limits
}

/// Returns the inventory's limits for a run in which the leader crashes.
pub(crate) fn with_last_writes(cluster: &Inventory) -> Accept {
    let mut own = cluster.accept.clone();
    if own.lost_writes.is_none() && cluster.setup().synchronous != Some(true) {
        own.lost_writes = Some(CountLimit::AtMost(LAST_WRITES.into()));
        // The client beside the leader loses as many.
        own.lost_writes_anywhere.get_or_insert(CountLimit::AtMost((2 * LAST_WRITES).into()));
        own.because.get_or_insert_with(|| {
            "A crash can lose the last writes of asynchronous replication.".to_owned()
        });
    }
    own
}

pub(crate) fn set_in(own: &Accept, kind: FigureKind) -> Option<f64> {
    kind.row().limit?.set_in(own)
}
