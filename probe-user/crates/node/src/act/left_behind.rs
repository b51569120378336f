//! What runs have left stopped, paused or switched on, according to their notes: their agent was killed, or their controller is gone.

use std::{path::Path, sync::Arc};

use crate::act::{
    ClusterManager,
    exec::{Listener, Orphans, run_before},
    holders::{GONE, Holder},
    notes::{Note, NotedChange, notes_folder, orphans},
    server::recover,
    undo::{Undone, summary},
};
use netsplit_base::threads::at_once;
use netsplit_host::{Process, ServiceManager, Systemd, manager_of, revert_command};
use netsplit_protocol::{agent::PutBack, events::LeftBehind};

/// Finds what runs have changed, and is not undone yet. With `undo`, ends the agents whose controller is gone, and undoes it. Removes the
/// notes of what is undone.
pub fn left_behind(undo: bool, manager: &dyn ClusterManager) -> PutBack {
    left_in(notes_folder(), undo, manager)
}

pub(crate) fn left_in(folder: &Path, undo: bool, manager: &dyn ClusterManager) -> PutBack {
    let ended = if undo { end_abandoned(folder, manager) } else { Vec::new() };
    let of_killed = |orphan: Result<(Note, NotedChange), LeftBehind>| {
        let (note, change) = orphan?;
        let undone = put_back(&change, undo, manager);
        note.close(undone.is_ok());
        undone
    };
    let (early, late): (Vec<_>, Vec<_>) = orphans(folder)
        .into_iter()
        .partition(|orphan| orphan.as_ref().is_ok_and(|(_, change)| hinders_scripts(change)));
    let mut all: Vec<Undone> = ended.into_iter().map(|done| Ok(Some(done))).collect();
    all.extend(early.into_iter().map(of_killed));
    let late = late.into_iter().map(of_killed);
    let scripts = Orphans::in_folder(folder, None);
    if undo {
        all.extend(scripts.unreadable.into_iter().map(Err));
        all.extend(run_before(scripts.due, late, Listener::Operator));
    } else {
        all.extend(late.chain(scripts.leave().into_iter().map(Err)));
    }
    let holders = Holder::all(folder);
    for run in holders.iter().filter_map(|first| of_run(&holders, first)) {
        all.extend(describe(&run, manager));
    }
    summary(all.into_iter())
}

/// Returns whether the `undo` of a step could hang because of this change.
fn hinders_scripts(change: &NotedChange) -> bool {
    match change {
        NotedChange::Link { .. } => true,
        NotedChange::Server { server, node, .. } => {
            Process::of(*server, node).is_ok_and(|process| process.is_paused())
        }
        _ => false,
    }
}

/// Returns the processes of a run, if `first` is the first of them. So each run is named once.
fn of_run<'h>(holders: &'h [Holder], first: &Holder) -> Option<Vec<&'h Holder>> {
    let same: Vec<_> = holders.iter().filter(|holder| holder.run == first.run).collect();
    std::ptr::eq(*same.first()?, first).then_some(same)
}

/// Ends the processes whose controller is gone. They undo their changes themselves. Returns what was done.
fn end_abandoned(folder: &Path, manager: &dyn ClusterManager) -> Vec<String> {
    let holders = Holder::all(folder);
    let ended = at_once(&holders, |holder| {
        if !holder.stays_silent(GONE) {
            return Vec::new();
        }
        let changed: Vec<_> = holder.changes().filter(|change| in_force(change, manager).is_some()).collect();
        if !holder.end() {
            return Vec::new();
        }
        let undone = changed.into_iter().filter(|change| in_force(change, manager).is_none());
        let undone = undone.map(|change| match change {
            NotedChange::Server { server, node, .. } => format!("{server} on {} runs again", node.name),
            NotedChange::Link { link } => format!("{link} is up again"),
            _ => "maintenance mode is off again".to_owned(),
        });
        let run = format!(
            "{} is ended on {}, because its netsplit command is gone",
            holder.run_in_words(),
            this_host()
        );
        [run].into_iter().chain(undone).collect()
    });
    let mut done = Vec::new();
    for line in ended.into_iter().flatten() {
        if !done.contains(&line) {
            done.push(line);
        }
    }
    done
}

/// Says what the processes of one run have changed. If its controller is gone, that is left behind, and so are the processes.
fn describe(holders: &[&Holder], manager: &dyn ClusterManager) -> Vec<Undone> {
    let Some(run) = holders.first().map(|holder| holder.run_in_words()) else { return Vec::new() };
    let changes: Vec<_> = holders
        .iter()
        .flat_map(|holder| holder.changes())
        .filter_map(|change| in_force(change, manager))
        .collect();
    let Some(why) = holders.iter().find_map(|holder| holder.why_gone()) else {
        let remark = |LeftBehind { what, node, .. }| {
            let node = node.map_or_default(|node| format!("{node}: "));
            Ok(Some(format!(
                "{node}{what} by {run}; its netsplit command was there a moment ago, and undoes that when the run ends"
            )))
        };
        return changes.into_iter().map(remark).collect();
    };
    if changes.is_empty() {
        let what = format!("{run} still uses {}, but {why}", this_host());
        return vec![Err(LeftBehind { what, node: None, command: revert_command() })];
    }
    let left =
        |left: LeftBehind| Err(LeftBehind { what: format!("{} by {run}, and {why}", left.what), ..left });
    changes.into_iter().map(left).collect()
}

/// Describes a change of a living process. Returns `None` if a later step has undone it.
pub(crate) fn in_force(change: &NotedChange, manager: &dyn ClusterManager) -> Option<LeftBehind> {
    let left = put_back(change, false, manager).err()?;
    let what = match change {
        NotedChange::Server { server, node, .. } if Process::of(*server, node).is_ok() => {
            format!("{server} is paused")
        }
        NotedChange::Server { server, .. } => format!("{server} is stopped"),
        NotedChange::Link { link } => format!("the link {} was taken down", link.interface),
        _ => "maintenance mode was switched on".to_owned(),
    };
    Some(LeftBehind { what, command: revert_command(), ..left })
}

fn this_host() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}

/// Undoes a change. Without `undo`, only says what is left to undo.
fn put_back(change: &NotedChange, undo: bool, manager: &dyn ClusterManager) -> Undone {
    match change {
        NotedChange::Server { server, node, unit } => {
            let systemd = Systemd::of_this_host().map(|systemd| systemd.with_unit(*server, unit.clone()));
            let systemd = systemd.map(|systemd| Arc::new(systemd) as Arc<dyn ServiceManager>);
            recover(*server, node, manager_of(node, systemd.as_ref()).as_deref(), undo)
        }
        NotedChange::Link { link } => link.recover(undo),
        NotedChange::Maintenance { cluster } => manager.end_maintenance(cluster, undo),
        // They end with the agent.
        NotedChange::Run { .. } | NotedChange::Agent { .. } => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::act::{holders::tests::OtherAgent, manager::Unused};
    use netsplit_fakes::host::Postmaster;
    use netsplit_spec::cluster::{Node, Server};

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
    fn a_run_whose_controller_is_gone_is_named_and_ended() {
        let (folder, postmaster) = (tempfile::tempdir().expect("a folder"), Postmaster::start());
        let node = postmaster.node();
        let _paused = Process::of(Server::Postgres, &node).expect("it runs").pause().expect("its own child");
        postmaster.wait_for_state('T');
        let change = NotedChange::of_server(Server::Postgres, &node, None);
        let named = "pg1: PostgreSQL is paused by the run that gone@laptop began at 2026-12-22 14:03:05 UTC";

        let living = OtherAgent::start(folder.path(), &change, 0);
        let found = left_in(folder.path(), false, &Unused);
        assert!(found.failed.is_empty() && found.done[0].starts_with(named), "{found:?}");
        drop(living);

        let mut agent = OtherAgent::start(folder.path(), &change, 60);
        let found = left_in(folder.path(), false, &Unused);
        let [left] = &found.failed[..] else { panic!("{found:?}") };
        assert!(
            left.to_string().starts_with(&format!("{named}, and its netsplit command has been silent")),
            "{left}"
        );
        assert!(agent.child.try_wait().is_ok_and(|status| status.is_none()), "looking ends nothing");
        let undone = left_in(folder.path(), true, &Unused);
        assert!(undone.failed.is_empty() && undone.done[0].contains("is ended on"), "{undone:?}");
        assert!(agent.child.try_wait().is_ok_and(|status| status.is_some()));
        postmaster.wait_for_state('S');
        assert!(!folder.path().exists(), "no note is left");
    }

    #[test]
    fn the_servers_of_a_node_that_is_gone_need_no_start() {
        let place = "netns:there-is-none-of-this-name".parse().expect("a target");
        let node = Node::new("pg1", place, [10, 0, 0, 1].into());
        assert_eq!(recover(Server::Patroni, &node, None, true), Ok(None));
    }
}
