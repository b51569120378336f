//! The living processes that have notes on this host, and whether their controllers are gone.
//!
//! A controller that is frozen, or has lost its network, does not close its connections. So each agent of a run has a note that names the
//! run. The time of that file says when the agent last heard its controller.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::{Path, PathBuf},
    sync::Mutex,
    thread,
    time::{Duration, SystemTime},
};

use rustix::{
    fs::{FlockOperation, flock},
    process::Signal,
};

use crate::act::notes::{Note, NotedChange, Signed, notes_folder};
use netsplit_base::threads::lock;
use netsplit_host::{Process, is_here};
use netsplit_protocol::agent::{RefusalReason, Refused, Reservation};
use netsplit_spec::cluster::Inventory;

/// After this silence, a controller counts as gone. One that runs asks for the time every two seconds.
pub(crate) const GONE: Duration = Duration::from_secs(6);

/// How long an agent may take to undo its changes, before it is killed.
const LAST_WORDS: Duration = Duration::from_secs(45);

/// How often a wait looks at a note.
const GLANCE: Duration = Duration::from_millis(100);

/// The note by which an agent tells other commands for which run it works.
pub struct Presence {
    run: Reservation,
    /// The reservations that the run needs on this host.
    reservations: Vec<PathBuf>,
    note: Mutex<Option<Note>>,
}

impl Presence {
    pub fn new(run: Reservation, cluster: &Inventory) -> Self {
        let here = cluster.nodes.iter().filter(|node| is_here(&node.transport));
        let reservations =
            here.map(|node| notes_folder().join(NotedChange::of_run(&run, node).file_name())).collect();
        let presence = Self { run, reservations, note: Mutex::default() };
        presence.heard(Duration::ZERO);
        presence
    }

    /// Notes how long ago the controller sent its last message. An agent without privileges has no note, and changes nothing.
    pub fn heard(&self, ago: Duration) {
        let mut note = lock(&self.note);
        if note.is_none() {
            let agent = NotedChange::Agent { controller: self.run.clone() };
            *note = Note::write(notes_folder(), &agent).ok().flatten();
        }
        if let Some(note) = &*note {
            note.date(SystemTime::now() - ago);
        }
    }

    /// Refuses if another run has taken the cluster over, because the controller of this one was gone.
    pub fn may_change(&self) -> Result<(), Refused> {
        let all = Holder::all(notes_folder());
        let mut keepers = all.iter().filter(|holder| self.reservations.iter().any(|file| holder.has(file)));
        keepers.find(|keeper| keeper.run != self.run).map_or(Ok(()), |other| {
            let said = format!(
                "{} has taken the cluster over, so this run changes nothing more",
                other.run_in_words()
            );
            Err(Refused::of(RefusalReason::Host, said))
        })
    }

    /// Removes the note.
    pub fn end(&self) {
        drop(lock(&self.note).take());
    }
}

/// Another process that works for a run: an agent, or the controller itself on its own machine.
pub(crate) struct Holder {
    process: Process,
    pub(crate) run: Reservation,
    notes: Vec<(PathBuf, NotedChange)>,
}

impl Holder {
    /// Finds the processes that keep notes locked.
    pub(crate) fn all(folder: &Path) -> Vec<Self> {
        let mut notes = BTreeMap::<_, Vec<_>>::new();
        for path in fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()) {
            let Ok(file) = File::open(&path) else { continue };
            let Ok(Signed { process, change }) = serde_json::from_reader::<_, Signed<NotedChange>>(&file)
            else {
                continue;
            };
            if process.0 != std::process::id() && flock(&file, FlockOperation::NonBlockingLockShared).is_err()
            {
                notes.entry(process).or_default().push((path, change));
            }
        }
        let holder = |((pid, begin), notes): ((u32, u64), Vec<(PathBuf, NotedChange)>)| {
            let run = notes.iter().find_map(|(_, note)| match note {
                NotedChange::Run { run, .. } | NotedChange::Agent { controller: run } => Some(run.clone()),
                _ => None,
            });
            Some(Self { process: Process::begun_at(pid, begin)?, run: run?, notes })
        };
        notes.into_iter().filter_map(holder).collect()
    }

    pub(crate) fn has(&self, file: &Path) -> bool {
        self.notes.iter().any(|(path, _)| path == file)
    }

    pub(crate) fn changes(&self) -> impl Iterator<Item = &NotedChange> {
        self.notes.iter().map(|(_, change)| change)
    }

    pub(crate) fn run_in_words(&self) -> String {
        format!("the run that {} began at {}", self.run.by, self.run.since.strftime("%F %T UTC"))
    }

    /// Returns the note of an agent's presence. A controller has none.
    fn presence(&self) -> Option<&Path> {
        self.notes.iter().find(|(_, note)| matches!(note, NotedChange::Agent { .. })).map(|(path, _)| &**path)
    }

    pub(crate) fn is_agent(&self) -> bool {
        self.presence().is_some()
    }

    /// Returns when an agent last heard its controller, or `None` if it has ended.
    fn heard(&self) -> Option<SystemTime> {
        fs::metadata(self.presence()?).ok()?.modified().ok()
    }

    /// Says what shows that the controller is gone. Returns `None` if nothing does so yet.
    pub(crate) fn why_gone(&self) -> Option<String> {
        if !self.is_agent() {
            return self
                .process
                .is_paused()
                .then(|| format!("its netsplit command is stopped (process {})", self.process.pid()));
        }
        let silence = self.heard()?.elapsed().ok().filter(|silence| *silence >= GONE)?;
        Some(format!("its netsplit command has been silent for {} s", silence.as_secs()))
    }

    /// Waits until the controller has been silent for this long. Returns `false` as soon as it sends a message, or the agent ends.
    pub(crate) fn stays_silent(&self, long: Duration) -> bool {
        if !self.is_agent() {
            return self.process.is_paused();
        }
        let began = SystemTime::now();
        // A stopped agent hears nothing, whatever its controller does.
        while let Some(heard) = self.heard().filter(|heard| *heard < began && !self.process.is_paused()) {
            if heard.elapsed().is_ok_and(|silence| silence >= long) {
                return true;
            }
            thread::sleep(GLANCE);
        }
        false
    }

    /// Asks the process to undo its changes and to end. Kills it if it does not. Returns whether it has ended.
    pub(crate) fn end(&self) -> bool {
        if [Signal::TERM, Signal::CONT].into_iter().any(|signal| self.process.signal(signal).is_err()) {
            return false;
        }
        // After its last note, an agent only waits for a controller that does not read.
        let is_done = || self.notes.iter().all(|(path, _)| !path.exists());
        self.process.ended_within(LAST_WORDS, &is_done)
            || self.process.ended_within(GLANCE, &|| false)
            || self.process.kill()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::process::{Child, Command};

    use super::*;
    use netsplit_host::begin_of;

    /// Stands for an agent in another process.
    pub(crate) struct OtherAgent {
        pub(crate) child: Child,
    }

    pub(crate) fn run_of(by: &str) -> Reservation {
        Reservation { by: by.to_owned(), since: "2026-12-22T14:03:05Z".parse().expect("a time") }
    }

    impl OtherAgent {
        /// Starts a process that has these notes, and has not heard the controller of `gone@laptop` for some seconds.
        pub(crate) fn start(folder: &Path, change: &NotedChange, silence: u64) -> Self {
            let agent = NotedChange::Agent { controller: run_of("gone@laptop") };
            let files = [folder.join("agent-1"), folder.join(change.file_name())];
            let [one, other] = files.clone().map(|path| {
                let file = File::create(path).expect("a file");
                flock(&file, FlockOperation::LockExclusive).expect("a new file");
                file
            });
            // The child has the locks, until it ends.
            let child = Command::new("sleep").arg("60").stdin(one).stdout(other).spawn().expect("sleep(1)");
            let process = (child.id(), begin_of(child.id()).expect("it runs"));
            for (path, change) in files.iter().zip([&agent, change]) {
                fs::write(path, serde_json::to_vec(&Signed { process, change }).expect("JSON"))
                    .expect("a file");
            }
            let heard = SystemTime::now() - Duration::from_secs(silence);
            File::open(&files[0]).and_then(|file| file.set_modified(heard)).expect("its own file");
            Self { child }
        }
    }

    impl Drop for OtherAgent {
        fn drop(&mut self) {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }

    #[test]
    fn a_controller_is_gone_only_if_it_stays_silent() {
        let folder = tempfile::tempdir().expect("a folder");
        let reserved =
            NotedChange::Run { place: "local".parse().expect("a target"), run: run_of("gone@laptop") };
        let mut agent = OtherAgent::start(folder.path(), &reserved, 0);
        let [holder] = &Holder::all(folder.path())[..] else { panic!("one process has both notes") };
        assert_eq!(holder.why_gone(), None);
        assert!(holder.stays_silent(GLANCE));
        let note = File::open(folder.path().join("agent-1")).expect("the note");
        note.set_modified(SystemTime::now() + Duration::from_mins(1)).expect("its own file");
        assert!(!holder.stays_silent(GLANCE), "a message has come while it waited");
        note.set_modified(SystemTime::now() - GONE).expect("its own file");
        assert!(holder.why_gone().is_some_and(|why| why.contains("silent")));
        assert!(holder.end() && agent.child.try_wait().is_ok_and(|status| status.is_some()));
        assert!(Holder::all(folder.path()).is_empty());
    }
}
