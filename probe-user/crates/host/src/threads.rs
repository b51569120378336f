//! Runs work on a thread of its own, or on an event loop.
//!
//! Each function hands its work to one that is not generic. Otherwise every caller would compile its own copy of the code for threads, or
//! of tokio's scheduler.

use std::{
    io,
    panic::resume_unwind,
    pin::{Pin, pin},
    thread,
};

/// Runs `work` on an event loop in the calling thread, and so in that thread's namespaces. Fails only if the loop cannot start.
pub fn block_on<T>(work: impl Future<Output = T>) -> io::Result<T> {
    // Without the box, the stack would hold a large future twice.
    let work = Box::pin(work);
    let mut result = None;
    run_loop(pin!(async { result = Some(work.await) }))?;
    Ok(result.unwrap_or_else(|| unreachable!("the loop ends after its work")))
}

fn run_loop(work: Pin<&mut dyn Future<Output = ()>>) -> io::Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(work);
    Ok(())
}

/// Runs `work` on a new thread, and waits for it. Used for work that changes its thread's namespaces or user.
pub fn on_own_thread<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    let mut result = None;
    run_thread(Box::new(|| result = Some(work())));
    result.unwrap_or_else(|| unreachable!("the thread ends after its work"))
}

fn run_thread(work: Box<dyn FnOnce() + Send + '_>) {
    thread::scope(|scope| scope.spawn(work).join()).unwrap_or_else(|panic| resume_unwind(panic));
}
