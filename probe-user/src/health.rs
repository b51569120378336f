//! Watches a cluster for a moment, for `netsplit doctor` and `netsplit lab status`. No client writes.

use std::{
    sync::mpsc::Receiver,
    thread,
    time::{Duration, Instant},
};

use netsplit_base::{clock::BootInstant, errors::in_a_line};
use netsplit_history::Checkup;
use netsplit_protocol::{
    agent::{Agent, Refused, Request, TO_THE_END, Watching},
    events::Event,
};
use netsplit_spec::cluster::Inventory;

/// How long the observers may need for their first observations.
const FIRST_LOOK: Duration = Duration::from_secs(20);
const GLANCE: Duration = Duration::from_millis(500);

/// Returns as soon as the cluster is healthy, or else after `patience`. `events` are those of the agent.
pub(crate) fn check(
    cluster: &Inventory,
    agent: &dyn Agent,
    events: &Receiver<Event>,
    patience: Duration,
) -> Checkup {
    let checkup = watch(cluster, agent, events, patience);
    // The observers also end with the agent.
    let _ = agent.call::<()>(Request::EndWatch { last_check: Duration::ZERO }, TO_THE_END);
    checkup.unwrap_or_else(|why| Checkup { unseen: vec![in_a_line(&why)], ..Checkup::default() })
}

fn watch(
    cluster: &Inventory,
    agent: &dyn Agent,
    events: &Receiver<Event>,
    patience: Duration,
) -> Result<Checkup, Refused> {
    agent.call::<()>(Request::Watch(Watching::Live { writes: false }), TO_THE_END)?;
    agent.call::<()>(Request::Seen { within: FIRST_LOOK }, TO_THE_END)?;
    let began = Instant::now();
    let mut seen = Vec::new();
    loop {
        // An agent's answer can overtake its events.
        thread::sleep(GLANCE);
        seen.extend(events.try_iter());
        let checkup = Checkup::of(cluster, &seen, BootInstant::now());
        if checkup.is_healthy() || began.elapsed() >= patience {
            return Ok(checkup);
        }
    }
}
