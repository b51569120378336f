//! A running command of an application, for an event loop. All that blocks happens on other threads, because it would count as a stall.

use std::{panic::resume_unwind, sync::Arc, time::Duration};

use tokio::{task::spawn_blocking, time::sleep};

use super::output::{Listener, Output};
use netsplit_host::{Job, JobEnd, JobShell, NoResult};
use netsplit_protocol::events::AppExit;

pub(super) const SUCCESS: JobEnd = JobEnd::Exit(AppExit::Code(0));

/// The pauses between two looks: at the shell, and at all processes, which costs more.
const GLANCE: Duration = Duration::from_millis(10);
const LOOK: Duration = Duration::from_millis(500);

/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(2);

pub(super) struct Running {
    job: Arc<Job>,
    pub(super) output: Output,
}

impl Running {
    pub(super) async fn start(
        shell: &JobShell,
        text: &str,
        listener: Option<Listener>,
    ) -> Result<Self, NoResult> {
        let (shell, text) = (shell.clone(), text.to_owned());
        in_background(move || {
            let (job, pipe) = shell.start(&text)?;
            let output =
                Output::read(pipe, listener).map_err(|error| NoResult::Unusable(error.to_string()))?;
            Ok(Self { job: Arc::new(job), output })
        })
        .await
    }

    pub(super) async fn shell_ended(&self) -> JobEnd {
        loop {
            if let Some(end) = self.job.end() {
                return end;
            }
            sleep(GLANCE).await;
        }
    }

    /// Waits until the shell has failed, or it has succeeded and no process is left.
    pub(super) async fn ended(&self) -> JobEnd {
        let end = self.shell_ended().await;
        // One look can miss a daemon while it forks.
        while end == SUCCESS && !(self.processes().await.is_empty() && self.processes().await.is_empty()) {
            sleep(LOOK).await;
        }
        end
    }

    pub(super) async fn processes(&self) -> Vec<u32> {
        let job = Arc::clone(&self.job);
        in_background(move || job.processes()).await
    }

    pub(super) async fn terminate(self) {
        in_background(move || self.job.terminate(GRACE)).await;
    }

    /// Kills its processes soon. The event loop waits for that before it ends.
    pub(super) fn kill(self) {
        spawn_blocking(move || drop(self));
    }
}

/// Runs `work` on another thread in the same network namespace.
pub(super) async fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    spawn_blocking(work).await.unwrap_or_else(|error| resume_unwind(error.into_panic()))
}
