//! Reads the ids that a node has, by the system's command `read`.

use std::time::Duration;

use netsplit_host::{Shell, last_line};
use netsplit_protocol::agent::StopCheck;
use netsplit_spec::{
    cluster::{Inventory, Node},
    system::{RunNumber, ids_in},
};

/// Runs `read` on a node. `run` is the value of `NETSPLIT_RUN`, and says which group is meant.
pub fn read_ids(
    cluster: &Inventory,
    node: &Node,
    run: &str,
    limit: Duration,
    stop: &StopCheck<'_>,
) -> Result<Vec<u64>, String> {
    let command =
        cluster.system.as_ref().and_then(|system| system.read.as_ref()).ok_or("[system] has no `read`")?;
    let groups = cluster.by_group();
    let group = run.parse().ok().and_then(|run: RunNumber| groups.get(run.group())).unwrap_or(cluster);
    let shell = Shell::on(group, node).with("NETSPLIT_RUN", run.to_owned());
    parse(&shell.succeed(command, limit, stop).map_err(|why| format!("`read` {why}"))?)
}

pub(super) fn parse(output: &str) -> Result<Vec<u64>, String> {
    ids_in(output).map_err(|line| format!("`read` printed `{}`, which is no id", last_line(line)))
}
