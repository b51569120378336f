//! Runs work on a thread of its own, or on an event loop.

use std::{io, panic::resume_unwind, thread};

/// Runs `work` on an event loop in the calling thread, and so in that thread's namespaces. Fails only if the loop cannot start.
pub fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work))
}

/// Runs `work` on a new thread, and waits for it. Used for work that changes its thread's namespaces or user.
pub fn on_own_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| resume_unwind(panic))
}
