//! The observers and clients of a system that commands describe, and the commands of scenarios.

mod busy;
mod client;
mod driver;
mod examine;
mod fenced;
mod group;
mod read;
mod repeat;
mod role;
mod system;
mod writable;

pub use busy::SLOW as SLOW_COMMAND;
pub(crate) use client::{CommandClient, run_app};
pub use examine::commands as examine_commands;
pub(crate) use fenced::FencingObserver;
pub(crate) use group::Group;
pub use read::read_ids;
pub(crate) use repeat::Repeated;
pub use role::node_role;
pub(crate) use role::node_roles;
pub(crate) use role::{RoleObserver, SharedRoles};
pub use system::Commands;

use std::{
    cell::Cell,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use tokio::sync::oneshot;

use crate::observe::stall::timeout;
use busy::Busy;
use netsplit_host::{Ended, NoResult, Shell};
use netsplit_spec::document::Patience;

/// Runs a command on a thread of its own, and adds the time in which it is busy itself to `busy`. Dropping the future kills the command.
async fn run(shell: Shell, text: &str, limit: Duration, busy: &Busy) -> Result<Ended, NoResult> {
    struct StopOnDrop(Arc<AtomicBool>);
    impl Drop for StopOnDrop {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let guard = StopOnDrop(Arc::default());
    let (is_dropped, text, (sender, result)) = (Arc::clone(&guard.0), text.to_owned(), oneshot::channel());
    let waits = Arc::new(AtomicBool::new(false));
    let sample = Arc::clone(&waits);
    let work = move || {
        let next_sample = Cell::new(Instant::now());
        let stop = |first| {
            if Instant::now() >= next_sample.get() {
                let waits = busy::all_wait(first);
                sample.store(waits, Ordering::Relaxed);
                if waits {
                    next_sample.set(Instant::now() + busy::PERIOD_OF_WAITING);
                }
            }
            is_dropped.load(Ordering::Relaxed)
        };
        // The shell's own limit would count the agent's stalls.
        drop(sender.send(shell.run_watched(&text, Patience::LONGEST + limit, &stop)));
    };
    thread::Builder::new().spawn(work).map_err(|error| NoResult::Unusable(error.to_string()))?;
    let result = tokio::select! {
        result = timeout(limit, result) => result.map_err(|_| NoResult::Late(limit))?,
        never = busy.count(&waits) => match never {},
    };
    result.unwrap_or_else(|_| Err(NoResult::Unusable("netsplit cannot start a thread for it".to_owned())))
}

/// Runs the command of an observer. A command that fails after it was too slow by itself has no result: it may have met its own time limit.
async fn observe(shell: &Shell, text: &str, limit: Duration) -> Result<Ended, NoResult> {
    let busy = Busy::default();
    match run(shell.clone(), text, limit, &busy).await {
        Ok(ended) if ended.code != 0 && busy.is_too_slow() => {
            Err(NoResult::Unusable(format!("{}; it {}", ended.why(), busy::SLOW)))
        }
        other => other,
    }
}
