//! Runs a command again and again on a node, and reports how it ends.

use std::time::Duration;

use super::observe;
use crate::observe::subject::{Reporter, Subject, poll};
use netsplit_base::clock::BootInstant;
use netsplit_host::{Ended, Shell};
use netsplit_protocol::{
    agent::RepeatedCommand,
    events::{CommandResult, Source},
};
use netsplit_spec::cluster::{Inventory, Node};

const PERIOD: Duration = Duration::from_millis(500);

/// A run needs `ready` only before its first step, and when a step waits for a healthy cluster.
const PERIOD_OF_READY: Duration = Duration::from_secs(1);

pub(crate) struct Repeated {
    shell: Shell,
    command: String,
    /// What stands for the command in the record.
    shown: String,
    timeout: Duration,
    period: Duration,
    state: Subject<CommandResult>,
}

impl Repeated {
    pub(crate) fn new(
        reporter: &Reporter,
        cluster: &Inventory,
        node: &Node,
        order: &RepeatedCommand,
    ) -> Self {
        Self {
            shell: Shell::on(cluster, node),
            command: order.command.clone(),
            shown: order.command.clone(),
            timeout: order.timeout,
            period: PERIOD,
            state: reporter.optional(Some(&node.name), Source::System),
        }
    }

    /// Returns the observer of the system's `ready`, if it has one.
    pub(crate) fn ready(reporter: &Reporter, cluster: &Inventory, node: &Node) -> Option<Self> {
        let system = cluster.system.as_ref()?;
        Some(Self {
            command: system.ready.clone()?,
            shell: Shell::on(cluster, node),
            shown: CommandResult::READY.to_owned(),
            timeout: system.patience(),
            period: PERIOD_OF_READY.max(2 * system.every()),
            state: reporter.subject(Some(&node.name), Source::System),
        })
    }

    pub(crate) async fn run(mut self) {
        poll(self.period, async || {
            let began = BootInstant::now();
            let result = Ended::result(&self.shown, observe(&self.shell, &self.command, self.timeout).await);
            self.state.saw_at(if result.exit.is_some() { BootInstant::now() } else { began }, result);
        })
        .await;
    }
}
