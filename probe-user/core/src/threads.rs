//! Locks that survive a panic, and work for several threads.

use std::{
    panic::resume_unwind,
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
};

/// Locks the mutex, even if another thread panicked while it held the lock. So each change under the lock must be complete at any
/// moment.
pub fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Does the same work for all items at the same time. Returns the results in the order of the items.
pub fn at_once<I: Send, T: Send>(items: impl IntoIterator<Item = I>, work: impl Fn(I) -> T + Sync) -> Vec<T> {
    if crate::clock::virtual_time().is_some() {
        return items.into_iter().map(work).collect();
    }
    thread::scope(|scope| {
        let work = &work;
        let working: Vec<_> = items.into_iter().map(|item| scope.spawn(move || work(item))).collect();
        let results = working.into_iter().map(thread::ScopedJoinHandle::join);
        results.map(|result| result.unwrap_or_else(|panic| resume_unwind(panic))).collect()
    })
}
