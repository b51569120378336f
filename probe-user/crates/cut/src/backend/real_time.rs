//! Lets a thread run before all ordinary threads. Otherwise it would wait for the end of a time slice on a busy processor,
//! some milliseconds.

use std::io;

/// A real-time priority for the calling thread. Dropping it restores the old priority.
#[derive(Debug)]
pub struct RealTimePriority {
    policy: libc::c_int,
    parameters: libc::sched_param,
}

impl RealTimePriority {
    pub fn raise() -> io::Result<Self> {
        let mut parameters = libc::sched_param { sched_priority: 0 };
        // SAFETY: asks about the calling thread, and the parameters are written before the call returns.
        let policy = unsafe {
            libc::sched_getparam(0, &raw mut parameters);
            libc::sched_getscheduler(0)
        };
        let before = Self { policy, parameters };
        if matches!(policy, libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE) {
            set_scheduler(libc::SCHED_FIFO, libc::sched_param { sched_priority: 1 })?;
        }
        Ok(before)
    }
}

impl Drop for RealTimePriority {
    fn drop(&mut self) {
        if let Err(error) = set_scheduler(self.policy, self.parameters) {
            tracing::warn!(%error, "this thread keeps a real-time priority");
        }
    }
}

/// Gives the calling thread the lowest real-time priority for the rest of its life. The threads and processes that it starts are ordinary ones.
pub fn run_on_time() -> io::Result<()> {
    set_scheduler(libc::SCHED_RR | libc::SCHED_RESET_ON_FORK, libc::sched_param { sched_priority: 1 })
}

fn set_scheduler(policy: libc::c_int, parameters: libc::sched_param) -> io::Result<()> {
    // SAFETY: changes the calling thread alone, and the parameters live until the call returns.
    let result = unsafe { libc::sched_setscheduler(0, policy, &raw const parameters) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
