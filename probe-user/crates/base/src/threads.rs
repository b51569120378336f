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
    let items: Vec<I> = items.into_iter().collect();
    let mut results: Vec<Option<T>> = items.iter().map(|_| None).collect();
    let mut jobs: Vec<Job<'_>> = Vec::new();
    for (item, result) in items.into_iter().zip(&mut results) {
        jobs.push(Box::new(|| *result = Some(work(item))));
    }
    run_all(jobs);
    results.into_iter().flatten().collect()
}

type Job<'a> = Box<dyn FnOnce() + Send + 'a>;

/// Runs each job on a thread of its own, and waits for all. It is not generic, so the code for threads is compiled only once.
fn run_all(jobs: Vec<Job<'_>>) {
    thread::scope(|scope| {
        let working: Vec<_> = jobs.into_iter().map(|job| scope.spawn(job)).collect();
        for thread in working {
            thread.join().unwrap_or_else(|panic| resume_unwind(panic));
        }
    });
}
