//! Waits until the program has sent all that it sends without an answer.
//!
//! Otherwise chance would divide the turns: the session tickets of TLS 1.3 can come before the first request, or after it.

use std::{
    cell::{Cell, RefCell},
    time::{Duration, Instant},
};

use rustix::io::ioctl_fionread;
use tokio::{net::TcpStream, time::sleep};

use crate::client::inside::program;
use netsplit_host::is_runnable;

/// The limits for one wait, and for all of a run. Some programs never sleep.
const LONGEST: Duration = Duration::from_millis(200);
const IN_ALL: Duration = Duration::from_millis(1500);

#[derive(Default)]
pub(in crate::client::inside) struct Settler {
    /// Empty if they have to be listed again.
    processes: RefCell<Vec<u32>>,
    spent: Cell<Duration>,
}

impl Settler {
    /// A new connection can belong to a new process.
    pub(super) fn forget_processes(&self) {
        self.processes.take();
    }

    /// Waits until all threads of the program sleep, and the relay has read all from this socket.
    pub(super) async fn before_answer(&self, socket: &TcpStream) {
        let (began, limit) = (Instant::now(), LONGEST.min(IN_ALL.saturating_sub(self.spent.get())));
        self.wait(limit, || ioctl_fionread(socket).is_ok_and(|unread| unread > 0)).await;
        self.spent.update(|spent| spent + began.elapsed());
    }

    /// Waits until all threads of the program sleep. If it has closed its socket by then, it did not wait for an answer.
    pub(in crate::client::inside) async fn before_cut(&self) {
        self.wait(LONGEST, || false).await;
    }

    async fn wait(&self, limit: Duration, is_pending: impl Fn() -> bool) {
        let began = Instant::now();
        // One look can miss a thread that wakes another.
        while began.elapsed() < limit && ((0..2).any(|_| self.runs()) || is_pending()) {
            sleep(Duration::from_millis(1)).await;
        }
    }

    fn runs(&self) -> bool {
        let mut processes = self.processes.borrow_mut();
        if processes.is_empty() {
            *processes = program::processes();
        }
        processes.iter().copied().any(is_runnable)
    }
}
