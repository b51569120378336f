//! The observers of one thread, why they cannot start, and the signal that ends them.

use std::{io, time::Duration};

use tokio::{sync::watch, task::JoinSet};

use crate::observe::subject::Reporter;
use netsplit_host::NamespaceError;
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    events::{Source, Trouble},
};

#[derive(Debug, thiserror::Error)]
pub enum ObserveError {
    #[error("the cluster cannot be watched from the place that its inventory names")]
    Namespace(#[from] NamespaceError),
    #[error("the observers cannot be started; see the limits of this process (`ulimit -a`)")]
    Start(#[from] io::Error),
    #[error("the observers' HTTP client cannot be made")]
    Http(#[from] reqwest::Error),
    #[error("{0}")]
    Client(String),
    #[error(
        "nothing was seen of these after {} s: {}; check that they run, and that the inventory names them \
         correctly",
        waited.as_secs(),
        missing.join(", ")
    )]
    NotReady {
        /// The subjects that were not seen, such as `patroni rest of pg1`.
        missing: Vec<String>,
        waited: Duration,
    },
}

/// A function that starts an observer among the tasks of its thread.
type Begin = Box<dyn FnOnce(&mut JoinSet<()>) + Send>;

/// The observers of one thread, before they start.
#[derive(Default)]
pub struct Observers(Vec<Begin>);

impl Observers {
    /// Adds an observer. Its `run` must never return.
    pub fn add<O: Send + 'static, R: Future<Output = ()> + 'static>(
        &mut self,
        observer: O,
        run: impl FnOnce(O) -> R + Send + 'static,
    ) {
        self.0.push(Box::new(move |tasks| drop(tasks.spawn_local(run(observer)))));
    }

    /// Runs the observers while `work` is done. Reports observers that end before that, because no observer should.
    pub(crate) async fn attend<T>(self, reporter: &Reporter, work: impl Future<Output = T>) -> T {
        let mut tasks = JoinSet::new();
        self.0.into_iter().for_each(|begin| begin(&mut tasks));
        tokio::pin!(work);
        loop {
            tokio::select! {
                done = &mut work => return done,
                Some(ended) = tasks.join_next() => {
                    if let Err(error) = ended {
                        let words = format!("an observer ended too early: {error}");
                        reporter.send(None, Source::Client, Trouble(words));
                    }
                }
            }
        }
    }
}

/// The signal with which a watch ends its observers. Its value says how long their last check may take.
#[derive(Clone)]
pub struct StopSignal(watch::Receiver<Option<Duration>>);

impl StopSignal {
    /// Returns the signal that this sender gives.
    pub fn of(stopper: &watch::Sender<Option<Duration>>) -> Self {
        Self(stopper.subscribe())
    }

    pub async fn asked(&mut self) {
        // An error means that the sender was dropped, which is a stop as well.
        let _ = self.0.wait_for(Option::is_some).await;
    }

    /// Returns how long the last check may take: zero if the watch was dropped.
    pub fn last_check(&self) -> Duration {
        self.0.borrow().unwrap_or_default()
    }
}

impl From<ObserveError> for Refused {
    fn from(error: ObserveError) -> Self {
        let reason = if matches!(error, ObserveError::Namespace(_)) {
            RefusalReason::Namespace
        } else {
            RefusalReason::Host
        };
        Self::because(reason, &error)
    }
}
