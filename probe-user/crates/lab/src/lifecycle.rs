//! A lab that is up.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, File},
    io,
    os::unix::process::CommandExt,
    process::Command,
};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
    process::Signal,
};

use super::{LabError, LabName, Layout, Options, layout::Machine, patroni, remove, system::SystemLab};
use netsplit_host::residents;
use netsplit_host::within;
use netsplit_spec::cluster::{Inventory, Target};

/// An embedded cluster that is up.
///
/// Dropping it changes nothing: the cluster stays until [`Lab::down`].
#[derive(Clone, Debug)]
pub struct Lab {
    layout: Layout,
    inventory: Inventory,
}

impl Lab {
    /// Returns the lab with this name, if it is up.
    pub fn open(name: &LabName) -> Result<Self, LabError> {
        let layout = Layout::of(name);
        whole(&layout)?;
        let inventory = Inventory::load(&layout.inventory())?;
        Ok(Self { layout, inventory })
    }

    pub(super) fn new(layout: Layout, inventory: Inventory) -> Self {
        Self { layout, inventory }
    }

    pub fn inventory(&self) -> &Inventory {
        &self.inventory
    }

    pub fn layout(&self) -> &Layout {
        &self.layout
    }

    /// Returns the lab as that of a `[system]`, or `None` if it is Patroni's.
    pub(crate) fn of_system(&self) -> Option<SystemLab<'_>> {
        (self.inventory.system.is_some() && !self.inventory.is_pair())
            .then(|| SystemLab::new(&self.layout, self.inventory.clone()))
    }

    /// Removes the lab: every process in its namespaces, the namespaces, and its state.
    pub fn down(self) -> Result<(), LabError> {
        Self::remove(self.layout.name()).map(drop)
    }

    /// Removes whatever exists of the lab with this name, complete or not. Returns whether there was anything.
    pub fn remove(name: &LabName) -> Result<bool, LabError> {
        check_rights()?;
        let layout = Layout::of(name);
        let there = remove::remove(&layout)?;
        match fs::remove_dir_all(layout.failed()) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(there),
            Err(source) => Err(LabError::File { what: "remove", path: layout.failed(), source }),
        }
    }
}

/// Returns the lab with this name if it is up. Without a name, returns the lab `default`, or else the only one.
pub fn choose(name: Option<&LabName>) -> Result<LabName, LabError> {
    if let Some(name) = name {
        return whole(&Layout::of(name)).map(|()| name.clone());
    }
    chosen(list())
}

fn chosen(labs: Vec<LabName>) -> Result<LabName, LabError> {
    match labs.as_slice() {
        [] => Err(LabError::NoneUp),
        [only] => Ok(only.clone()),
        _ if labs.iter().any(LabName::is_default) => Ok(LabName::default()),
        _ => Err(LabError::SeveralUp(labs)),
    }
}

pub fn list() -> Vec<LabName> {
    let folders = fs::read_dir(Layout::labs()).into_iter().flatten().flatten();
    let mut labs: Vec<LabName> = folders
        .filter_map(|folder| folder.file_name().to_str()?.parse().ok())
        .filter(|name| presence(&Layout::of(name)) == Presence::Up)
        .collect();
    labs.sort();
    labs
}

/// Fails unless this process is root, or has namespaces of its own.
pub(super) fn check_rights() -> Result<(), LabError> {
    let has_rights = rustix::process::geteuid().is_root() || netsplit_host::isolation::is_isolated();
    if has_rights { Ok(()) } else { Err(LabError::NotRoot) }
}

/// How complete a lab is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    Absent,
    /// It was healthy, and its namespaces still exist.
    Up,
    /// It is being created, or a part of it is missing: namespaces do not survive a restart.
    Partial,
}

/// Returns an error if the lab is not up.
fn whole(layout: &Layout) -> Result<(), LabError> {
    match presence(layout) {
        Presence::Up => Ok(()),
        Presence::Partial => Err(LabError::Remains(layout.name().clone())),
        Presence::Absent => Err(LabError::NotUp(layout.name().clone())),
    }
}

/// Returns the machines of a lab: those with a folder, and the observer's.
pub(crate) fn machines(layout: &Layout) -> Vec<Machine> {
    let mut all = Machine::possible();
    if layout.root().is_dir() {
        all.retain(|it| *it == Machine::MON || layout.folder(it.name).is_dir());
    }
    all
}

/// Checks whether a lab's state and its namespaces exist.
pub(super) fn presence(layout: &Layout) -> Presence {
    let targets = layout.targets_of(&machines(layout));
    let namespaces = targets.iter().filter(|target| target.namespace_path().exists()).count();
    match (layout.inventory().is_file(), namespaces) {
        (true, found) if found == targets.len() => Presence::Up,
        (false, 0) if !layout.root().exists() => Presence::Absent,
        _ => Presence::Partial,
    }
}

impl Options {
    /// Returns the inventory that a lab with these options will have.
    pub fn inventory(&self) -> Inventory {
        let layout = Layout::of(&self.name);
        let cluster = match &self.system {
            Some(system) => system.inventory(&layout),
            None => patroni::inventory(&layout, self),
        };
        Inventory { sites: self.sites(), ..cluster }
    }
}

/// The exclusive right to use a lab: a lock (flock(2)) on the lab's state folder. It ends when this is dropped, or with
/// the process, even if the process is killed.
#[derive(Debug)]
pub struct Occupied(#[expect(dead_code, reason = "the open file is the lock")] File);

impl Lab {
    /// Reserves the lab for one run. Returns [`LabError::Occupied`] while another run has it.
    pub fn occupy(&self) -> Result<Occupied, LabError> {
        let root = self.layout().root();
        let folder = File::open(&root).map_err(LabError::file("open", &root))?;
        match flock(&folder, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Occupied(folder)),
            Err(Errno::WOULDBLOCK) => Err(LabError::Occupied(self.layout().name().clone())),
            Err(error) => Err(LabError::file("lock", &root)(error.into())),
        }
    }
}

impl Lab {
    /// Replaces this process by a command on the machine with this name, with the same pid, terminal and exit code. The command has the
    /// variables with which it finds the cluster. Returns only on failure.
    pub fn exec(&self, machine: &str, program: &OsStr, args: &[OsString]) -> LabError {
        let mut command = match self.command_for(machine, program, args) {
            Ok(command) => command,
            Err(error) => return error,
        };
        // `execve(2)` replaces the whole process, whichever thread calls it, and keeps that thread's namespace.
        match within(&self.layout.namespace(machine), || command.exec()) {
            Ok(source) => LabError::Start { daemon: program.to_string_lossy().into_owned(), source },
            Err(error) => error.into(),
        }
    }

    /// Returns a command with the variables of the machine with this name.
    pub(crate) fn command_for(
        &self,
        machine: &str,
        program: &OsStr,
        args: &[OsString],
    ) -> Result<Command, LabError> {
        let known = machines(&self.layout);
        let Some(found) = known.iter().find(|known| known.name == machine) else {
            let known = known.into_iter().map(|known| known.name.to_owned()).collect();
            return Err(LabError::NoMachine {
                lab: self.layout.name().clone(),
                name: machine.to_owned(),
                known,
            });
        };
        match self.of_system() {
            Some(system) => Ok(system.command(found, program, args)),
            None => self.command(*found, program, args),
        }
    }
}

/// Sends a signal to a process if it runs in that namespace, and returns whether it was sent.
pub(crate) fn signal(target: &Target, pid: u32, signal: Signal) -> Result<bool, LabError> {
    residents::signal(pid, std::slice::from_ref(target), signal)
        .map_err(LabError::file("signal", format!("/proc/{pid}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_name_the_default_lab_or_the_only_one_is_meant() {
        let labs = |names: &[&str]| names.iter().map(|name| name.parse().expect("a good name")).collect();
        for (up, meant) in [
            (&["two"][..], "two"),
            (&["default", "two"], "default"),
            (&[], "no lab is up"),
            (&["one", "two"], "several labs are up: `one` and `two`"),
        ] {
            let answer = chosen(labs(up)).map_or_else(|error| error.to_string(), |name| name.to_string());
            assert_eq!(answer, meant, "{up:?}");
        }
    }
}
