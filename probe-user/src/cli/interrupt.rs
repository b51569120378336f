//! Remembers Ctrl-C and SIGTERM, so that the program can ask for them.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use netsplit_base::clock::wait_until;
use tokio::signal::unix::{SignalKind, signal};

/// A flag that is set once the process receives a signal to end.
#[derive(Clone, Debug)]
pub(super) struct Interrupt {
    asked: Arc<AtomicBool>,
}

impl Interrupt {
    /// Catches SIGINT, SIGTERM and SIGHUP for the rest of the process's life.
    pub(super) fn catch() -> io::Result<Self> {
        let asked = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&asked);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let entered = runtime.enter();
        let mut signals = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()]
            .map(signal)
            .into_iter()
            .collect::<io::Result<Vec<_>>>()?;
        drop(entered);
        thread::spawn(move || {
            runtime.block_on(async {
                let waits = signals.iter_mut().map(|signal| Box::pin(signal.recv()));
                futures_util::future::select_all(waits).await;
                flag.store(true, Ordering::Relaxed);
            });
        });
        Ok(Self { asked })
    }

    /// Waits for a signal. Returns whether one came in time.
    pub(super) fn comes_within(&self, patience: Duration) -> bool {
        wait_until(patience, Duration::from_millis(10), || self.came())
    }

    pub(super) fn came(&self) -> bool {
        self.asked.load(Ordering::Relaxed)
    }
}
