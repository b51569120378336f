//! Reaches the hosts of a cluster before a run, and chooses the observer's host.

use std::time::Duration;

use super::{
    cluster::Cluster,
    live::{RunListener, RunNotice},
    sides,
};
use netsplit_base::{
    clock::{BootInstant, sleep},
    errors::in_a_line,
};
use netsplit_protocol::{
    agent::{Agent, HostFacts, RefusalReason, Refused, Request, StopCheck, TO_THE_END},
    events::EventSink,
};
use netsplit_scenario::{Briefing, PreparedScenario};
use netsplit_spec::{
    cluster::{Inventory, Observer},
    policy::Roles,
};

/// Connects to the hosts of a cluster. After an earlier run, a host may still boot, or no node may lead. So this waits until the moment by
/// which the cluster must be healthy.
pub(super) struct Connector<'run> {
    until: BootInstant,
    pause: Duration,
    stop: &'run StopCheck<'run>,
    progress: &'run mut dyn RunListener,
    /// What the operator was told last.
    last_notice: String,
}

impl<'run> Connector<'run> {
    pub(super) fn new(
        until: BootInstant,
        pause: Duration,
        stop: &'run StopCheck<'run>,
        progress: &'run mut dyn RunListener,
    ) -> Self {
        Self { until, pause, stop, progress, last_notice: String::new() }
    }

    /// Returns the inventory with the addresses that its machines have now. Makes the first attempt even if the run is interrupted.
    pub(super) fn locate(&mut self, cluster: &Cluster<'_>) -> Result<Inventory, Refused> {
        if let Ok(located) = cluster.connect.locate(cluster.inventory) {
            return Ok(located);
        }
        self.retry(|| cluster.connect.locate(cluster.inventory))
    }

    pub(super) fn connect<'c>(
        &mut self,
        cluster: &Cluster<'c>,
        events: &EventSink,
    ) -> Result<Box<dyn Agent + 'c>, Refused> {
        self.retry(|| cluster.connect.connect(cluster.inventory, events.clone()))
    }

    /// Calls `attempt` again while it fails because of a host.
    fn retry<T>(&mut self, attempt: impl Fn() -> Result<T, Refused>) -> Result<T, Refused> {
        loop {
            if (self.stop)() {
                return Err(Refused::of(RefusalReason::Interrupted, "interrupted".to_owned()));
            }
            match attempt() {
                Err(refused)
                    if refused.reason == RefusalReason::Host
                        && self.waits(format!("waiting until all hosts answer: {}", in_a_line(&refused))) => {
                }
                outcome => return outcome,
            }
        }
    }

    /// Says what the run waits for, and pauses. Returns whether there is time for another attempt.
    fn waits(&mut self, what: String) -> bool {
        if BootInstant::now() >= self.until {
            return false;
        }
        if self.last_notice != what {
            self.progress.notice(RunNotice::Waiting(&what));
            self.last_notice = what;
        }
        sleep(self.pause);
        true
    }
}

/// Chooses where the outside view is taken from, if the inventory leaves it open: a node that the scenario does not touch.
pub(super) fn place_observer(
    prepared: &PreparedScenario,
    cluster: &Cluster<'_>,
    connector: &mut Connector<'_>,
) -> Option<Inventory> {
    if cluster.inventory.observer.is_some() {
        return None;
    }
    // If the cluster cannot be asked, the run itself reports that.
    let agent = connector.connect(cluster, &EventSink::discard()).ok()?;
    let roles = || agent.call::<Roles>(Request::Roles, TO_THE_END).ok();
    let mut now = roles()?;
    // Before a node leads, it is unknown which nodes the scenario touches.
    while now.leader.is_none()
        && cluster.inventory.why_no_roles().is_none()
        && !(connector.stop)()
        && connector.waits("waiting for a leader".to_owned())
    {
        now = roles()?;
    }
    let facts: HostFacts = agent.call(Request::Describe, TO_THE_END).ok()?;
    let briefing = Briefing::of(prepared, cluster.inventory, &now);
    let sorted = sides::best_last(prepared, cluster.inventory, &now, &briefing.nodes(false));
    let transport = briefing.observer_host(&sorted, &facts.hosts)?.clone();
    Some(Inventory { observer: Some(Observer { transport }), ..cluster.inventory.clone() })
}
