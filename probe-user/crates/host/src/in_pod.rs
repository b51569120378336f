//! Whether this process is an agent in a pod, and what it has of the database's container.

use std::{env, ffi::OsString, fs::File, path::PathBuf, process::Command, sync::OnceLock};

/// The variable that tells a helper that it is in a pod.
const OF_HELPERS: &str = "NETSPLIT_HELPS_IN_POD";

/// `Some(None)` for the agent that cuts.
pub(crate) static IN_POD: OnceLock<Option<Entered>> = OnceLock::new();

/// What the agent keeps when it has entered the database's container.
pub struct Entered {
    /// The variables of the container.
    pub(crate) variables: Vec<(OsString, OsString)>,
    /// The folder of the notes. It is in the ephemeral container, so nothing is written into the database's.
    pub notes: PathBuf,
    /// The way to that folder.
    pub(crate) _outside: File,
}

/// Returns whether this process is an agent in a pod, or a helper of one.
pub fn is_in_pod() -> bool {
    IN_POD.get().is_some() || env::var_os(OF_HELPERS).is_some()
}

/// Returns the command that starts this agent's program again. The running program may be a loader that the controller has brought, so
/// `PATH` has a script that uses it.
pub(crate) fn own_program() -> Command {
    let mut command = Command::new("netsplit-agent");
    command.env(OF_HELPERS, "1");
    command
}

/// Returns what the agent has of the database's container, if it has entered one.
pub fn entered() -> Option<&'static Entered> {
    IN_POD.get()?.as_ref()
}
