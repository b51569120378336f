//! Gives this process a network, mounts and processes of its own, with or without root. Sandboxes and labs without root live in there.
//!
//! The process that was started stays outside, and waits. Its child is the first process of a new PID namespace. When that one ends, the
//! kernel kills all others, and removes the mounts and networks with them. So nothing is left, also after SIGKILL.

mod mounts;
mod processes;
mod users;

use std::{
    env, io,
    sync::atomic::{AtomicBool, Ordering},
};

use rustix::thread::UnshareFlags;

pub use processes::{continue_as_child, start_in_background};
pub use users::{FORBIDDEN_FIX, add_joinable_namespace, join, unshare};

use crate::network;
use netsplit_spec::cluster::Target;

#[derive(Debug, thiserror::Error)]
pub enum IsolationError {
    #[error("this machine does not let netsplit {doing}")]
    Forbidden { doing: &'static str, source: io::Error },
    #[error("netsplit cannot {doing}")]
    Failed { doing: &'static str, source: io::Error },
}

impl IsolationError {
    /// `AppArmor` can allow a user namespace, and refuse every use of it. So any step can be the forbidden one.
    fn at(doing: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| match source.raw_os_error() {
            // The last one means that `user.max_user_namespaces` is reached.
            Some(libc::EPERM | libc::EACCES | libc::ENOSPC) => Self::Forbidden { doing, source },
            _ => Self::Failed { doing, source },
        }
    }

    pub fn fix(&self) -> Option<&'static str> {
        matches!(self, Self::Forbidden { .. }).then_some(FORBIDDEN_FIX)
    }
}

/// The variable with the path of a sandbox's socket. All programs in the sandbox have it.
pub const SANDBOX_VARIABLE: &str = "NETSPLIT_SANDBOX";

static IS_ISOLATED: AtomicBool = AtomicBool::new(false);

/// Returns whether this process has [entered](enter) namespaces that end with it.
pub fn is_isolated() -> bool {
    IS_ISOLATED.load(Ordering::Relaxed)
}

/// Returns whether `/run` ends with this process or with its sandbox. The machine's named network namespaces are hidden then.
pub fn has_own_run() -> bool {
    is_isolated() || env::var_os(SANDBOX_VARIABLE).is_some_and(|socket| !socket.is_empty())
}

/// Returns in the first process of the new namespaces, which may manage them. `/run` is its own, and its network has only `lo`.
///
/// Call it before any thread starts, and call [`continue_as_child`] before the work begins.
pub fn enter() -> Result<(), IsolationError> {
    let kinds = UnshareFlags::NEWNET | UnshareFlags::NEWNS | UnshareFlags::NEWPID;
    let has_user_namespace = unshare(kinds).map_err(IsolationError::at("create namespaces"))?;
    processes::start_first_process().map_err(IsolationError::at("start a process"))?;
    IS_ISOLATED.store(true, Ordering::Relaxed);
    mounts::make_own(has_user_namespace).map_err(IsolationError::at("mount its own /proc and /run"))?;
    network::switch_link(&Target::Local, "lo", true).map_err(IsolationError::at("set up a network"))
}
