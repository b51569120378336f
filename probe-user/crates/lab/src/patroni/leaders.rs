//! Puts the primary and etcd's leader on one machine, whose loss causes the longest failover.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::{Shape, etcd, health::Probe};
use crate::{Lab, LabError, Options, layout::Machine, network};
use netsplit_host::within;

const BETWEEN_REQUESTS: Duration = Duration::from_secs(1);

impl Options {
    /// Returns whether a node with a member of etcd can become the primary.
    pub fn can_join_leaders(&self) -> bool {
        !self.machines_for_both_leaders().is_empty()
    }

    fn machines_for_both_leaders(&self) -> Vec<Machine> {
        let Shape { mut nodes, etcd, .. } = Shape::of(self);
        let excluded = self.settings.setup().nofailover;
        nodes.retain(|node| etcd.contains(node) && !excluded.contains(node.name));
        nodes
    }
}

impl Lab {
    /// Moves etcd's leader to the primary's machine. If that has no member, the primary moves first. Returns when the
    /// lab is healthy, and the primary's member says that it leads.
    pub fn join_leaders(&self, stop: &(dyn Fn() -> bool + Sync)) -> Result<(), LabError> {
        let (began, options, shape) = (Instant::now(), self.options(), self.shape());
        let patience = options.patience + etcd::extra_patience(shape.etcd_timeouts);
        for candidate in options.machines_for_both_leaders().into_iter().cycle() {
            self.heal(options.patience, stop)?;
            let seen = within(&self.layout().target(Machine::MON), || {
                network::runtime().map(|runtime| runtime.block_on(look_and_move(&shape, candidate)))
            })??;
            if seen == Some(Leaders::Together) {
                return Ok(());
            }
            if began.elapsed() > patience {
                break;
            }
            std::thread::sleep(BETWEEN_REQUESTS);
        }
        Err(LabError::Unhealthy {
            name: options.name,
            waited_s: began.elapsed().as_secs(),
            problems: vec!["the primary's machine was not seen to lead etcd".to_owned()],
        })
    }
}

#[derive(PartialEq, Eq)]
enum Leaders {
    Together,
    Apart,
}

/// Returns where the leaders were, if that is known. If they were apart, asks one of them to move.
async fn look_and_move(shape: &Shape, candidate: Machine) -> Option<Leaders> {
    let probe = Probe::new(shape);
    let primary = Machine::named(&probe.cluster().await?.leader()?.name)?;
    if !shape.etcd.contains(&primary) {
        // A switchover would accept only a synchronous standby.
        let url = format!("http://{}:8008/failover", primary.address);
        probe.post(&url, &json!({"candidate": candidate.name})).await;
        return Some(Leaders::Apart);
    }
    let status = ask_member(&probe, primary, "status", &json!({})).await?;
    let id = status["header"].get("member_id")?;
    if status["leader"] == *id {
        return Some(Leaders::Together);
    }
    // Only the leader accepts this request.
    for member in &shape.etcd {
        ask_member(&probe, *member, "transfer-leadership", &json!({"targetID": id})).await;
    }
    Some(Leaders::Apart)
}

async fn ask_member(probe: &Probe, member: Machine, verb: &str, body: &Value) -> Option<Value> {
    probe.post(&format!("{}/v3/maintenance/{verb}", etcd::endpoint(member)), body).await
}
