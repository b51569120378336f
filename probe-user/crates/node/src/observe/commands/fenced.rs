//! Asks a node which fencings it knows of.

use std::time::Duration;

use super::observe;
use crate::observe::subject::{Reporter, Subject, poll};
use netsplit_host::{Ended, Shell};
use netsplit_protocol::events::{KnownFencings, Source};
use netsplit_spec::cluster::{Inventory, Node};

const PERIOD: Duration = Duration::from_millis(500);

pub(crate) struct FencingObserver {
    shell: Shell,
    command: String,
    timeout: Duration,
    nodes: Vec<Node>,
    state: Subject<KnownFencings>,
}

impl FencingObserver {
    /// Returns `None` if the system has no `fenced`.
    pub(crate) fn new(reporter: &Reporter, cluster: &Inventory, node: &Node) -> Option<Self> {
        let system = cluster.system.as_ref()?;
        Some(Self {
            command: system.fenced.clone()?,
            shell: Shell::on(cluster, node),
            timeout: system.patience(),
            nodes: cluster.nodes.clone(),
            state: reporter.subject(Some(&node.name), Source::System),
        })
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || {
            let known = match Ended::output(observe(&self.shell, &self.command, self.timeout).await) {
                Ok(output) => KnownFencings::read(&output, &self.nodes),
                Err(why) => KnownFencings::Unknown(why),
            };
            self.state.saw(known);
        })
        .await;
    }
}
