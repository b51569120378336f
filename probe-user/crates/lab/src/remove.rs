//! Removes a lab: cuts, processes, namespaces, state. Missing parts are no error.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use super::{LabError, Layout, layout::Machine, network, patroni, postgres, processes};
use netsplit_base::private::Owner;
use netsplit_cut::cut::revert_targets;
use netsplit_node::act::forget_scripts;

/// Removes everything of a lab except the logs of a failed `up`. Returns whether there was anything.
pub(super) fn remove(layout: &Layout) -> Result<bool, LabError> {
    let machines = Machine::possible();
    let targets = layout.targets_of(&machines);
    let there = layout.root().exists() || targets.iter().any(|target| target.namespace_path().exists());

    // Cuts are reverted first, while the namespaces can still be entered. If a cut cannot be reverted, the rest is still removed.
    let cuts = revert_targets(&targets);
    forget_scripts(&targets);
    patroni::kill_managers(layout);
    postgres::stop(layout, &machines);
    processes::kill_all(&targets)?;
    for machine in &machines {
        postgres::release_shared_memory(&postgres::pid_file(layout, machine));
    }
    network::remove(&targets)?;
    // Only a lab with a DNS server has made these folders.
    if layout.on(Machine::DNS).home.exists() {
        for machine in &machines {
            remove_folder(&layout.on(*machine).etc())?;
        }
    }
    remove_folder(&layout.root())?;
    cuts?;
    Ok(there)
}

fn remove_folder(path: &Path) -> Result<(), LabError> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(LabError::file("remove", path)(error)),
        _ => Ok(()),
    }
}

/// Copies the logs and configurations of a failed lab to a folder that is not removed. It belongs to the user who has typed the command.
pub(super) fn keep_logs(layout: &Layout) {
    let entries = fs::read_dir(layout.root()).into_iter().flatten().flatten();
    let folders = entries.map(|entry| entry.path()).filter(|path| path.is_dir());
    for folder in folders.chain([layout.root()]) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let from = entry.path();
            let worth =
                from.extension().is_some_and(|e| ["log", "yml", "cfg", "conf"].iter().any(|it| e == *it));
            // A link of the servers' user could lead to a file that only root may read.
            let is_file = entry.file_type().is_ok_and(|kind| kind.is_file());
            if worth
                && is_file
                && let Err(error) = keep(&from, &kept(layout, &from))
            {
                tracing::warn!(file = %from.display(), %error, "a log of the failed lab is lost");
            }
        }
    }
}

fn keep(from: &Path, to: &Path) -> io::Result<()> {
    let owner = Owner::caller();
    if let Some(folder) = to.parent() {
        owner.create_folder(folder)?;
    }
    io::copy(&mut File::open(from)?, &mut owner.create_new(to)?).map(drop)
}

/// Returns the path to which [`keep_logs`] copies a log.
pub(super) fn kept(layout: &Layout, log: &Path) -> PathBuf {
    layout.failed().join(log.strip_prefix(layout.root()).unwrap_or(log))
}
