//! Watches the first process of a server on a node: whether it runs, and whether it is still the same.
//!
//! The observer searches all processes only until it has found the server. Then it holds a pidfd, so that each check
//! asks the kernel about one process only.

use std::time::Duration;

use crate::observe::subject::{Reporter, Subject, poll};
use netsplit_base::errors::in_a_line;
use netsplit_host::{Process, ProcessError};
use netsplit_protocol::events::{ServerProcess, Source, Trouble};
use netsplit_spec::cluster::{Inventory, Node, Server};

const PERIOD: Duration = Duration::from_millis(500);

/// The observer of one server on one node.
pub(crate) struct Processes {
    node: Node,
    server: Server,
    held: Option<Process>,
    state: Subject<ServerProcess>,
    trouble: Subject<Trouble>,
}

impl Processes {
    /// Returns an observer for each server of the node that the inventory describes well enough to find it.
    pub(crate) fn all(reporter: &Reporter, cluster: &Inventory, node: &Node) -> Vec<Self> {
        let source = |server| match server {
            Server::Patroni => Source::Patroni,
            Server::Postgres => Source::Postgres,
            _ => Source::System,
        };
        let servers = cluster.servers_on(&node.name).into_iter().map(|server| (server, source(server)));
        let known = |(server, _): &(Server, Source)| match server {
            _ if node.described(*server).is_some() => true,
            Server::Postgres => node.data_dir.is_some(),
            other => *other == Server::Patroni,
        };
        let watched = |(server, source)| Self {
            node: node.clone(),
            server,
            held: None,
            state: reporter.subject(Some(&node.name), source),
            trouble: reporter.trouble(Some(&node.name), source),
        };
        servers.filter(known).map(watched).collect()
    }

    pub(crate) async fn run(mut self) {
        poll(PERIOD, async || self.look()).await;
    }

    fn look(&mut self) {
        // A process that has ended is dropped, even if its parent has not reaped it yet.
        self.held.take_if(|process| process.ended_within(Duration::ZERO, &|| true));
        if self.held.is_none() {
            match Process::of(self.server, &self.node) {
                Ok(process) => self.held = Some(process),
                Err(ProcessError::NotRunning { .. } | ProcessError::NoNamespace { .. }) => {}
                // It is unknown which process is the server, so the last state is kept.
                Err(error) => return self.trouble.saw(in_a_line(&error)),
            }
        }
        self.state.saw(ServerProcess { server: self.server, pid: self.held.as_ref().map(Process::pid) });
    }
}

#[cfg(test)]
mod tests {
    use rustix::process::Signal;

    use super::*;
    use crate::observe::fakes;
    use netsplit_fakes::host::Postmaster;

    #[test]
    fn a_process_is_seen_to_run_to_end_and_to_be_another() {
        let (reporter, events) = fakes::reporter();
        let (first, second) = (Postmaster::start(), Postmaster::start());
        let cluster = Inventory::new("main", netsplit_spec::cluster::Timings::DEFAULT, vec![first.node()]);
        let mut processes = Processes::all(&reporter, &cluster, &first.node());
        let mut postgres = processes.pop().expect("PostgreSQL is the last");
        postgres.look();
        postgres.look();
        Process::of(Server::Postgres, &first.node()).unwrap().signal(Signal::KILL).unwrap();
        first.wait_for_state('Z');
        postgres.look();
        postgres.node = second.node();
        postgres.look();
        drop((postgres, processes, reporter));
        let events: Vec<_> = events.iter().collect();
        let seen = events.iter().filter_map(|event| event.after::<ServerProcess>());
        let pids: Vec<_> = seen.map(|process| process.pid).collect();
        assert_eq!(pids, [Some(first.pid()), None, Some(second.pid())]);
    }
}
