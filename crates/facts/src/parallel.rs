//! Spreads computations over the processors. On a host that starts no more threads, the calling thread does them all.

use std::sync::{LazyLock, Mutex, PoisonError};
use std::thread;

/// A computation that stores its own result.
pub type Job<'a> = Box<dyn FnOnce() + Send + 'a>;

/// More threads take longer to start than they save.
const MAX_THREADS: usize = 4;

static THREADS: LazyLock<usize> = LazyLock::new(|| {
    thread::available_parallelism()
        .map_or(1, usize::from)
        .min(MAX_THREADS)
});

/// Starts the jobs in their order, and returns when all are done.
pub fn run(jobs: Vec<Job<'_>>) {
    let threads = jobs.len().min(*THREADS);
    let waiting = Mutex::new(jobs.into_iter());
    let next = || {
        waiting
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .next()
    };
    let work = || {
        while let Some(job) = next() {
            job();
        }
    };
    thread::scope(|scope| {
        for _ in 1..threads {
            drop(thread::Builder::new().spawn_scoped(scope, work));
        }
        work();
    });
}

/// The results of two computations that run side by side.
pub fn both<A: Send, B: Send>(
    one: impl FnOnce() -> A + Send,
    other: impl FnOnce() -> B + Send,
) -> (A, B) {
    let (mut first, mut second) = (None, None);
    run(vec![
        Box::new(|| first = Some(one())),
        Box::new(|| second = Some(other())),
    ]);
    first
        .zip(second)
        .unwrap_or_else(|| unreachable!("both jobs are done"))
}
