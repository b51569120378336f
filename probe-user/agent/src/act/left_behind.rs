//! What killed agents have left stopped, paused or switched on, according to their notes.

use std::{path::Path, sync::Arc};

use super::{
    ServiceManager, Systemd, Undone, manager_of,
    notes::{FOLDER, NotedChange, orphans},
    patroni::end_maintenance,
    server::recover,
    undo::summary,
};
use netsplit_model::agent::PutBack;

/// Finds what killed agents have changed, and is not undone yet. With `undo`, undoes it. Removes the notes of what is undone.
pub(crate) fn left_behind(undo: bool) -> PutBack {
    summary(orphans(Path::new(FOLDER)).into_iter().map(|orphan| {
        let (note, change) = orphan?;
        let undone = put_back(change, undo);
        note.close(undone.is_ok());
        undone
    }))
}

/// Undoes a change. Without `undo`, only says what is left to undo.
fn put_back(change: NotedChange, undo: bool) -> Undone {
    match change {
        NotedChange::Server { server, node, unit } => {
            let systemd = Systemd::of_this_host().map(|systemd| systemd.with_unit(server, unit));
            let systemd = systemd.map(|systemd| Arc::new(systemd) as Arc<dyn ServiceManager>);
            recover(server, &node, manager_of(&node, systemd.as_ref()).as_deref(), undo)
        }
        NotedChange::Maintenance { cluster } => end_maintenance(&cluster, undo),
        // The reservation has ended with the agent.
        NotedChange::Run { .. } => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::{Process, fakes::Postmaster};
    use netsplit_model::cluster::{Node, Server};

    #[test]
    fn only_a_server_that_does_not_run_is_left_behind() {
        let postmaster = Postmaster::start();
        let node = postmaster.node();
        let recover = |start| recover(Server::Postgres, &node, None, start);
        assert_eq!(recover(false), Ok(None));
        let paused = Process::of(Server::Postgres, &node).expect("it runs").pause().expect("its own child");
        postmaster.wait_for_state('T');
        let left = recover(false).expect_err("it is paused");
        assert!(left.to_string().starts_with("pg1: PostgreSQL is paused"), "{left}");
        assert!(recover(true).is_ok_and(|done| done.is_some_and(|done| done.ends_with("goes on"))));
        postmaster.wait_for_state('S');
        drop(paused);
    }

    #[test]
    fn the_servers_of_a_node_that_is_gone_need_no_start() {
        let place = "netns:there-is-none-of-this-name".parse().expect("a target");
        let node = Node::new("pg1", place, [10, 0, 0, 1].into());
        assert_eq!(recover(Server::Patroni, &node, None, true), Ok(None));
    }
}
