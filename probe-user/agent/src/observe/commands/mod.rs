//! The observers and clients of a system that commands describe, and the commands of scenarios.

mod client;
mod read;
mod repeat;
mod role;
mod writable;

pub(super) use client::{CommandClient, run_app};
pub(crate) use read::read_ids;
pub(super) use repeat::Repeated;
pub(crate) use role::node_roles;
pub(super) use role::{RoleObserver, SharedRoles};

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use tokio::sync::oneshot;

use crate::host::{Ended, NoResult, Shell};

/// Runs a command on a thread of its own. Dropping the future kills the command.
async fn run(shell: Shell, text: &str, limit: Duration) -> Result<Ended, NoResult> {
    struct StopOnDrop(Arc<AtomicBool>);
    impl Drop for StopOnDrop {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let guard = StopOnDrop(Arc::default());
    let (is_dropped, text, (sender, result)) = (Arc::clone(&guard.0), text.to_owned(), oneshot::channel());
    let work = move || drop(sender.send(shell.run(&text, limit, &|| is_dropped.load(Ordering::Relaxed))));
    thread::Builder::new().spawn(work).map_err(|error| NoResult::Unusable(error.to_string()))?;
    result.await.unwrap_or(Err(NoResult::Stopped))
}
