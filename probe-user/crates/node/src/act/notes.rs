//! Notes on this host of what agents have changed: servers that they have stopped or paused, links, and maintenance mode. If netsplit is killed
//! before it undoes a change, the next command on the host learns that from the note. The nodes that a run has reserved have notes, too.
//!
//! Each note is a file, and its agent keeps it locked. So a note that is not locked is that of a killed agent. A stopped agent never
//! unlocks its notes, so the next agent that finds one of them kills it. `holders` is about the agents that still run.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, MetadataExt, lchown},
    path::{Path, PathBuf},
    process,
    time::SystemTime,
};

use rustix::{
    fs::{FlockOperation, flock},
    process::geteuid,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::act::link::SavedLink;
use netsplit_base::private::Owner;
use netsplit_cut::backend::lock_holder;
use netsplit_host::{Process, arguments, begin_of, file_name, is_own, observer};
use netsplit_protocol::{agent::Reservation, events::LeftBehind};
use netsplit_spec::cluster::{Inventory, Node, Observer, Server, Target};

/// The folder of the notes. A reboot empties it, and starts the servers. It does not end maintenance mode.
const FOLDER: &str = "/run/netsplit";

/// The beginning of the name of a note that has a step's `undo`, and no [`NotedChange`].
pub(crate) const OF_SCRIPT: &str = "undo-";

pub(crate) fn notes_folder() -> &'static Path {
    netsplit_host::pod::entered().map_or(Path::new(FOLDER), |container| &container.notes)
}

/// The content of a note: what has to be undone, and what another agent needs for that. Or the run that has reserved a node.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum NotedChange {
    /// A server was stopped or paused.
    Server {
        server: Server,
        /// The node that it ran on.
        node: Box<Node>,
        /// The systemd unit that ran it.
        unit: Option<String>,
    },
    /// A link was taken down.
    Link { link: Box<SavedLink> },
    /// Maintenance mode was switched on.
    Maintenance { cluster: Box<Inventory> },
    /// A run uses the node at this place. There is nothing to undo.
    Run { place: Target, run: Reservation },
    /// An agent works for this run. There is nothing to undo.
    Agent { controller: Reservation },
}

/// The text of a note.
#[derive(Serialize, Deserialize)]
pub(crate) struct Signed<C> {
    /// The process that wrote it: its id, and when it began. Notes of older versions lack it.
    pub(crate) process: (u32, u64),
    #[serde(flatten)]
    pub(crate) change: C,
}

impl NotedChange {
    /// Describes a server that is about to be stopped or paused.
    pub(crate) fn of_server(server: Server, node: &Node, unit: Option<String>) -> Self {
        Self::Server { server, node: Box::new(as_seen_here(node)), unit }
    }

    /// Describes a cluster whose maintenance mode is about to be switched on. The note gets no password of the inventory.
    pub fn of_maintenance(cluster: &Inventory) -> Self {
        let nodes = cluster.nodes.iter().map(as_seen_here).collect();
        let known = Inventory {
            patroni: cluster.patroni.clone(),
            observer: Some(Observer { transport: place_of(observer(cluster)) }),
            tls: cluster.tls.clone(),
            ..Inventory::new(&cluster.scope, cluster.timings, nodes)
        };
        Self::Maintenance { cluster: Box::new(known) }
    }

    /// Describes a run that reserves a node.
    pub(crate) fn of_run(run: &Reservation, node: &Node) -> Self {
        Self::Run { place: place_of(&node.transport), run: run.clone() }
    }

    /// Returns the name of the note's file. Two clusters on this machine may have the same names, so it begins with a place.
    pub(crate) fn file_name(&self) -> String {
        match self {
            Self::Server { server, node, .. } => format!("{}-{server}", node.transport),
            Self::Link { link } => format!("{}-link-{}", link.place, link.interface),
            Self::Maintenance { cluster } => {
                format!("{}-{}-maintenance", cluster.observed_from(), cluster.scope.replace('/', "-"))
            }
            Self::Run { place, .. } => format!("{place}-run"),
            Self::Agent { .. } => format!("agent-{}", process::id()),
        }
    }
}

/// A note that this process has locked. Dropping it removes the file.
#[derive(Debug)]
pub struct Note {
    path: PathBuf,
    stays: bool,
    locked: File,
}

impl Note {
    /// Notes a change before it is made. Returns `None` if that is noted already, or if the cluster is a lab, which netsplit repairs as a
    /// whole.
    pub fn of(change: &NotedChange, cluster: &Inventory) -> Option<Self> {
        if cluster.lab.is_some() {
            return None;
        }
        Self::write(notes_folder(), change).unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                "{FOLDER} cannot be written: if netsplit is killed, undo by hand what this step changes"
            );
            None
        })
    }

    /// Does the same in this folder, for any cluster.
    pub(crate) fn write(folder: &Path, change: &NotedChange) -> io::Result<Option<Self>> {
        let process = (process::id(), begin_of(process::id()).unwrap_or_default());
        let text = serde_json::to_vec(&Signed { process, change })?;
        Self::create(folder, &change.file_name(), &text)
    }

    /// Returns `None` if another process has locked a file with this name.
    pub(crate) fn create(folder: &Path, name: &str, text: &[u8]) -> io::Result<Option<Self>> {
        let path = folder.join(name);
        loop {
            Owner::process().create_folder(folder)?;
            // A process with capabilities may run as another user. That user could then write notes that root believes.
            let _ = lchown(folder, Some(0), Some(0));
            match Owner::process().append(&path) {
                // Another agent has just removed its last note, and the folder.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => return Err(error),
                Ok(file) => match Self::lock(path.clone(), file) {
                    None => return Ok(None),
                    // Another agent has just removed this note.
                    Some(note) if note.is_removed() => {}
                    Some(note) => {
                        note.set_text(text)?;
                        return Ok(Some(note));
                    }
                },
            }
        }
    }

    pub(crate) fn set_text(&self, text: &[u8]) -> io::Result<()> {
        self.locked.set_len(0)?;
        self.locked.write_all_at(text, 0)
    }

    /// Returns `None` if the agent that wrote the note still runs. Kills that agent if it is stopped.
    fn lock(path: PathBuf, locked: File) -> Option<Self> {
        let lock = || flock(&locked, FlockOperation::NonBlockingLockExclusive).is_ok();
        if lock() || (kill_stopped_agent(&locked) && lock()) {
            return Some(Self { path, stays: false, locked });
        }
        None
    }

    /// Returns the note of a killed agent.
    fn orphan(path: PathBuf) -> Option<Self> {
        let file = File::open(&path).ok()?;
        // Its agent may have undone the change between the opening and the lock.
        Self::lock(path, file).filter(|note| !note.is_removed())
    }

    /// Removes the file. If the change could not be undone, leaves it for the next command on this host.
    pub(crate) fn close(self, is_undone: bool) {
        if !is_undone {
            self.leave();
        }
    }

    /// Sets the time of the file.
    pub(crate) fn date(&self, time: SystemTime) {
        if let Err(error) = self.locked.set_modified(time) {
            tracing::debug!(%error, "the time of a note cannot be set");
        }
    }

    /// Returns whether the file has been removed. Another agent may have written a file with the same name since.
    fn is_removed(&self) -> bool {
        self.locked.metadata().is_ok_and(|file| file.nlink() == 0)
    }

    /// Returns the path if someone can have written the note who is neither root nor this process's user.
    pub(crate) fn untrusted_path(&self) -> Option<&Path> {
        let is_trusted =
            |file: fs::Metadata| [0, geteuid().as_raw()].contains(&file.uid()) && file.mode() & 0o022 == 0;
        if self.locked.metadata().is_ok_and(is_trusted) { None } else { Some(&self.path) }
    }

    pub(crate) fn leave(mut self) {
        self.stays = true;
    }
}

impl Drop for Note {
    fn drop(&mut self) {
        // The folder stays if it has other notes.
        if !self.stays && !self.is_removed() && fs::remove_file(&self.path).is_ok() {
            let _ = self.path.parent().map(fs::remove_dir);
        }
    }
}

/// Returns the process that keeps a note locked, if a signal has stopped that process.
pub(crate) fn stopped_holder(note: &File) -> Option<Process> {
    let file = note.metadata().ok()?;
    Process::open(lock_holder((file.dev(), file.ino()))?).filter(Process::is_paused)
}

/// Kills the agent that keeps a note locked, if it is stopped. Returns whether it has ended. If its run goes on, the controller opens
/// another agent.
///
/// On its own machine, the controller itself has the notes. It is not killed: its operator may have pressed Ctrl-Z.
fn kill_stopped_agent(note: &File) -> bool {
    let is_agent = |process: &Process| {
        arguments(process.pid())
            .first()
            .is_some_and(|program| file_name(program).starts_with("netsplit-agent"))
    };
    let Some(agent) = stopped_holder(note).filter(is_agent) else { return false };
    tracing::warn!("the agent of a run was stopped (process {}), so netsplit kills it", agent.pid());
    agent.kill()
}

/// Returns the notes of killed agents. A note that cannot be read stays for the operator.
pub(crate) fn orphans_named<C: DeserializeOwned>(
    folder: &Path,
    is_meant: impl Fn(&str) -> bool,
) -> Vec<Result<(Note, C), LeftBehind>> {
    let notes = fs::read_dir(folder).into_iter().flatten().flatten();
    let notes = notes.filter(|entry| is_meant(&entry.file_name().to_string_lossy()));
    let read = |path| {
        let note = Note::orphan(path)?;
        match serde_json::from_reader(&note.locked) {
            Ok(change) => Some(Ok((note, change))),
            // The agent was killed while it wrote the note, before it changed anything. Dropping the note removes it.
            Err(error) if error.is_eof() => None,
            Err(error) => {
                let path = note.path.display().to_string();
                note.leave();
                let what = format!(
                    "a server may be stopped, or maintenance mode may be on: {path} says which, but another version of netsplit wrote \
                     this note, and this version cannot read it ({error}). Undo the change, then delete the note"
                );
                Some(Err(LeftBehind { what, node: None, command: format!("rm '{path}'") }))
            }
        }
    };
    notes.filter_map(|entry| read(entry.path())).collect()
}

/// Returns the changes that killed agents have noted, in the order in which they are undone.
pub(crate) fn orphans(folder: &Path) -> Vec<Result<(Note, NotedChange), LeftBehind>> {
    let mut all = orphans_named(folder, |name| !name.starts_with(OF_SCRIPT));
    // Servers need their links. The login for Patroni's REST API is known only while Patroni runs here.
    all.sort_by_key(|orphan| match orphan {
        Ok((_, NotedChange::Link { .. })) => 0,
        Ok((_, NotedChange::Maintenance { .. })) => 2,
        _ => 1,
    });
    all
}

/// Returns a node with a place whose name does not depend on the controller.
fn as_seen_here(node: &Node) -> Node {
    Node { transport: place_of(&node.transport), ..node.clone() }
}

pub(crate) fn place_of(target: &Target) -> Target {
    if is_own(target) { Target::Local } else { target.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_fakes::host::INVENTORY;

    #[test]
    fn only_the_notes_of_killed_agents_are_found() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = parent.path().join("notes");
        let pg1 = Node::new("pg1", Target::Local, [10, 0, 0, 1].into());
        let stopped =
            |server| NotedChange::of_server(server, &pg1, Some("patroni@16-main.service".to_owned()));
        let write = |server| Note::write(&folder, &stopped(server)).expect("a folder of its own");
        let found = || {
            let orphans = orphans(&folder).into_iter().filter_map(Result::ok);
            let leave = |(note, found): (Note, NotedChange)| {
                note.leave();
                found
            };
            orphans.map(leave).collect::<Vec<_>>()
        };

        let patroni = write(Server::Patroni).expect("the first note");
        assert!(write(Server::Patroni).is_none(), "another agent has noted it");
        let etcd = write(Server::Etcd).expect("another server");
        assert_eq!(found(), [], "their agents run");
        // The kernel unlocks the files of a killed process.
        patroni.leave();
        assert_eq!(found(), [stopped(Server::Patroni)]);
        drop(etcd);
        assert_eq!(found(), [stopped(Server::Patroni)]);
        // An agent was killed while it wrote a note.
        fs::write(folder.join("local-etcd"), "{").expect("a file");
        assert_eq!(found(), [stopped(Server::Patroni)]);
        drop(orphans(&folder));
        assert!(!folder.exists(), "nothing is left behind");
    }

    #[test]
    fn servers_are_started_before_maintenance_mode_is_switched_off() {
        let parent = tempfile::tempdir().expect("a folder");
        let folder = parent.path().join("notes");
        let cluster = Inventory::parse(INVENTORY, "x.toml").expect("an inventory");
        let written =
            Note::write(&folder, &NotedChange::of_maintenance(&cluster)).expect("a folder of its own");
        written.expect("the first note").leave();
        let text = fs::read_to_string(folder.join("local-main-maintenance")).expect("the note");
        assert!(!text.contains("secret"), "no password is written: {text}");
        // The first versions noted only servers.
        let old = r#"{"server":"patroni","node":{"name":"pg1","transport":"local","address":"10.0.0.1"},"unit":null}"#;
        fs::write(folder.join("local-Patroni"), old).expect("a file");
        let found = orphans(&folder).into_iter().map(|orphan| orphan.expect("a note that can be read").1);
        let pg1 = Node::new("pg1", Target::Local, [10, 0, 0, 1].into());
        let expected =
            [NotedChange::of_server(Server::Patroni, &pg1, None), NotedChange::of_maintenance(&cluster)];
        assert!(found.eq(expected));
    }

    #[test]
    fn a_note_of_another_version_is_left_to_the_operator() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("local-etcd");
        fs::write(&file, r#"{"servers":["etcd"]}"#).expect("a file");
        let orphans = orphans(folder.path());
        let [Err(left)] = &orphans[..] else { panic!("{orphans:?}") };
        assert!(left.command.starts_with("rm ") && left.command.contains("local-etcd"), "{left}");
        assert!(file.exists());
    }
}
