//! Watches what a PostgreSQL that is shutting down waits for.
//!
//! Such a server takes no sessions. So the observer reads its files, and the titles of its processes. It records no title.

use std::time::Duration;

use crate::postmaster::{Stage, data_dir_by_socket, stage_of_shutdown};
use netsplit_host::{Process, arguments, parent_of, pids};
use netsplit_node::observe::{Reporter, Subject, poll};
use netsplit_protocol::events::{ShutdownWait, Source, Stopping};
use netsplit_spec::cluster::{Node, Server};

const PERIOD: Duration = Duration::from_millis(500);

pub(crate) struct ShutdownObserver {
    node: Node,
    state: Subject<Option<Stopping>>,
    /// A server that never stops gets no event.
    has_stopped: bool,
}

impl ShutdownObserver {
    pub(crate) fn new(reporter: &Reporter, node: &Node) -> Self {
        let state = reporter.optional(Some(&node.name), Source::Postgres);
        Self { node: node.clone(), state, has_stopped: false }
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look()).await;
    }

    fn look(&mut self) {
        if self.node.data_dir.is_none() {
            self.node.data_dir = data_dir_by_socket(&self.node);
        }
        let stopping = stopping(&self.node);
        self.has_stopped |= stopping.is_some();
        if self.has_stopped {
            self.state.saw(stopping);
        }
    }
}

fn stopping(node: &Node) -> Option<Stopping> {
    let stage = stage_of_shutdown(node)?;
    let postmaster = Process::of(Server::Postgres, node).ok()?;
    if postmaster.is_paused() {
        return Some(Stopping { waits_for: Vec::new() });
    }
    let children = pids().filter(|pid| parent_of(pid) == Some(postmaster.pid()));
    let titles: Vec<_> = children.map(|pid| arguments(pid).join(" ")).collect();
    Some(Stopping { waits_for: waits_for(stage, &titles) })
}

/// Returns what holds the present step of a shutdown. The processes of later steps are there too, but only wait for their turn.
fn waits_for(stage: Stage, titles: &[String]) -> Vec<ShutdownWait> {
    let mut waits: Vec<_> = titles.iter().filter_map(|title| of_title(title)).collect();
    waits.sort();
    waits.dedup();
    match stage {
        Stage::Checkpoint => return vec![ShutdownWait::Checkpoint],
        Stage::BeforeCheckpoint => {
            let mut first_steps =
                [ShutdownWait::Sessions, ShutdownWait::Replay, ShutdownWait::Checkpoint].into_iter();
            if let Some(first) = first_steps.find(|step| waits.contains(step)) {
                return vec![first];
            }
            waits.retain(|wait| matches!(wait, ShutdownWait::LogicalSender(_)));
        }
        Stage::AfterCheckpoint => waits.retain(|wait| *wait != ShutdownWait::Sessions),
        Stage::Unknown => waits.clear(),
    }
    waits
}

/// Reads a title such as `postgres: shop: walsender replicator 10.0.0.2(57086) streaming 0/3000098`, in which `shop` is `cluster_name`.
fn of_title(title: &str) -> Option<ShutdownWait> {
    let words: Vec<_> = title.rsplit_once(": ")?.1.split_whitespace().collect();
    match words[..] {
        // Only a logical sender has a database, which older versions do not show. Only a physical one shows its position.
        ["walsender", _, _, client, ..] | ["walsender", _, client, "START_REPLICATION"]
            if let Some(host) = host_of(client) =>
        {
            Some(ShutdownWait::LogicalSender(host))
        }
        ["walsender", _, client, ..] => host_of(client).map(ShutdownWait::Sender),
        // The process that refuses a new connection lives only for a moment.
        [_, _, _] | [_, _, _, "startup" | "authentication" | "initializing"]
            if host_of(words[2]).is_some() =>
        {
            None
        }
        [_, _, client, ..] if host_of(client).is_some() => Some(ShutdownWait::Sessions),
        ["archiver", ..] => Some(ShutdownWait::Archiver),
        ["startup", ..] => Some(ShutdownWait::Replay),
        ["checkpointer", "performing", "shutdown", ..] => Some(ShutdownWait::Checkpoint),
        _ => None,
    }
}

fn host_of(client: &str) -> Option<String> {
    if client == "[local]" {
        return Some("localhost".to_owned());
    }
    Some(client.strip_suffix(')')?.split_once('(')?.0.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use ShutdownWait::{Archiver, Checkpoint, LogicalSender, Sender, Sessions};

    /// Titles of PostgreSQL 18.6. Version 16.14 has the same, without the first.
    const TITLES: [&str; 7] = [
        "postgres: shop: io worker 0",
        "postgres: shop: logger ",
        "postgres: shop: checkpointer ",
        "postgres: shop: archiver archiving 000000010000000000000003",
        "postgres: shop: walsender replicator 127.0.0.1(57020) streaming 0/3000098",
        "postgres: shop: walsender postgres postgres 127.0.0.1(57132) START_REPLICATION",
        "postgres: shop: postgres postgres 127.0.0.1(57404) SELECT",
    ];

    #[test]
    fn only_what_holds_the_present_step_is_named() {
        let host = || "127.0.0.1".to_owned();
        for (stage, left, expected) in [
            (Stage::BeforeCheckpoint, 7, vec![Sessions]),
            (Stage::BeforeCheckpoint, 6, vec![LogicalSender(host())]),
            (Stage::BeforeCheckpoint, 5, vec![]),
            (Stage::Checkpoint, 5, vec![Checkpoint]),
            (Stage::AfterCheckpoint, 5, vec![Sender(host()), Archiver]),
            (Stage::AfterCheckpoint, 4, vec![Archiver]),
        ] {
            assert_eq!(waits_for(stage, &TITLES.map(str::to_owned)[..left]), expected);
        }
        let of_15 = "postgres: walsender postgres [local] START_REPLICATION";
        assert_eq!(of_title(of_15), Some(LogicalSender("localhost".to_owned())));
    }
}
