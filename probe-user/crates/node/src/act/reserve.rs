//! Reserves the nodes on this host for one run, because two runs on a cluster would disturb each other.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::Path,
    time::Duration,
};

use crate::act::{
    ClusterManager,
    holders::{GONE, Holder},
    left_behind::in_force,
    notes::{Note, NotedChange, notes_folder, stopped_holder},
    undo::UntilEnd,
};
use netsplit_host::{is_here, revert_command};
use netsplit_protocol::agent::{RefusalReason, Refused, Reservation};
use netsplit_spec::cluster::{Inventory, Node};

/// After this silence of its controller, a run loses its reservation to another run. Its own requests fail after the same time.
const ABANDONED: Duration = Duration::from_secs(20);

/// Reserves the cluster's nodes on this host until the session ends. The kernel ends the reservation of a killed agent.
pub fn reserve(
    run: &Reservation,
    cluster: &Inventory,
    until_end: &UntilEnd,
    manager: &dyn ClusterManager,
) -> Result<(), Refused> {
    reserve_in(notes_folder(), run, cluster, until_end, manager)
}

fn reserve_in(
    folder: &Path,
    run: &Reservation,
    cluster: &Inventory,
    until_end: &UntilEnd,
    manager: &dyn ClusterManager,
) -> Result<(), Refused> {
    let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
    let noted = here.map(|node| (NotedChange::of_run(run, node), node));
    // Several nodes may be at one place. All runs use the order of the files: otherwise, two that begin at the same moment could refuse each
    // other.
    let places: BTreeMap<_, _> =
        noted.map(|(note, node)| (folder.join(note.file_name()), (note, node))).collect();
    for (file, (reserved, node)) in places {
        // The controller has lost its connection to an earlier agent of this run, and that agent may not notice it for minutes. So this agent
        // replaces the file. The earlier agent keeps only its lock on the removed file.
        if read(&file).as_ref() == Some(&reserved) {
            let _ = fs::remove_file(&file);
        }
        end_if_abandoned(folder, &file, manager)?;
        match Note::write(folder, &reserved) {
            Ok(Some(note)) => until_end.push(Some(note), || Ok(None)),
            Ok(None) => {
                let stopped = File::open(&file).ok().and_then(|file| stopped_holder(&file));
                let said = in_use(node, read(&file), stopped.map(|process| process.pid()));
                return Err(Refused::of(RefusalReason::Host, said));
            }
            Err(error) => {
                tracing::warn!(%error, "{} cannot be written: another run could begin on {}", folder.display(), node.name);
            }
        }
    }
    Ok(())
}

/// Ends the agent that has a reservation, if its controller is gone. Refuses if that run has left a change on this host, because only
/// `revert --all` undoes the changes of others. The run's other agents stay, so its record lacks nothing if its controller comes back.
fn end_if_abandoned(folder: &Path, file: &Path, manager: &dyn ClusterManager) -> Result<(), Refused> {
    let holders = Holder::all(folder);
    let Some(keeper) = holders.iter().find(|holder| holder.is_agent() && holder.has(file)) else {
        return Ok(());
    };
    if !keeper.stays_silent(GONE) {
        return Ok(());
    }
    let of_run = holders.iter().filter(|holder| holder.run == keeper.run);
    if let Some(left) = of_run.flat_map(Holder::changes).find_map(|change| in_force(change, manager)) {
        let node = left.node.map_or_default(|node| format!(" on {node}"));
        let (what, run, command) = (left.what, keeper.run_in_words(), revert_command());
        let said = format!(
            "{what}{node} by {run}, and its netsplit command is gone; `{command}` ends that run there, and undoes this"
        );
        return Err(Refused::of(RefusalReason::Host, said));
    }
    if keeper.stays_silent(ABANDONED) {
        keeper.end();
    }
    Ok(())
}

/// Reads the note of another agent. Returns `None` while that agent writes or removes it.
fn read(file: &Path) -> Option<NotedChange> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

/// Describes the run that uses a node, from the note of its agent. `stopped` is its process, if that is stopped.
fn in_use(node: &Node, other: Option<NotedChange>, stopped: Option<u32>) -> String {
    let by = match other {
        Some(NotedChange::Run { run, .. }) => {
            let since = run.since.strftime("%F %T UTC");
            format!("{} has been using {} for another run since {since}", run.by, node.name)
        }
        _ => format!("another run is using {}", node.name),
    };
    let fix = match stopped {
        Some(pid) => format!("that run is stopped, and `sudo kill -CONT {pid}` continues it"),
        None => "wait until that run has ended".to_owned(),
    };
    format!("{by}, and two runs would disturb each other; {fix}")
}

#[cfg(test)]
mod tests {
    use std::{
        io::Read,
        os::unix::process::CommandExt,
        process::{Command, Stdio},
    };

    use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

    use super::*;
    use crate::act::holders::tests::{OtherAgent, run_of};
    use netsplit_spec::cluster::{Target, Timings};

    /// Reserves a cluster for an operator's run. It has a node at each of these places.
    fn reserve_for(by: &str, places: &[&str], folder: &Path) -> Result<UntilEnd, Refused> {
        let node = |(last, place): (u8, &&str)| {
            Node::new(&format!("pg{last}"), place.parse().expect("a target"), [10, 0, 0, last].into())
        };
        let cluster = Inventory::new("main", Timings::DEFAULT, (1..).zip(places).map(node).collect());
        let run = run_of(by);
        let until_end = UntilEnd::default();
        reserve_in(folder, &run, &cluster, &until_end, &crate::act::manager::Unused).map(|()| until_end)
    }

    #[test]
    fn a_cluster_is_reserved_for_one_run_until_its_agent_ends() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = parent.path().join("notes");
        let reserve = |by: &str, place: &str| reserve_for(by, &[place], &folder);
        let first = reserve("me@laptop", "container:a").expect("no other run");
        let refused = reserve("you@desk", "container:a").err().expect("another run");
        let words = "me@laptop has been using pg1 for another run since 2026-12-22 14:03:05 UTC, and";
        assert!(refused.said.starts_with(words), "{refused}");
        // Another cluster on this machine has the same names. A node on another host is reserved there.
        for place in ["container:b", "ssh:db1"] {
            assert!(reserve("you@desk", place).is_ok(), "{place}");
        }
        drop(first);
        assert!(!folder.exists(), "nothing is left behind");
        // The kernel unlocks the note of a killed agent.
        fs::create_dir(&folder).expect("a folder");
        fs::write(folder.join("container:a-run"), "{").expect("a file");
        assert!(reserve("you@desk", "container:a").is_ok());
    }

    #[test]
    fn a_run_whose_controller_is_gone_loses_its_reservation() {
        let folder = tempfile::tempdir().expect("a folder");
        let reserved = NotedChange::Run { place: Target::Local, run: run_of("gone@laptop") };
        let mut agent = OtherAgent::start(folder.path(), &reserved, 60);
        assert!(reserve_for("you@desk", &["local"], folder.path()).is_ok());
        assert!(agent.child.try_wait().is_ok_and(|status| status.is_some()));
    }

    #[test]
    fn a_run_is_not_refused_by_itself() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = parent.path().join("notes");
        // Both nodes are at one place.
        let reserve = |by: &str| reserve_for(by, &["local", "local"], &folder);
        let earlier = reserve("me@laptop").expect("no other run");
        let agent = reserve("me@laptop").expect("the same run, after its connection was lost");
        assert!(reserve("you@desk").is_err(), "another run");
        // The earlier agent notices the end of its connection.
        drop(earlier);
        assert!(reserve("you@desk").is_err(), "the run goes on");
        drop(agent);
        assert!(!folder.exists(), "nothing is left behind");
    }

    #[test]
    fn a_stopped_agent_loses_its_reservation_and_a_stopped_controller_is_named() {
        // On some file systems, the device in /proc/locks is not that of stat(2). On tmpfs, as in /run, it is.
        let parent = tempfile::tempdir_in("/dev/shm").expect("a folder");
        let folder = parent.path().join("notes");
        let reserve =
            || reserve_for("me@laptop", &["local"], &folder).map(drop).map_err(|refused| refused.said);
        for (program, is_agent) in [("/tmp/netsplit-agent-1.0", true), ("netsplit", false)] {
            fs::create_dir_all(&folder).expect("a folder");
            let mut command = Command::new("flock");
            command.arg0(program).arg("--close").arg(folder.join("local-run"));
            command.args(["sh", "-c", "echo; exec cat"]);
            let mut holder = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("flock(1)");
            let locked = holder.stdout.as_mut().expect("a pipe").read_exact(&mut [0]);
            locked.expect("a line, once the file is locked");
            let refused = reserve().expect_err("its run goes on");
            assert!(refused.ends_with("wait until that run has ended"), "{refused}");

            let pid = Pid::from_child(&holder);
            kill_process(pid, Signal::STOP).expect("its own child");
            waitpid(Some(pid), WaitOptions::UNTRACED).expect("its own child");
            let reserved = reserve();
            if is_agent {
                assert_eq!(reserved, Ok(()));
            } else {
                let refused = reserved.expect_err("its operator can continue it");
                assert!(refused.contains(&format!("`sudo kill -CONT {}`", holder.id())), "{refused}");
                holder.kill().expect("its own child");
            }
            holder.wait().expect("its own child");
        }
    }

    #[test]
    fn a_note_that_is_not_complete_names_no_operator() {
        let node = Node::new("pg1", Target::Local, [10, 0, 0, 1].into());
        assert!(in_use(&node, None, None).starts_with("another run is using pg1, and"));
    }
}
